import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import path from "node:path";
import { promisify } from "node:util";
import { checkScreen, choose, hostileName, login, newPage, submitDialog, suite } from "./support/index.js";
import { startProvider } from "./support/provider.js";

const displayName = `Corp ${hostileName}`;

/** Uses the provider's button, and signs in at the provider in the popup. */
async function signIn(page, account) {
  await page.context().clearCookies();
  const opened = page.context().waitForEvent("page");
  await page.getByRole("button", { name: `Log in with ${displayName}` }).click();
  const popup = await opened;
  await popup.getByLabel("Account").fill(account);
  await popup.getByRole("button", { name: "Sign in" }).click({ noWaitAfter: true });
}

const sessionOf = async (page) => JSON.parse(await page.evaluate(() => sessionStorage["kilonova.session"]));

async function scenarios(it, { cluster, browser, data }, provider, groups) {
  const [node] = cluster.nodes;
  const openstack = async (token, ...args) => {
    const env = {
      PATH: process.env.PATH,
      OS_AUTH_TYPE: "v3oidcaccesstoken",
      OS_AUTH_URL: `${cluster.url}/identity/v3`,
      OS_CACERT: path.join(node.dir, "ca.pem"),
      OS_IDENTITY_PROVIDER: "corp",
      OS_PROTOCOL: "openid",
      OS_ACCESS_TOKEN: token,
      OS_PROJECT_NAME: data.project.name,
      OS_PROJECT_DOMAIN_NAME: "Default",
    };
    return (await promisify(execFile)("openstack", args, { env })).stdout;
  };

  await it("an administrator adds a provider and maps a group", async (t) => {
    const page = await login(t, browser, cluster.url, cluster.admin);
    await page.goto("/ui/settings/sso");
    await page.getByRole("button", { name: "Add a provider" }).click();
    await page.getByRole("dialog").getByLabel("Name", { exact: true }).fill("corp");
    await page.getByText(`${cluster.url}/ui/sso/corp`, { exact: true }).waitFor();
    await checkScreen(page, "sso-add-provider");
    await submitDialog(page, {
      Name: "corp",
      "Display name": displayName,
      Issuer: provider.issuer,
      "Client ID": "kilonova",
      "Client secret": provider.secret,
    });
    for (const group of ["developers", "mistake"]) {
      await choose(page, "Actions for corp", "Map a group");
      await submitDialog(page, { Group: group, Project: data.project.name });
    }
    await choose(page, "Actions for mistake as member in shop", "Delete");
    await submitDialog(page);
    await choose(page, "Actions for corp", "Edit");
    await submitDialog(page); // must keep the secret, which the form does not have
    await checkScreen(page, "sso-settings");
    const shown = JSON.parse(await node.command("sso", "show", "corp", "-o", "json"));
    assert.deepEqual([shown.mappings, shown.has_client_secret], [["developers=shop:member"], true]);
  });

  await it("a refusal by the provider, or because no group is mapped, is explained", async (t) => {
    const page = await newPage(t, browser, cluster.url);
    await page.goto("/ui/");
    await signIn(page, "");
    await page.getByText("refused the login: no account was given").waitFor();
    await signIn(page, "bob");
    await page.getByText("The provider sent these groups: sales").waitFor();
    await checkScreen(page, "sso-refused", { expectError: true });
  });

  await it("a user logs in, and logs in again without losing a form", async (t) => {
    const page = await newPage(t, browser, cluster.url);
    await page.goto("/ui/servers/new");
    await signIn(page, "alice");
    const name = page.getByLabel("Name", { exact: true });
    await name.fill("half-typed");
    const { token, roles, user } = await sessionOf(page);
    assert.deepEqual([user.name, user.domain.name, roles], ["alice", "corp", ["member", "reader"]]);
    await cluster.api("DELETE", "/identity/v3/auth/tokens", undefined, { "X-Subject-Token": token });
    const dialog = page.getByRole("dialog", { name: "Log in again" });
    await dialog.getByRole("button", { name: "Log in with" }).waitFor();
    await checkScreen(page, "sso-log-in-again");
    await signIn(page, "alice");
    await dialog.waitFor({ state: "detached" });
    assert.equal(await name.inputValue(), "half-typed");
  });

  await it("no page offers a password to a user of the provider", async (t) => {
    const page = await newPage(t, browser, cluster.url);
    await page.goto("/ui/account");
    await signIn(page, "alice");
    await page.getByText("User ID").waitFor();
    assert.equal(await page.getByRole("button", { name: "Change password" }).count(), 0);

    const admin = await login(t, browser, cluster.url, cluster.admin);
    await admin.goto("/ui/users");
    const row = admin.getByRole("row").filter({ hasText: "alice" }).filter({ hasText: "corp" });
    await row.getByRole("button", { name: "Actions for" }).click();
    await admin.getByRole("menuitem", { name: "Edit" }).waitFor();
    assert.equal(await admin.getByRole("menuitem", { name: "Set password" }).count(), 0);
  });

  await it("an answer at another provider's path is not exchanged", async (t) => {
    const page = await newPage(t, browser, cluster.url);
    const requests = [];
    page.on("request", (request) => requests.push(request.url()));
    await page.goto("/ui/");
    const opened = page.context().waitForEvent("page");
    const begun = page.waitForResponse(/\/begin$/);
    await page.getByRole("button", { name: `Log in with ${displayName}` }).click();
    const { state } = (await (await begun).json()).authorization;
    const popup = await opened;
    await popup.getByLabel("Account").waitFor();
    await popup.goto(`${cluster.url}/ui/sso/other?code=of-other&state=${state}`, { waitUntil: "commit" });
    await page.getByText("The answer did not come from").waitFor();
    assert.deepEqual(
      requests.filter((url) => url.includes("/finish")),
      [],
    );
  });

  await it("an answer that no page asked for logs nobody in", async (t) => {
    const page = await newPage(t, browser, cluster.url);
    await page.goto("/ui/sso/corp?code=planted&state=guessed");
    await page.getByText("No page is waiting for this login.").waitFor();
    assert.equal(page.url(), `${cluster.url}/ui/sso/corp`);
    await checkScreen(page, "sso-callback");
  });

  await it("openstack logs in with an access token, but not with another client's", async () => {
    const token = await provider.accessToken("alice", "kilonova");
    assert.match(await openstack(token, "network", "list"), /backend/);
    await assert.rejects(
      openstack(await provider.accessToken("alice", "wiki"), "network", "list"),
      /issued to the client "wiki"/,
    );
    groups.alice = [];
    await assert.rejects(openstack(token, "network", "list"), /no group that is mapped/);
  });
}

suite("single sign-on", { size: 1 }, async (it, context) => {
  const groups = { alice: ["developers"], bob: ["sales"] };
  const provider = await startProvider(`${context.cluster.url}/ui/sso/corp`, groups);
  try {
    await scenarios(it, context, provider, groups);
  } finally {
    provider.close();
  }
});
