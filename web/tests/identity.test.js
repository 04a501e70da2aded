import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import fs from "node:fs";
import {
  checkScreen,
  choose,
  connect,
  hostileName,
  login,
  navigate,
  newPage,
  submitDialog,
  suite,
} from "./support/index.js";
import { act, click, openRow, refused, row } from "./support/resources.js";

/** Returns the passcode that an authenticator app shows at a time step (RFC 6238). */
function passcode(secret, step) {
  const bits = [...secret].map((c) =>
    "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567".indexOf(c).toString(2).padStart(5, "0"),
  );
  const key = Buffer.from(
    bits
      .join("")
      .match(/.{8}/g)
      .map((byte) => parseInt(byte, 2)),
  );
  const counter = Buffer.alloc(8);
  counter.writeBigUInt64BE(BigInt(step));
  const sum = createHmac("sha1", key).update(counter).digest();
  return String((sum.readUInt32BE(sum[19] & 15) & 0x7fffffff) % 1e6).padStart(6, "0");
}

const presentStep = () => Math.floor(Date.now() / 30_000);

suite("identity", { size: 1 }, async (it, { cluster, browser, data }) => {
  /** Turns the second factor on. next() returns a passcode that is newer than the one that this used. */
  const enrol = async (page, user, beforeSubmit, whileCodesShow) => {
    await choose(page, user.name, "Account");
    await click(page, "Turn on");
    await page.getByRole("img", { name: "QR code of the secret" }).waitFor();
    const secret = await page.getByRole("group", { name: "Secret" }).textContent();
    await beforeSubmit?.();
    const step = presentStep();
    await submitDialog(page, { Password: user.password, Passcode: passcode(secret, step) });
    const codes = (await page.getByRole("group", { name: "Recovery codes" }).textContent()).split("\n");
    await page.keyboard.press("Escape");
    await page.getByText("Have you saved the codes?").waitFor();
    const saved = page.waitForEvent("download");
    await page.getByRole("link", { name: "Download" }).click();
    assert.equal(fs.readFileSync(await (await saved).path(), "utf8"), `${codes.join("\n")}\n`);
    await checkScreen(page, "recovery-codes");
    await whileCodesShow?.();
    await click(page.getByRole("dialog"), "Close");
    await page.getByRole("button", { name: "Turn off" }).waitFor();
    return {
      codes,
      used: passcode(secret, step),
      next: () => passcode(secret, Math.max(step + 1, presentStep())),
    };
  };

  await it("a user enrols, logs in with a passcode, and is reset by an administrator", async (t) => {
    const page = await login(t, browser, cluster.url, data.reader);
    const { used, next } = await enrol(page, data.reader, async () => {
      await checkScreen(page, "second-factor-enrol");
      await page.getByLabel("Password").fill(data.reader.password);
      await page.getByLabel("Passcode").fill("12345");
      await refused(page, /passcode is wrong/);
    });
    await checkScreen(page, "account-second-factor");
    await assert.rejects(connect(cluster, data.reader), /401/);

    const other = await newPage(t, browser, cluster.url);
    await other.goto("/ui/");
    await other.getByLabel("User name").fill(data.reader.name);
    await other.getByLabel("Password").fill(data.reader.password);
    await click(other, "Log in");
    await other.getByLabel("Passcode").fill(used);
    await checkScreen(other, "login-passcode");
    await click(other, "Log in");
    await other.getByRole("alert").filter({ hasText: "works only once" }).waitFor();
    await other.getByLabel("Passcode").fill(next());
    await click(other, "Log in");
    await other.getByRole("banner").waitFor();

    const admin = await login(t, browser, cluster.url, data.admin);
    await navigate(admin, "Users");
    await act(admin, data.reader.name, "Reset second factor");
    await row(admin, data.reader.name).getByText("off", { exact: true }).waitFor();
    await connect(cluster, data.reader);
  });

  await it("a recovery code replaces a lost phone, once", async (t) => {
    const page = await login(t, browser, cluster.url, data.reader);
    const { codes } = await enrol(page, data.reader, undefined, () => checkScreen(page, "recovery-codes"));
    const other = await newPage(t, browser, cluster.url);
    await other.goto("/ui/account");
    await other.getByLabel("User name").fill(data.reader.name);
    await other.getByLabel("Password").fill(data.reader.password);
    await click(other, "Log in");
    await other.getByLabel("Passcode").fill(codes[0]);
    await click(other, "Log in");
    await other.getByText("You have 9 recovery codes left.").waitFor();
    await checkScreen(other, "account-recovery-codes");
    await click(other, "New recovery codes");
    await other.getByLabel("Password").fill(data.reader.password);
    await other.getByLabel("Passcode").fill(codes[0]);
    await refused(other, /used before/);
    await submitDialog(other, { Passcode: codes[1] });
    await other.getByText("You have 10 recovery codes left.").waitFor();
    const admin = await login(t, browser, cluster.url, data.admin);
    await admin.goto("/ui/events");
    await admin.getByText(`User ${data.reader.name} used a recovery code.`).first().waitFor();
    await cluster.nodes[0].command("user", "reset-totp", data.reader.name);
  });

  await it("a user turns the second factor off", async (t) => {
    const page = await login(t, browser, cluster.url, data.reader);
    const { used, next } = await enrol(page, data.reader);
    await click(page, "Turn off");
    await page.getByLabel("Password").fill(data.reader.password);
    await page.getByLabel("Passcode").fill(used);
    await refused(page, /used before/);
    await submitDialog(page, { Passcode: next() });
    await connect(cluster, data.reader);
  });

  await it("after a new password the login asks for a passcode, and root resets it", async (t) => {
    const page = await login(t, browser, cluster.url, data.reader);
    const { next } = await enrol(page, data.reader);
    const password = "another long one of the reader";
    await click(page, "Change password");
    await page.getByText("All your logins end, this one too.").waitFor();
    await checkScreen(page, "password-with-second-factor");
    const fields = { "New password": password, "Repeat the password": password };
    for (const [label, text] of Object.entries({ "Current password": data.reader.password, ...fields })) {
      await page.getByLabel(label).fill(text);
    }
    await page.keyboard.press("Enter");
    await page.getByText("Changed your password.").waitFor();
    data.reader.password = password;
    const again = page.getByRole("dialog", { name: "Log in again" });
    await again.getByLabel("Password").fill(password);
    await click(again, "Log in");
    await submitDialog(page, { Passcode: next() });
    await cluster.nodes[0].command("user", "reset-totp", data.reader.name);
    await connect(cluster, data.reader);
  });

  await it("Account offers the CA, and warns of a weak password", async (t) => {
    const page = await login(t, browser, cluster.url, data.reader);
    await choose(page, data.reader.name, "Account");
    const [download] = await Promise.all([page.waitForEvent("download"), click(page, "Download the CA")]);
    assert.equal(download.suggestedFilename(), "ca.pem");
    assert.equal(fs.readFileSync(await download.path(), "utf8"), cluster.ca.toString());

    await click(page, "Change password");
    const warning = page.getByText("easy to guess");
    for (const weak of ["a", "aaaaaaaaaaaaaaaa", "Password123456!"]) {
      await page.getByLabel("New password").fill(weak);
      await warning.waitFor();
      await page.getByLabel("New password").fill("plum tractor violin moss");
      await warning.waitFor({ state: "detached" });
    }
    await page.getByLabel("New password").fill("a");
    await checkScreen(page, "weak-password");
  });

  await it("a group gives its members its roles", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    const inAdmin = { ...data.member, project: "admin" };
    await navigate(page, "User groups");
    await click(page, "Create a group");
    await submitDialog(page, { Name: hostileName, Description: "Runs the shop" });
    await openRow(page, hostileName);
    await click(page, "Add a member");
    await submitDialog(page, { User: { label: data.member.name } });
    await click(page, "Add to a project");
    await submitDialog(page, { Project: { label: "admin" } });
    await act(page, "admin", "Change roles", { member: false, reader: true });
    await row(page, "reader").waitFor();
    await checkScreen(page, "group");
    await connect(cluster, inAdmin);
    await act(page, data.member.name, "Remove");
    await assert.rejects(connect(cluster, inAdmin), /401/);

    await page.goto(`/ui/projects/${data.project.id}`);
    await click(page, "Add a group");
    await submitDialog(page, { Group: { label: hostileName } });
    await navigate(page, "User groups");
    await row(page, "shop: member").waitFor();
    await checkScreen(page, "groups");
    await act(page, hostileName, "Delete");
    await page.getByText("There are no groups").waitFor();
  });
});
