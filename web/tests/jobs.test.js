// An administrator's jobs of every day and of the first week, among 40 servers. Each begins on the
// overview, and support/user.js counts its clicks.
//
// A limit is an estimate of what Proxmox VE 9.2 takes, from its manual and its menus. Where Proxmox
// has no such job, the limit is what this UI takes now, and is marked as "own".

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { writeHistories } from "./support/history.js";
import { checkScreen, eventually, login, suite } from "./support/index.js";
import { startMailServer } from "./support/mail.js";
import { certificateAndKey, file, findByName } from "./support/resources.js";
import {
  addBackupTarget,
  addIso,
  awaitAction,
  awaitSaved,
  awaitStatus,
  findServers,
  liftQuota,
  serversPath,
  showServer,
} from "./support/servers.js";
import { User } from "./support/user.js";

const own = (clicks) => clicks;
const hostOf = (server) => server["OS-EXT-SRV-ATTR:host"];
const inRepository = (name) => fileURLToPath(new URL(`../../${name}`, import.meta.url));
const mailAddress = `${process.env.KILONOVA_LOOPBACK}.9`;

/** Brings the project to 40 servers, and returns what the jobs have in common. */
async function prepare(it, { cluster, browser, data }) {
  const api = data.memberApi;
  const create = async (kind, body) => (await api("POST", `/network/v2.0/${kind}s`, { [kind]: body }))[kind];
  await liftQuota(cluster.api, data.project);
  await addBackupTarget(cluster);
  const networks = [data.network];
  for (const [i, name] of ["wan", "dmz"].entries()) {
    networks.push(await create("network", { name }));
    await create("subnet", { network_id: networks.at(-1).id, ip_version: 4, cidr: `10.${i + 2}.0.0/24` });
  }
  // The disks of pools are real files, so they must be small.
  const tiny = { name: "tiny", vcpus: 1, ram: 512, disk: 1 };
  const { flavor } = await cluster.api("POST", "/compute/v2.1/flavors", { flavor: tiny });
  const like = { ...data.template, flavorRef: flavor.id };
  await api("POST", serversPath, { server: { ...like, name: "app", min_count: 36 } });
  await api("POST", serversPath, {
    server: { ...like, name: "firewall", networks: networks.map(({ id }) => ({ uuid: id })) },
  });
  await eventually(
    "40 servers",
    async () => (await api("GET", "/cluster/v1/instances?status=ACTIVE")).total === 40,
  );

  const named = async (name) => {
    const { id } = await eventually(name, async () => (await findServers(api, `^${name}$`))[0]);
    return awaitStatus(cluster.api, id, "ACTIVE");
  };
  let used = 0;
  /** Runs a job as an administrator, with a server that no other job has used. */
  const job = (title, run, before) =>
    it(title, async (t) => {
      const server = await named(`app-${++used}`);
      const prepared = await before?.(server, t);
      const page = await login(t, browser, cluster.url, data.admin);
      await page.goto("/ui/");
      await run(new User(t, page), server, prepared);
    });
  const scratch = (name) => fs.mkdtempSync(path.join(path.dirname(cluster.nodes[0].dir), name));
  return { cluster, browser, data, api, job, named, scratch };
}

async function backUp(api, server) {
  await api("POST", "/cluster/v1/backups", { backup: { name: "saved", server: server.id } });
  return awaitSaved(api, "backups", server.id);
}

