// Finds the API's language in what a person reads. Text that is set as code may have it.

import assert from "node:assert/strict";
import path from "node:path";

const jargon = {
  "a bare ID":
    /(?<![\w.:/-])(?:[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|[\da-f]{32}|(?=\d*[a-f])(?=[a-f]*\d)[\da-f]{8})(?![\w-])/,
  "a field of the API": /(?<![\w.:/=-])[a-z]+(?:_[a-z\d]+)+(?![\w=/-])|field\/attribute/,
  "a count of bytes": /\d{4,} bytes/,
  "a flag": /(?<![\w-])--[a-z][a-z-]+/,
  "a program's notation": /`|<target>|\b\d+m\d+s\b/,
};

/** The suites whose pages are known to have such words, or have not been tried. They only report
 * them, as do the scripts for real guests.
 */
const reportOnly =
  `admin backups bmc certificate changes estate find hardware hosts import incident infrastructure jobs network-answers networks overview patching protection quorum recover remedies second-site shutdown sso standbys start switch year zones`.split(
    /\s+/,
  );
const enforced =
  process.argv[1].endsWith(".test.js") && !reportOnly.includes(path.basename(process.argv[1], ".test.js"));

/** Returns a line for each kind of jargon in the texts. */
export function findJargon(texts) {
  return texts.flatMap((text) =>
    Object.entries(jargon)
      .filter(([, pattern]) => pattern.test(text))
      .map(([kind, pattern]) => `${kind}, "${text.match(pattern)[0]}", in: ${text.trim().slice(0, 200)}`),
  );
}

function faultsIn(texts) {
  const found = findJargon([...new Set(texts)]);
  if (enforced) return found;
  for (const line of found) console.log(`the UI shows ${line}`);
  return [];
}

/** Runs in the page, and returns the pieces of prose that are shown within the elements of a selector. */
function proseIn(selector) {
  const texts = [];
  for (const root of document.querySelectorAll(selector)) {
    const walker = document.createTreeWalker(root, NodeFilter.SHOW_TEXT);
    while (walker.nextNode()) {
      const { parentElement: parent, data } = walker.currentNode;
      const isCode = parent.closest("code, pre, kbd, textarea, .mono, .console-screen");
      if (!isCode && parent.checkVisibility()) texts.push(data);
    }
  }
  return texts;
}

/** Fails if the screen has jargon. A name may arrive a moment after its ID, so it looks more than once. */
export async function checkWords(page, name) {
  const read = () => page.evaluate(proseIn, "body");
  for (let left = 50; left > 0 && findJargon(await read()).length > 0; left--) await page.waitForTimeout(100);
  assert.deepEqual(faultsIn(await read()), [], name);
}

/** Adds the jargon in each refusal of a form or an action to the faults. */
export async function watchRefusals(page, faults) {
  await page.exposeFunction("reportRefusal", (texts) => faults.push(...faultsIn(texts)));
  await page.addInitScript(`
    new MutationObserver(() => {
      const texts = (${proseIn})(".form-end [role=alert], .toast.bad");
      if (texts.length > 0 && String(texts) !== window.lastRefusal) window.reportRefusal(texts);
      window.lastRefusal = String(texts);
    }).observe(document, { subtree: true, childList: true, characterData: true });
  `);
}
