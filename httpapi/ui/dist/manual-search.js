// Searches the text of the manual in the browser. The node serves it as one file, which is read on first use.

const root = new URL("manual/", import.meta.url);
const field = document.getElementById("search");
const results = document.getElementById("results");
const mostResults = 30;
const excerptLength = 200;

let loading;

function load() {
  loading ??= fetch(new URL("sections.json", root))
    .then((response) => response.json())
    .catch(() => (loading = undefined));
  return loading;
}

/** Matches text that begins a word. */
function pattern(text) {
  const literal = text.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
  return new RegExp(`(?<![\\p{L}\\p{N}])${literal}`, "giu");
}

/** The pages for operators come before the reference, and that before the pages for developers. */
function weightOf({ link }) {
  if (/^docs\/(operations\/|concepts|guarantees|troubleshooting)/.test(link)) return 3;
  return link.startsWith("docs/reference/") ? 2 : 1;
}

/** Returns 0 unless the section has every word. Headings count most, and then the whole phrase. */
function scoreOf(section, words, phrase) {
  const hits = (text, word) => text.match(word)?.length ?? 0;
  const scoreFor = (word) =>
    8 * Math.min(1, hits(section.title, word)) +
    3 * Math.min(1, hits(section.page, word)) +
    Math.log2(1 + hits(section.text, word));
  const scores = words.map(scoreFor);
  if (scores.includes(0)) return 0;
  return weightOf(section) * scores.reduce((sum, score) => sum + score, 2 * scoreFor(phrase));
}

function element(tag, ...children) {
  const made = document.createElement(tag);
  made.append(...children);
  return made;
}

/** Returns the text around the first match, with the words marked. */
function excerptOf(text, words, phrase) {
  const any = new RegExp(`(${words.map((word) => word.source).join("|")})`, "iu");
  const match = [phrase, any].map((one) => text.search(one)).find((at) => at >= 0) ?? 0;
  const start = text.lastIndexOf(" ", match - excerptLength / 4) + 1;
  const end = start + excerptLength;
  const parts = text.slice(start, end).split(any);
  const marked = parts.map((part, i) => (i % 2 ? element("mark", part) : part));
  return element("p", start > 0 ? "… " : "", ...marked, end < text.length ? "…" : "");
}

function resultOf(section, words, phrase) {
  const link = element("a", section.page, section.title === section.page ? "" : `: ${section.title}`);
  link.href = new URL(section.link, root);
  return element("li", link, excerptOf(section.text, words, phrase));
}

async function search() {
  const sections = field.value.trim() ? await load() : [];
  const typed = field.value.trim().split(/\s+/).filter(Boolean);
  const [words, phrase] = [typed.map(pattern), pattern(typed.join(" "))];
  const found = (typed.length > 0 && sections ? sections : [])
    .map((section) => ({ section, score: scoreOf(section, words, phrase) }))
    .filter(({ score }) => score > 0)
    .sort((a, b) => b.score - a.score);
  const shown = found.slice(0, mostResults).map(({ section }) => resultOf(section, words, phrase));
  const total = found.length === 1 ? "1 section has" : `${found.length || "No"} sections have`;
  results.querySelector("[role=status]").textContent = sections
    ? `${total} these words.${found.length > mostResults ? ` These are the best ${mostResults}.` : ""}`
    : "The node did not answer. Type again to retry.";
  results.querySelector("ol").replaceChildren(...shown);
  results.hidden = typed.length === 0;
}

field.addEventListener("focus", load);
field.addEventListener("input", search);
field.addEventListener("keydown", async ({ key }) => {
  if (key !== "Enter") return;
  await search();
  results.querySelector("a")?.click();
});
// A result can be on this very page, which is then not loaded again.
results.addEventListener("click", ({ target, ctrlKey, metaKey, shiftKey }) => {
  if (!target.closest("a") || ctrlKey || metaKey || shiftKey) return;
  field.value = "";
  results.hidden = true;
});
