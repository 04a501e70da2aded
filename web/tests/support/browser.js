// Chromium, and the checks that every screen must pass.

import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import axe from "axe-core";
import { chromium } from "playwright-core";
import { timeout } from "./cluster.js";
import { checkWords, watchRefusals } from "./words.js";

const desktop = { width: 1360, height: 860 };
const phone = { width: 375, height: 760 };

export function launchBrowser() {
  // The headless shell is the same engine without the browser's windows, and costs much less.
  const dirs = process.env.PATH.split(path.delimiter);
  const candidates = ["chromium-headless-shell", "chromium"].flatMap((name) =>
    dirs.map((dir) => path.join(dir, name)),
  );
  const executablePath = process.env.CHROMIUM ?? candidates.find((file) => fs.existsSync(file));
  if (!executablePath) throw new Error('chromium is not installed: run "make deps", or set CHROMIUM');
  return chromium.launch({ executablePath, timeout, args: ["--disable-gpu", "--disable-quic"] });
}

/** Serves the UI's files from a build directory, to try a change without building the Go program. */
async function serveFrom(context, dir) {
  const source = fs.readFileSync(new URL("../../../httpapi/ui/policy.txt", import.meta.url), "utf8");
  const headers = { "Content-Security-Policy": source.trim().replaceAll("\n", " ") };
  // Chromium takes a page that came from no address for a public one, and would block its WebSockets.
  await context.grantPermissions(["local-network-access"]);
  await context.route(/^https:\/\/[^/]+\/ui\/(?!manual\/)/, (route) => {
    const file = path.join(dir, new URL(route.request().url()).pathname.slice("/ui/".length));
    const exists = fs.statSync(file, { throwIfNoEntry: false })?.isFile();
    return route.fulfill({ path: exists ? file : path.join(dir, "index.html"), headers });
  });
}

/**
 * Opens a page in a browser profile of its own, which closes with the test t. The test fails on an
 * uncaught exception, an alert, a violation of the content security policy, a request to another site,
 * a token in a URL, and a refusal in the API's language.
 */
export async function newPage(t, browser, url) {
  const context = await browser.newContext({
    baseURL: url,
    ignoreHTTPSErrors: true,
    viewport: desktop,
    reducedMotion: "reduce",
    permissions: ["clipboard-read", "clipboard-write"],
  });
  context.setDefaultTimeout(Number(process.env.KILONOVA_UI_TIMEOUT ?? timeout));
  if (process.env.KILONOVA_UI_DIST) await serveFrom(context, process.env.KILONOVA_UI_DIST);
  const page = await context.newPage();
  const faults = [];
  await watchRefusals(page, faults);
  const checkUrl = (address) => {
    const foreign = /^(http|ws)/.test(address) && new URL(address).host !== new URL(url).host;
    if (foreign || /token=/i.test(address)) faults.push(`request to ${address}`);
  };
  page.on("pageerror", (error) => faults.push(error.stack));
  page.on("dialog", (dialog) => {
    if (dialog.type() !== "beforeunload") faults.push(`alert: ${dialog.message()}`);
    void dialog.accept();
  });
  page.on("console", (m) => /Content.Security.Policy/i.test(m.text()) && faults.push(m.text()));
  page.on("request", (request) => checkUrl(request.url()));
  page.on("websocket", (socket) => checkUrl(socket.url()));
  t.after(async () => {
    await screenshot(page, `end-of-${t.name}`).catch(() => undefined);
    await context.close();
    assert.deepEqual(faults, []);
  });
  return page;
}

// Chromium aborts new connections when it replaces its certificate verifier, which it does soon after
// its start, and when an address of the machine changes. Its error page can then interrupt the next attempt.
const abortedByChromium = /ERR_CERT_VERIFIER_CHANGED|ERR_NETWORK_CHANGED|navigation to "chrome-error:/;

/** Submits the login form. It starts again only if Chromium itself has aborted a request. */
async function submitLogin(page, name, password) {
  for (let attempt = 1; ; attempt++) {
    let failure;
    const record = (request) => (failure = request.failure().errorText);
    page.on("requestfailed", record);
    try {
      await page.goto("/ui/");
      assert.doesNotMatch(failure ?? "", abortedByChromium);
      await page.getByLabel("User name").fill(name);
      await page.getByLabel("Password").fill(password);
      await page.getByRole("button", { name: "Log in", exact: true }).click();
      const refusal = page.locator(".login [role=alert]");
      await page.getByRole("banner").or(refusal).waitFor();
      assert.deepEqual(
        await refusal.allTextContents(),
        [],
        `the login failed: ${failure ?? "it was refused"}`,
      );
      return;
    } catch (error) {
      if (attempt === 3 || !abortedByChromium.test(`${failure} ${error.message}`)) throw error;
      await page.goto("about:blank").catch(() => {});
    } finally {
      page.off("requestfailed", record);
    }
  }
}