async function newServers({ api, data, job, named, scratch }) {
  const begin = async (user, name) => {
    await user.navigate("Servers");
    await user.click("Create server");
    await user.sees("Flavor");
    await user.type("Name", name);
  };

  await job("New VM from an image", async (user) => {
    await begin(user, "fresh");
    await user.click("Create server");
    assert.equal((await named("fresh")).image.id, data.image.id);
    await user.sees("ssh USER@203.0.113.");
    user.tookAtMost(10);
  });

  await job("New VM from an ISO, with three NICs", async (user) => {
    const iso = await addIso(api, "installer");
    await begin(user, "installed");
    await user.click("ISO installer");
    await user.select("ISO image", "installer");
    await user.click("wan");
    await user.click("dmz");
    await user.click("Create server");
    await user.tab("Console");
    await user.sees(/^connected$/);
    const server = await named("installed");
    assert.deepEqual([server.image.id, Object.keys(server.addresses).length], [iso.id, 3]);
    user.tookAtMost(14);
  });

  await job("Template", async (user, server) => {
    await user.open(server);
    await user.click("Save as template");
    await user.submit("Save as template");
    user.tookAtMost(3);
    await user.click("Create server", user.row(`${server.name}-template`));
    await user.field("Count");
    await user.type("Name", "copy");
    await user.click("Create server");
    const copy = await named("copy");
    assert.deepEqual([copy.flavor, Object.keys(copy.addresses)], [server.flavor, ["backend"]]);
    user.tookAtMost(own(2), "New VM from it");
  });

  await job("Import an OVA", async (user) => {
    const dir = scratch("ova");
    const script = `cp "$0" vmware.ovf; truncate -s 1M raw
      for disk in shop-disk1 "shop data"; do qemu-img convert -O vmdk -o subformat=streamOptimized raw "$disk.vmdk"; done
      tar cf shop.ova vmware.ovf *.vmdk`;
    execFileSync("sh", ["-ec", script, inRepository("virt/vmimport/testdata/vmware.ovf")], { cwd: dir });
    await user.navigate("Servers");
    await user.click("Import OVA");
    await user.upload("File", path.join(dir, "shop.ova"));
    await user.select("Network of NIC 1", "backend");
    await user.type("Static IP address of NIC 1", "10.1.0.222");
    await checkScreen(user.page, "import-static-address");
    await user.submit("Import");
    await named("shop");
    await user.sees("ssh USER@10.1.0.222");
    user.tookAtMost(12);
  });
}

async function oneServer({ cluster, api, job, named }) {
  await job("Find a VM by load", async (user) => {
    await user.click("Busiest servers");
    await eventually("the busiest server to come first", async () => {
      const cells = await user.page.locator("td[data-column=CPU]").allTextContents();
      const loads = cells.map(parseFloat).filter((load) => !Number.isNaN(load));
      return new Set(loads).size > 1 && loads.every((load, i) => i === 0 || load <= loads[i - 1]);
    });
    user.tookAtMost(2);
  });

  await job("Console", async (user, server) => {
    await user.open(server);
    const [popup] = await Promise.all([user.page.waitForEvent("popup"), user.click("Open console")]);
    await popup.getByText("connected", { exact: true }).waitFor();
    user.tookAtMost(2);
  });

  await job("Shut down", async (user, server) => {
    await user.open(server);
    await user.click("Stop");
    await user.submit("Stop");
    await awaitStatus(api, server.id, "SHUTOFF");
    user.tookAtMost(3);
  });

  // A server with less than 2 GiB restarts for this, and its resize takes one more click to confirm.
  await job("Add memory", async (user) => {
    const server = await named("web-2");
    await user.open(server);
    await user.click("Resize");
    await user.type("Memory (GiB)", 5);
    await user.submit("Resize");
    const grown = await awaitAction(cluster.api, server.id, /resize/i);
    assert.deepEqual([grown.flavor.ram, hostOf(grown)], [5120, hostOf(server)]);
    user.tookAtMost(4);
  });

  await job("Live migrate", async (user, server) => {
    const other = cluster.nodes.find(({ name }) => name !== hostOf(server)).name;
    await user.open(server);
    await user.click("Live migrate");
    await user.click(other, user.dialog);
    await user.submit("Live migrate");
    assert.equal(hostOf(await awaitAction(cluster.api, server.id, /migration/)), other);
    user.tookAtMost(4);
  });

  await job("Turn on HA", async (user, server) => {
    await user.open(server);
    await user.click("High availability");
    await eventually("the protection", async () => {
      const { ha, replica } = await api("GET", `/cluster/v1/instances/${server.id}/protection`);
      return ha === "protected" && replica === "current";
    });
    user.tookAtMost(4);
  });

  await job("Start order", async (user, server) => {
    await user.open(server);
    await user.click("Configure");
    await user.type("Start order", 1);
    await user.submit("Save");
    assert.equal((await showServer(api, server.id)).metadata["kilonova:start_order"], "1");
    user.tookAtMost(5);
  });
}

