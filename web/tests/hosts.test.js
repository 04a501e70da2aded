import assert from "node:assert/strict";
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
import { hostTile } from "./support/resources.js";

const hostOf = (server) => server["OS-EXT-SRV-ATTR:host"];

suite("hosts", {}, async (it, { cluster, browser, data }) => {
  const { api } = cluster;
  const node = async (name) => (await api("GET", `/cluster/v1/nodes/${name}`)).node;
  const server = async (id) => (await api("GET", `/compute/v2.1/servers/${id}`)).server;
  const act = (id, action) => api("POST", `/compute/v2.1/servers/${id}/action`, action);
  const shopAdmin = await connect(cluster, data.admin);
  const createOn = (host, name, metadata) =>
    createServer(shopAdmin, { ...data.template, name, metadata, availability_zone: `:${host}` });
  const row = (page, name) =>
    page
      .getByRole("table", { name: /^(Hosts|Servers)$/ })
      .getByRole("row")
      .filter({ has: page.getByRole("link", { name }) });

  await it("the list leads to a host's details and servers", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await navigate(page, "Hosts");
    await row(page, "node3").getByText("up", { exact: true }).waitFor();
    await checkScreen(page, "hosts");
    const host = hostOf(await server(data.servers[2].id));
    await page.getByRole("link", { name: host }).click();
    await page.getByText(/without HA would stay down/).waitFor();
    await checkScreen(page, "host");
    await page.getByRole("link", { name: /^Servers \(/ }).click();
    await row(page, hostileName).getByRole("link", { name: "shop" }).waitFor();
    await checkScreen(page, "host-servers");
  });

  await it("failover is paused, shown on the overview, and resumed", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await page.goto("/ui/hosts");
    await page.getByRole("button", { name: "Pause failover" }).click();
    await submitDialog(page, { Reason: "new <b>switch</b>" });
    await page.getByText("Every running host has confirmed that.").waitFor();
    await checkScreen(page, "failover-paused");
    await page.goto("/ui/");
    await page.getByText("is paused (new <b>switch</b>)").waitFor();
    await checkScreen(page, "overview-failover-paused");
    await page.getByRole("link", { name: "Failover", exact: true }).click();
    await page.getByRole("button", { name: "Resume failover" }).click();
    await page.getByRole("button", { name: "Pause failover" }).waitFor();
    assert.equal((await api("GET", "/cluster/v1/failover")).failover.paused, false);
  });

  await it("a host has graphs for an hour, a day and a week", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await eventually("a sample", async () =>
      (await api("GET", "/cluster/v1/nodes/node2/usage?range=hour")).usage.series.cpu.some((v) => v !== null),
    );
    await page.goto("/ui/hosts/node2");
    const cpu = page.getByRole("figure", { name: "CPU" });
    await cpu.locator("canvas").waitFor();
    assert.match(await cpu.textContent(), /\d %/);
    await page.getByRole("figure", { name: "Disk space" }).waitFor();
    await checkScreen(page, "host-graphs");
    for (const range of ["Day", "Week"]) {
      const answered = page.waitForResponse((r) => r.url().endsWith(`range=${range.toLowerCase()}`));
      await page.getByRole("button", { name: range }).click();
      assert.equal((await answered).status(), 200);
      await cpu.locator("canvas").or(page.getByText("No usage was recorded")).waitFor();
    }
  });

  await it("adding a host shows the join command, and its token can be revoked", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    const tokens = async () =>
      (await api("GET", "/cluster/v1/tokens")).tokens.filter((k) => k.zone === "rack-2");
    await navigate(page, "Hosts");
    await page.getByRole("button", { name: "Add a host" }).click();
    await checkScreen(page, "host-add");
    await submitDialog(page, {
      "IP address": "192.0.2.14",
      "Availability zone": "rack-2",
      "Number of hosts": 2,
    });
    assert.match(
      await page.getByRole("group", { name: "Join command" }).textContent(),
      new RegExp(
        `^kilonova node join ${cluster.nodes[0].address} --token kn1\\S+ --bind 192.0.2.14 --bridge lan=br0`,
      ),
    );
    await checkScreen(page, "host-join-command");
    await page.getByRole("button", { name: "Close" }).click();
    const [token] = await tokens();
    assert.equal(token.uses, 2);
    await choose(page, `Actions for ${token.id.slice(0, 8)}`, "Revoke");
    await eventually("the token to be gone", async () => (await tokens()).length === 0);
  });

  await it("a drain shows its progress and what blocks it, and ends", async (t) => {
    const sleeper = await createOn("node2", "sleeper");
    await createOn("node2", "mover");
    await act(sleeper.id, { suspend: null });
    await eventually("the suspension", async () => (await server(sleeper.id)).status === "SUSPENDED");

    const page = await login(t, browser, cluster.url, data.admin);
    await navigate(page, "Hosts");
    await choose(page, "Actions for node2", "Drain");
    await checkScreen(page, "host-drain-dialog");
    await submitDialog(page, { "Allow cold moves": true });
    await page.getByRole("progressbar", { name: "Drain progress" }).waitFor();
    await page.getByText("Left on the host: 1 server (0 moving). Cold moves are allowed.").waitFor();
    await page.getByRole("listitem").getByRole("link", { name: "sleeper" }).waitFor();
    await checkScreen(page, "host-drain");

    await navigate(page, "Overview");
    const stuck = page
      .getByRole("list", { name: /^(Problems|Risks)$/ })
      .getByRole("listitem")
      .filter({ hasText: "The drain cannot move everything" });
    await stuck.getByRole("link", { name: "node2" }).click();
    await act(sleeper.id, { resume: null });
    await page.getByRole("heading", { name: "The host is drained" }).waitFor();
    assert.equal((await node("node2")).instances, 0);
    await page.getByRole("button", { name: "End drain" }).click();
    await page.getByRole("button", { name: "Drain", exact: true }).waitFor();
    assert.equal((await node("node2")).status, "enabled");
  });

  await it("a killed host is shown as down, confirmed dead and removed", async (t) => {
    const doomed = await createOn("node3", "doomed");
    // While node2 is drained, only node3 can hold the replica.
    await api("POST", "/cluster/v1/nodes/node2/drain");
    const { id } = await createOn("node1", "replicated", { "kilonova:replicas": "2" });
    await eventually("the replica", async () => {
      const state = await api("GET", `/cluster/v1/instances/${id}/replica`);
      assert.equal(state.replica?.state, "current", JSON.stringify(state));
      return true;
    });
    const page = await login(t, browser, cluster.url, data.admin);
    await page.getByText("3 of 3 hosts up").waitFor();
    await cluster.nodes[2].kill();
    await eventually("node3 to be down", async () => (await node("node3")).state === "down");
    await page.getByText("2 of 3 hosts up").waitFor();
    await page.getByRole("link", { name: "doomed: unreachable" }).waitFor();
    await page
      .getByRole("list", { name: /^(Problems|Risks)$/ })
      .getByText("lose its quorum with any of")
      .waitFor();
    await hostTile(page, "node1").hover();
    await page.getByRole("status", { name: "If a host fails" }).getByText("would lose its quorum").waitFor();
    await page
      .getByRole("list", { name: /^(Problems|Risks)$/ })
      .getByRole("link", { name: "node3" })
      .waitFor();
    await page
      .getByRole("list", { name: /^(Problems|Risks)$/ })
      .getByText(/replica is missing.*: replicated|would not work: replicated/)
      .waitFor();
    await checkScreen(page, "overview-host-down");

    const member = await login(t, browser, cluster.url, data.member);
    await member.getByText(/does not answer: .*doomed/).waitFor();
    await member.goto("about:blank");

    await navigate(page, "Hosts");
    await row(page, "node3")
      .getByText(/down|declared dead/)
      .waitFor();
    await page.getByRole("link", { name: "node3" }).click();
    await page.getByText("The host does not answer.").waitFor();
    await checkScreen(page, "host-down");
    await page.getByRole("button", { name: "Confirm dead" }).click();
    await page.getByLabel("Host name").fill("node2");
    assert.ok(await page.getByRole("dialog").getByRole("button", { name: "Confirm dead" }).isDisabled());
    await checkScreen(page, "host-confirm-dead");
    await submitDialog(page, { "I have made sure that the host is powered off": true, "Host name": "node3" });
    assert.equal((await node("node3")).lost.confirmed, true);

    await choose(page, "Actions", "Remove");
    await page.getByRole("dialog").getByRole("link", { name: "doomed" }).waitFor();
    await checkScreen(page, "host-remove");
    await page.getByLabel("Host name").fill("node3");
    await page.getByRole("dialog").getByRole("button", { name: "Remove" }).click();
    await page.getByRole("dialog").getByRole("alert").waitFor();
    await page.getByLabel("Force the removal").check();
    await page.getByRole("dialog").getByRole("button", { name: "Remove" }).click();
    await page.getByRole("heading", { name: "Hosts", level: 1 }).waitFor();
    await assert.rejects(node("node3"), /404/);
    assert.equal((await server(doomed.id)).status, "ERROR");
  });
});
