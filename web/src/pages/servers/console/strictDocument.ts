// Lets xterm.js work under a content security policy that forbids inline styles.
//
// xterm.js writes its theme into <style> elements, and 24-bit colours into style attributes. The policy
// blocks both, but allows the same through the CSS object model.

/** Returns a document for xterm's documentOverride option, and a function that removes its styles. */
export function strictDocument(): { document: Document; dispose: () => void } {
  const sheets: CSSStyleSheet[] = [];

  function createStyle(): HTMLElement {
    const sheet = new CSSStyleSheet();
    sheets.push(sheet);
    document.adoptedStyleSheets = [...document.adoptedStyleSheets, sheet];
    return Object.defineProperty(document.createElement("template"), "textContent", {
      set: (css: string) => sheet.replaceSync(css),
    });
  }

  function setAttribute(this: HTMLElement, name: string, value: string) {
    if (name === "style") this.style.cssText = value;
    else HTMLElement.prototype.setAttribute.call(this, name, value);
  }

  function createElement(tag: string): HTMLElement {
    return tag === "style" ? createStyle() : Object.assign(document.createElement(tag), { setAttribute });
  }

  return {
    document: new Proxy(document, {
      get(target, key) {
        if (key === "createElement") return createElement;
        const value: unknown = Reflect.get(target, key);
        return typeof value === "function" ? value.bind(target) : value;
      },
    }),
    dispose() {
      document.adoptedStyleSheets = document.adoptedStyleSheets.filter((sheet) => !sheets.includes(sheet));
    },
  };
}
