import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import {
  checkScreen,
  checkWholeOnPhone,
  eventually,
  login,
  navigate,
  startCluster,
  submitDialog,
  suite,
} from "./support/index.js";
import { click, refused, row } from "./support/resources.js";
import { awaitStatus } from "./support/servers.js";

const targets = "/cluster/v1/backup-targets";
const standbys = "/cluster/v1/standbys";

// The suite's cluster is the first site, and the second has the standby of its project. Each reads the other's target.
suite("switch", { size: 1 }, async (it, { cluster, browser, data }) => {
  const dirs = await Promise.all([1, 2].map(() => mkdtemp(path.join(tmpdir(), "kilonova-switch-"))));
  const second = await startCluster({ size: 1, firstAddress: 111 });
  const open = async (t, site) => {
    const page = await login(t, browser, site.url, site === second ? second.admin : data.admin);
    await navigate(page, "Backups");
    await page.getByRole("navigation", { name: "Backups" }).getByRole("link", { name: "Standbys" }).click();
    return page;
  };
  const awaitAll = async (site, status) => {
    for (const { id } of data.servers) await awaitStatus(site.api, id, status);
  };
  const keptOff = (page) => page.getByRole("table", { name: "Where projects run" });
  const standbyList = (page) => page.getByRole("table", { name: "Standbys" });
  const chooseKeptOff = async (page, action) => {
    await keptOff(page).getByRole("button", { name: "Actions for shop" }).click();
    await page.getByRole("menuitem", { name: action }).click();
  };
  const handOver = async (page) => {
    await click(page, "Hand a project over");
    const dialog = page.getByRole("dialog");
    await dialog.getByLabel("Project", { exact: true }).selectOption({ label: "shop" });
    await dialog.getByLabel("Target", { exact: true }).selectOption({ label: "own" });
    await dialog.getByLabel("The other site's standby is ready").check();
    await checkScreen(page, "hand over");
    await click(page, "Shut down and hand over");
    await dialog.getByText("their last backups are complete").waitFor();
    const code = await dialog.getByText(/^[\da-f-]{36}\s*$/).textContent();
    await checkScreen(page, "handover code");
    await click(page, "Close");
    return code.trim();
  };
  const beginActivation = async (t, code) => {
    const page = await open(t, second);
    await standbyList(page).getByRole("button", { name: "Actions for shop" }).click();
    await page.getByRole("menuitem", { name: "Activate" }).click();
    await page.getByLabel("A handover").check();
    await page.getByLabel("Handover code").fill(code);
    await page.getByLabel("These servers are off at the first site").check();
    return page;
  };
  const reasonOf = async (t, text) => {
    const page = await login(t, browser, cluster.url, data.member);
    await page.goto(`/ui/servers/${data.servers[0].id}`);
    await page.getByText(text).filter({ visible: true }).waitFor();
    await page
      .getByRole("button", { name: "Start", exact: true, disabled: true })
      .and(page.getByTitle(text))
      .waitFor();
    await checkScreen(page, "server that is kept off");
    await navigate(page, "Overview");
    await page.getByText("3 kept off for another site").waitFor();
  };

  try {
    const add = async (site, target) =>
      (await site.api("POST", targets, { backup_target: target })).backup_target;
    const { recovery_key: firstKey } = await add(cluster, { name: "own", dir: dirs[0] });
    const { recovery_key: secondKey } = await add(second, { name: "own", dir: dirs[1] });
    for (const { id } of data.servers)
      await data.memberApi("POST", "/cluster/v1/backups", { backup: { server: id } });
    const saved = (site) => async () => {
      const { backups } = await site.api("GET", "/cluster/v1/backups?all_projects=true&status=available");
      return backups.length === data.servers.length;
    };
    await eventually("the backups", saved(cluster));
    await add(second, { name: "other", dir: dirs[0], read_only: true, recovery_key: firstKey });
    await eventually("the second site to list them", saved(second));
    const provider = { "provider:network_type": "flat", "provider:physical_network": "lan" };
    const { network } = await second.api("POST", "/network/v2.0/networks", {
      network: { name: "uplink", "router:external": true, ...provider },
    });
    await second.api("POST", "/network/v2.0/subnets", {
      subnet: { network_id: network.id, ip_version: 4, cidr: "198.51.100.0/24" },
    });
    await second.api("POST", standbys, {
      standby: { project: "shop", target: "other", external_network: "uplink" },
    });
    const awaitStandby = (site, test) =>
      eventually("the standby", async () => test((await site.api("GET", `${standbys}/shop`)).standby));
    await awaitStandby(second, ({ status }) => status === "ready");

    let withdrawn;
    await it("a handover keeps the servers off and says why, until they are reclaimed", async (t) => {
      const page = await open(t, cluster);
      withdrawn = await handOver(page);
      await awaitAll(cluster, "SHUTOFF");
      await keptOff(page).getByText("Handed over", { exact: true }).waitFor();
      await checkScreen(page, "kept off");
      await reasonOf(t, "was handed over to another site");
      await chooseKeptOff(page, "Reclaim");
      await checkScreen(page, "reclaim");
      await submitDialog(page, { "These servers are off at the other site": true });
      await awaitAll(cluster, "ACTIVE");
      await keptOff(page).getByText("It runs at this site.").waitFor();
      await page.goto("/ui/backups/schedules");
      await row(page, "Handovers").getByText("At each handover").waitFor();
      assert.doesNotMatch(await page.getByRole("main").textContent(), /switch-|\(\)/);
      await checkScreen(page, "schedule of handovers");
      await checkWholeOnPhone(page, row(page, "Handovers").getByText("enabled"));
    });

    await it("an activation starts nothing with the code of a handover that was withdrawn", async (t) => {
      await awaitStandby(second, ({ site }) => !site.offer);
      await second.api("POST", standbys, {
        standby: { project: "shop", target: "other", external_network: "uplink", max_age_seconds: 240 },
      }); // It scans at once.
      const page = await beginActivation(t, "another");
      await refused(page, /no handover of the project with that code/);
      assert.equal(await page.getByText("The activation has begun").count(), 0);
      await checkScreen(page, "wrong handover code", { expectError: true });
      await click(page, "Cancel");
      assert.deepEqual((await second.api("GET", `${standbys}/shop`)).standby.activation.started, []);
      await standbyList(page).getByText("The last activation failed").waitFor();
      await standbyList(page).getByRole("link", { name: "shop" }).click();
      await page.getByText("no handover of the project with that code").first().waitFor();
      await refused(await beginActivation(t, withdrawn), /has withdrawn that handover/);
    });

    await it("the code finishes the switch, and the old servers become the standby", async (t) => {
      await add(cluster, { name: "other", dir: dirs[1], read_only: true, recovery_key: secondKey });
      const page = await open(t, cluster);
      await submitDialog(await beginActivation(t, await handOver(page)));
      await awaitAll(second, "ACTIVE");
      await eventually(
        "the reverse standby",
        async () => (await cluster.api("GET", standbys)).standbys.length,
      );
      await awaitStandby(cluster, ({ status }) => status === "ready");
      assert.equal((await cluster.api("GET", `${standbys}/shop`)).standby.max_age_seconds, 240);
      // "Make it the standby" sends such a request.
      const reverse = { standby: { project: "shop", target: "other", overwrite: true, handed_over: true } };
      assert.equal((await cluster.api("POST", standbys, reverse)).standby.max_age_seconds, 240);
      await keptOff(page).getByText("It runs at the other site.").waitFor();
      await reasonOf(t, "a standby's copy");
    });

    await it("a site that loses its servers to an activation reclaims them", async (t) => {
      await cluster.api("POST", `${standbys}/shop/activate`, { activation: { confirm: true } });
      await awaitAll(cluster, "ACTIVE");
      await second.api("POST", standbys, { standby: { project: "shop", target: "other" } }); // It scans at once.
      await awaitAll(second, "SHUTOFF");
      const page = await open(t, second);
      await keptOff(page).getByText("Taken over").waitFor();
      await standbyList(page).getByText("The other site").waitFor();
      await page.goto("/ui/protection");
      await page
        .getByText(
          "Reclaim the project at the site whose data is to count, or make it the standby at the other.",
        )
        .waitFor();
      await page.goBack();
      await chooseKeptOff(page, "Make it the standby");
      const consent = page.getByLabel("Give up what these servers have written here");
      assert.ok(await consent.evaluate((box) => box.validity.valueMissing));
      await click(page, "Cancel");
      await chooseKeptOff(page, "Reclaim");
      await submitDialog(page, { "These servers are off at the other site": true });
      await awaitAll(second, "ACTIVE");
      await awaitAll(cluster, "SHUTOFF");
      await reasonOf(t, "Another site has taken this server over");
    });
  } finally {
    await second.close();
    await Promise.all(dirs.map((dir) => rm(dir, { recursive: true, force: true })));
  }
});
