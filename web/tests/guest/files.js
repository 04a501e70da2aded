// Browses a real file system in a backup. The node needs libguestfs, which starts a VM to read it.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { checkScreen, choose, eventually, hostileName, login, navigate, suite } from "../support/index.js";
import { click, openRow, row } from "../support/resources.js";
import { addBackupTarget, serversPath } from "../support/servers.js";

/** The first request may build the VM's system, and the VM may run without KVM. */
const firstListing = { timeout: 600_000 };
const oddFolder = "50% a+b #1?";
const content = randomBytes(100_000);

/** Returns a disk with an ext4 file system. */
function makeDisk(dir) {
  const [tree, disk] = ["tree", "disk"].map((name) => path.join(dir, name));
  for (const folder of [oddFolder, "many"]) fs.mkdirSync(path.join(tree, folder), { recursive: true });
  fs.writeFileSync(path.join(tree, oddFolder, hostileName), content);
  fs.symlinkSync(oddFolder, path.join(tree, "shortcut"));
  for (let i = 0; i < 600; i++) fs.writeFileSync(path.join(tree, "many", `file-${i}`), "");
  execFileSync("mke2fs", ["-q", "-t", "ext4", "-L", "data", "-d", tree, disk, "8M"]);
  return fs.readFileSync(disk);
}

async function download(page, scope, button) {
  const [saved] = await Promise.all([page.waitForEvent("download"), click(scope, button)]);
  return { name: saved.suggestedFilename(), file: await saved.path() };
}

suite("files in a backup", { size: 1 }, async (it, { cluster, browser, data }) => {
  const api = data.memberApi;
  const nodeLog = `${cluster.nodes[0].dir}.log`;
  const { volume } = await api("POST", "/volume/v3/volumes", { volume: { name: "office", size: 1 } });
  const becomes = (url, status) =>
    eventually(
      `${url} to be ${status}`,
      async () => Object.values(await api("GET", url))[0].status === status,
    );
  await becomes(`/volume/v3/volumes/${volume.id}`, "available");
  // The attachment creates the volume's file, which a simulated guest does not use.
  const attachments = `${serversPath}/${data.servers[0].id}/os-volume_attachments`;
  await api("POST", attachments, { volumeAttachment: { volumeId: volume.id } });
  await becomes(`/volume/v3/volumes/${volume.id}`, "in-use");
  const volumes = path.join(cluster.nodes[0].dir, "volumes");
  const folder = fs.readdirSync(volumes).find((name) => name.startsWith(volume.id));
  fs.writeFileSync(path.join(volumes, folder, "disk"), makeDisk(path.dirname(cluster.nodes[0].dir)), {
    flag: "r+",
  });
  await addBackupTarget(cluster);
  const { backup } = await api("POST", "/cluster/v1/backups", {
    backup: { volume: volume.id, name: "nightly" },
  });
  await becomes(`/cluster/v1/backups/${backup.id}`, "available");

  await it("a member browses folders, and downloads a file and a folder", async (t) => {
    const page = await login(t, browser, cluster.url, data.member);
    await navigate(page, "Backups");
    await choose(page, "Actions for nightly", "Browse files");
    await row(page, "ext4, data").or(page.getByRole("alert")).waitFor(firstListing);
    assert.equal(await page.getByRole("alert").count(), 0, fs.readFileSync(nodeLog, "utf8").slice(-2000));
    await checkScreen(page, "backup-file-systems");
    await openRow(page, "sda/");
    await openRow(page, `${oddFolder}/`);
    await row(page, hostileName).waitFor();
    await checkScreen(page, "backup-files");
    assert.deepEqual(
      fs.readFileSync((await download(page, row(page, hostileName), "Download")).file),
      content,
    );
    const archive = await download(page, page, "Download folder");
    assert.equal(path.extname(archive.name), ".tar");
    assert.ok(execFileSync("tar", ["-tf", archive.file], { encoding: "utf8" }).includes(hostileName));

    await page.getByRole("navigation", { name: "Parent folders" }).getByRole("link", { name: "sda" }).click();
    await openRow(page, "shortcut");
    await row(page, hostileName).waitFor();
    await page.goBack();
    await openRow(page, "many/");
    await page.getByLabel("Filter by name").fill("file-99");
    await row(page, "file-99").waitFor();
    await page.getByLabel("Path").fill("/sda/missing");
    await click(page, "Open");
    await page.getByRole("alert").getByText("/sda/missing").waitFor();

    await navigate(page, "Events");
    await page.getByText("asked to download files from backup").first().waitFor();
    // The event of a read is stored shortly after its response.
    const listings = await eventually("the event of the last listing", async () => {
      const { events } = await api("GET", "/cluster/v1/events?action=backup.list_files");
      return events.some((event) => event.message?.includes("/sda/missing")) && events;
    });
    assert.equal(listings.length, 6, "each path is listed once");
  });
});