async function disks({ cluster, api, job, scratch }) {
  await job("Add a disk", async (user, server) => {
    await user.open(server, "Hardware");
    await user.click("Add disk");
    await user.type("Size (GiB)", 3);
    await user.submit("Add disk");
    await user.row(/attached\s*3 GiB\s*\/dev\/vdb/i).waitFor();
    user.tookAtMost(5);
  });

  const addPool = (server) =>
    cluster.nodes[0].command("pool", "add", "fast", "--dir", scratch("fast"), "--node", hostOf(server));
  await job(
    "Move a disk to other storage",
    async (user, server) => {
      await user.open(server, "Hardware");
      await user.click("Move root disk");
      await user.select("Pool", "fast");
      await user.submit("Move");
      await user.row(/attached\s*1 GiB.*fast/i).waitFor();
      await awaitStatus(api, server.id, "ACTIVE");
      user.tookAtMost(7);
      // No other host has that pool, so the server would prevent every drain.
      await api("POST", `/compute/v2.1/servers/${server.id}/action`, { forceDelete: null });
    },
    addPool,
  );

  // A simulated host has no disks, so the browser gets made-up answers. e2e/machine formats real disks.
  await job("Second data disk in a host", async (user) => {
    const disk = { device: "/dev/test-b", size_bytes: 2 ** 41, use: "empty", health: "ok", pools: [] };
    const texts = { model: "", serial: "", use_detail: "", health_detail: "" };
    await user.page.route("**/cluster/v1/nodes/*/disks*", (route) =>
      route.fulfill({ json: { disks: [{ ...disk, ...texts }] } }),
    );
    let sent;
    await user.page.route("**/cluster/v1/storage-pools", (route) => {
      if (route.request().method() !== "POST") return route.fallback();
      sent = route.request().postDataJSON().storage_pool;
      return route.fulfill({ json: {} });
    });
    await user.click("node2", user.main.getByRole("list", { name: "Hosts" }));
    await user.tab("Disks");
    await user.fromRow(disk.device, "Use for a pool");
    await user.type("Pool name", "bulk");
    await user.submit("Format");
    const { node } = await cluster.api("GET", "/cluster/v1/nodes/node2");
    assert.deepEqual(sent, { name: "bulk", nodes: [node.id], devices: [disk.device] });
    user.tookAtMost(6);
  });

  await job("Alert for a full disk", async (user, server) => {
    const mail = await startMailServer(user.t, mailAddress);
    await user.navigate("Settings");
    await user.tab("Mail");
    await user.click("Add a destination");
    await user.type("Name", "ops");
    await user.type("Recipients", "ops@example.com");
    await user.type("Mail server", mail.address);
    await user.click("Add", user.dialog);
    await user.sees("The mail server has accepted a first mail.");
    user.tookAtMost(own(6));

    const dir = scratch("small");
    execFileSync("mount", ["-t", "tmpfs", "-o", "size=128m", "tmpfs", dir]);
    try {
      await cluster.nodes[0].command("pool", "add", "small", "--dir", dir, "--node", hostOf(server));
      execFileSync("fallocate", ["-l", "120m", path.join(dir, "filler")]);
      await eventually("the mail", () => mail.lines.some((line) => /^Subject:.*small/.test(line)));
      await user.page.goto("/ui/");
      await user.sees(/small.*full/);
      await cluster.nodes[0].command("pool", "remove", "small");
      await cluster.nodes[0].command("mail", "remove", "ops");
    } finally {
      execFileSync("umount", ["--lazy", dir]);
    }
  });
}

