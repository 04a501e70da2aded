import assert from "node:assert/strict";
import {
  checkScreen,
  choose,
  createServer,
  eventually,
  hostileName,
  login,
  navigate,
  submitDialog,
  suite,
} from "./support/index.js";
import { act, click, refused, row } from "./support/resources.js";
import { awaitStatus, findServers, liftQuota, openTab, serversPath, showServer } from "./support/servers.js";

suite("the recycle bin and templates", { size: 1 }, async (it, { cluster, browser, data }) => {
  const api = data.memberApi;
  await liftQuota(cluster.api, data.project);
  const create = (name) => createServer(api, { name, ...data.template });
  const send = (server, body) => api("POST", `${serversPath}/${server.id}/action`, body);
  const open = async (t, who, path) => {
    const page = await login(t, browser, cluster.url, who);
    await page.goto(`/ui${path}`);
    return { page, dialog: page.getByRole("dialog") };
  };

  await it("the dialog says whether a deletion can be undone, and the bin restores and erases", async (t) => {
    const server = await create("mistake");
    const { page, dialog } = await open(t, data.admin, `/servers/${server.id}`);
    await choose(page, "Actions", "Delete");
    await dialog.getByText("It is erased at once, and this cannot be undone.").waitFor();
    await dialog.getByText("It is running").waitFor();
    await checkScreen(page, "delete-without-bin");
    await click(dialog, "Cancel");
    await navigate(page, "Recycle bin");
    await click(page, "Turn on");
    await checkScreen(page, "recycle-bin-setting");
    await submitDialog(page, { "Keep deleted servers for (hours)": 48 });

    await page.goBack();
    await choose(page, "Actions", "Delete");
    await dialog.getByText("can be restored for 2 days").waitFor();
    await submitDialog(page);
    await navigate(page, "Recycle bin");
    await row(page, "mistake").getByText("in 1 day").waitFor();
    await checkScreen(page, "recycle-bin");
    await click(row(page, "mistake"), "Restore");
    assert.deepEqual((await awaitStatus(api, server.id, "ACTIVE")).addresses, server.addresses);

    await api("DELETE", `${serversPath}/${server.id}`);
    await click(row(page, "mistake"), "Erase");
    await submitDialog(page);
    await eventually("the server to go", () =>
      assert.rejects(showServer(api, server.id), /404/).then(() => true),
    );
  });

  await it("a server in the bin is named when it keeps another from being placed", async (t) => {
    const { server_group: group } = await api("POST", "/compute/v2.1/os-server-groups", {
      server_group: { name: "apart", policy: "anti-affinity" },
    });
    const member = async (name) => {
      const body = { server: { name, ...data.template }, "os:scheduler_hints": { group: group.id } };
      return (await api("POST", serversPath, body)).server.id;
    };
    await cluster.nodes[0].command("cluster", "settings", "--recycle-bin", "48h");
    const old = await member("old");
    await awaitStatus(api, old, "ACTIVE");
    await api("DELETE", `${serversPath}/${old}`);
    await awaitStatus(api, old, "SOFT_DELETED");
    const id = await member("new");
    await awaitStatus(api, id, "ERROR");
    const { page } = await open(t, data.member, `/servers/${id}`);
    await page
      .getByText('The server "old" in the recycle bin still holds a place in the server group.')
      .waitFor();
    await page.getByRole("link", { name: "Open the recycle bin" }).waitFor();
    await checkScreen(page, "held-by-recycle-bin", { expectError: true });

    const quota = `/compute/v2.1/os-quota-sets/${data.project.id}`;
    await cluster.api("PUT", quota, { quota_set: { instances: 1, force: true } });
    await page.goto("/ui/servers");
    await page.getByRole("link", { name: "Create server" }).click();
    await page.getByText(/recycle bin.*old|old.*recycle bin/).waitFor();
    await checkScreen(page, "quota-held-by-recycle-bin");
    await liftQuota(cluster.api, data.project);
    for (const gone of [id, old]) await send({ id: gone }, { forceDelete: null });
  });

  await it("an administrator deletes no locked server, alone or in bulk", async (t) => {
    const [locked, late, plain] = await Promise.all(["bulk-locked", "bulk-late", "bulk-plain"].map(create));
    await send(locked, { lock: { locked_reason: "Never delete" } });
    const { page, dialog } = await open(t, data.admin, "/servers?name=bulk");
    await choose(page, "Actions for bulk-locked", "Delete");
    await dialog.getByText("It is locked").waitFor();
    assert.ok(await dialog.locator("[type=submit]").isDisabled());
    await click(dialog, "Cancel");

    await page.getByLabel("Select all").check();
    await click(page, "Delete");
    await dialog.getByRole("button", { name: "Delete 2 servers" }).waitFor();
    await checkScreen(page, "delete-bulk-locked");
    // Somebody locks a server after the dialog has last read it.
    await page.route(`**${serversPath}/${late.id}`, (route) =>
      send(late, { lock: null }).then(() => route.fallback()),
    );
    await refused(page, "is locked");
    for (const { id } of [locked, late]) assert.equal((await showServer(api, id)).status, "ACTIVE");
    await eventually("the other to go", async () => !(await findServers(api, plain.name)).length);
  });

  await it("a bulk stop takes stopped servers for done, and the history says who powered one off", async (t) => {
    const [on, off] = await Promise.all(["power-on", "power-off"].map(create));
    const { page, dialog } = await open(t, data.member, `/servers/${off.id}`);
    await choose(page, "Actions", "Power off");
    await submitDialog(page);
    await awaitStatus(api, off.id, "SHUTOFF");
    await openTab(page, "History");
    await page.getByRole("row", { name: /shop-member asked to power off server/ }).waitFor();
    await page.goto("/ui/servers?name=power");
    await page.getByLabel("Select all").check();
    await click(page, "Stop");
    await dialog.getByText("Nothing needs to be done for power-off.").waitFor();
    await submitDialog(page);
    await page.getByText("Stop 2 servers: requested.").waitFor();
    await awaitStatus(api, on.id, "SHUTOFF");
  });

  await it("a member saves a template, creates servers from it, and deletes it", async (t) => {
    await api("POST", "/network/v2.0/security-groups", { security_group: { name: "web" } });
    const gold = await createServer(api, {
      name: "gold",
      ...data.template,
      security_groups: [{ name: "web" }],
    });
    const { page } = await open(t, data.member, `/servers/${gold.id}`);
    await click(page, "Save as template");
    await checkScreen(page, "template-save");
    await submitDialog(page, { Name: hostileName, Description: "The web tier" });
    await row(page, hostileName).getByText("backend (web)").waitFor();
    const link = row(page, hostileName).getByRole("link", { name: "Create server" });
    await link.waitFor();
    await checkScreen(page, "templates");
    await link.click();
    await page.getByLabel("Count", { exact: true }).fill("2");
    await page.getByLabel("Name", { exact: true }).fill("copy");
    await checkScreen(page, "create-from-template");
    await click(page, "Create 2 servers");
    await page.waitForURL("**/servers");
    const copies = await findServers(api, "^copy");
    assert.equal(copies.length, 2);
    for (const { id } of copies) {
      const { flavor, security_groups: groups, addresses } = await awaitStatus(api, id, "ACTIVE");
      assert.deepEqual(
        [flavor, groups, Object.keys(addresses)],
        [gold.flavor, [{ name: "web" }], ["backend"]],
      );
    }
    await navigate(page, "Templates");
    await act(page, hostileName, "Delete");
    await page.getByText("This project has no templates.").waitFor();
  });
});
