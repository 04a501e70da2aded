import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import {
  checkScreen,
  choose,
  connect,
  createServer,
  eventually,
  hostileName,
  login,
  navigate,
  submitDialog,
  suite,
} from "./support/index.js";
import { act, click, findByName, refused, row } from "./support/resources.js";
import { openAdvanced } from "./support/servers.js";

const sharedDir = fs.mkdtempSync(os.tmpdir() + path.sep);
process.on("exit", () => fs.rmSync(sharedDir, { recursive: true, force: true }));

suite(
  "infrastructure",
  { size: 2, flags: ["--shared-dir", sharedDir] },
  async (it, { cluster, browser, data }) => {
    const { api } = cluster;
    const openStorage = async (page, tab) => {
      await navigate(page, "Storage");
      await page.getByRole("navigation", { name: "Storage" }).getByRole("link", { name: tab }).click();
    };
    const createVolume = async (call, volume) =>
      (await call("POST", "/volume/v3/volumes", { volume })).volume;

    await it("storage shows the capacity and the volumes of all projects", async (t) => {
      await createVolume(data.memberApi, { name: hostileName, size: 3 });
      await createVolume(api, { name: "archive", size: 40 });
      const page = await login(t, browser, cluster.url, data.admin);
      await navigate(page, "Storage");
      // The three servers count. A blank volume takes space only once it is attached.
      await row(page, "Local disks").filter({ hasText: "2 of 2 hosts" }).getByText("60 GiB").waitFor();
      await row(page, "Shared directory")
        .filter({ hasText: "2 of 2 hosts" })
        .getByText(/iB of .*iB/)
        .waitFor();
      await checkScreen(page, "storage-capacity");
      await openStorage(page, "All volumes");
      await row(page, hostileName).getByRole("link", { name: "shop" }).waitFor();
      await checkScreen(page, "storage-volumes");
      await page.getByLabel("Filter").fill("admin");
      await page.getByText("1 volume, 40 GiB in all").waitFor();

      const member = await login(t, browser, cluster.url, data.member);
      for (const name of ["Storage", "Aggregates and zones", "User groups"]) {
        assert.equal(await member.getByRole("link", { name, exact: true }).count(), 0, name);
      }
    });

    await it("a volume type is created, limited, opened to a project and deleted", async (t) => {
      await cluster.nodes[0].command("cluster", "settings", "--plain-volume-keys", "allow");
      const page = await login(t, browser, cluster.url, data.admin);
      await openStorage(page, "Volume types");
      await click(page, "Create volume type");
      await submitDialog(page, { Name: "vault", Encrypted: true, Private: true });
      await row(page, "vault").getByText("encrypted").waitFor();
      await assert.rejects(createVolume(data.memberApi, { size: 1, volume_type: "vault" }), /40[04]/);
      await act(page, "vault", "Projects", { shop: true });
      await choose(page, "Actions for vault", "I/O limits");
      await page.getByLabel("Total IOPS").fill("500");
      await page.getByLabel("Read IOPS").fill("100");
      await refused(page, /^Limit either the total/);
      await checkScreen(page, "volume-type-limits", { expectError: true });
      await submitDialog(page, { "Read IOPS": "", "Write MiB/s": 20 });
      await row(page, "vault").getByText("Write MiB/s: 20").waitFor();
      const [{ specs }] = (await api("GET", "/volume/v3/qos-specs")).qos_specs;
      assert.deepEqual([specs.total_iops_sec, specs.write_bytes_sec], ["500", String(20 << 20)]);
      await checkScreen(page, "volume-types");

      await act(page, "vault", "Edit", { Name: hostileName, "Extra specs": "tier=gold" });
      const type = await findByName(data.memberApi, "/volume/v3/types", hostileName);
      assert.deepEqual(type.extra_specs, {}); // A member reads only the public specs.
      const { extra_specs: all } = await api("GET", `/volume/v3/types/${type.id}/extra_specs`);
      assert.deepEqual(all, { tier: "gold" });
      const made = await createVolume(data.memberApi, { size: 1, volume_type: type.id });
      assert.equal(made.encrypted, true);
      await choose(page, `Actions for ${hostileName}`, "Delete");
      await refused(page, /./);
      await data.memberApi("DELETE", `/volume/v3/volumes/${made.id}`);
      await eventually("the volume to be gone", async () =>
        (await data.memberApi("GET", "/volume/v3/volumes")).volumes.every((v) => v.id !== made.id),
      );
      await click(page.getByRole("dialog"), "Delete");
      await row(page, hostileName).waitFor({ state: "detached" });
    });

    // The test cluster has no Ceph, so the test answers in place of the API once it has seen a refusal.
    await it("a Ceph pool is refused without Ceph, and a fenced host is shown", async (t) => {
      const page = await login(t, browser, cluster.url, data.admin);
      await openStorage(page, "Ceph");
      await click(page, "Add a Ceph pool");
      const values = { Name: "fast", "Pool in Ceph": "volumes", Key: "not a key" };
      values.Monitors = `${process.env.KILONOVA_LOOPBACK}.9, ${process.env.KILONOVA_LOOPBACK}.8:3300`;
      for (const [label, text] of Object.entries(values))
        await page.getByLabel(label, { exact: true }).fill(text);
      await refused(page, /key/i);
      await checkScreen(page, "ceph-add", { expectError: true });

      const node = { removed: false, addresses: ["192.0.2.1"], fence: "", problem: "" };
      const nodes = [
        { ...node, id: "1", name: "node1", reaches: true },
        { ...node, id: "2", name: "node2", reaches: false, fence: "active" },
      ];
      const pool = {
        id: "p",
        name: "fast",
        pool: hostileName,
        user: "kilonova",
        fsid: "f",
        monitors: ["192.0.2.9"],
        nodes,
      };
      const writes = [];
      await page.route("**/cluster/v1/ceph-pools**", (route) => {
        const request = route.request();
        if (request.method() !== "GET")
          writes.push([new URL(request.url()).pathname, request.postDataJSON()]);
        return route.fulfill({ json: { ceph_pools: [pool] } });
      });
      await click(page, "Cancel");
      await row(page, "node2").getByText("fenced").waitFor();
      await checkScreen(page, "ceph");
      await click(page, "Actions for fast");
      await page.getByRole("menuitem", { name: /^Remove/, disabled: true }).waitFor();
      await page.keyboard.press("Escape");
      await act(page, "node2", "Lift the fence");
      await act(page, "fast", "Edit", {
        Monitors: "[v2:192.0.2.9:3300,v1:192.0.2.9:6789], [2001:db8::1]:3300",
      });
      const monitors = ["[v2:192.0.2.9:3300,v1:192.0.2.9:6789]", "[2001:db8::1]:3300"];
      assert.deepEqual(writes, [
        ["/cluster/v1/ceph-pools/p/nodes/2/unfence", null],
        ["/cluster/v1/ceph-pools/p", { ceph_pool: { monitors } }],
      ]);
    });

    await it("volumes are grouped and snapshotted together", async (t) => {
      const admin = await login(t, browser, cluster.url, data.admin);
      await navigate(admin, "Volume groups");
      await click(admin, "Create volume group");
      await admin.getByRole("link", { name: "Create one first." }).click();
      await click(admin, "Create group type");
      await submitDialog(admin, { Name: "consistent" });
      await row(admin, "Always consistent").waitFor();

      for (const name of ["db-data", "db-log"]) await createVolume(data.memberApi, { name, size: 1 });
      const page = await login(t, browser, cluster.url, data.member);
      await navigate(page, "Volume groups");
      await click(page, "Create volume group");
      await page.getByLabel("Group type").waitFor();
      await submitDialog(page, { Name: "db" });
      await act(page, "db", "Choose volumes", { "db-data": true, "db-log": true });
      await row(page, "db-log").waitFor();
      await act(page, "db", "Take snapshot", { Name: "monday" });
      await row(page, "monday").getByText("available").waitFor();
      await act(page, "monday", "Create a group from it", { Name: "copy" });
      await row(page, "copy").getByRole("link").nth(1).waitFor();
      await row(page, "copy").getByText("available").waitFor();
      await checkScreen(page, "volume-groups");
      await act(page, "monday", "Delete");
      await page.getByText("No group has a snapshot.").waitFor();
      await act(page, "db", "Choose volumes", { "db-data": false, "db-log": false });
      await page.getByRole("row", { name: /^db available db-data/ }).waitFor({ state: "detached" });
      await act(page, "db", "Delete");
      await page.getByRole("button", { name: "Actions for db", exact: true }).waitFor({ state: "detached" });
      assert.ok(await findByName(data.memberApi, "/volume/v3/volumes", "db-log"));
    });

    await it("an aggregate makes a zone, and a refused host leaves no second aggregate", async (t) => {
      // The zone of a host that has servers cannot change.
      const { servers } = await api("GET", "/compute/v2.1/servers/detail?all_tenants=1");
      const hostOf = (server) => server["OS-EXT-SRV-ATTR:host"];
      const busy = hostOf(data.servers.map(({ id }) => servers.find((s) => s.id === id))[0]);
      const free = busy === "node1" ? "node2" : "node1";
      await api("POST", `/cluster/v1/nodes/${free}/drain`);
      await eventually(
        "the host to be empty",
        async () => (await api("GET", `/cluster/v1/nodes/${free}`)).node.instances === 0,
      );
      await api("POST", `/cluster/v1/nodes/${free}/undrain`);

      const page = await login(t, browser, cluster.url, data.admin);
      await navigate(page, "Aggregates and zones");
      await click(page, "Create aggregate");
      await submitDialog(page, {
        Name: "rack-a",
        "Availability zone": "a",
        [free]: true,
        Metadata: "ssd=true",
      });
      await page
        .getByRole("table", { name: "Availability zones" })
        .getByRole("row", { name: `a ${free}`, exact: true })
        .waitFor();
      await click(page, "Create aggregate");
      await page.getByLabel("Name").fill(hostileName);
      await page.getByRole("dialog").getByLabel("Availability zone").fill("b");
      await page.getByLabel(free).check();
      await refused(page, /^The host node. is already in the zone “a”\.$/);
      await checkScreen(page, "aggregate-dialog", { expectError: true });
      await submitDialog(page, { [free]: false });
      await checkScreen(page, "aggregates");
      await act(page, "rack-a", "Edit", { Metadata: "gpu=a2" });
      const list = async () => (await api("GET", "/compute/v2.1/os-aggregates")).aggregates;
      assert.deepEqual(
        (await list()).map((a) => a.metadata),
        [{ availability_zone: "a", gpu: "a2" }, { availability_zone: "b" }],
      );

      const member = await login(t, browser, cluster.url, data.member);
      await member.goto("/ui/servers/new");
      await member.getByLabel("Name", { exact: true }).fill("zoned");
      await openAdvanced(member);
      await member.getByLabel("Availability zone").selectOption("a");
      await member.getByText("--availability-zone a").waitFor();
      await click(member, "Create server");
      await member.waitForURL(/servers\/[\da-f-]{36}$/);
      const zoned = `/compute/v2.1/servers/${member.url().slice(-36)}`;
      await eventually("the zone's host", async () => hostOf((await api("GET", zoned)).server) === free);
      await api("DELETE", zoned);
      await eventually(
        "the host to be empty again",
        async () => (await api("GET", `/cluster/v1/nodes/${free}`)).node.instances === 0,
      );
      await act(page, "rack-a", "Delete");
      assert.equal((await list()).length, 1);
    });

    await it("a new network is offered a free range", async (t) => {
      const page = await login(t, browser, cluster.url, data.member);
      await navigate(page, "Networks");
      for (const [Name, cidr] of [
        ["one", "10.10.0.0/24"],
        ["two", "10.10.1.0/24"],
      ]) {
        await click(page, "Create network");
        await submitDialog(page, { Name });
        await row(page, Name).getByText(cidr).waitFor();
      }
      await click(page, "Create network");
      await page.getByLabel("Address range").fill("10.1.0.128/25");
      await page.getByText("This overlaps the subnet backend").waitFor();
    });

    await it("Can A reach B? names what stops a packet", async (t) => {
      const page = await login(t, browser, cluster.url, data.reader);
      await navigate(page, "Networks");
      await click(page, "Can A reach B?");
      const dialog = page.getByRole("dialog");
      await dialog.getByLabel("From server").selectOption({ label: hostileName });
      const [{ addr }] = data.servers[1].addresses.backend;
      await dialog.getByLabel("To", { exact: true }).selectOption({ label: `web-2 (${addr})` });
      await click(dialog, "Check");
      await dialog.getByText("Yes.").waitFor();
      await checkScreen(page, "trace");

      const removeSecurityGroup = { name: "default" };
      await data.memberApi("POST", `/compute/v2.1/servers/${data.servers[1].id}/action`, {
        removeSecurityGroup,
      });
      await dialog.getByLabel("Protocol").selectOption("icmp");
      await click(dialog, "Check");
      await dialog
        .getByRole("alert")
        .filter({ hasText: /^No\..*security group/i })
        .waitFor();
      await dialog.getByLabel("To", { exact: true }).selectOption("other");
      await dialog.getByLabel("IP address").fill("nonsense");
      await refused(page, /not a unicast IP address/);
    });

    await it("one schedule backs up all projects, also a later one", async (t) => {
      const dir = path.join(path.dirname(cluster.nodes[0].dir), "backups");
      fs.mkdirSync(dir);
      await api("POST", "/cluster/v1/backup-targets", { backup_target: { name: "disk", dir } });
      const page = await login(t, browser, cluster.url, data.admin);
      await page.goto("/ui/backups/schedules");
      await click(page, "Create schedule");
      await page.getByLabel("Target").waitFor();
      await submitDialog(page, { Name: "everything", Of: "all_projects", When: "02:30" });
      await row(page, "all projects").getByText("02:30").waitFor();

      const { project } = await api("POST", "/identity/v3/projects", { project: { name: "later" } });
      const [user, role] = [
        await findByName(api, "/identity/v3/users", data.member.name),
        await findByName(api, "/identity/v3/roles", "member"),
      ];
      await api("PUT", `/identity/v3/projects/${project.id}/users/${user.id}/roles/${role.id}`);
      const later = await connect(cluster, { ...data.member, project: "later" });
      await createServer(later, { ...data.template, name: "late", networks: "none" });
      await choose(page, "Actions for everything", "Run now");
      const saved = async (call) =>
        (await call("GET", "/cluster/v1/backups?status=available&kind=server")).backups.map(
          (b) => b.source.name,
        );
      await eventually(
        "the backups",
        async () => (await saved(data.memberApi)).length === 3 && (await saved(later)).length > 0,
      );
      assert.deepEqual(await saved(later), ["late"]);
      await checkScreen(page, "schedule-all-projects");
    });
  },
);