async function mistakes({ cluster, api, job }) {
  // Proxmox's figure for the rollback also starts on the server's page.
  await job("Snapshot, then roll back", async (user, server) => {
    await user.open(server);
    await user.click("Take snapshot");
    await user.submit("Take snapshot");
    await awaitSaved(api, "server-snapshots", server.id);
    user.tookAtMost(4, "Snapshot");
    await user.tab("Snapshots");
    await user.click("Roll back", user.row("snapshot-"));
    await user.submit("Roll back");
    await awaitAction(api, server.id, /roll/);
    user.tookAtMost(3, "Roll back");
    await user.tab("History");
    await user.row(/admin asked to roll back to server snapshot/).waitFor();
  });

  await job("Schedule backups", async (user, server) => {
    await user.open(server, "Backups");
    await user.click("Schedule backups");
    await user.submit("Create schedule");
    const schedule = await findByName(api, "/cluster/v1/backup-schedules", `${server.name}-daily`);
    await cluster.api("POST", `/cluster/v1/backup-schedules/${schedule.id}/run`);
    await awaitSaved(api, "backups", server.id);
    user.tookAtMost(6);
  });

  await job(
    "Restore in place",
    async (user, server) => {
      await user.open(server, "Backups");
      await user.click("Restore", user.row("available"));
      await user.click("In place");
      await user.submit("Replace the server");
      await awaitAction(api, server.id, /restore/);
      user.tookAtMost(5);
    },
    (server) => backUp(api, server),
  );

  // A simulated guest has no files, so the browser gets made-up answers. guest/files.js reads real ones.
  await job(
    "Restore one file",
    async (user, server, backup) => {
      const entry = (full, type) => ({ path: full, name: path.basename(full), type, size_bytes: 5 });
      const below = {
        "/": entry("/sda1", "filesystem"),
        "/sda1": entry("/sda1/etc", "folder"),
        "/sda1/etc": entry("/sda1/etc/hosts", "file"),
      };
      await user.page.route(`**/backups/${backup.id}/files?*`, (route) => {
        const folder = new URL(route.request().url()).searchParams.get("path");
        return route.fulfill({ json: { file: entry(folder, "folder"), entries: [below[folder]] } });
      });
      await user.page.route(`**/backups/${backup.id}/download-link`, (route) =>
        route.fulfill({ json: { download_link: { url: "/ui/icon.svg" } } }),
      );
      await user.open(server, "Backups");
      await user.row("available").waitFor();
      await checkScreen(user.page, "server-backups-browse");
      await user.click("Browse", user.row("available"));
      await user.click("sda1/");
      await user.click("etc/");
      const asked = user.page.waitForRequest("**/download-link");
      await user.click("Download", user.row("hosts"));
      assert.equal((await asked).postDataJSON().download_link.path, "/sda1/etc/hosts");
      user.tookAtMost(6);
    },
    (server) => backUp(api, server),
  );

  const remove = async (server) => {
    await cluster.nodes[0].command("cluster", "settings", "--recycle-bin", "24h");
    await api("DELETE", `${serversPath}/${server.id}`);
  };
  await job(
    "Undo a delete",
    async (user, server) => {
      await user.navigate("Recycle bin");
      await user.click("Restore", user.row(server.name));
      assert.deepEqual((await awaitStatus(api, server.id, "ACTIVE")).addresses, server.addresses);
      user.tookAtMost(own(2));
    },
    remove,
  );
}

