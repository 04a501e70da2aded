import assert from "node:assert/strict";
import { checkScreen, choose, eventually, login, navigate, newPage, suite } from "./support/index.js";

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

  const tokens = "/identity/v3/auth/tokens";
  const sessionOf = (page) => page.evaluate(() => JSON.parse(sessionStorage["kilonova.session"] ?? "null"));
  const validate = (token) => cluster.api("GET", tokens, undefined, { "X-Subject-Token": token });
  const awaitRevoked = (token) =>
    eventually("the revocation", () =>
      validate(token).then(
        () => false,
        (error) => /: 404 /.test(error.message),
      ),
    );
  const openTab = async (page) => {
    const tab = await page.context().newPage();
    await tab.goto("/ui/servers");
    await tab.getByRole("link", { name: "web-1" }).waitFor();
    return tab;
  };
  const awaitLoginPage = (page) => page.getByRole("heading", { name: "Kilonova", level: 1 }).waitFor();

  await it("logging out revokes the tokens, and clears every tab", async (t) => {
    const page = await login(t, browser, cluster.url, data.member);
    const tab = await openTab(page);
    const { token, unscopedToken } = await sessionOf(page);
    await choose(page, data.member.name, "Log out");
    for (const each of [page, tab]) await awaitLoginPage(each);
    assert.equal(await tab.getByText("web-1").count(), 0);
    for (const each of [token, unscopedToken]) await awaitRevoked(each);
  });

  await it("logging out of an expired login revokes the unscoped token", async (t) => {
    const page = await login(t, browser, cluster.url, data.member);
    const { token, unscopedToken } = await sessionOf(page);
    await cluster.api("DELETE", tokens, undefined, { "X-Subject-Token": token });
    await validate(unscopedToken);
    await page.getByRole("dialog", { name: "Log in again" }).getByRole("button", { name: "Log out" }).click();
    await awaitRevoked(unscopedToken);
  });

  await it("logging out while the node is unreachable leaves no login, and says what failed", async (t) => {
    const page = await login(t, browser, cluster.url, data.member);
    const [tab, unloaded] = [await openTab(page), await openTab(page)];
    await unloaded.goto("about:blank");
    const { token } = await sessionOf(page);
    const unreachable = (route) => route.abort();
    await page.context().route(`**${tokens}*allow_expired*`, unreachable);
    await choose(page, data.member.name, "Log out");
    await page.getByRole("alert").getByText("did not confirm that your token was revoked").waitFor();
    await checkScreen(page, "logout-failed", { expectError: true });
    await unloaded.goto("/ui/servers");
    for (const each of [page, tab, unloaded]) {
      await awaitLoginPage(each);
      assert.equal(await sessionOf(each), null);
    }
    await validate(token);

    await page.context().unroute(`**${tokens}*allow_expired*`, unreachable);
    await page.getByRole("button", { name: "Try again" }).click();
    await page.getByRole("alert").waitFor({ state: "detached" });
    await awaitRevoked(token);
  });
});
