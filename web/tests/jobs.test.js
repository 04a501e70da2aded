// Everyday jobs, done from the overview, with their clicks counted. A choice from a list is one click,
// and so is moving to a field that does not have the focus. Typing is free.
//
// The limits are estimates of what Proxmox VE 9.2 takes, from its menus. It has no equivalent of the
// last two jobs, whose limits are what this UI took before.

import assert from "node:assert/strict";
import { createServer, eventually, login, suite } from "./support/index.js";
import { findByName } from "./support/resources.js";
import {
  addBackupTarget,
  addIso,
  awaitAction,
  awaitSaved,
  awaitStatus,
  findServers,
  liftQuota,
  showServer,
} from "./support/servers.js";

const hostOf = (server) => server["OS-EXT-SRV-ATTR:host"];

/** Works a page as a user with a mouse does, and counts the clicks. */
class User {
  clicks = 0;

  constructor(t, page) {
    Object.assign(this, { t, page });
  }

  async click(locator) {
    this.clicks++;
    await locator.click();
  }

  press(name, scope = this.page.getByRole("main")) {
    return this.click(scope.getByRole("button", { name, exact: true }));
  }

  follow(name, scope = this.page.getByRole("main")) {
    return this.click(scope.getByRole("link", { name, exact: true }));
  }

  navigate(name, navigation = "Main") {
    return this.follow(name, this.page.getByRole("navigation", { name: navigation }));
  }

  /** Clicks the server's name in the tree. */
  open(server) {
    return this.click(this.page.getByRole("treeitem", { name: server.name, exact: true }));
  }

  field(label) {
    return this.page.getByRole("main").getByLabel(label, { exact: true });
  }

  async type(label, text) {
    const field = this.field(label);
    if (!(await field.evaluate((element) => element === document.activeElement))) await this.click(field);
    await field.fill(text);
  }

  async select(label, option) {
    this.clicks++;
    await this.field(label).selectOption({ label: option });
  }

  async submit() {
    const dialog = await this.page.getByRole("dialog").elementHandle();
    await this.click(this.page.getByRole("dialog").locator("[type=submit]"));
    await this.page.waitForFunction((element) => !element.isConnected, dialog);
  }

  /** Checks the clicks since the last call. */
  tookAtMost(limit, job = this.t.name) {
    this.t.diagnostic(`${job}: ${this.clicks} clicks, limit ${limit}`);
    assert.ok(this.clicks <= limit, `${job} takes ${this.clicks} clicks, and the limit is ${limit}`);
    this.clicks = 0;
  }
}