async function networking({ cluster, api, job, named }) {
  const portsOf = async ({ id }) => (await cluster.api("GET", `/network/v2.0/ports?device_id=${id}`)).ports;

  // In Proxmox, that is one field of the NIC: the VM, Hardware, the NIC, Edit, the field and OK.
  await job("VLAN 20 with the company's DHCP", async (user, server) => {
    await user.open(server, "Hardware");
    await user.click("Edit NIC 1");
    await user.type("Or VLAN ID", 20);
    await checkScreen(user.page, "nic-vlan");
    await user.submit("Save");
    await user.row("vlan-20").waitFor();
    const [port] = await portsOf(server);
    const { network } = await cluster.api("GET", `/network/v2.0/networks/${port.network_id}`);
    assert.deepEqual(
      [network["provider:segmentation_id"], network["kilonova:unmanaged"], port.fixed_ips],
      [20, true, []],
    );
    user.tookAtMost(6);
  });

  await job("Firewall with three NICs", async (user) => {
    const firewall = await named("firewall");
    await user.open(firewall, "Hardware");
    for (const network of ["backend", "wan", "dmz"]) {
      await user.fromRow(network, "Make unfiltered");
      await user.submit("Make unfiltered");
    }
    assert.deepEqual(
      (await portsOf(firewall)).map((port) => port.port_security_enabled),
      [false, false, false],
    );
    user.tookAtMost(3 * 4);
  });

  await job("HTTPS load balancer", async (user, server) => {
    const { certificate, key } = certificateAndKey();
    const address = server.addresses.backend[0].addr;
    await user.navigate("Load balancers");
    await user.click("Create load balancer");
    await user.type("Name", "front");
    await user.select("Subnet", "backend");
    await user.select("Protocol", "HTTPS (terminated)");
    await user.upload("Certificate", file("tls.pem", certificate + key));
    await user.click(`${server.name} (${address})`);
    await user.type("Member port", 80);
    await user.submit("Create");
    await user.row(/shop\.example\s*expires\sin 29 days/).waitFor();
    await checkScreen(user.page, "load-balancer-certificate");
    user.tookAtMost(own(11));
    await user.click("Actions");
    await user.click("Add floating IP");
    await user.submit("Add");
    await user.sees("203.0.113.");
    await user.click("security groups");
    await user.click("default");
    await user.click("Add inbound rule");
    await user.select("Traffic", "HTTP (TCP 80)");
    await user.submit("Add rule");
    const rules = await api("GET", "/network/v2.0/security-group-rules?port_range_min=80");
    assert.equal(rules.security_group_rules.length, 1);
    user.tookAtMost(own(9), "Its floating IP and firewall rule");
  });
}

async function people({ cluster, browser, data, job }) {
  await job("Tenant with quotas", async (user) => {
    await user.navigate("Projects");
    await user.click("Create a project");
    await user.type("Name", "tenant");
    await user.submit("Create");
    await user.click(
      "Edit",
      user.main
        .locator("section")
        .filter({ hasText: /^Compute quotas/ })
        .last(),
    );
    await user.type("Servers", 25);
    await user.submit("Save");
    await user.click("Add a member");
    await user.select("User", data.member.name);
    await user.submit("Add");
    const { id } = await findByName(cluster.api, "/identity/v3/projects", "tenant");
    assert.equal((await cluster.api("GET", `/compute/v2.1/os-quota-sets/${id}`)).quota_set.instances, 25);
    const roles = await cluster.api("GET", `/identity/v3/role_assignments?scope.project.id=${id}`);
    assert.equal(roles.role_assignments.length, 1);
    user.tookAtMost(own(9));
  });

  await job("Console of one VM for a colleague", async (user, server) => {
    const dana = { name: "dana", password: "a password of dana" };
    await cluster.api("POST", "/identity/v3/users", { user: dana });
    await user.open(server);
    await user.click("Add an operator");
    await user.select("User", "dana");
    await user.submit("Add");
    user.tookAtMost(7);
    const colleague = new User(
      user.t,
      await login(user.t, browser, cluster.url, { ...dana, project: "shop" }),
    );
    await colleague.click(server.name);
    await colleague.tab("Console");
    await colleague.sees(/^connected$/);
    assert.equal(await colleague.page.getByText("web-1").count(), 0);
  });

  await job("Move a VM to another project", async (user, server) => {
    const { project } = await cluster.api("POST", "/identity/v3/projects", { project: { name: "lab" } });
    const rbac_policy = {
      object_type: "network",
      object_id: data.network.id,
      action: "access_as_shared",
      target_tenant: project.id,
    };
    await cluster.api("POST", "/network/v2.0/rbac-policies", { rbac_policy });
    await user.open(server);
    await user.click("Actions");
    await user.click("Move to project");
    await user.select("Project", "lab");
    await user.submit("Move");
    const moved = await showServer(cluster.api, server.id);
    assert.deepEqual([moved.tenant_id, moved.addresses], [project.id, server.addresses]);
    user.tookAtMost(6);
  });
}

