import assert from "node:assert/strict";
import { checkScreen, choose, login, navigate, newPage, suite } from "./support/index.js";

suite("logging in", { size: 1 }, async (it, { cluster, browser, data }) => {
  await it("a wrong password is refused, and the form stays", async (t) => {
    const page = await newPage(t, browser, cluster.url);
    await page.goto("/ui/");
    await checkScreen(page, "login");
    await page.getByLabel("User name").fill(data.member.name);
    await page.getByLabel("Password").fill("not the password");
    await page.keyboard.press("Enter");
    await page.getByText("The user name or the password is wrong.").waitFor();
    assert.equal(await page.getByLabel("User name").inputValue(), data.member.name);
  });

  await it("a member has no pages for administrators", async (t) => {
    const page = await login(t, browser, cluster.url, data.member);
    await navigate(page, "Servers");
    assert.equal(await page.getByRole("link", { name: "Hosts" }).count(), 0);
    await page.goto("/ui/hosts");
    await page.getByRole("heading", { name: "Administrators only" }).waitFor();
    await checkScreen(page, "administrators-only");
  });

  await it("logging out revokes the token", async (t) => {
    const page = await login(t, browser, cluster.url, data.member);
    const { token } = JSON.parse(await page.evaluate(() => sessionStorage["kilonova.session"]));
    const revoked = page.waitForResponse((response) => response.request().method() === "DELETE");
    await choose(page, data.member.name, "Log out");
    await revoked;
    await page.getByLabel("Password").waitFor();
    await assert.rejects(
      cluster.api("GET", "/compute/v2.1/servers", undefined, { "X-Auth-Token": token }),
      /401/,
    );
  });
});
