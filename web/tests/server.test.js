// The detail page of a server, and its lifecycle actions.

import assert from "node:assert/strict";
import {
  checkScreen,
  choose,
  createServer,
  eventually,
  hostileName,
  login,
  submitDialog,
  suite,
} from "./support/index.js";
import { refused } from "./support/resources.js";
import {
  addBackupTarget,
  awaitSaved,
  awaitStatus,
  liftQuota,
  openTab,
  serversPath,
  showServer,
} from "./support/servers.js";

const hostOf = (server) => server["OS-EXT-SRV-ATTR:host"];

suite("a server's page", { flags: ["--deferred-delete", "1h"] }, async (it, { cluster, browser, data }) => {
  const api = data.memberApi;
  await liftQuota(cluster.api, data.project);

  /** Creates a server and opens its page. */
  const open = async (t, user, name, more) => {
    const { id } = await createServer(api, { name, ...data.template, ...more });
    const page = await login(t, browser, cluster.url, user);
    await page.goto(`/ui/servers/${id}`);
    const show = () => showServer(cluster.api, id);
    const actions = async () =>
      (await api("GET", `${serversPath}/${id}/os-instance-actions`)).instanceActions;
    /** Chooses an action, fills its dialog if it has one, and waits for the status that follows. */
    const act = async (label, status, dialog) => {
      const before = (await actions()).length;
      await choose(page, "Actions", label);
      if (dialog) await submitDialog(page, dialog);
      await eventually(`${label} to be recorded`, async () => (await actions()).length > before);
      assert.equal((await actions())[0].message, null);
      return awaitStatus(cluster.api, id, status);
    };
    return { id, page, show, act };
  };

  await it("power actions are offered by state", async (t) => {
    const { page, act } = await open(t, data.member, "power");
    await act("Stop", "SHUTOFF", {});
    await page.getByRole("button", { name: "Start" }).waitFor();
    await page.getByRole("button", { name: "Actions", exact: true }).click();
    assert.deepEqual(
      await page.getByRole("menuitem").evaluateAll((items) => items.map((item) => item.firstChild.data)),
      "Start,Hard reboot,Archive,Take snapshot,Back up,Clone,Save as template,Save as image,Move disks,Rescue,Rebuild,Resize,Rename,Lock,Delete".split(
        ",",
      ),
    );
    await page.keyboard.press("Escape");
    await act("Start", "ACTIVE");
    await act("Reboot", "ACTIVE", {});
    await act("Pause", "PAUSED", {});
    await act("Unpause", "ACTIVE");
    await act("Suspend", "SUSPENDED", {});
    await act("Resume", "ACTIVE");
    await act("Stop", "SHUTOFF", {});
    await act("Hard reboot", "ACTIVE", {});
    await act("Archive", "SHELVED_OFFLOADED", {});
    await act("Unarchive", "ACTIVE");
    await act("Rescue", "RESCUE", {});
    await act("Leave rescue mode", "ACTIVE");

    await openTab(page, "History");
    const asked = page.getByRole("row", {
      name: `${data.member.name} asked to end the rescue mode of server power`,
    });
    await asked.waitFor();
    await page.getByText(`Cause: a request of ${data.member.name}.`).first().waitFor();
    await checkScreen(page, "server-history");
    await asked.getByRole("button").click();
    await page.getByRole("dialog").getByText("Success").waitFor();
    await checkScreen(page, "server-steps");
  });

  await it("resize, snapshot, rebuild, lock, delete and restore", async (t) => {
    const { id, page, show, act } = await open(t, data.member, "changing");
    const large = { "New flavor": data.flavors.large.id, "Without a restart": false };
    await act("Resize", "VERIFY_RESIZE", large);
    await page.getByRole("button", { name: "Confirm resize" }).waitFor();
    await checkScreen(page, "server-verify-resize");
    assert.equal((await act("Revert resize", "ACTIVE", {})).flavor.original_name, "small");
    await act("Resize", "VERIFY_RESIZE", large);
    assert.equal((await act("Confirm resize", "ACTIVE")).flavor.original_name, "large");

    await act("Save as image", "ACTIVE", { "Image name": "saved" });
    const saved = await eventually(
      "the snapshot",
      async () => (await api("GET", "/image/v2/images?name=saved&status=active")).images[0],
    );
    assert.equal((await act("Rebuild", "ACTIVE", { Image: saved.id })).image.id, saved.id);

    assert.equal((await act("Lock", "ACTIVE", { Reason: hostileName })).locked_reason, hostileName);
    await page.getByRole("main").getByText(hostileName).waitFor();
    assert.ok(await page.getByRole("button", { name: "Stop" }).isDisabled());
    assert.equal((await act("Unlock", "ACTIVE")).locked, false);

    await act("Delete", "SOFT_DELETED", {});
    await page.waitForURL("**/servers");
    await page.getByLabel("Status").selectOption("SOFT_DELETED");
    await choose(page, "Actions for changing", "Restore");
    await awaitStatus(api, id, "ACTIVE");
    await api("DELETE", `${serversPath}/${id}`);
    await page.reload();
    await choose(page, "Actions for changing", "Erase");
    await submitDialog(page);
    await eventually("the server to go", () => assert.rejects(show(), /404/).then(() => true));
  });

  await it("a server that could not fail over says why, and gets a replica", async (t) => {
    const metadata = { "kilonova:ha": "true", "kilonova:replicas": "1" };
    const { page } = await open(t, data.member, "exposed", { metadata });
    await page.getByText("its root disk is only on its node").waitFor();
    await checkScreen(page, "server-unprotected");
    await page.getByRole("button", { name: "Add replica" }).click();
    await submitDialog(page);
    await page
      .locator("dt:has-text('High availability') + dd")
      .getByText("Protected", { exact: true })
      .waitFor();
  });

  await it("a replica's build shows its place in the queue, and then the time left", async (t) => {
    const { page } = await open(t, data.member, "copying");
    // A simulated build ends at once.
    let build = { percent: 0, bytes_left: 0, queue_position: 3 };
    await page.route("**/protection", (route) =>
      route.fulfill({ json: { ha: "off", replica: "building", build } }),
    );
    await page.reload();
    await page.getByText("0 %, number 3 in the queue").waitFor();
    build = { percent: 40, bytes_left: 7500 * 2 ** 27, bytes_per_second: 2 ** 27, seconds_left: 7500 };
    await page.reload();
    await page.getByText("40 %, about 2 h 5 min left at 128 MiB/s").waitFor();
    await checkScreen(page, "server-replica-build");
  });

  await it("the name, tags and metadata can be edited, and stay text", async (t) => {
    const { page, show } = await open(t, data.member, "plain");
    await choose(page, "Actions", "Rename");
    await submitDialog(page, { Name: hostileName });
    await page.getByRole("heading", { name: hostileName }).waitFor();
    await page.getByRole("button", { name: "Edit notes" }).click();
    await submitDialog(page, { Notes: hostileName });
    await page.getByRole("button", { name: "Edit tags" }).click();
    await submitDialog(page, { Tags: `prod, ${hostileName}, prod,` });
    for (const [Key, Value] of [
      ["owner", "nobody"],
      ["old key", "x"],
    ]) {
      await page.getByRole("button", { name: "Add metadata" }).click();
      await submitDialog(page, { Key, Value });
    }
    await choose(page, "Actions for owner", "Edit");
    await submitDialog(page, { Value: `${hostileName}\u202e` });
    await choose(page, "Actions for old key", "Delete");
    await submitDialog(page);
    const { description, tags, metadata } = await show();
    assert.deepEqual(
      { description, tags, metadata },
      { description: hostileName, tags: [hostileName, "prod"], metadata: { owner: `${hostileName}\u202e` } },
    );
    await page.getByRole("cell", { name: `${hostileName}\ufffd` }).waitFor();
    await checkScreen(page, "server-summary");

    await openTab(page, "Boot log");
    await page.getByRole("group", { name: "Boot log" }).getByText("Hostname set to <plain>").waitFor();
    await page.getByText("on its present host. A move begins a new log.").waitFor();
    await checkScreen(page, "server-log");
  });

  await it("an address leads to a part of a tab", async (t) => {
    const { id, page } = await open(t, data.admin, "bookmarked");
    const tabs = page.getByRole("navigation", { name: "Server" }).getByRole("link");
    for (const [path, tab, text] of [
      ["#operators", "Summary", "Operators"],
      ["/hardware#nics", "Hardware", "NICs and addresses"],
      ["/history#placement", "History", "Why this host"],
      ["/serial", "Console", /Press Enter for a prompt/],
      ["/log", "Console", /The last 100 KiB/],
    ]) {
      await page.goto(`/ui/servers/${id}${path}`);
      await eventually(`${text} to be in view`, async () => {
        const box = await page.getByText(text, { exact: true }).boundingBox();
        return box.y > 0 && box.y < page.viewportSize().height;
      });
      assert.equal(await tabs.and(page.locator("[aria-current]")).textContent(), tab);
    }
    assert.equal(await tabs.count(), 6);
  });

  await it("volumes are attached and detached", async (t) => {
    const { volume } = await api("POST", "/volume/v3/volumes", { volume: { name: hostileName, size: 5 } });
    const hasStatus = (status) => async () =>
      (await api("GET", `/volume/v3/volumes/${volume.id}`)).volume.status === status;
    await eventually("the volume", hasStatus("available"));
    const { page } = await open(t, data.member, "with-volume");
    await openTab(page, "Hardware");
    await page.getByRole("button", { name: "Attach volume" }).click();
    await submitDialog(page, { Volume: volume.id });
    await eventually("the volume to be attached", hasStatus("in-use"));
    await page.getByRole("row", { name: /attached 5 GiB \/dev\/vdb/i }).waitFor();
    await checkScreen(page, "server-volumes");
    await choose(page, `Actions for ${hostileName}`, "Detach");
    await submitDialog(page);
    await eventually("the volume to be detached", hasStatus("available"));
    await page.getByText("No volume is attached.").waitFor();
  });

  await it("a rebuild replaces a boot volume's contents", async (t) => {
    const image = await api("POST", "/image/v2/images", {
      name: "other",
      disk_format: "raw",
      container_format: "bare",
    });
    await api("PUT", `/image/v2/images/${image.id}/file`, Buffer.alloc(1 << 16, "other"), {
      "Content-Type": "application/octet-stream",
    });
    const root = { source_type: "image", uuid: data.image.id, destination_type: "volume", volume_size: 2 };
    const { act } = await open(t, data.member, "on-volume", {
      imageRef: undefined,
      block_device_mapping_v2: [{ ...root, boot_index: 0 }],
    });
    const rebuilt = await act("Rebuild", "ACTIVE", { Image: image.id });
    const [{ id }] = rebuilt["os-extended-volumes:volumes_attached"];
    assert.equal(
      (await api("GET", `/volume/v3/volumes/${id}`)).volume.volume_image_metadata.image_id,
      image.id,
    );
  });

  await it("ports get security groups and floating IPs", async (t) => {
    const { security_group: group } = await api("POST", "/network/v2.0/security-groups", {
      security_group: { name: "web" },
    });
    const { id, page } = await open(t, data.member, "with-ports", { networks: "none" });
    const ports = async () => (await api("GET", `/network/v2.0/ports?device_id=${id}`)).ports;
    const floating = async () => (await api("GET", "/network/v2.0/floatingips")).floatingips;
    const menu = "Actions for 10.1.0.200";
    await openTab(page, "Hardware");
    await page.getByRole("button", { name: "Add NIC" }).click();
    await submitDialog(page, { Network: data.network.id, "IP address": "10.1.0.200" });
    await choose(page, menu, "Edit security groups");
    await submitDialog(page, { web: true, default: false });
    const [port] = await ports();
    assert.deepEqual(port.security_groups, [group.id]);

    await choose(page, menu, "Add floating IP");
    await submitDialog(page, { "Floating IP": { label: "A new address from public" } });
    const [{ floating_ip_address: address, port_id }] = await floating();
    assert.equal(port_id, port.id);
    await page.getByRole("cell", { name: address }).waitFor();
    await checkScreen(page, "server-ports");
    await choose(page, menu, `Remove ${address}`);
    await submitDialog(page);
    assert.equal((await floating())[0].port_id, null);
    await choose(page, menu, "Add floating IP");
    await submitDialog(page, { "Floating IP": { label: address } });
    assert.deepEqual(
      (await floating()).map((ip) => ip.port_id),
      [port.id],
    );

    await choose(page, menu, "Detach");
    await submitDialog(page);
    await page.getByText("The server has no NIC").waitFor();
    assert.deepEqual(await ports(), []);
  });

  await it("a reader sees the tabs that it may read, without actions", async (t) => {
    const { page } = await open(t, data.reader, "read-only", { metadata: { owner: "shop" } });
    await page.getByRole("cell", { name: "owner" }).waitFor();
    assert.deepEqual(
      await page.getByRole("navigation", { name: "Server" }).getByRole("link").allTextContents(),
      ["Summary", "Hardware", "Snapshots", "Backups", "History"],
    );
    await checkScreen(page, "server-reader");
    for (const [tab, text] of [
      ["Summary", "Boots from"],
      ["Hardware", "No volume is attached."],
      ["Snapshots", "has no snapshots"],
      ["Backups", "has no backups"],
    ]) {
      await openTab(page, tab);
      await page.getByText(text).waitFor();
      const controls = page
        .getByRole("main")
        .locator("button:not(th button, .copy-block button, .segments button), input:not([name=at])");
      assert.equal(await controls.filter({ visible: true }).count(), 0, tab);
    }
  });

  await it("a member changes a NIC and the hardware settings", async (t) => {
    const { network } = await api("POST", "/network/v2.0/networks", { network: { name: "office" } });
    await api("POST", "/network/v2.0/subnets", {
      subnet: { network_id: network.id, cidr: "10.77.0.0/24", ip_version: 4 },
    });
    const { page, show } = await open(t, data.member, "tuned", { networks: [{ uuid: data.network.id }] });
    const { id } = await show();
    const port = async () => (await api("GET", `/network/v2.0/ports?device_id=${id}`)).ports[0];
    const before = await port();
    await openTab(page, "Hardware");
    const edit = page.getByRole("button", { name: "Edit settings" });
    assert.ok(await edit.isDisabled());
    await api("POST", `${serversPath}/${id}/action`, { "os-stop": null });

    await edit.click();
    await page.getByLabel("Firmware").selectOption("uefi");
    await page.getByLabel("Boot device 1").selectOption("nic1");
    await page.getByLabel("Boot device 2").selectOption("disk");
    await checkScreen(page, "server-settings");
    await page.getByLabel("Time zone").fill("Mars");
    await refused(page, /^Give a time zone such as/);
    await submitDialog(page, {
      "Time zone": "asia/tokyo",
      "Disk bus": "sata",
      "Nested virtualization": "off",
    });
    const { devices: d } = await api("GET", `/cluster/v1/instances/${id}/devices`);
    assert.deepEqual(
      [d.firmware, d.boot_order, d.time_zone, d.disk_bus, d.nested],
      ["uefi", "nic1,disk", "Asia/Tokyo", "sata", "off"],
    );

    await page.getByRole("button", { name: "Edit NIC 1" }).click();
    await page.getByRole("dialog").getByLabel("Network").selectOption(network.id);
    await checkScreen(page, "server-nic");
    await submitDialog(page, { Model: "e1000e", Connected: false });
    await page
      .getByRole("row", { name: RegExp(`^1 office .* e1000e ${before.mac_address} Disconnected`) })
      .waitFor();
    await checkScreen(page, "server-hardware");
  });

  await it("missing Secure Boot certificates are offered with a warning", async (t) => {
    const { page, show } = await open(t, data.member, "aged");
    // Simulated guests have no UEFI variables, so only the request to add them reaches the cluster.
    const answer = (json) => (route) =>
      route.request().method() === "GET" ? route.fulfill({ json }) : route.continue();
    const { id } = await show();
    const { devices } = await api("GET", `/cluster/v1/instances/${id}/devices`);
    await page.route("**/instances/*/devices", answer({ devices: { ...devices, secure_boot: "on" } }));
    await page.route(
      "**/secure-boot-certificates",
      answer({ certificates: { missing: ["Windows UEFI CA 2023"] } }),
    );
    await openTab(page, "Hardware");
    await page.getByText("The server lacks Windows UEFI CA 2023.").waitFor();
    await api("POST", `${serversPath}/${id}/action`, { "os-stop": null });
    await page.getByRole("button", { name: "Add certificates" }).click();
    await page.getByText("With BitLocker, run").waitFor();
    await checkScreen(page, "server-certificates");
    await refused(page, /does not have Secure Boot/);
  });

  await it("a server that fits nowhere shows its fault and the reasons", async (t) => {
    const { flavor } = await cluster.api("POST", "/compute/v2.1/flavors", {
      flavor: { name: "huge", vcpus: 1, ram: 900 << 10, disk: 1 },
    });
    const { server } = await api("POST", serversPath, {
      server: { ...data.template, name: "too-large", flavorRef: flavor.id },
    });
    const page = await login(t, browser, cluster.url, data.admin);
    await page.goto(`/ui/servers/${server.id}/history`);
    await page.getByRole("alert").getByText("No valid host was found").waitFor();
    await page.getByText("3 hosts: not enough free capacity").first().waitFor();
    await checkScreen(page, "server-fault", { expectError: true });
  });

  await it("an administrator migrates a server, and reads why it is on its host", async (t) => {
    const { page, show, act } = await open(t, data.admin, "moving", {
      metadata: { "kilonova:replicas": "2" },
    });
    const first = hostOf(await show());
    await openTab(page, "History");
    await page.getByText(`${first} was chosen for its score among 3 suitable hosts`).waitFor();
    await page.getByText("It has every write").waitFor();
    await checkScreen(page, "server-placement");

    const other = cluster.nodes.find((node) => node.name !== first).name;
    await choose(page, "Actions", "Live migrate");
    await page
      .getByText(/CPU \d+ % · memory .* of .* · \d+ server/)
      .first()
      .waitFor();
    await checkScreen(page, "server-migrate");
    await page.keyboard.press("Escape");
    assert.equal(hostOf(await act("Live migrate", "ACTIVE", { [other]: true })), other);
    await openTab(page, "Summary");
    await page.getByRole("heading", { name: "Details" }).waitFor();
    await page.getByRole("link", { name: other }).waitFor();
    await act("Cold migrate", "VERIFY_RESIZE", {});
    assert.notEqual(hostOf(await act("Confirm resize", "ACTIVE")), other);
  });

  await it("a migration that fails later is reported", async (t) => {
    const { server_group: group } = await api("POST", "/compute/v2.1/os-server-groups", {
      server_group: { name: "together", policy: "affinity" },
    });
    const { server } = await api("POST", serversPath, {
      server: { ...data.template, name: "tied", min_count: 2 },
      "os:scheduler_hints": { group: group.id },
    });
    await awaitStatus(api, server.id, "ACTIVE");
    const page = await login(t, browser, cluster.url, data.admin);
    await page.goto(`/ui/servers/${server.id}`);
    await page.getByRole("link", { name: "together" }).waitFor();
    await choose(page, "Actions", "Live migrate");
    await submitDialog(page);
    await page.getByText(/The last action, live migration, failed.*No valid host was found/).waitFor();
  });

  await it("a server on a dead host is marked, and can be evacuated", async (t) => {
    const { id, page, show, act } = await open(t, data.admin, "stranded");
    await addBackupTarget(cluster);
    await api("POST", "/cluster/v1/backups", { backup: { server: id } });
    await awaitSaved(api, "backups", id);
    const [, , victim] = cluster.nodes;
    if (hostOf(await show()) !== victim.name) await act("Live migrate", "ACTIVE", { [victim.name]: true });
    const member = await login(t, browser, cluster.url, data.member);
    await member.goto("/ui/servers?name=stranded");
    await member.getByRole("link", { name: "stranded" }).waitFor();
    await victim.kill();
    await eventually("the host to be down", async () => (await show()).host_status !== "UP");
    await member.getByRole("row", { name: /stranded.*host down/i }).waitFor();
    await page.getByText("does not answer, so the server is probably not running").waitFor();
    await checkScreen(page, "server-host-down");

    // Nova's status of a disabled host is MAINTENANCE, whether or not it answers.
    const { services } = await cluster.api(
      "GET",
      `/compute/v2.1/os-services?host=${victim.name}&binary=nova-compute`,
    );
    await cluster.api("PUT", `/compute/v2.1/os-services/${services[0].id}`, { status: "disabled" });
    assert.equal((await show()).host_status, "MAINTENANCE");
    await page.goto("/ui/servers?name=stranded");
    await page
      .getByRole("row", { name: /stranded.*host down/i })
      .getByRole("link", { name: "stranded" })
      .click();
    await page.getByText("does not answer, so the server is probably not running").waitFor();

    await eventually("the host to be confirmed dead", () =>
      cluster.api("POST", `/cluster/v1/nodes/${victim.name}/confirm-dead`).then(() => true),
    );
    await choose(page, "Actions", "Evacuate");
    await page.getByRole("link", { name: "restore the backup" }).waitFor();
    await checkScreen(page, "server-evacuate");
    await page.keyboard.press("Escape");
    await act("Evacuate", "ACTIVE", { "Erase its local disks": true });
    await eventually("another host", async () => hostOf(await showServer(cluster.api, id)) !== victim.name);
    await member.getByText("host down").waitFor({ state: "detached" });
  });
});
