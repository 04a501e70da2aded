// A refusal has the button that cures it, for those who may press it.

import assert from "node:assert/strict";
import { checkScreen, login, submitDialog, suite } from "./support/index.js";
import { click, refused } from "./support/resources.js";
import { awaitStatus, serversPath } from "./support/servers.js";
import { allowWords } from "./support/words.js";

allowWords(/^--cold$/); // in the refusal of an earlier release

suite("refusals", { size: 1 }, async (it, { cluster, browser, data }) => {
  const [web1] = data.servers;
  const open = async (t, user, path) => {
    const page = await login(t, browser, cluster.url, user);
    await page.goto(`/ui${path}`);
    return page;
  };

  await it("an administrator raises a quota from its refusal, and the form keeps its values", async (t) => {
    await cluster.api("PUT", `/network/v2.0/quotas/${data.project.id}`, { quota: { router: 1 } });
    const createRouter = async (user) => {
      const page = await open(t, user, "/routers");
      await click(page, "Create router");
      await page.getByLabel("Name").fill("second");
      await refused(page, "The project has used up its quota of routers.");
      return page;
    };
    const member = await createRouter(data.member);
    await member.getByRole("link", { name: "See the quotas" }).waitFor();
    assert.equal(await member.getByRole("link", { name: "Raise the quota" }).count(), 0);

    const page = await createRouter(data.admin);
    const raise = page.getByRole("link", { name: "Raise the quota" });
    await raise.waitFor();
    await checkScreen(page, "refusal-quota", { expectError: true });
    const [tab] = await Promise.all([page.context().waitForEvent("page"), raise.click()]);
    await tab.getByRole("button", { name: "Edit network quotas" }).click();
    await submitDialog(tab, { Routers: "2" });
    await submitDialog(page);
    await page.getByText("second").first().waitFor();
  });

  await it("a refusal without advice shows its command as code", async (t) => {
    const page = await open(t, data.member, `/servers/${web1.id}`);
    const message = `Run \`kilonova server recover ${web1.id}\` for ${web1.id}, or drain with --cold`;
    await page.route(`**${serversPath}/*/action`, (route) =>
      route.fulfill({ status: 409, json: { message } }),
    );
    allowWords(new RegExp(`^kilonova server recover ${web1.id}$`));
    await click(page, "Stop");
    await refused(page, `Run kilonova server recover ${web1.id} for “web-1”, or drain with --cold`);
    assert.equal(await page.getByRole("alert").locator("code").count(), 2);
  });

  await it("the refusal of a start ends the cluster's shutdown", async (t) => {
    await cluster.api("POST", "/cluster/v1/shutdown", { shutdown: {} });
    await awaitStatus(cluster.api, web1.id, "SHUTOFF");
    const start = async (user) => {
      const page = await open(t, user, `/servers/${web1.id}`);
      await click(page, "Start");
      await page
        .getByText(/^No server can start while the cluster is shut down\. An administrator ends that\./)
        .waitFor();
      return page;
    };
    const member = await start(data.member);
    const page = await start(data.admin);
    await page.getByRole("button", { name: "Start the cluster" }).waitFor();
    assert.equal(await member.getByRole("button", { name: "Start the cluster" }).count(), 0);
    await checkScreen(page, "refusal-shutdown");
    await click(page, "Start the cluster");
    await awaitStatus(cluster.api, web1.id, "ACTIVE");
  });
});