/** Opens a page and logs in, as a user would. */
export async function login(t, browser, url, { name, password, project }) {
  const page = await newPage(t, browser, url);
  await submitLogin(page, name, password);
  const projects = page.getByRole("banner").getByLabel("Project");
  // Choosing the current project again would replace the token after this function has returned.
  if ((await projects.locator("option:checked").textContent()) !== project) {
    await projects.selectOption({ label: project });
  }
  await page.waitForFunction(
    (p) => JSON.parse(sessionStorage["kilonova.session"]).project.name === p,
    project,
  );
  return page;
}

/** Opens a page with one click in the sidebar, on an entry or on what unfolds under the mouse. */
export async function navigate(page, label) {
  const entry = page.locator(".entry").filter({ has: page.getByText(label, { exact: true }) });
  await entry.hover();
  const links = page.getByRole("navigation", { name: /^(Main|Related pages)$/ });
  await links.getByRole("link", { name: label, exact: true }).first().click();
  await page.mouse.move(0, 0);
}

/** Returns the page's buttons, without the headings that sort its tables. */
export function actionButtons(page) {
  return page.getByRole("main").getByRole("button").and(page.locator(":not(th > button)"));
}

/** Chooses an item from the menu whose button has the given name, such as "Actions for web-1". */
export async function choose(page, menu, item) {
  await page.getByRole("button", { name: menu, exact: true }).click();
  await page.getByRole("menuitem", { name: item, exact: true }).click();
}

/** Fills the open dialog's fields by their labels, submits it, and waits until it has closed. */
export async function submitDialog(page, values = {}) {
  const dialog = await page.getByRole("dialog").elementHandle();
  for (const [label, value] of Object.entries(values)) {
    const field = page.getByRole("dialog").getByLabel(label, { exact: true });
    if (typeof value === "boolean") await field.setChecked(value);
    else if ((await field.evaluate((e) => e.tagName)) === "SELECT") await field.selectOption(value);
    else await field.fill(String(value));
  }
  await page.getByRole("dialog").locator("[type=submit]").click();
  const error = await page.waitForFunction(
    (d) => (d.isConnected ? d.querySelector("[role=alert]")?.textContent : "closed"),
    dialog,
  );
  assert.equal(await error.jsonValue(), "closed");
}

async function screenshot(page, name) {
  const dir = process.env.KILONOVA_SCREENSHOTS;
  if (!dir) return;
  // In a scrolled page, the sticky header would be drawn in the middle of the picture.
  await page.evaluate(() => window.scrollTo(0, 0));
  await page.screenshot({ path: path.join(dir, `${name.replace(/\W+/g, "-")}.png`), fullPage: true });
}

async function seriousFindings(page, options) {
  if (!(await page.evaluate(() => "axe" in window))) await page.evaluate(axe.source);
  const { violations } = await page.evaluate(
    (o) => window.axe.run({ resultTypes: ["violations"], ...o }),
    options,
  );
  return violations
    .filter((v) => v.impact === "serious" || v.impact === "critical")
    .map((v) => `${v.id}: ${v.nodes.map((node) => node.html.slice(0, 120)).join(", ")}`);
}

/**
 * Checks the screen that is shown, once it has loaded: it has no error message unless one is expected,
 * no word of the API's, no serious axe-core finding in either theme, and fits a phone.
 * With KILONOVA_SCREENSHOTS set to a directory, it saves a picture of each.
 */
export async function checkScreen(page, name, { expectError = false } = {}) {
  await page.getByRole("heading", { level: 1, includeHidden: true }).waitFor();
  await page.waitForFunction(() => !document.querySelector(".loading"));
  await screenshot(page, name);
  if (!expectError) assert.deepEqual(await page.getByRole("alert").allTextContents(), [], name);
  await checkWords(page, name);
  assert.deepEqual(await seriousFindings(page, {}), [], name);

  await page.emulateMedia({ colorScheme: "dark" });
  await page.setViewportSize(phone);
  await page.evaluate(() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done))));
  await screenshot(page, `${name}-dark-phone`);
  assert.deepEqual(await seriousFindings(page, { runOnly: ["color-contrast"] }), [], `${name}, dark`);
  const width = await page.evaluate(() => document.documentElement.scrollWidth);
  assert.ok(width <= phone.width, `${name} is ${width} pixels wide on a phone`);
  await page.emulateMedia({ colorScheme: "light" });
  await screenshot(page, `${name}-light-phone`);
  await page.setViewportSize(desktop);
}

/** Fails if a phone cuts an element off, as a table that scrolls sideways does. */
export async function checkWholeOnPhone(page, locator) {
  await page.setViewportSize(phone);
  const overhang = await locator.evaluate((element) => {
    let edge = window.innerWidth;
    for (let parent = element.parentElement; parent; parent = parent.parentElement)
      if (getComputedStyle(parent).overflowX !== "visible")
        edge = Math.min(edge, parent.getBoundingClientRect().right);
    return element.getBoundingClientRect().right - edge;
  });
  assert.ok(overhang <= 0, `${overhang} pixels of ${locator} are cut off on a phone`);
  await page.setViewportSize(desktop);
}
