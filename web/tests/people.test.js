// Operators, moves between projects, and logins. Things are chosen only by text that a person can see.

import assert from "node:assert/strict";
import { checkScreen, connect, createServer, eventually, login, navigate, suite } from "./support/index.js";
import { click, refused } from "./support/resources.js";
import { awaitStatus, openTab, showServer } from "./support/servers.js";

/** Counts clicks. Choosing from a list takes one. */
function counting(t, page) {
  let clicks = 0;
  return {
    click(text, scope = page.getByRole("main")) {
      clicks++;
      return scope.getByText(text, { exact: true }).filter({ visible: true }).click();
    },
    select(label, option) {
      clicks++;
      return page.getByRole("dialog").getByLabel(label, { exact: true }).selectOption({ label: option });
    },
    tookAtMost(limit) {
      t.diagnostic(`${clicks} clicks, limit ${limit}`);
      assert.ok(clicks <= limit, `${clicks} clicks`);
    },
  };
}

suite("people", { size: 1 }, async (it, { cluster, browser, data }) => {
  const { api } = cluster;
  const [web1, web2] = data.servers;
  const { project: lab } = await api("POST", "/identity/v3/projects", { project: { name: "lab" } });
  const dana = { name: "dana", password: "a password of dana", project: "shop" };
  await api("POST", "/identity/v3/users", { user: { name: dana.name, password: dana.password } });
  const openServer = async (t, name) => {
    const page = await login(t, browser, cluster.url, data.admin);
    const user = counting(t, page);
    await user.click(name, page.getByRole("tree"));
    return { page, user, dialog: page.getByRole("dialog") };
  };

  await it("console of one VM for a colleague", async (t) => {
    const { page, user, dialog } = await openServer(t, "web-1");
    await user.click("Add an operator");
    await user.select("User", "dana");
    await checkScreen(page, "add-operator");
    await user.click("Add", dialog);
    await page.getByRole("cell", { name: "dana", exact: true }).waitFor();
    user.tookAtMost(7);
    await checkScreen(page, "server-access");

    const hers = await login(t, browser, cluster.url, dana);
    const denied = [];
    hers.on("response", (r) => r.status() === 403 && denied.push(r.url()));
    await hers.reload();
    await hers.getByRole("main").getByText("web-1").waitFor();
    assert.equal(await hers.getByText("web-2").count(), 0);
    await checkScreen(hers, "operator-servers");
    await hers.getByRole("main").getByText("web-1").click();
    await hers.getByText("Addresses").waitFor();
    await checkScreen(hers, "operator-server");
    const opened = hers.waitForEvent("websocket");
    await openTab(hers, "Serial console");
    await (await opened).waitForEvent("framereceived");
    await click(hers, "Stop");
    await click(hers.getByRole("dialog"), "Stop");
    await awaitStatus(api, web1.id, "SHUTOFF");
    await click(hers, "Start");
    await awaitStatus(api, web1.id, "ACTIVE");
    for (const tab of ["Summary", "Boot log", "History"]) await openTab(hers, tab);
    await navigate(hers, "Events");
    await hers.getByRole("main").getByText("web-1").first().waitFor();
    assert.equal(await hers.getByText("web-2").count(), 0);
    assert.deepEqual(denied, []);
    await hers.goto(`/ui/servers/${web2.id}`);
    await hers.getByText("could not be found").waitFor();

    const metrics = await hers.evaluate(async () => {
      const headers = { "X-Auth-Token": JSON.parse(sessionStorage["kilonova.session"]).token };
      return (await fetch("/metrics", { headers })).text();
    });
    assert.ok(metrics.includes(web1.id) && !metrics.includes(web2.id), "the metrics have only web-1");
  });

  await it("a move without the network or the quota is refused", async (t) => {
    const { page, user } = await openServer(t, "web-2");
    await user.click("Actions");
    await user.click("Move to project");
    await user.select("Project", "lab");
    await page.getByText("lab cannot use the network backend").waitFor();
    await refused(page, /cannot use the network backend/);
    await checkScreen(page, "move-refused", { expectError: true });
    const network = { name: "bench", project_id: lab.id };
    await api("POST", "/network/v2.0/networks", { network });
    await api("PUT", `/compute/v2.1/os-quota-sets/${lab.id}`, { quota_set: { cores: 1 } });
    await user.select("New network", "bench");
    await page.getByText("quota for cores is 1 and must be 2").waitFor();
    await refused(page, /quota for cores is 1 and must be 2/);
    await api("DELETE", `/compute/v2.1/os-quota-sets/${lab.id}`);
    assert.deepEqual((await showServer(api, web2.id)).addresses, web2.addresses);
  });

  await it("move a VM to another project", async (t) => {
    const rbac_policy = {
      object_type: "network",
      object_id: data.network.id,
      action: "access_as_shared",
      target_tenant: lab.id,
    };
    await api("POST", "/network/v2.0/rbac-policies", { rbac_policy });
    const server = await createServer(data.memberApi, { name: "mover", ...data.template });
    const { page, user, dialog } = await openServer(t, "mover");
    await user.click("Actions");
    await user.click("Move to project");
    await user.select("Project", "lab");
    await page.getByText("It keeps its address on the network backend.").waitFor();
    await checkScreen(page, "move-to-project");
    await user.click("Move", dialog);
    await page.getByText("Moved mover to lab.").waitFor();
    user.tookAtMost(6);
    const moved = await showServer(api, server.id);
    assert.deepEqual([moved.tenant_id, moved.addresses, moved.status], [lab.id, server.addresses, "ACTIVE"]);

    // The administrator has no role in lab.
    await assert.rejects(connect(cluster, { ...cluster.admin, project: "lab" }), /401/);
    await openTab(page, "Hardware");
    await click(page, "Enter its project to add a disk");
    await page.getByRole("button", { name: "Add disk" }).waitFor();
    for (const [label, name] of [
      ["shop", "web-2"],
      ["lab", "mover"],
    ]) {
      await page.getByRole("banner").getByLabel("Project").selectOption({ label });
      await page.getByRole("table").getByText(name).waitFor();
    }
  });
});

const lifeMs = 20_000;

suite(
  "a login that is used",
  { size: 1, empty: true, flags: [`--token-life=${lifeMs}ms`] },
  async (it, { cluster, browser }) => {
    await it("outlasts its token in every tab, and one that is not expires", async (t) => {
      const idle = await login(t, browser, cluster.url, cluster.admin);
      const used = await login(t, browser, cluster.url, cluster.admin);
      const tab = await used.context().newPage();
      await tab.goto("/ui/servers");
      const end = Date.now() + lifeMs + 3000;
      await eventually("the end of the first token", async () => {
        await used.keyboard.press("Shift");
        return Date.now() > end;
      });
      await idle.getByText("Your login has expired.").waitFor();
      for (const page of [used, tab]) {
        await navigate(page, "Users");
        await page.getByRole("table").getByText("admin").first().waitFor();
      }
    });
  },
);
