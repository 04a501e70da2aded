// Works a page as a person with a mouse does, and counts the clicks.
//
// Things are chosen only by text on the screen, never by a label that only a screen reader has. A
// choice from a list or of a file takes two clicks, and moving to a field that lacks the focus takes
// one. Typing and scrolling are free.

import assert from "node:assert/strict";
import { navigate } from "./browser.js";

/** A card is one control, whose radio button covers its label. */
const controls = "a, button, summary, .card, label:not(.card label)";

export class User {
  clicks = 0;
  /** Those of the clicks that went into a form's fields. */
  inFields = 0;

  constructor(t, page) {
    Object.assign(this, { t, page, main: page.getByRole("main"), dialog: page.getByRole("dialog") });
  }

  /** Clicks the one link, button or label that shows exactly this text. */
  async click(text, scope = this.main) {
    const exactly = new RegExp(`^\\s*${text.replace(/[^\w ]/g, "\\$&")}\\s*$`);
    this.clicks++;
    await scope.locator(controls).filter({ hasText: exactly, visible: true }).click();
  }

  navigate(text) {
    this.clicks++;
    return navigate(this.page, text);
  }

  /** Opens a server by its name in the tree. */
  async open(server, tab) {
    await this.click(server.name, this.page.getByRole("tree"));
    await this.main.getByRole("heading", { level: 1 }).getByText(server.name, { exact: true }).waitFor();
    if (tab) await this.tab(tab);
  }

  tab(text) {
    return this.click(text, this.main.getByRole("navigation"));
  }

  row(text) {
    return this.main.getByRole("row").filter({ hasText: text });
  }

  /** Opens the three dots in the row that shows the text, and chooses an item. */
  async fromRow(text, item) {
    await this.click("•••", this.row(text));
    await this.click(item, this.page.getByRole("menu"));
  }

  /** Finds the field beside a visible label. */
  async field(label) {
    const shown = this.main.locator("label").filter({ visible: true });
    const id = await shown.and(this.main.getByText(label, { exact: true })).getAttribute("for");
    return this.page.locator(`[id="${id}"]`);
  }

  #clickField(clicks) {
    this.clicks += clicks;
    this.inFields += clicks;
  }

  async type(label, text) {
    const field = await this.field(label);
    if (!(await field.evaluate((element) => element === document.activeElement))) this.#clickField(1);
    await field.fill(String(text));
  }

  /** Chooses the option that begins with the text. */
  async select(label, text) {
    const field = await this.field(label);
    const option = field
      .locator("option")
      .filter({ hasText: new RegExp(`^${text.replace(/[^\w ]/g, "\\$&")}`) });
    this.#clickField(2);
    await field.selectOption(await option.getAttribute("value"));
  }

  async upload(label, file) {
    this.#clickField(2);
    await (await this.field(label)).setInputFiles(file);
  }

  /** Presses a dialog's button, and waits until the dialog has closed without an error. */
  async submit(text) {
    const dialog = await this.dialog.elementHandle();
    await this.click(text, this.dialog.locator(".form-buttons"));
    const outcome = await this.page.waitForFunction(
      (d) => (d.isConnected ? d.querySelector("[role=alert]")?.textContent : "closed"),
      dialog,
    );
    assert.equal(await outcome.jsonValue(), "closed");
  }

  /** Waits until the page shows the text. */
  sees(text) {
    return this.main.getByText(text).filter({ visible: true }).first().waitFor();
  }

  /** Checks the clicks since the last call. */
  tookAtMost(limit, job = this.t.name) {
    this.t.diagnostic(`${job}: ${this.clicks} clicks (${this.inFields} in fields), limit ${limit}`);
    assert.ok(this.clicks <= limit, `${job} takes ${this.clicks} clicks, and the limit is ${limit}`);
    this.clicks = this.inFields = 0;
  }
}
