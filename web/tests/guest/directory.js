// An administrator adds a real directory, and its user logs in. e2e/ui starts slapd.

import fs from "node:fs";
import { checkScreen, choose, login, navigate, newPage, submitDialog, suite } from "../support/index.js";
import { act, click, refused } from "../support/resources.js";

const { LDAP_URL, LDAP_CA, LDAP_ACCOUNT, LDAP_PASSWORD } = process.env;

suite("directories", { size: 1 }, async (it, { cluster, browser, data }) => {
  await it("an administrator adds one, and its user logs in", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await navigate(page, "Settings");
    await page.getByText("LDAP and Active Directory").click();
    await click(page, "Add a directory");
    const fields = {
      Name: "corp",
      "Display name": "Corp",
      Servers: LDAP_URL,
      "Service account": LDAP_ACCOUNT,
      "Its password": LDAP_PASSWORD,
    };
    for (const [label, text] of Object.entries(fields))
      await page.getByLabel(label, { exact: true }).fill(text);
    await refused(page, /unknown authority/);
    await checkScreen(page, "directory-add", { expectError: true });
    await submitDialog(page, { "CA certificate": fs.readFileSync(LDAP_CA, "utf8") });
    await act(page, "corp", "Map a group", {
      Group: "staff",
      Project: { label: "shop" },
      Role: { label: "operator" },
    });
    await act(page, "corp", "Map a group", { Group: "stuff", Project: { label: "shop" } });
    await page.getByText('The mapping of "stuff" matches no group').waitFor();
    await act(page, "corp", "Edit", { "Display name": "Corp LDAP" });
    await page.locator(".toast.bad").getByRole("button", { name: "Dismiss" }).click();
    await page.getByRole("cell", { name: "operator", exact: true }).waitFor();
    await checkScreen(page, "directories");

    await choose(page, "Actions for corp", "Test a login");
    await page.getByLabel("User name").fill("al*");
    await refused(page, /no such user/);
    await page.getByLabel("User name").fill("alice");
    await click(page, "Test");
    await page.getByText("operator in shop").waitFor();
    await page.getByRole("dialog").getByText("matches no group").waitFor();
    await checkScreen(page, "directory-test");

    const alice = await newPage(t, browser, cluster.url);
    await alice.goto("/ui/servers");
    await alice.getByLabel("User name").fill("alice");
    await alice.getByLabel("Password").fill(LDAP_PASSWORD);
    await alice.getByLabel("Account").selectOption({ label: "Corp LDAP" });
    await checkScreen(alice, "login-directory");
    await click(alice, "Log in");
    await alice.getByRole("table").getByText("web-1").click();
    await alice.getByText("Open console").waitFor();
  });
});
