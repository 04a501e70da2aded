// From the forecast to the failure of a host, and what can be done then.

import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import {
  checkScreen,
  createServer,
  eventually,
  login,
  navigate,
  submitDialog,
  suite,
} from "./support/index.js";
import { hostTile } from "./support/resources.js";
import { awaitStatus, findServers, liftQuota, showServer } from "./support/servers.js";

suite("a host fails", {}, async (it, { cluster, browser, data }) => {
  const { api } = cluster;
  const hostOf = async ({ id }) => (await showServer(api, id))["OS-EXT-SRV-ATTR:host"];
  const listed = async (query) =>
    (await api("GET", `/cluster/v1/instances?all_projects=true&${query}`)).instances;
  const bulk = async (page, names, verb, values) => {
    for (const name of names) await page.getByLabel(`Select ${name}`).check();
    await page.getByRole("button", { name: verb, exact: true }).click();
    await submitDialog(page, values);
  };
  await liftQuota(api, data.project);
  const directory = path.join(path.dirname(cluster.nodes[0].dir), "backups");
  fs.mkdirSync(directory);
  await api("POST", "/cluster/v1/backup-targets", { backup_target: { name: "nas", dir: directory } });
  const [web1, web2] = data.servers;
  const moveTo3 = async (page, servers) => {
    await navigate(page, "Servers");
    await bulk(
      page,
      servers.map(({ name }) => name),
      "Migrate",
      { Destination: "node3" },
    );
    for (const server of servers) {
      await eventually(`${server.name} to move`, async () => (await hostOf(server)) === "node3");
      await awaitStatus(api, server.id, "ACTIVE");
    }
  };

  await it("the forecast opens the servers that would stay down, and protects them", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await moveTo3(page, [web1, web2]);
    const exposed = await listed("host=node3");
    await navigate(page, "Overview");
    await hostTile(page, "node3").hover();
    await hostTile(page, "node3")
      .getByRole("link", { name: `Show the ${exposed.length} servers that would stay down` })
      .click();
    await page.getByText(`${exposed.length} servers would stay down if node3 failed.`).waitFor();
    await checkScreen(page, "servers-unprotected");
    await page.getByRole("button", { name: "Protect them" }).click();
    await submitDialog(page);
    await page.getByText("No server matches these filters.").waitFor();
    assert.equal((await listed("host=node3&protected=true")).length, exposed.length);
  });

  await it("every page tells the incident, and each server has a next step", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    const [saved, plain] = await Promise.all(
      ["saved", "plain"].map((name) => createServer(data.memberApi, { ...data.template, name })),
    );
    await moveTo3(page, [saved, plain]);
    await bulk(page, ["saved"], "Back up");
    await eventually(
      "the backup",
      async () => (await data.memberApi("GET", "/cluster/v1/backups?status=available")).backups.length,
    );
    assert.ok(!(await data.memberApi("GET", "/cluster/v1/backups")).backups[0].protected_until);
    await page.getByRole("button", { name: /^Tasks/ }).click();
    await page.getByRole("listitem").filter({ hasText: "Back up saved" }).getByText("done").waitFor();
    await page.keyboard.press("Escape");
    const protectedServers = (await listed("host=node3&protected=true")).length;
    await navigate(page, "Overview");
    await page.getByText("3 of 3 hosts up").waitFor();

    await cluster.nodes[2].kill();
    const banner = (p) => p.getByRole("region", { name: "Incident" });
    await banner(page)
      .getByText(/^node3 (is not|stopped) answering/)
      .waitFor();
    await page.getByText("2 of 3 hosts up").waitFor();
    await checkScreen(page, "incident-first-seconds");
    const outcome = `${protectedServers} servers restarted on other hosts. 2 servers are still down.`;
    await banner(page).getByText(outcome).waitFor({ timeout: 120_000 });
    await navigate(page, "Events");
    await page.getByText("Host node3 was declared dead.").waitFor();
    await checkScreen(page, "incident-events");
    await banner(page).getByRole("link", { name: "What to do" }).click();
    const row = (p, name) =>
      p.getByRole("table", { name: "Servers that are down" }).getByRole("row", { name });
    await row(page, /^plain .*erases its local disks\. None/).waitFor();
    await page.getByRole("table", { name: "Servers that restarted" }).getByText("web-1").waitFor();
    await checkScreen(page, "incident");

    const member = await login(t, browser, cluster.url, data.member);
    await banner(member).getByText(outcome).waitFor();
    await banner(member).getByRole("link").click();
    await row(member, /^saved/)
      .getByRole("button", { name: "Restore" })
      .click();
    assert.doesNotMatch(await member.getByRole("main").textContent(), /node\d|Evacuate/);
    await checkScreen(member, "incident-member");
    await submitDialog(member);
    await awaitStatus(api, (await findServers(data.memberApi, "saved-restored"))[0].id, "ACTIVE");

    const { addresses } = await showServer(api, saved.id);
    await row(page, /^saved/)
      .getByRole("button", { name: "Restore" })
      .click();
    await page.getByLabel("A new server in its place").check();
    await page.getByLabel("I have made sure that node3 is powered off").check();
    await checkScreen(page, "incident-take-place");
    await submitDialog(page);
    const successor = (await findServers(data.memberApi, "saved")).find(({ name }) => name === "saved");
    await awaitStatus(api, successor.id, "ACTIVE");
    assert.notEqual(successor.id, saved.id);
    assert.deepEqual((await showServer(api, successor.id)).addresses, addresses);
    const { backup_coverage: coverage } = await data.memberApi("GET", "/cluster/v1/backup-coverage");
    assert.ok(!coverage.without_backup.some(({ id }) => id === successor.id));

    await row(page, /^plain/)
      .getByRole("button", { name: "Evacuate" })
      .click();
    await submitDialog(page, { "Erase its local disks": true });
    await page.getByRole("table", { name: "Servers that restarted" }).getByText("plain").waitFor();
    cluster.nodes[2].start("run");
    await page.getByText("No host is down.").waitFor();
    const { name, status, addresses: left } = await showServer(api, saved.id);
    assert.deepEqual([name, status, left], ["saved-replaced", "SHUTOFF", {}]);

    // The old server still starts from its disks, and the command line replaces a stopped successor.
    await api("POST", `/compute/v2.1/servers/${saved.id}/action`, { "os-start": null });
    await api("POST", `/compute/v2.1/servers/${successor.id}/action`, { "os-stop": null });
    await awaitStatus(api, saved.id, "ACTIVE");
    await awaitStatus(api, successor.id, "SHUTOFF");
    const [backup] = (await data.memberApi("GET", "/cluster/v1/backups")).backups;
    const restored = await cluster.nodes[0].command("backup", "restore", backup.id, "--take-place", "-ojson");
    const third = JSON.parse(restored).server_id;
    await awaitStatus(api, third, "ACTIVE");
    assert.deepEqual((await showServer(api, third)).addresses, addresses);
  });

  await it("one flow replaces a host, and the same servers return", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    for (const { id } of await listed("host=node3")) {
      await api("POST", `/compute/v2.1/servers/${id}/action`, { forceDelete: null });
    }
    const servers = await Promise.all(
      ["db", "app", "bare"].map((name) => createServer(data.memberApi, { ...data.template, name })),
    );
    const [db, app, bare] = servers;
    await moveTo3(page, servers);
    for (const { id } of [db, app]) {
      await data.memberApi("POST", "/cluster/v1/backups", { backup: { server: id } });
      await eventually("the backup", async () => {
        const { backups } = await data.memberApi("GET", `/cluster/v1/backups?status=available&server=${id}`);
        return backups.length;
      });
    }
    await cluster.nodes[2].kill();
    await page.getByRole("link", { name: "What to do" }).click();
    const replace = async (screen) => {
      await page.getByRole("button", { name: "Replace this host" }).click({ timeout: 120_000 });
      await page.getByLabel("I have made sure that node3 is powered off").check();
      await checkScreen(page, screen);
      await submitDialog(page);
    };
    await replace("incident-replace");
    await page.getByText(/^2 of 3 servers are back.*only data of: .*server bare/).waitFor();
    await checkScreen(page, "incident-replaced");
    for (const server of [db, app]) assert.notEqual(await hostOf(server), "node3");

    // The host also has the disks that the evacuation of plain has left behind.
    for (const { id } of [bare, ...(await findServers(data.memberApi, "plain"))]) {
      await api("POST", `/compute/v2.1/servers/${id}/action`, { forceDelete: null });
    }
    await replace("incident-replace-again");
    await page.getByText("The host was removed from the cluster.").waitFor();
    await page.getByRole("button", { name: "Add a new host" }).click();
    await page.getByRole("button", { name: "Create join token" }).click();
    await page.getByText(/kilonova node join/).waitFor();
  });
});