async function hosts({ cluster, job }) {
  const { api, nodes } = cluster;
  const get = (route) => api("GET", `/cluster/v1${route}`);
  const running = async () =>
    (await get("/instances?all_projects=true&status=ACTIVE&limit=1000")).instances.map(({ name }) => name);
  /** Stops a node, lets change alter its files, and starts it again. */
  const restart = async (node, change) => {
    node.process.kill("SIGTERM");
    await node.exited;
    change();
    node.start("run");
    await eventually("all hosts", async () =>
      (await get("/nodes")).nodes.every((n) => n.state === "up" && n.status === "enabled"),
    );
  };

  const GiB = 2 ** 30;
  const past = { "cluster/": (ago) => [0.3, (9 - ago / 50) * GiB, 40 * GiB, 6, 6 * GiB, 60 * GiB, 3] };
  await job(
    "Last month's load and trend",
    async (user) => {
      await user.navigate("Capacity");
      await user.main.getByRole("figure").filter({ hasText: "CPU load" }).locator("canvas").waitFor();
      await user.sees(/^Grows by .* a month/);
      user.tookAtMost(3);
    },
    () => restart(nodes[1], () => writeHistories(path.join(nodes[1].dir, "capacity.bin"), past)),
  );

  // Each host gets a small Debian root, in which the real apt and dpkg work.
  const system = (node, ...action) =>
    execFileSync(inRepository("internal/hostsystem/hostsystemtest/root.sh"), [
      `${node.dir}/system`,
      ...action,
    ]);
  const publish = async () => {
    for (const node of nodes) {
      await restart(node, () => system(node, "create"));
      system(node, "publish", "ssl", "1.1");
    }
  };
  await job(
    "Patch hosts",
    async (user) => {
      await user.navigate("Hosts");
      await user.click("Install all updates");
      await user.submit("Install");
      await eventually("the roll", async () => (await get("/roll")).roll.status === "done");
      await user.row("1 package installed").nth(2).waitFor();
      user.tookAtMost(own(3));
    },
    publish,
  );

  await job("Shut down for a power cut, and start", async (user) => {
    const before = await running();
    await user.navigate("Hosts");
    await user.click("Shut down");
    await user.submit("Shut down all servers");
    await user.sees(/^The cluster is shut down$/);
    assert.deepEqual(await running(), []);
    user.tookAtMost(own(3), "Shut down for a power cut");
    await user.click("Start the cluster");
    await eventually("the same servers to run", async () => String(await running()) === String(before));
    user.tookAtMost(own(1), "Start after it");
  });

  await job("Drain a host", async (user, server) => {
    await user.click(hostOf(server), user.main.getByRole("list", { name: "Hosts" }));
    await user.click("Drain");
    await user.submit("Drain");
    await eventually(
      "the server to leave",
      async () => hostOf(await showServer(api, server.id)) !== hostOf(server),
    );
    user.tookAtMost(own(3));
  });

  await job("Two of three hosts down", async (user) => {
    await user.sees("3 of 3 hosts up");
    await Promise.all(nodes.slice(1).map((node) => node.kill()));
    await user.sees(/Missing.*: node2 \(.*\), node3 \(/);
    await user.sees("kilonova node recover");
    user.tookAtMost(own(0));
  });
}

suite("jobs and their clicks", {}, async (it, context) => {
  const common = await prepare(it, context);
  for (const jobs of [newServers, oneServer, disks, mistakes, networking, people, hosts]) await jobs(common);
});
