// Takes the README's picture: the overview of a simulated cluster in two rooms, with a made-up day of load.

import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import path from "node:path";
import test from "node:test";
import { fileURLToPath } from "node:url";
import { writeHistories } from "./support/history.js";
import { createServer, eventually, launchBrowser, login, seed, startCluster } from "./support/index.js";
import { startMailServer } from "./support/mail.js";
import { liftQuota } from "./support/servers.js";

const zones = ["room-a", "room-a", "room-b", "room-b", "office"];
const names =
  "erp db-1 db-2 mail gitlab wiki vpn files dns-1 dns-2 grafana shop-1 shop-2 ldap ci crm print jira proxy".split(
    " ",
  );
const GiB = 2 ** 30;

/** Gives the simulated hosts the load of a working day. */
async function addPast(node) {
  node.process.kill("SIGTERM");
  await once(node.process, "exit");
  const day = (ago) =>
    Math.max(0, Math.sin((ago - 0.05) * 2 * Math.PI)) + 0.05 * Math.sin(ago * 47) * Math.sin(ago * 130);
  writeHistories(path.join(node.dir, "capacity.bin"), {
    "cluster/": (ago) => [0.28 + 0.35 * day(ago), (20 + 14 * day(ago)) * GiB],
  });
  node.start("run");
  await eventually("the node to answer", () => node.command("node", "usage", node.name));
}

/** Gives the servers failover, backups, a second target and alerts. */
async function protect(t, { api, nodes: [node] }, servers) {
  const everyServerHas = (field) =>
    eventually(field, async () =>
      (await api("GET", "/cluster/v1/status")).status.servers.every((s) => s[field]),
    );
  const run = (line) => node.command(...line.split(" "));
  for (const { id } of servers)
    await api("PUT", `/cluster/v1/instances/${id}/protection`, { protection: { ha: true } });
  const mail = await startMailServer(t, `${process.env.KILONOVA_LOOPBACK}.9`);
  const dir = await mkdtemp(`${node.dir}-nas`);
  const second = await mkdtemp("/dev/shm/kilonova-"); // Another file system.
  t.after(() => rm(second, { recursive: true, force: true }));
  // Restore tests are added last, because their servers would be in the picture.
  await run(`cluster protect --dir ${dir} --mail ops@example.org --mail-server ${mail.address} --skip tests`);
  await api("POST", "/cluster/v1/backup-schedules/nightly/run");
  await everyServerHas("last_backup");
  await run(`backup target add offsite --dir ${second} --for-copies-of backups`);
  await run("backup schedule create offsite --copy-from backups --target offsite --keep-daily 7");
  await api("POST", "/cluster/v1/backup-schedules/offsite/run");
  await everyServerHas("off_site_copy");
  await run("cluster protect");
}

test("the picture", async (t) => {
  const browser = await launchBrowser();
  const cluster = await startCluster({
    size: zones.length,
    bridges: [],
    flags: ["--sim-vcpus=8", "--sim-memory-mib=32768"],
    flagsOf: (i) => [`--zone=${zones[i]}`, zones[i] === "office" ? "--witness" : "--bridge=lan=br0"],
  });
  const { admin, project, memberApi, servers, template } = await seed(cluster);
  const page = await login(t, browser, cluster.url, admin);
  t.after(() => Promise.all([browser.close(), cluster.close()]));
  await addPast(cluster.nodes[1]);
  await liftQuota(cluster.api, project);
  await memberApi("DELETE", `/compute/v2.1/servers/${servers.pop().id}`);
  await cluster.nodes[0].command("cluster", "settings", "--survive", "zone");
  for (const name of names) servers.push(await createServer(memberApi, { name, ...template }));
  await protect(t, cluster, servers);
  await page.reload();
  await page.getByText("No problems").waitFor();
  await page.getByRole("button", { name: "What if node1 fails?" }).click();
  await page.getByText("If node1 fails:").waitFor();
  await page.locator("canvas").last().waitFor();
  await page.screenshot({ path: fileURLToPath(new URL("../../docs/overview.png", import.meta.url)) });
});
