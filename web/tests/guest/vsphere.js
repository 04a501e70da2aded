// TestVSphereImport runs this file beside a simulated vCenter.

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import path from "node:path";
import { checkScreen, connect, eventually, login, navigate, suite } from "../support/index.js";
import { click, findByName } from "../support/resources.js";
import { allowWords } from "../support/words.js";

allowWords(/SMBIOS UUID/);

const { VSPHERE_HOST, VSPHERE_PASSWORD, VSPHERE_THUMBPRINT, VSPHERE_CONTROL } = process.env;
const source = (action) => fetch(`${VSPHERE_CONTROL}/${action}`);
const newest = (page) => page.locator("main section").first();
const row = (page, name) =>
  newest(page)
    .getByRole("row")
    .filter({ has: page.getByRole("cell", { name, exact: true }) });

async function logInAtSource(page, password = VSPHERE_PASSWORD) {
  await page.getByLabel("Password").fill(password);
  await click(page, "Connect");
}

async function reachSource(page) {
  await page.getByRole("link", { name: "New import" }).click();
  await page.getByLabel("Address").fill(VSPHERE_HOST);
  await page.getByLabel("User", { exact: true }).fill("admin@vsphere.local");
  await logInAtSource(page);
  await page.getByText(VSPHERE_THUMBPRINT).waitFor();
  await page.getByLabel("Trust this certificate").check();
}

async function choose(page, names, options) {
  for (const name of names) await row(page, name).getByRole("checkbox").check();
  await page.getByLabel("Network for DC0_DVPG0").selectOption({ index: 1 });
  for (const label of options) await page.getByLabel(label).check();
}

suite("vsphere", { size: 1 }, async (it, { cluster, browser, data }) => {
  const [node] = cluster.nodes;
  const jobs = async () => (await cluster.api("GET", "/cluster/v1/imports")).imports;
  const open = async (t) => {
    const page = await login(t, browser, cluster.url, cluster.admin);
    await navigate(page, "Servers");
    await page.getByRole("link", { name: "Import from vSphere" }).click();
    return page;
  };
  const content = async (name) => {
    const { id } = await findByName(cluster.api, "/volume/v3/volumes/detail", `${name}-disk1`);
    return execFileSync("sh", [
      "-ec",
      `head -c 32M "$0"/volumes/${id}*/disk* | tr -s 'a-z\\0'`,
      node.dir,
    ]).toString();
  };
  const { security_group: group } = await cluster.api("POST", "/network/v2.0/security-groups", {
    security_group: { name: "moved" },
  });
  const { network } = await cluster.api("POST", "/network/v2.0/networks", { network: { name: "a-office" } });
  await cluster.api("POST", "/network/v2.0/subnets", {
    subnet: { network_id: network.id, cidr: "10.9.0.0/24", ip_version: 4 },
  });

  await it("a batch continues after its tab has closed and all tokens have ended", async (t) => {
    const page = await open(t);
    await reachSource(page);
    await checkScreen(page, "vsphere-source");
    await logInAtSource(page, "wrong");
    await page.getByText("Login failure").waitFor();
    await logInAtSource(page);
    await choose(page, ["web", "db [*]", "live"], ["Leave the servers stopped"]);
    await page.getByLabel("Security group").selectOption(group.id);
    await checkScreen(page, "vsphere-machines");
    await click(page, "Show the plan");
    await page.getByText("Shut it down first").waitFor();
    await checkScreen(page, "vsphere-plan", { expectError: true });
    await source("hold");
    await click(page, "Import 2 machines");
    await row(page, "db [*]").getByText("24.0 MiB of 32.0 MiB").waitFor();
    await checkScreen(page, "vsphere-progress");
    await page.close();

    // A new password ends the user's tokens, also the one that the import has at this moment.
    const admin = await findByName(cluster.api, "/identity/v3/users", cluster.admin.name);
    cluster.admin.password += "2";
    await cluster.api("PATCH", `/identity/v3/users/${admin.id}`, {
      user: { password: cluster.admin.password },
    });
    cluster.api = await connect(cluster, cluster.admin);
    await source("release");
    await row(await open(t), "web")
      .getByText("succeeded")
      .waitFor();
    await eventually("the job's end", async () => (await jobs())[0].status === "succeeded");
    assert.deepEqual([await content("web"), await content("db [*]")], ["w", "d"]);
    assert.equal((await findByName(cluster.api, "/compute/v2.1/servers/detail", "web")).status, "SHUTOFF");
    assert.deepEqual((await findByName(cluster.api, "/network/v2.0/ports", "web-nic1")).security_groups, [
      group.id,
    ]);
    const left = await cluster.api("GET", `/identity/v3/users/${admin.id}/application_credentials`);
    assert.deepEqual(left.application_credentials, []);
  });

  await it("a running machine is copied and converted, and another one's conversion fails", async (t) => {
    const page = await open(t);
    await reachSource(page);
    await logInAtSource(page);
    await choose(page, ["live", "mail"], ["Copy while the machines run", "Convert the guests"]);
    await click(page, "Show the plan");
    await click(page, "Import 2 machines");
    await row(page, "live").getByText("Shut it down at the source").waitFor();
    await row(page, "mail").getByText("no bootloader detected").waitFor();
    await source("shutdown");
    await row(page, "live").getByText("gets virtio disks").waitFor();
    await newest(page).getByText("Not all machines were imported").waitFor();
    await checkScreen(page, "vsphere-ended");
    assert.deepEqual([await content("live"), await content("mail")], ["Cl", "m"]);
    assert.match(
      JSON.stringify(await cluster.api("GET", "/cluster/v1/events?limit=100")),
      /mail: convert the guest/,
    );
  });

  await it("an import is stopped, loses its node, and is continued", async (t) => {
    const page = await open(t);
    const resume = async (convert) => {
      await newest(page).getByRole("button", { name: "Continue" }).click();
      await logInAtSource(page);
      await page.getByLabel("Convert the guests").setChecked(convert);
      await click(page, "Show the plan");
      await click(page, "Import 1 machine");
    };
    const copying = () => row(page, "mail").getByText("24.0 MiB of 32.0 MiB").waitFor();
    await source("hold");
    await resume(true);
    await copying();
    await click(page, "Stop");
    await click(page, "Stop import");
    await row(page, "mail").getByText("cancelled").waitFor();
    await resume(false);
    await copying();
    await node.kill();
    node.start("run");
    await newest(page).getByText("was restarted").waitFor();
    await source("release");
    await resume(false);
    await row(page, "mail").getByText("succeeded").waitFor();
    assert.equal(await content("mail"), "m");
  });

  await it("members have no access, and no file or log has the password", async () => {
    await assert.rejects(data.memberApi("GET", "/cluster/v1/imports"), /403/);
    const filesWith = (text) =>
      spawnSync("grep", ["-rlF", "--exclude-dir=volumes", text, path.dirname(node.dir)]).stdout.toString();
    assert.notEqual(filesWith("admin@vsphere.local"), "");
    assert.equal(filesWith(VSPHERE_PASSWORD.trim()), "");
  });
});
