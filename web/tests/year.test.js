// The jobs of an administrator's first year. As in jobs.test.js, each begins on the overview. A limit
// is what the job takes now.

import assert from "node:assert/strict";
import { mkdtemp } from "node:fs/promises";
import { awaitColour } from "./support/consoles.js";
import { checkScreen, createServer, eventually, login, suite } from "./support/index.js";
import { hostTile } from "./support/resources.js";
import {
  addBackupTarget,
  addIso,
  awaitSaved,
  awaitStatus,
  liftQuota,
  serversPath,
  showServer,
} from "./support/servers.js";
import { User } from "./support/user.js";

suite("jobs of the first year", {}, async (it, { cluster, browser, data }) => {
  const api = data.memberApi;
  const { nodes } = cluster;
  await liftQuota(cluster.api, data.project);
  await addBackupTarget(cluster);
  const [web1, web2] = data.servers;
  const create = (name, more) => createServer(api, { name, ...data.template, ...more });
  const job = (title, run, before) =>
    it(title, async (t) => {
      const prepared = await before?.();
      const page = await login(t, browser, cluster.url, data.admin);
      await page.goto("/ui/");
      await run(new User(t, page), prepared);
    });
  /** Returns the arguments of the "kilonova node" command in the dialog. */
  const shownCommand = async (user) =>
    (await user.dialog.locator("pre").textContent()).split("\n")[0].split(" ").slice(2);
  const awaitHost = (name, address) =>
    eventually(`${name} to be up at ${address}`, async () => {
      const { node } = await cluster.api("GET", `/cluster/v1/nodes/${name}`);
      return node.state === "up" && node.address === address;
    });

  await job("Is everything protected?", async (user) => {
    await user.sees("The cluster's state has no backup");
    await user.sees("3 servers, 0 ready to fail over");
    await user.navigate("Protection");
    await user.sees("3 servers would be lost");
    user.tookAtMost(1);
  });

  await job("Paste into the console", async (user) => {
    await user.open(web1, "Console");
    await user.sees(/^connected$/);
    user.tookAtMost(2, "Open the console");
    await user.click("Paste");
    await user.type("Text", "a");
    await user.submit("Send");
    await awaitColour(user.page, "that of one key", (red) => red === 0x60);
    user.tookAtMost(2);
  });

  await job(
    "Mount an ISO",
    async (user, iso) => {
      await user.open(web1, "Console");
      await user.click("Insert CD");
      await user.submit("Insert");
      await eventually("the CD", async () => {
        const { cdrom_drives: drives } = await api("GET", `${serversPath}/${web1.id}/cdrom-drives`);
        return drives[0].image_id === iso.id;
      });
      user.tookAtMost(4);
    },
    () => addIso(api, "tools"),
  );

  await job("Schedule snapshots", async (user) => {
    await user.open(web2, "Snapshots");
    await user.sees("No schedule takes snapshots of this server.");
    await user.click("Schedule snapshots");
    await checkScreen(user.page, "snapshot-schedule");
    await user.submit("Create");
    await user.sees(/web-2-snapshots takes a snapshot next/);
    user.tookAtMost(4);

    await user.click("web-2-snapshots");
    await user.fromRow("server web-2", "Run now");
    await awaitSaved(api, "server-snapshots", web2.id);
    await user.fromRow("server web-2", "Edit");
    await user.type("Keep last", 12);
    await user.submit("Save");
    await user.sees("last 12");
    await user.fromRow("server web-2", "Disable");
    await user.row("server web-2").getByText("disabled").waitFor();
    await user.click("Create schedule");
    await user.type("Name", "all");
    await user.submit("Create");
    await user.page.getByText("It will need up to 21 snapshots in project shop").waitFor();
    await checkScreen(user.page, "snapshot-schedules", { expectError: true });
    await user.fromRow("the whole project", "Delete");
    await user.submit("Delete");
    const { snapshot_schedules: left } = await api("GET", "/cluster/v1/snapshot-schedules");
    assert.deepEqual(
      left.map((s) => [s.server, s.schedule, s.keep.last, s.enabled]),
      [[web2.id, "hourly", 12, false]],
    );
  });

  await job(
    "Test a restore",
    async (user, server) => {
      await user.open(server, "Backups");
      await user.fromRow("available", "Test restore");
      user.tookAtMost(4);
      await user.sees("test passed");
    },
    async () => {
      // A simulated guest shows that it is up only through its agent.
      const patch = [{ op: "add", path: "/hw_qemu_guest_agent", value: "yes" }];
      const type = { "Content-Type": "application/openstack-images-v2.1-json-patch" };
      await cluster.api("PATCH", `/image/v2/images/${data.image.id}`, patch, type);
      const server = await create("tested");
      await api("POST", "/cluster/v1/backups", { backup: { server: server.id } });
      await awaitSaved(api, "backups", server.id);
      return server;
    },
  );

  await job(
    "Stop servers by tag",
    async (user, servers) => {
      await user.navigate("Servers");
      await user.row("web-1").waitFor();
      await user.type("Tag", "batch");
      await user.row("web-1").waitFor({ state: "detached" });
      user.clicks++;
      await user.page.getByLabel("Select all").check();
      await user.click("Stop");
      await user.submit("Stop 2 servers");
      for (const { id } of servers) await awaitStatus(api, id, "SHUTOFF");
      user.tookAtMost(5);
    },
    () => Promise.all(["batch-1", "batch-2"].map((name) => create(name, { tags: ["batch"] }))),
  );

  await job("Who did what?", async (user) => {
    await api("PUT", `${serversPath}/${web1.id}`, { server: { description: "Ask Dana" } });
    await user.navigate("Events");
    await user.sees(/Ask Dana/);
    user.tookAtMost(1);
  });

  await job("Protect a host's servers", async (user) => {
    const host = (await showServer(cluster.api, web1.id))["OS-EXT-SRV-ATTR:host"];
    await hostTile(user.page, host).hover();
    user.clicks++;
    await hostTile(user.page, host).getByText("that would stay down").click();
    await user.click("Protect them");
    user.clicks++;
    await user.dialog.locator("[type=submit]").click();
    const protection = () => api("GET", `/cluster/v1/instances/${web1.id}/protection`);
    await eventually("the protection", async () => (await protection()).ha === "protected");
    user.tookAtMost(3);
  });

  await job(
    "Retire a pool",
    async (user, volume) => {
      await user.navigate("Storage");
      await user.fromRow(/^old/, "Drain");
      await user.select("Pool", "local");
      await user.submit("Drain");
      user.tookAtMost(6);
      const shown = async () => (await api("GET", `/volume/v3/volumes/${volume.id}`)).volume;
      await eventually("the volume to leave", async () => (await shown()).volume_type !== "old");
    },
    async () => {
      await nodes[0].command(
        "pool",
        "add",
        "old",
        "--dir",
        await mkdtemp(`${nodes[0].dir}-old`),
        "--node",
        "node1",
      );
      const { volume } = await api("POST", "/volume/v3/volumes", { volume: { size: 1, volume_type: "old" } });
      await eventually(
        "the volume",
        async () => (await api("GET", `/volume/v3/volumes/${volume.id}`)).volume.status === "available",
      );
      return volume;
    },
  );

  await job("Keyboard", async (user) => {
    await user.sees("3 of 3 hosts up");
    await user.page.keyboard.press("Control+k");
    await user.dialog.getByRole("combobox").fill("reboot web-2");
    await user.page.keyboard.press("Enter");
    await user.page.getByRole("dialog", { name: "Reboot: web-2" }).waitFor();
    await eventually("the focus on the dialog's button", async () => {
      await user.page.keyboard.press("Tab");
      return user.dialog.locator("[type=submit]:focus").count();
    });
    await user.page.keyboard.press("Enter");
    await eventually("the reboot", async () => {
      const { instanceActions } = await api("GET", `${serversPath}/${web2.id}/os-instance-actions`);
      return instanceActions.some(({ action }) => action === "reboot");
    });
    user.tookAtMost(0);
  });

  await job("Add a fourth host", async (user) => {
    await user.navigate("Hosts");
    await user.click("Add a host");
    await user.submit("Create join token");
    user.tookAtMost(3);
    const command = await shownCommand(user);
    await cluster.addNode(command[command.indexOf("--token") + 1]);
    await user.row("node4").waitFor();
  });

  await job("Change a host's address", async (user) => {
    const host = nodes.at(-1);
    const address = `${process.env.KILONOVA_LOOPBACK}.44`;
    await user.navigate("Hosts");
    await user.fromRow(host.name, "Change address");
    await user.type("New IP address", address);
    await checkScreen(user.page, "host-change-address");
    user.tookAtMost(3);
    const command = await shownCommand(user);
    assert.deepEqual(command, ["run", "--bind", address, "--moved-from", host.address]);
    host.process.kill("SIGTERM");
    await host.exited;
    host.address = address;
    host.start(...command);
    await awaitHost(host.name, address);
  });
});
