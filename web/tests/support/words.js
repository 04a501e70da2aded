// Finds the API's language in what a person reads. Text that is set as code may have it.

import assert from "node:assert/strict";

const jargon = {
  "a bare ID":
    /(?<![\w.:/-])(?:[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|[\da-f]{32}|(?=\d*[a-f])(?=[a-f]*\d)[\da-f]{8})(?![\w-])/,
  "a field of the API": /(?<![\w.:/=-])[a-z]+(?:_[a-z\d]+)+(?![\w=/-])|field\/attribute/,
  "a count of bytes": /\d{4,} bytes/,
  "a flag": /(?<![\w-])--[a-z][a-z-]+/,
  "a program's notation": /`|<target>|\b\d+m\d+s\b/,
};

const allowed = [];

/** Lets this test file show texts that match a pattern, such as a value that the user has to copy. */
export const allowWords = (pattern) => allowed.push(pattern);

/** Returns a line for each kind of jargon in the texts. */
export function findJargon(texts) {
  const unexpected = [...new Set(texts)].filter((text) => !allowed.some((pattern) => pattern.test(text)));
  return unexpected.flatMap((text) =>
    Object.entries(jargon)
      .filter(([, pattern]) => pattern.test(text))
      .map(([kind, pattern]) => `${kind}, "${text.match(pattern)[0]}", in: ${text.trim().slice(0, 200)}`),
  );
}

/** Runs in the page, and returns the pieces of prose that are shown within the elements of a selector. */
function proseIn(selector, code = "code") {
  const texts = [];
  for (const root of document.querySelectorAll(selector)) {
    const walker = document.createTreeWalker(root, NodeFilter.SHOW_TEXT);
    while (walker.nextNode()) {
      const { parentElement: parent, data } = walker.currentNode;
      const isCode = parent.closest(`${code}, pre, kbd, textarea, .mono, .console-screen`);
      if (!isCode && parent.checkVisibility()) texts.push(data);
    }
  }
  return texts;
}

/** Fails if the screen has jargon. A name may arrive a moment after its ID, so it looks more than once. */
export async function checkWords(page, name) {
  if (page.url().includes("/ui/manual/")) return; // It describes the command line too.
  const read = () => page.evaluate(proseIn, "body");
  for (let left = 50; left > 0 && findJargon(await read()).length > 0; left--) await page.waitForTimeout(100);
  assert.deepEqual(findJargon(await read()), [], name);
}

/** Adds the jargon in each refusal of a form or an action to the faults. A command in its message counts as prose. */
export async function watchRefusals(page, faults) {
  await page.exposeFunction("reportRefusal", (texts) => faults.push(...findJargon(texts)));
  await page.addInitScript(`
    new MutationObserver(() => {
      const texts = (${proseIn})(".form-end [role=alert], .toast.bad", "code:not(.quoted)");
      if (texts.length > 0 && String(texts) !== window.lastRefusal) window.reportRefusal(texts);
      window.lastRefusal = String(texts);
    }).observe(document, { subtree: true, childList: true, characterData: true });
  `);
}
