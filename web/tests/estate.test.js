import assert from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import path from "node:path";
import { writeHistories } from "./support/history.js";
import {
  checkScreen,
  createServer,
  eventually,
  hostileName,
  login,
  navigate,
  newPage,
  suite,
} from "./support/index.js";
import { addBackupTarget, awaitStatus, liftQuota, serversPath, showServer } from "./support/servers.js";

const GiB = 2 ** 30;
const item = (page, name) => page.getByRole("treeitem", { name, exact: true });
const graph = (page, name) => page.getByRole("figure", { name, exact: true });
const hostOf = (server) => server["OS-EXT-SRV-ATTR:host"];

suite("seeing the estate", {}, async (it, { cluster, browser, data }) => {
  const { api, nodes } = cluster;
  const [web1, web2] = data.servers;
  const open = (t, user = data.admin) => login(t, browser, cluster.url, user);
  const flavor = { name: "tiny", vcpus: 1, ram: 64, disk: 1 };
  const tiny = (await api("POST", "/compute/v2.1/flavors", { flavor })).flavor;
  const createMany = async (call, name, count, more) => {
    const server = {
      ...data.template,
      name,
      flavorRef: tiny.id,
      min_count: count,
      max_count: count,
      ...more,
    };
    await call("POST", serversPath, { server });
    const running = `/cluster/v1/instances?all_projects=true&status=ACTIVE&q=${name}`;
    await eventually(`${count} servers`, async () => (await api("GET", running)).total === count);
  };

  await it("the overview has the problems of the status, and healthy hosts have no warning", async (t) => {
    const page = await open(t);
    const problems = page.getByRole("list", { name: /^(Problems|Risks)$/ });
    await problems.getByText("No scheduled backups").waitFor();
    await page.getByText("1 problem", { exact: true }).waitFor();
    await addBackupTarget(cluster);
    await problems.getByText("The cluster's state has no backup").waitFor();
    await cluster.nodes[0].command("backup", "create", "--cluster", "--name", "state", "--target", "vault");
    let status;
    // A new cluster has one more risk until all its nodes vote.
    await eventually("the overview to count the risks of the status", async () => {
      ({ status } = await api("GET", "/cluster/v1/status"));
      const gaps = status.checks.filter(({ level }) => level === "gap");
      return page.getByText(`${gaps.length} risks`, { exact: true }).isVisible();
    });
    assert.ok(status.ok);
    assert.equal(await page.locator(".host-tile .badge").count(), 0);
    await navigate(page, "Hosts");
    await page.getByText("Servers without HA wait").first().waitFor();
    assert.deepEqual(await page.locator("table .badge.warn, table .badge.bad").allTextContents(), []);

    await page.route("**/v1/status*", (route) =>
      route.fulfill({ json: { status: { ...status, checks: [] } } }),
    );
    await page.goto("/ui/");
    await page.getByText("No problems").waitFor();
    await page.route("**/v1/status*", (route) => route.abort());
    await page.goto("/ui/");
    await page.getByText("3 of 3 hosts up").waitFor();
    assert.equal(await page.getByText("No problems").count(), 0);
  });

  await it("the manual opens from a page, from the search, and without a login", async (t) => {
    const page = await open(t);
    const follow = async (act, heading) => {
      const [tab] = await Promise.all([page.context().waitForEvent("page"), act()]);
      await tab.getByRole("heading", { name: heading }).first().waitFor();
      await tab.close();
    };
    await navigate(page, "Backups");
    await follow(() => page.getByRole("link", { name: "Help" }).click(), "Back up");
    await page.keyboard.press("Control+k");
    await page.getByRole("dialog").getByRole("combobox").fill("quorum");
    await follow(
      () =>
        page
          .getByRole("option", { name: /^manual/ })
          .first()
          .click(),
      /quorum/i,
    );

    const stranger = await newPage(t, browser, cluster.url);
    await stranger.goto("/ui/manual/");
    await stranger.getByRole("link", { name: "Choose storage" }).first().click();
    await stranger.getByRole("table").first().waitFor();
    await checkScreen(stranger, "manual");

    const search = stranger.getByLabel("Search the manual");
    await search.fill("(<b> [");
    await stranger.getByText("No sections have these words.").waitFor();
    await search.fill("chap secret");
    await stranger.locator("mark").getByText("CHAP").first().waitFor();
    await checkScreen(stranger, "manual-search");
    await search.press("Enter");
    await stranger.getByRole("heading", { name: "Keep disks on a SAN" }).waitFor();
  });

  await it("Ctrl+K knows the words of other products", async (t) => {
    const page = await open(t);
    await page.keyboard.press("Control+k");
    for (const [text, found] of [
      ["template", "page Templates"],
      ["alert", "page Mail alerts"],
      ["permission", "page Projects"],
      ["shut down web-1", "action Stop: web-1"],
      ["shut down", "action Shut down the cluster"],
    ]) {
      await page.getByRole("dialog").getByRole("combobox").fill(text);
      await page.getByRole("option", { name: found }).waitFor();
    }
    await checkScreen(page, "search-words");
    await page.getByRole("option", { name: "action Shut down the cluster" }).click();
    await page.getByRole("dialog", { name: "Shut down the cluster" }).waitFor();
  });

  await it("a year and its trends outlast the node that had them, a restart and a migration", async (t) => {
    const migrate = async (host) => {
      if (hostOf(await showServer(api, web1.id)) === host) return;
      await api("POST", `${serversPath}/${web1.id}/action`, {
        "os-migrateLive": { host, block_migration: "auto" },
      });
      await eventually(
        "the migration",
        async () => hostOf(await awaitStatus(api, web1.id, "ACTIVE")) === host,
      );
    };
    const stop = (node) => node.process.kill("SIGTERM") && once(node.process, "exit");
    const start = async (node) => {
      node.start("run");
      await eventually(`${node.name} to answer`, () => node.command("node", "usage", node.name));
    };
    const year = async (route) => Object.values(await api("GET", `/cluster/v1/${route}range=year`))[0];
    const known = (values) => values.filter((value) => value !== null).length;

    // Only the second node has a past, in which the project got a server every 10 days.
    await migrate("node2");
    await stop(nodes[1]);
    const wave = (ago) => 0.3 + 0.1 * Math.sin(ago);
    writeHistories(path.join(nodes[1].dir, "usage.bin"), {
      [web1.id]: (ago) => [wave(ago), GiB, 0, 0, 0, 0],
    });
    writeHistories(path.join(nodes[1].dir, "capacity.bin"), {
      "cluster/": (ago) => [wave(ago), (9 - ago / 50) * GiB, (40 - ago / 10) * GiB, 6, 6 * GiB, 60 * GiB, 3],
      [`project/${data.project.id}`]: (ago) => [Math.max(0, 3 - ago / 10), 6, ago < 3 ? 6 * GiB : undefined],
    });
    await start(nodes[1]);
    await migrate("node3");
    await eventually(
      "the server's year to follow it",
      async () => known((await year(`instances/${web1.id}/usage?`)).series.cpu) >= 364,
    );

    // The other voters copy the past when they start. Each node stops once, so the leader changes.
    for (const node of [nodes[2], nodes[0]]) {
      await stop(node);
      await start(node);
    }
    await eventually("a copy", () => fs.statSync(path.join(nodes[0].dir, "capacity.bin")).size > 20_000);
    await nodes[1].kill();
    t.after(() => start(nodes[1]));
    await eventually(
      "the cluster's year",
      async () => known((await year("capacity?")).resources[0].values) >= 364,
    );
    assert.match(
      await nodes[0].command("cluster", "capacity", "--project", "shop"),
      /Servers +3 +10 .*full about \d{4}-/,
    );

    const page = await open(t);
    await navigate(page, "Capacity"); // Last month's load and trend take this one click.
    await graph(page, "CPU load").locator("canvas").waitFor();
    await graph(page, "Memory used")
      .getByText(/^Grows by 6\d\d MiB a month/)
      .waitFor();
    await checkScreen(page, "capacity");
    await page.getByLabel("Show").selectOption({ label: "Project shop" });
    await page.getByRole("button", { name: "Year" }).click();
    const date = await graph(page, "Servers")
      .getByText(/^Grows by 3 a month. Full around/)
      .textContent();
    const days = (Date.parse(date.match(/around (.*)\./)[1]) - Date.now()) / 86_400_000;
    assert.ok(days > 67 && days < 73, date);
    await graph(page, "vCPUs promised").getByText("No steady growth").waitFor();
    await graph(page, "Memory promised").getByText("Too little history").waitFor();
    await checkScreen(page, "capacity-project");
    await page.getByLabel("Show").selectOption({ label: "Pool local" });
    await graph(page, "Disk used").getByText("Too little history").waitFor();
    await item(page, "web-1").click();
    await page.getByRole("button", { name: "Year" }).click();
    await graph(page, "CPU").locator("canvas").waitFor();
    await checkScreen(page, "server-year");

    const member = await open(t, data.reader);
    await navigate(member, "Capacity");
    await graph(member, "Servers").getByText("Full around").waitFor();
  });

  await it("the tree opens any of 40 servers with one click, and the list shows 20", async (t) => {
    await liftQuota(api, data.project);
    await createMany(data.memberApi, "app", 36);
    await createServer(api, { ...data.template, name: "not-ours", networks: "none" });
    await api("POST", `${serversPath}/${web2.id}/action`, { "os-stop": null });
    await awaitStatus(api, web2.id, "SHUTOFF");
    const page = await open(t);
    await item(page, hostileName).waitFor();
    await checkScreen(page, "tree-by-host");
    await item(page, "web-2").click();
    await page.getByRole("heading", { name: "web-2", level: 1 }).waitFor();
    await page.getByRole("main").getByText("stopped", { exact: true }).first().waitFor();
    assert.equal(await item(page, "web-2").getAttribute("aria-selected"), "true");
    assert.doesNotMatch(await page.getByRole("main").textContent(), /shutoff|\bnova\b/i);
    await checkScreen(page, "tree-server");

    await page.getByRole("button", { name: "By project" }).click();
    await item(page, "admin 1").press("ArrowLeft");
    await item(page, "not-ours").waitFor({ state: "detached" });
    for (const key of ["End", "ArrowUp", "Enter"]) await page.keyboard.press(key);
    await page.getByRole("heading", { name: "web-1", level: 1 }).waitFor();
    await navigate(page, "Servers");
    await page.getByLabel("Select app-30").waitFor();
    await checkScreen(page, "servers-dense");
    const rows = await page
      .locator("tbody tr")
      .evaluateAll((all) => all.filter((row) => row.getBoundingClientRect().bottom <= 900).length);
    assert.ok(rows >= 20, `900 pixels show ${rows} servers`);

    const member = await open(t, data.member);
    await item(member, "shop 39").waitFor();
    assert.doesNotMatch(await member.getByRole("complementary").textContent(), /not-ours|node\d|By host/);
  });

  await it("a large tree starts closed, and finds a server by its name", async (t) => {
    const [{ id }] = (await api("GET", "/identity/v3/projects?name=admin")).projects;
    await liftQuota(api, { id });
    await createMany(api, "many", 210, { networks: "none" });
    const page = await open(t);
    await page.getByRole("button", { name: "By project" }).click();
    await item(page, "admin 211").click();
    await item(page, "Type a name to reach 11 more servers.").waitFor();
    assert.equal(await item(page, "web-1").count(), 0);
    await page.getByLabel("Find in the tree").fill("many-210");
    await item(page, "many-210").click();
    await page.getByRole("heading", { name: "many-210", level: 1 }).waitFor();
  });

  await it("a long table shows its first rows, and sorts all of them", async (t) => {
    const ports = Array.from({ length: 210 }, (_, i) => ({
      name: `port-${i + 1}`,
      network_id: data.template.networks[0].uuid,
    }));
    for (let i = 0; i < ports.length; i += 70) {
      await api("POST", "/network/v2.0/ports", { ports: ports.slice(i, i + 70) });
    }
    const page = await open(t);
    await page.goto(`/ui/networks/${ports[0].network_id}`);
    const table = page.getByRole("group", { name: "Connections" });
    await table.getByRole("button", { name: /^Show all \d+ rows$/ }).waitFor();
    assert.equal(await table.locator("tbody tr").count(), 200);
    await checkScreen(page, "long-table");
    await table.locator("th button").first().click();
    await eventually("all rows", async () => (await table.locator("tbody tr").count()) >= 210);
  });
});
