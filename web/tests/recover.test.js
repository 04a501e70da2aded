// A disk is changed while its server is off, and an administrator chooses the other copy.

import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { checkScreen, eventually, login, navigate, submitDialog, suite } from "./support/index.js";
import { awaitStatus, showServer } from "./support/servers.js";

suite("a disk is damaged", {}, async (it, { cluster, browser, data }) => {
  const { api } = cluster;
  const [{ id }] = data.servers;
  const post = (route, body) => data.memberApi("POST", `/compute/v2.1/servers/${id}/${route}`, body);
  const replica = async () => (await api("GET", `/cluster/v1/instances/${id}/replica`)).replica;

  await it("the server starts from its replica, and the changed disks are discarded", async (t) => {
    const { volume } = await data.memberApi("POST", "/volume/v3/volumes", {
      volume: { size: 1, name: "data" },
    });
    await post("os-volume_attachments", { volumeAttachment: { volumeId: volume.id } });
    await post("metadata", { metadata: { "kilonova:replicas": "2" } });
    await eventually("the replica", async () => (await replica())?.state === "current");
    await post("action", { "os-stop": null });
    await awaitStatus(api, id, "SHUTOFF");
    const home = await eventually("the marks", () =>
      cluster.nodes.find(({ dir }) => fs.existsSync(path.join(dir, "disk-marks", id))),
    );
    fs.writeFileSync(path.join(home.dir, "volumes", volume.id, "disk"), "wrong", { flag: "r+" });
    await post("action", { "os-start": null });
    await awaitStatus(api, id, "ERROR");
    const { node } = await replica();

    const page = await login(t, browser, cluster.url, data.admin);
    await navigate(page, "Overview");
    await page.getByText("A disk is damaged").waitFor();
    await page.goto(`/ui/servers/${id}`);
    await page.getByRole("button", { name: "Recover" }).click();
    await page.getByLabel(`The replica on ${node}: current`).check();
    await checkScreen(page, "server-recover", { expectError: true });
    await submitDialog(page);
    await awaitStatus(api, id, "ACTIVE");
    assert.equal((await showServer(api, id))["OS-EXT-SRV-ATTR:host"], node);

    await page.getByRole("button", { name: "Discard copy" }).click();
    await page.getByLabel(/^Copy \d+ on/).check();
    await submitDialog(page);
    await page.getByText("Disk copies").waitFor({ state: "detached" });
  });
});
