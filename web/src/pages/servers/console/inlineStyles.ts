// Lets xterm.js work under a content security policy that forbids inline styles.
//
// xterm.js writes its theme into <style> elements, and 24-bit colours into style attributes. The policy
// blocks both, but allows the same through the CSS object model. xterm's documentOverride option cannot
// redirect them: version 6.0 ignores it for the scrollbar's styles and for the text of the rows.

/** Calls open, and redirects the styles of the terminal that it opens until the result is called. */
export function redirectInlineStyles(open: () => void): () => void {
  const sheets: CSSStyleSheet[] = [];

  // xterm.js appends each <style> element to a <div> while it opens, and fills it afterwards.
  HTMLDivElement.prototype.appendChild = function <T extends Node>(child: T): T {
    if (!(child instanceof HTMLStyleElement)) return Node.prototype.appendChild.call(this, child) as T;
    const sheet = new CSSStyleSheet();
    sheets.push(sheet);
    document.adoptedStyleSheets = [...document.adoptedStyleSheets, sheet];
    return Object.defineProperty(child, "textContent", { set: (css: string) => sheet.replaceSync(css) });
  };
  try {
    open();
  } finally {
    Reflect.deleteProperty(HTMLDivElement.prototype, "appendChild");
  }

  HTMLSpanElement.prototype.setAttribute = function (name, value) {
    if (name === "style") this.style.cssText = value;
    else Element.prototype.setAttribute.call(this, name, value);
  };

  return () => {
    Reflect.deleteProperty(HTMLSpanElement.prototype, "setAttribute");
    document.adoptedStyleSheets = document.adoptedStyleSheets.filter((sheet) => !sheets.includes(sheet));
  };
}
