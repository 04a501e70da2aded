import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import {
  checkScreen,
  connect,
  createServer,
  eventually,
  hostileName,
  login,
  navigate,
  suite,
} from "./support/index.js";
import { hostTile } from "./support/resources.js";

/** Creates a project with one member, and returns the member's login. */
async function createProject(api, name) {
  const { project } = await api("POST", "/identity/v3/projects", { project: { name } });
  const user = { name: `${name}-member`, password: "a long password" };
  const { id } = (await api("POST", "/identity/v3/users", { user })).user;
  const [role] = (await api("GET", "/identity/v3/roles?name=member")).roles;
  await api("PUT", `/identity/v3/projects/${project.id}/users/${id}/roles/${role.id}`);
  return { ...user, project: name, projectId: project.id };
}

/** Returns the set of the page's open event streams, which it keeps current. */
function watchStreams(page) {
  const open = new Set();
  page.on("request", (request) => request.url().includes("follow=true") && open.add(request));
  page.on("requestfailed", (request) => open.delete(request));
  page.on("requestfinished", (request) => open.delete(request));
  return open;
}

suite("the overview and events", {}, async (it, { cluster, browser, data }) => {
  const { api } = cluster;
  const { memberApi, template } = data;
  const stranger = await createProject(api, "lab");
  const strangerApi = await connect(cluster, stranger);
  const act = (id, action) => api("POST", `/compute/v2.1/servers/${id}/action`, action);
  const createNetwork = (call, name) => call("POST", "/network/v2.0/networks", { network: { name } });
  const events = (page) => page.getByRole("table", { name: "Events" });
  const problems = (page) => page.getByRole("list", { name: /^(Problems|Risks)$/ });

  await it("an administrator sees the load, the hosts and what their loss would mean", async (t) => {
    const metadata = { "kilonova:ha": "true", "kilonova:replicas": "2" };
    await Promise.all(
      ["db-1", "db-2", "db-3"].map((name) => createServer(memberApi, { ...template, name, metadata })),
    );
    await act(data.servers[1].id, { "os-stop": null });
    await eventually(
      "the replicas",
      async () => (await api("GET", "/cluster/v1/check")).replicas.current === 3,
    );
    const page = await login(t, browser, cluster.url, data.admin);
    await problems(page).getByText("No scheduled backups").waitFor();
    await page.getByText("6 servers, 3 ready to fail over").waitFor();
    await page.getByText(/ · Leader$/).waitFor();
    await page.getByRole("figure", { name: "CPU load" }).locator("canvas").waitFor();
    await page.getByRole("link", { name: "web-2: stopped" }).waitFor();
    await page.getByRole("link", { name: `${hostileName}: running` }).waitFor();
    await page
      .getByRole("group", { name: "Promised to servers" })
      .getByText(/^12 of /)
      .waitFor();
    await page.getByRole("group", { name: "Really used" }).getByText("Memory").waitFor();
    const { nodes } = await api("GET", "/cluster/v1/check");
    const { node, restarted } = nodes.find((forecast) => forecast.restarted > 0);
    const forecast = page.getByRole("status", { name: "If a host fails" });
    const tile = hostTile(page, node);
    const before = await tile.boundingBox();
    await tile.hover();
    await forecast.getByText(new RegExp(`${restarted} servers? would begin to restart`)).waitFor();
    assert.equal(await tile.getByRole("link", { name: /^db-.: would restart$/ }).count(), restarted);
    await page
      .getByText(/Takes over db-/)
      .first()
      .waitFor();
    assert.deepEqual((await tile.boundingBox()).height, before.height);
    await page.mouse.move(0, 0);
    await forecast.getByText("Point at a host").waitFor();
    await page.getByRole("button", { name: `What if ${node} fails?` }).press("Enter");
    await forecast.getByText(`If ${node} fails:`).waitFor();
    await checkScreen(page, "overview");
  });

  await it("a member sees quotas, servers and a server in error", async (t) => {
    const { id } = data.servers[2];
    const page = await login(t, browser, cluster.url, data.member);
    await page.getByRole("link", { name: "web-1: running" }).waitFor();
    await act(id, { "os-resetState": { state: "error" } });
    t.after(() => act(id, { "os-resetState": { state: "active" } }));
    const link = problems(page).getByRole("link", { name: hostileName });
    assert.equal(await link.getAttribute("href"), `/ui/servers/${id}`);
    const { cores } = (await api("GET", `/compute/v2.1/os-quota-sets/${data.project.id}/detail`)).quota_set;
    const meter = await page.locator(".meter", { hasText: "vCPUs" }).textContent();
    assert.match(meter, new RegExp(`^vCPUs${cores.in_use}\\b`));
    await checkScreen(page, "overview-member");

    const admin = await login(t, browser, cluster.url, cluster.admin);
    const inError = problems(admin).getByRole("listitem").filter({ hasText: "In the state ERROR" });
    await inError.getByRole("link", { name: hostileName }).waitFor();
  });

  await it("a reader sees the project, and can change nothing", async (t) => {
    const page = await login(t, browser, cluster.url, data.reader);
    await page.getByRole("link", { name: "web-1: running" }).waitFor();
    await page.getByText("Floating IPs").last().waitFor();
    await checkScreen(page, "overview-reader");
    assert.equal(await page.getByRole("button", { name: /Edit/ }).count(), 0);
  });

  await it("an empty project points to the guide", async (t) => {
    const page = await login(t, browser, cluster.url, stranger);
    assert.equal(await page.getByRole("link", { name: "First steps" }).getAttribute("href"), "/ui/start");
    await checkScreen(page, "overview-empty");
  });

  await it("events arrive live, and a member sees no other project's", async (t) => {
    const page = await login(t, browser, cluster.url, data.member);
    await navigate(page, "Events");
    await page.getByText("live", { exact: true }).waitFor();
    const { network } = await createNetwork(strangerApi, "lab-secret");
    await createNetwork(memberApi, "shop-new");
    await events(page).getByRole("link", { name: "shop-new" }).waitFor({ timeout: 20_000 });
    assert.doesNotMatch(await events(page).textContent(), /lab-secret|lab-member/);
    await checkScreen(page, "events-member");
    for (const filter of [`object=${network.id}`, `project=${stranger.projectId}`]) {
      await page.goto(`/ui/events?${filter}`);
      await page.getByText("No events match.").or(page.getByRole("alert")).waitFor();
    }
  });

  await it("repeated logins are folded, and lead to all of them", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await Promise.all([1, 2, 3].map(() => connect(cluster, data.reader)));
    await navigate(page, "Events");
    const rows = events(page).getByRole("row").filter({ hasText: "shop-reader logged in" });
    const link = rows.getByRole("link", { name: /^\d+ earlier logins$/ });
    await link.waitFor();
    assert.equal(await rows.count(), 1);
    await link.click();
    await rows.nth(2).waitFor();
  });

  await it("an auditor finds who opened a port, and exports it", async (t) => {
    const security_group = { name: "=cmd|' /C calc'!A0" };
    const group = (await memberApi("POST", "/network/v2.0/security-groups", { security_group }))
      .security_group;
    const rule = { direction: "ingress", protocol: "tcp", port_range_min: 3389, port_range_max: 3389 };
    await memberApi("POST", "/network/v2.0/security-group-rules", {
      security_group_rule: { security_group_id: group.id, ...rule },
    });
    const page = await login(t, browser, cluster.url, data.admin);
    await navigate(page, "Events");
    await page.getByLabel("Subject").selectOption({ label: "Logins" });
    await events(page).getByText("admin logged in.").first().waitFor();
    await checkScreen(page, "events-logins");
    await page.getByLabel("Subject").selectOption({ label: "All" });
    await page.getByLabel("Text").pressSequentially("3389 anywhere");
    await page.waitForURL(/q=3389\+anywhere/);
    await page.getByLabel("To", { exact: true }).fill("2001-01-31");
    await page.getByText("No events match.").waitFor();
    await page.getByLabel("To", { exact: true }).fill("2101-01-31");
    await page.getByLabel("From", { exact: true }).fill("2001-01-01");
    await page.waitForURL(/(?=.*from=2001)(?=.*to=2101)/);
    await page.getByLabel("User").selectOption({ label: data.member.name });
    await events(page).getByText("first port: 3389").waitFor();
    await checkScreen(page, "events-search");

    const [download] = await Promise.all([
      page.waitForEvent("download"),
      page.getByRole("button", { name: "Export CSV" }).click(),
    ]);
    const [header, row, ...rest] = (await readFile(await download.path(), "utf8")).trimEnd().split("\r\n");
    assert.match(header, /^\ufeffid,time,action,/);
    assert.match(row, /security_group_rule.create,succeeded,"'=cmd.*port_min: \(none\) -> 3389/);
    assert.deepEqual(rest, []);

    await events(page).getByRole("button", { name: "Details" }).click();
    await page.getByRole("table", { name: "Changes" }).getByText("anywhere").waitFor();
    await checkScreen(page, "event-changes");
  });

  await it("events have their filters and older pages in the URL", async (t) => {
    const { network } = await createNetwork(strangerApi, "first-name");
    for (let i = 0; i < 52; i++) {
      await strangerApi("PUT", `/network/v2.0/networks/${network.id}`, { network: { name: `name-${i}` } });
    }
    await assert.rejects(memberApi("DELETE", `/network/v2.0/networks/${data.network.id}`), /409/);
    const page = await login(t, browser, cluster.url, data.admin);
    await navigate(page, "Events");
    await page.getByLabel("In project").selectOption({ label: "lab" });
    await page.waitForURL(/project=/);
    await page.getByLabel("Subject").selectOption({ label: "Networks" });
    await page.waitForURL(/action=/);
    await page.getByRole("link", { name: "Older events" }).click();
    await events(page).getByText("first-name").first().waitFor();
    await page.reload();
    await events(page).getByText("first-name").first().waitFor();
    assert.doesNotMatch(await events(page).textContent(), /name-51|shop/);

    await page.goto("/ui/events?result=failed");
    const refused = events(page).getByRole("row").filter({ hasText: "backend" });
    await refused.getByText("shop-member failed to delete network backend.").waitFor();
    await refused.getByRole("button", { name: "Details" }).click();
    await page.getByRole("dialog").getByText(/^req-/).waitFor();
    await checkScreen(page, "event");
    await page.goto(`/ui/events?project=${data.project.id}`);
    await events(page).getByRole("link", { name: hostileName }).first().waitFor();
    await checkScreen(page, "events");
  });

  await it("a tab has one event stream, which closes while it is hidden and then resumes", async (t) => {
    const page = await login(t, browser, cluster.url, data.member);
    await navigate(page, "Flavors");
    const streams = watchStreams(page);
    const hide = (hidden) =>
      page.evaluate((value) => {
        Object.defineProperty(document, "hidden", { value, configurable: true });
        document.dispatchEvent(new Event("visibilitychange"));
      }, hidden);
    await navigate(page, "Events");
    await page.getByText("live", { exact: true }).waitFor();
    await createNetwork(memberApi, "before-hiding");
    await events(page).getByRole("link", { name: "before-hiding" }).waitFor();
    assert.equal(streams.size, 1);
    await hide(true);
    await eventually("the stream to close", () => streams.size === 0);
    await createNetwork(memberApi, "while-hidden");
    await hide(false);
    await events(page).getByRole("link", { name: "while-hidden" }).waitFor();
    await eventually("the stream to open", () => streams.size === 1);
    assert.match([...streams][0].url(), /after=\d+/);
    await navigate(page, "Flavors");
    await eventually("the stream to close", () => streams.size === 0);
  });

  await it("when its node is killed the page says so, shows no empty list, and recovers", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await page.getByText("3 of 3 hosts up").waitFor();
    // The code of the other pages is fetched a moment after the login.
    for (const area of ["Hosts", "Users", "Events"]) {
      const url = await page.waitForFunction(
        (part) => performance.getEntriesByType("resource").find((r) => r.name.includes(part))?.name,
        `/${area}-`,
      );
      await page.evaluate((url) => import(url).then(() => true), url);
    }
    await cluster.nodes[0].kill();
    try {
      await page
        .getByRole("alert")
        .getByText(/is unreachable/)
        .first()
        .waitFor();
      await page.getByText("3 of 3 hosts up").waitFor({ state: "detached" });
      assert.equal(await page.getByText("No problems").count(), 0);
      assert.equal(await page.getByRole("list", { name: "Hosts" }).getByRole("listitem").count(), 3);
      await checkScreen(page, "overview-unreachable", { expectError: true });
      for (const area of ["Hosts", "Users", "Events"]) {
        await navigate(page, area);
        await page.getByRole("heading", { name: area, level: 1 }).waitFor();
        await page.getByRole("button", { name: "Retry" }).first().waitFor();
        assert.equal(await page.locator(".empty").count(), 0, area);
      }
    } finally {
      cluster.nodes[0].start("run");
      await eventually("node1 to answer", () => api("GET", "/cluster/v1/nodes"));
    }
    await page.getByText("live", { exact: true }).waitFor();
    await createNetwork(memberApi, "after-restart");
    await events(page).getByRole("link", { name: "after-restart" }).waitFor();
    await navigate(page, "Overview");
    await page.getByText("3 of 3 hosts up").waitFor();
    await page.getByRole("alert").waitFor({ state: "detached" });
  });

  await it("the map of a cluster with many servers does not read them", async (t) => {
    const flavor = { name: "tiny", vcpus: 1, ram: 64, disk: 1 };
    const { id } = (await api("POST", "/compute/v2.1/flavors", { flavor })).flavor;
    const server = {
      ...template,
      name: "many",
      flavorRef: id,
      networks: "none",
      min_count: 201,
      max_count: 201,
    };
    const quota_set = { instances: -1, cores: -1, ram: -1 };
    await api("PUT", `/compute/v2.1/os-quota-sets/${stranger.projectId}`, { quota_set });
    await strangerApi("POST", "/compute/v2.1/servers", { server });
    const running = await eventually("the servers to run", async () => {
      const { nodes } = await api("GET", "/cluster/v1/nodes");
      const inState = (state) => nodes.reduce((n, node) => n + (node.vm_states?.[state] ?? 0), 0);
      return inState("building") === 0 && inState("active") > 201 && inState("active");
    });
    const page = await login(t, browser, cluster.url, cluster.admin);
    const lists = [];
    page.on("request", (request) => request.url().includes("/servers") && lists.push(request.url()));
    await page.goto("/ui/");
    await page.getByRole("list", { name: "Servers by state" }).getByText(`${running} running`).waitFor();
    await checkScreen(page, "overview-many");
    assert.equal(await page.getByRole("list", { name: "Hosts" }).getByRole("img").count(), 3);
    assert.deepEqual(lists, []);
  });

  await it("without a quorum the overview says so", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await page.getByText("3 of 3 hosts up").waitFor();
    await Promise.all(cluster.nodes.slice(1).map((node) => node.kill()));
    await page.getByRole("heading", { name: "No quorum" }).waitFor();
    assert.equal(await page.getByText("No problems").count(), 0);
    assert.equal(await page.getByText("up", { exact: true }).count(), 0);
    await checkScreen(page, "overview-no-quorum", { expectError: true });
  });
});

suite("the overview of a new cluster", { size: 1, empty: true }, async (it, { cluster, browser }) => {
  await it("an empty cluster points to the guide", async (t) => {
    const page = await login(t, browser, cluster.url, cluster.admin);
    await page.getByText("This cluster has no servers yet").waitFor();
    await page.getByRole("heading", { name: "1 problem" }).waitFor();
    await page.getByRole("list", { name: "Problems" }).getByText("state has no backup").waitFor();
    await hostTile(page, "node1").click();
    await page.getByText("The cluster would lose its quorum").waitFor();
    await checkScreen(page, "overview-new");
    await page.getByRole("link", { name: "First steps" }).click();
    await page.waitForURL("/ui/start");
  });
});