suite("jobs and their clicks", {}, async (it, { cluster, browser, data }) => {
  const api = data.memberApi;
  await liftQuota(cluster.api, data.project);
  await addBackupTarget(cluster);
  let made = 0;
  /** Runs a job as an administrator, with a new server. */
  const job = (title, run) =>
    it(title, async (t) => {
      const server = await createServer(api, { name: `job-${++made}`, ...data.template });
      const page = await login(t, browser, cluster.url, data.admin);
      await page.goto("/ui/");
      await run(new User(t, page), await showServer(cluster.api, server.id));
    });
  const awaitNew = async (name) => {
    const { id } = await eventually(name, async () => (await findServers(api, `^${name}$`))[0]);
    return awaitStatus(cluster.api, id, "ACTIVE");
  };

  await job("New VM from a cloud image", async (user) => {
    await user.navigate("Servers");
    await user.follow("Create server");
    await user.field("Flavor").waitFor(); // The list has a field "Name" too.
    await user.type("Name", "fresh");
    await user.press("Create server");
    assert.equal((await awaitNew("fresh")).image.id, data.image.id);
    await user.page.getByText("ssh USER@203.0.113.").waitFor();
    user.tookAtMost(10);
  });

  await job("Find a VM by load", async (user) => {
    await user.navigate("Servers");
    await user.press("CPU");
    await eventually("the busiest server to come first", async () => {
      const cells = await user.page.locator("td[data-column=CPU]").allTextContents();
      const loads = cells.map(parseFloat).filter((load) => !Number.isNaN(load));
      return new Set(loads).size > 1 && loads.every((load, i) => i === 0 || load <= loads[i - 1]);
    });
    await user.page.locator("th[aria-sort=descending]", { hasText: "CPU" }).waitFor();
    user.tookAtMost(2);
  });

  await job("Open a console", async (user, server) => {
    await user.open(server);
    const [popup] = await Promise.all([user.page.waitForEvent("popup"), user.press("Open console")]);
    await popup.getByText("connected", { exact: true }).waitFor();
    user.tookAtMost(2);
  });

  await job("Shut down", async (user, server) => {
    await user.open(server);
    await user.press("Stop");
    await user.submit();
    await awaitStatus(api, server.id, "SHUTOFF");
    user.tookAtMost(3);
  });

  await job("Add memory", async (user, server) => {
    await user.open(server);
    await user.press("Resize");
    await user.type("Memory (GiB)", "5");
    await user.submit();
    const grown = await awaitAction(cluster.api, server.id, /resize/i);
    assert.deepEqual([grown.flavor.ram, hostOf(grown)], [5120, hostOf(server)]);
    user.tookAtMost(4);
  });

  await job("Snapshot, then roll back", async (user, server) => {
    await user.open(server);
    await user.press("Take snapshot");
    await user.submit();
    await awaitSaved(api, "server-snapshots", server.id);
    user.tookAtMost(4, "Snapshot");
    await user.navigate("Snapshots", "Server");
    await user.press("Roll back");
    await user.submit();
    await awaitAction(api, server.id, /roll|restore/);
    user.tookAtMost(3, "Roll back");
  });

  await job("Live migrate", async (user, server) => {
    const other = cluster.nodes.find(({ name }) => name !== hostOf(server)).name;
    await user.open(server);
    await user.press("Live migrate");
    await user.click(user.field(other));
    await user.submit();
    assert.equal(hostOf(await awaitAction(cluster.api, server.id, /migration/)), other);
    user.tookAtMost(4);
  });

  await job("Schedule, then restore", async (user, server) => {
    await user.open(server);
    await user.navigate("Backups", "Server");
    await user.press("Schedule backups");
    await user.submit();
    user.tookAtMost(6, "Schedule");
    const schedule = await findByName(api, "/cluster/v1/backup-schedules", `${server.name}-daily`);
    await cluster.api("POST", `/cluster/v1/backup-schedules/${schedule.id}/run`);
    await awaitSaved(api, "backups", server.id);
    await user.page.goto("/ui/");
    await user.open(server);
    await user.navigate("Backups", "Server");
    await user.press("Restore");
    await user.click(user.field("In place"));
    await user.submit();
    await awaitAction(api, server.id, /restore/);
    user.tookAtMost(5, "Restore");
  });

  await job("Add a disk", async (user, server) => {
    await user.open(server);
    await user.navigate("Hardware", "Server");
    await user.press("Add disk");
    await user.type("Size (GiB)", "30");
    await user.submit();
    await user.page.getByRole("row", { name: /attached 30 GiB \/dev\/vdb/i }).waitFor();
    user.tookAtMost(5);
  });

  await job("Install from an ISO", async (user) => {
    const iso = await addIso(api, "installer");
    await user.navigate("Servers");
    await user.follow("Create server");
    await user.field("Flavor").waitFor(); // The list has a field "Name" too.
    await user.type("Name", "installed");
    await user.click(user.field("ISO installer"));
    await user.select("ISO image", "installer");
    await user.press("Create server");
    await user.navigate("Console", "Server");
    await user.page.getByText("connected", { exact: true }).waitFor();
    const server = await awaitNew("installed");
    assert.deepEqual([server.image.id, server["OS-EXT-SRV-ATTR:root_device_name"]], [iso.id, "/dev/vda"]);
    user.tookAtMost(14);
  });

  await job("Turn on HA later", async (user, server) => {
    await user.open(server);
    await user.click(user.page.getByRole("switch", { name: "High availability" }));
    await eventually("the protection", async () => {
      const { ha, replica } = await api("GET", `/cluster/v1/instances/${server.id}/protection`);
      return ha === "protected" && replica === "current";
    });
    user.tookAtMost(4);
  });

  await job("Drain a host", async (user, server) => {
    await user.follow(hostOf(server), user.page.getByRole("list", { name: "Hosts" }));
    await user.press("Drain");
    await user.submit();
    await eventually("the server to leave", async () => {
      return hostOf(await showServer(cluster.api, server.id)) !== hostOf(server);
    });
    user.tookAtMost(4);
  });

  await job("Tenant with quotas", async (user) => {
    await user.navigate("Projects");
    await user.press("Create a project");
    await user.type("Name", "tenant");
    await user.submit();
    await user.press("Edit compute quotas");
    await user.type("Servers", "25");
    await user.submit();
    await user.press("Add a member");
    await user.select("User", data.member.name);
    await user.submit();
    const { id } = await findByName(cluster.api, "/identity/v3/projects", "tenant");
    assert.equal((await cluster.api("GET", `/compute/v2.1/os-quota-sets/${id}`)).quota_set.instances, 25);
    const { role_assignments: roles } = await cluster.api(
      "GET",
      `/identity/v3/role_assignments?scope.project.id=${id}`,
    );
    assert.equal(roles.length, 1);
    user.tookAtMost(11);
  });
});
