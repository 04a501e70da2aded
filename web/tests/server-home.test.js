// The daily work on a server's page: usage, protection, snapshots, backups, hardware and clones.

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
import { click, refused, row } from "./support/resources.js";
import {
  addBackupTarget,
  addIso,
  awaitAction,
  awaitSaved,
  awaitStatus,
  findServers,
  liftQuota,
  openTab,
  serversPath,
  showServer,
} from "./support/servers.js";

suite("the jobs on a server's page", {}, async (it, { cluster, browser, data }) => {
  const api = data.memberApi;
  await liftQuota(cluster.api, data.project);
  const open = async (t, name, more, user = data.member) => {
    const { id } = await createServer(api, { name, ...data.template, ...more });
    const page = await login(t, browser, cluster.url, user);
    await page.goto(`/ui/servers/${id}`);
    // A term can be the label of a switch, and :text-is matches only the innermost element.
    const state = (term, text) => page.locator(`dt:has-text('${term}') + dd`).getByText(text).waitFor();
    return { id, page, state };
  };
  const snapshotsOf = async (id) =>
    (await api("GET", `/cluster/v1/server-snapshots?server=${id}`)).server_snapshots;

  await it("the summary says what slows a server down, now and in an earlier hour", async (t) => {
    const { id, page } = await open(t, "slow");
    await page.getByText(/Nothing that was measured|It has no samples/).waitFor();
    const earlier = page.getByLabel("Look at an earlier hour");
    await earlier.fill("2020-01-01T03:00");
    await page.getByText("within the last 30 days").waitFor();

    // Simulated guests are never slow.
    const cause = {
      code: "cpu_wait",
      message: "Its vCPUs waited for a host CPU 87 % of the time, for 5 min.",
      cure: "Move it or a busy neighbour to another host.",
      neighbors: [{ id, name: hostileName, project: { id: "p", name: "shop" }, used: "1.9 CPUs" }],
    };
    await page.route("**/slowness?at=*", (route) => {
      const at = new URL(route.request().url()).searchParams.get("at");
      return route.fulfill({ json: { from: at, to: at, measured: true, causes: [cause], notes: [] } });
    });
    await earlier.fill("2020-01-02T03:00");
    await page.getByText(cause.message).waitFor();
    await page.getByText(/^From Thu, (Jan 2|2 Jan)/).waitFor();
    await page.getByText(`Neighbour ${hostileName} of project shop used 1.9 CPUs.`).waitFor();
    await checkScreen(page, "slow server");
  });

  await it("the summary has usage, an ssh line, notes, and one switch for HA", async (t) => {
    const { id, page, state } = await open(t, "home");
    const [{ addr }] = (await showServer(api, id)).addresses.backend;
    await page.getByText(`ssh USER@${addr}`, { exact: true }).waitFor();
    await page.getByRole("figure", { name: "CPU" }).getByText(/\d %/).waitFor();
    await page.getByText(/iB of 2 GiB/).waitFor();
    await click(page, "Edit notes");
    await submitDialog(page, { Notes: `Ask\n${hostileName}` });
    await page.getByText(`Ask ${hostileName}`).waitFor();

    await state("Last backup", "Not backed up");
    await page.getByRole("switch", { name: "High availability" }).click();
    await state("Disk replica", "A second host has every write");
    await state("High availability", "It restarts elsewhere");
    await checkScreen(page, "server-home");
    await click(page, "Actions");
    await page.getByRole("group", { name: "Power" }).getByRole("menuitem", { name: "Stop" }).waitFor();
    await checkScreen(page, "server-menu");
    await page.keyboard.press("Escape");
    await page.getByRole("switch", { name: "High availability" }).click();
    await submitDialog(page);
    await state("High availability", "It stays down");
    await state("Disk replica", "No second host");
  });

  await it("a misspelled key of Kilonova's is named, and cannot be added", async (t) => {
    const { id, page } = await open(t, "typo");
    // The API refuses such a key, so only an earlier release can have stored it.
    await page.route(`**${serversPath}/${id}`, async (route) => {
      const json = await (await route.fetch()).json();
      json.server.metadata["kilonova:replica"] = "2";
      await route.fulfill({ json });
    });
    await page.reload();
    await page.getByText("Did you mean kilonova:replicas?").waitFor();
    await click(page, "Add metadata");
    await page.getByLabel("Key").fill("Kilonova:HA");
    await refused(page, "Did you mean kilonova:ha?");
  });

  await it("a snapshot is taken, listed, rolled back to, cloned and deleted", async (t) => {
    const { id, page, state } = await open(t, "risky");
    await click(page, "Take snapshot");
    await submitDialog(page, { Name: hostileName });
    await state("Snapshots", "1 snapshot");
    await navigate(page, "Snapshots");
    await row(page, hostileName).getByText("available").waitFor();
    await row(page, hostileName).getByRole("cell", { name: "No", exact: true }).waitFor();
    await checkScreen(page, "snapshots-of-servers");
    await page.getByRole("link", { name: "risky" }).click();
    await page.getByRole("heading", { name: "risky" }).waitFor();
    await checkScreen(page, "server-snapshots");
    await click(page, "Roll back");
    await submitDialog(page);
    await awaitAction(api, id, /roll|restore/);
    await awaitSaved(api, "server-snapshots", id);

    await row(page, hostileName).getByText("available").waitFor();
    await choose(page, `Actions for ${hostileName}`, "Clone");
    await submitDialog(page, { Name: "earlier" });
    await page.getByRole("heading", { name: "earlier" }).waitFor();
    await awaitStatus(api, (await findServers(api, "earlier"))[0].id, "ACTIVE");
    await awaitSaved(api, "server-snapshots", id);
    await page.goBack();
    await choose(page, `Actions for ${hostileName}`, "Delete");
    await submitDialog(page);
    assert.deepEqual(await snapshotsOf(id), []);
  });

  await it("a clone leaves no snapshot behind", async (t) => {
    const { id, page } = await open(t, "original");
    await choose(page, "Actions", "Clone");
    await submitDialog(page);
    await page.getByRole("heading", { name: "original-clone" }).waitFor();
    await awaitStatus(api, (await findServers(api, "original-clone"))[0].id, "ACTIVE");
    await eventually("the snapshot to go", async () => (await snapshotsOf(id)).length === 0);
    await page.goto(`/ui/servers/${id}`);
    await openTab(page, "History");
    await page.getByText("The clone is named original-clone.").waitFor();
  });

  await it("a clone is finished although its tab closes", async (t) => {
    const { id, page } = await open(t, "left");
    await choose(page, "Actions", "Clone");
    await Promise.all([page.waitForResponse("**/clone"), click(page.getByRole("dialog"), "Clone")]);
    await page.goto("about:blank");
    await awaitStatus(api, (await findServers(api, "left-clone"))[0].id, "ACTIVE");
    assert.deepEqual(await snapshotsOf(id), []);
  });

  await it("backups need a target, and are scheduled, found and restored", async (t) => {
    const { id, page, state } = await open(t, "ledger");
    await click(page, "Back up");
    await page.getByText("Ask an administrator to add one.").waitFor();
    assert.ok(await page.getByRole("dialog").locator("[type=submit]").isDisabled());
    await addBackupTarget(cluster);
    await page.reload();
    await click(page, "Back up");
    await submitDialog(page, { Name: "nightly" });
    await state("Last backup", /now|ago/);
    await api("POST", "/cluster/v1/backups", { backup: { server: "web-1", name: "nightly" } });

    await openTab(page, "Backups");
    await page.getByText("No schedule of this project backs this server up.").waitFor();
    await click(page, "Schedule backups");
    await submitDialog(page, { Time: "03:15" });
    await page.getByText(/The schedule ledger-daily backs it up next/).waitFor();
    const { backup_schedule: daily } = await api("GET", "/cluster/v1/backup-schedules/ledger-daily");
    assert.equal(daily.protect_seconds ?? 0, 0);
    assert.equal(await row(page, "nightly").count(), 1);
    await checkScreen(page, "server-backups");
    await click(page, "Restore");
    await page.getByLabel("In place").check();
    await checkScreen(page, "server-restore");
    await submitDialog(page);
    await awaitAction(api, id, /restore/);

    await navigate(page, "Backups");
    await row(page, "web-1").waitFor();
    await page.getByLabel("Search", { exact: true }).fill("LEDG");
    await row(page, "web-1").waitFor({ state: "detached" });
    await choose(page, "Actions for nightly", "Delete");
    await page.getByRole("dialog").getByText("nightly of ledger").waitFor();
    await page.keyboard.press("Escape");
    await page.getByLabel("Search", { exact: true }).fill("");
    await page.getByLabel("Of the server").selectOption({ label: "web-2" });
    await page.getByText("No backup matches these filters.").waitFor();
  });

  await it("a typed size is applied live, or with a restart if it shrinks", async (t) => {
    await cluster.api("PUT", "/cluster/v1/settings", { settings: { custom_sizes: true } });
    const { id, page } = await open(t, "growing");
    await click(page, "Resize");
    await page.getByLabel("Memory (GiB)").fill("3.5");
    await checkScreen(page, "server-resize");
    await submitDialog(page, { vCPUs: 3, "Root disk (GiB)": 25 });
    const { flavor } = await awaitAction(api, id, /resize/i);
    assert.deepEqual([flavor.vcpus, flavor.ram, flavor.disk], [3, 3584, 25]);

    await page.getByText(/of 3.5 GiB/).waitFor();
    await click(page, "Resize");
    await page.getByLabel("vCPUs", { exact: true }).fill("1");
    await click(page, "Resize and restart");
    assert.equal((await awaitStatus(api, id, "VERIFY_RESIZE")).flavor.vcpus, 1);
  });

  await it("a disk is added and extended, and the CD is changed", async (t) => {
    const [first, second] = [await addIso(api, "tools"), await addIso(api, hostileName)];
    const { id, page } = await open(t, "parts");
    const media = async () =>
      (await api("GET", `${serversPath}/${id}/cdrom-drives`)).cdrom_drives.map((d) => d.image_id);
    await openTab(page, "Hardware");
    await click(page, "Add disk");
    const shared = page.locator("option", { hasText: /^shared \(no host has this storage\)/ });
    assert.notEqual(await shared.getAttribute("disabled"), null);
    await submitDialog(page, { "Size (GiB)": 3 });
    await page.getByRole("row", { name: /parts-disk-2 attached 3 GiB/i }).waitFor();
    await choose(page, "Actions for parts-disk-2", "Extend");
    await submitDialog(page, { "New size (GiB)": 4 });
    await page.getByRole("row", { name: /attached 4 GiB/i }).waitFor();

    for (const [button, iso] of [
      ["Insert CD", first],
      ["Change CD", second],
    ]) {
      await click(page, button);
      await submitDialog(page, { "ISO image": iso.id });
      await awaitAction(api, id, /insert/);
      assert.deepEqual(await media(), [iso.id]);
    }
    await page.getByRole("link", { name: hostileName }).waitFor();
    await checkScreen(page, "server-hardware");
    await choose(page, "Actions for drive 1", "Eject");
    await submitDialog(page);
    await awaitAction(api, id, /eject/);
    assert.deepEqual(await media(), [null]);
  });

  await it("a boot volume is named after its server, and is not offered a revert", async (t) => {
    const root = { source_type: "image", uuid: data.image.id, destination_type: "volume", volume_size: 2 };
    const { id, page } = await open(t, "db", {
      imageRef: undefined,
      block_device_mapping_v2: [{ ...root, boot_index: 0 }],
    });
    const [volume] = (await showServer(api, id))["os-extended-volumes:volumes_attached"];
    await api("POST", "/volume/v3/snapshots", {
      snapshot: { name: "early", volume_id: volume.id, force: true },
    });
    await navigate(page, "Volumes");
    await page.getByRole("link", { name: "db-disk-1" }).click();
    await row(page, "early").getByText("available").waitFor();
    await click(page, "Actions for early");
    await page.getByTitle("Detach the volume first. To roll").waitFor();
  });

  await it("the console opens in its own window", async (t) => {
    const { page } = await open(t, "screen");
    const [popup] = await Promise.all([page.waitForEvent("popup"), click(page, "Open console")]);
    await popup.getByText("connected", { exact: true }).waitFor();
    assert.equal(await popup.getByRole("navigation", { name: "Main" }).count(), 0);
    await checkScreen(popup, "console-window");
    await choose(popup, "Power", "Stop");
    await submitDialog(popup);
    await popup.getByText("The console connects when it starts.").waitFor();
  });
});
