// The simulated hosts get small Debian roots, in which the real apt and dpkg work.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { checkScreen, eventually, login, navigate, submitDialog, suite } from "./support/index.js";
import { refused } from "./support/resources.js";
import { allowWords } from "./support/words.js";

allowWords(/allow-uploads|^kilonova cluster roll/); // Only root can do either thing that it advises.

const script = fileURLToPath(new URL("../../internal/hostsystem/hostsystemtest/root.sh", import.meta.url));
const system = (node, ...action) =>
  execFileSync(script, [`${node.dir}/system`, ...action], { encoding: "utf8" }).trim();

// The hook "reboot" asks the test to restart the node. The hook "ready" fails while the test says so.
const hooks = fs.mkdtempSync(path.join(os.tmpdir(), "hooks"));
fs.writeFileSync(`${hooks}/reboot`, `#!/bin/sh\ntouch ${hooks}/asked\n`, { mode: 0o700 });
fs.writeFileSync(`${hooks}/ready`, `#!/bin/sh\n! rm ${hooks}/unready\n`, { mode: 0o700 });

suite("patching", { flags: ["--hooks-dir", hooks] }, async (it, { cluster, browser, data }) => {
  const get = (route) => cluster.api("GET", `/cluster/v1${route}`);
  const host = async (node) => (await get(`/nodes/${node.name}`)).node;
  const places = async () =>
    (await cluster.api("GET", "/compute/v2.1/servers/detail?all_tenants=1")).servers.map(
      (s) => `${s.name} ${s.status} ${s["OS-EXT-SRV-ATTR:host"]}`,
    );
  for (const node of cluster.nodes) {
    system(node, "create");
    await node.kill();
    node.start("run");
  }
  await eventually("all hosts are back", async () =>
    (await get("/nodes")).nodes.every((n) => n.state === "up" && n.status === "enabled"),
  );
  const before = await places();
  const patched = cluster.nodes.slice(1).find((node) => before.some((place) => place.endsWith(node.name)));

  async function serveReboot(whileDown) {
    await eventually("the hook asks for a reboot", () => fs.existsSync(`${hooks}/asked`));
    fs.rmSync(`${hooks}/asked`);
    assert.equal((await host(patched)).instances, 0);
    await patched.kill();
    await whileDown();
    system(patched, "boot");
    patched.start("run");
  }

  await it("a host's page shows its kernel, updates, links and log", async (t) => {
    system(patched, "publish", "linux-image", "2.0");
    for (const node of cluster.nodes.slice(1)) system(node, "publish", "ssl", "1.1");
    const page = await login(t, browser, cluster.url, data.admin);
    await navigate(page, "Hosts");
    await page.getByRole("link", { name: patched.name }).first().click();
    await page.getByRole("link", { name: "System" }).click();
    await page.getByText("has not checked for updates").waitFor();
    await page.getByRole("button", { name: "Check for updates" }).click();
    await page.getByRole("heading", { name: "2 pending updates" }).waitFor();
    await checkScreen(page, "host-system");
    await page.getByRole("link", { name: "Log", exact: true }).click();
    await page.getByText("node is ready").waitFor();
    await page.getByLabel("Show the kernel").check();
    await page.getByText("Linux version 1.0").waitFor();
    await checkScreen(page, "host-log");
  });

  await it("all updates are installed without an alarm, and the servers return", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    const since = new Date().toISOString();
    await navigate(page, "Hosts");
    await page.getByRole("button", { name: "Install all updates" }).click();
    await checkScreen(page, "update-dialog");
    await submitDialog(page);
    await serveReboot(async () => {
      await eventually("the host is declared dead", async () => (await host(patched)).lost);
      await page.getByText("rebooting", { exact: true }).waitFor();
      await checkScreen(page, "update-rebooting");
      assert.deepEqual((await get("/incidents")).incidents, []);
      fs.writeFileSync(`${hooks}/unready`, "");
    });
    await eventually("the roll is complete", async () => (await get("/roll")).roll.status === "done");
    for (const result of ["2 packages installed, rebooted", "1 package installed", "nothing changed"]) {
      await page.getByRole("cell", { name: result, exact: true }).waitFor();
    }
    await checkScreen(page, "update-done");
    assert.ok(!fs.existsSync(`${hooks}/unready`));
    assert.deepEqual(await places(), before);
    assert.deepEqual((await get(`/events?result=failed&since=${since}`)).events, []);
  });

  await it("a package is checked and distributed", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    const choose = (version) =>
      page.getByLabel("Package file").setInputFiles(system(patched, "build", "kilonova", version));
    await navigate(page, "Hosts");
    await page.getByRole("button", { name: "Upgrade or reboot" }).click();
    await choose("0.9");
    await refused(page, "allow-uploads");
    fs.writeFileSync(`${hooks}/allow-uploads`, "");
    await refused(page, "older than the installed 1.0");
    await checkScreen(page, "package-refused", { expectError: true });
    await choose("1.1");
    await submitDialog(page);
    await page.getByRole("heading", { name: "The upgrade of all hosts is complete" }).waitFor();
    assert.equal(await page.getByRole("cell", { name: "1 package installed" }).count(), 3);
    await page.getByRole("button", { name: "Upgrade or reboot" }).click();
    await submitDialog(page);
    await page.getByText("Nothing has changed").waitFor();
    await checkScreen(page, "roll-unchanged");
  });

  await it("one host is rebooted", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await page.goto(`/ui/hosts/${patched.name}/system`);
    await page.getByRole("button", { name: "Reboot" }).click();
    await checkScreen(page, "reboot-dialog");
    await submitDialog(page);
    await serveReboot(() => page.getByText("rebooting", { exact: true }).waitFor());
    await page.getByRole("heading", { name: `The reboot of ${patched.name} is complete` }).waitFor();
    assert.deepEqual(await places(), before);
  });
});
