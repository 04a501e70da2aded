import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import http from "node:http";
import { gzipSync } from "node:zlib";
import {
  actionButtons,
  checkScreen,
  choose,
  eventually,
  hostileName,
  login,
  navigate,
  submitDialog,
  suite,
} from "./support/index.js";
import { act, click, emptyQcow2, file, findByName, openRow, refused, row } from "./support/resources.js";

const source = `${process.env.KILONOVA_LOOPBACK}.200`;

/** Serves one image on the loopback address from which the nodes may import. */
async function serveImage(t) {
  const server = http.createServer((request, response) => {
    if (request.url === "/cloud.qcow2") response.end(emptyQcow2());
    else response.writeHead(404).end();
  });
  await once(server.listen(0, source), "listening");
  t.after(() => {
    server.close();
    server.closeAllConnections();
  });
  return `http://${source}:${server.address().port}`;
}

async function upload(page, content, values) {
  await click(page, "Upload file");
  await page.getByLabel("File", { exact: true }).setInputFiles(content);
  await submitDialog(page, values);
}

suite(
  "images and volumes",
  { size: 1, flags: ["--import-from", `${source}/32`] },
  async (it, { cluster, browser, data }) => {
    const api = data.memberApi;
    const image = (name) => findByName(api, "/image/v2/images", name);
    const volume = (name) => findByName(api, "/volume/v3/volumes/detail", name);
    const settled = (find, name, status) =>
      eventually(`${name} to be ${status}`, async () => {
        const found = await find(name);
        return found.status === status && found;
      });
    const open = async (t, user, label) => {
      const page = await login(t, browser, cluster.url, user);
      await navigate(page, label);
      return page;
    };

    await it("an upload finds the format in the file", async (t) => {
      const page = await open(t, data.member, "Images");
      await click(page, "Upload file");
      await page.getByLabel("File", { exact: true }).setInputFiles(file("disk.img", emptyQcow2()));
      await page.getByLabel("Format").filter({ hasText: "Automatic (qcow2)" }).waitFor();
      await checkScreen(page, "image-upload");
      await submitDialog(page, { Name: hostileName });
      const uploaded = await settled(image, hostileName, "active");
      assert.equal(uploaded.disk_format, "qcow2");
      assert.equal(uploaded.os_hash_value, createHash("sha512").update(emptyQcow2()).digest("hex"));

      await upload(page, file("packed.qcow2.gz", gzipSync(emptyQcow2())));
      const packed = await settled(image, "packed", "active");
      assert.deepEqual([packed.container_format, packed.virtual_size], ["compressed", 2 ** 30]);
    });

    await it("a refused, cancelled or abandoned upload leaves no image", async (t) => {
      const page = await open(t, data.member, "Images");
      await upload(page, file("wrong.img", emptyQcow2()), { Format: "vmdk" });
      await page.getByRole("alert").filter({ hasText: "claims to be vmdk" }).waitFor();
      assert.equal(await image("wrong"), undefined);
      await click(page.getByRole("alert"), "Dismiss");

      const devTools = await page.context().newCDPSession(page);
      const slow = { offline: false, latency: 0, downloadThroughput: -1, uploadThroughput: 20_000 };
      await devTools.send("Network.enable");
      await devTools.send("Network.emulateNetworkConditions", slow);
      const large = Buffer.alloc(8 << 20, "kilonova");
      await upload(page, file("cancelled.raw", large));
      await page.waitForFunction(() => document.querySelector("progress")?.value > 0);
      await navigate(page, "Volumes");
      await navigate(page, "Images");
      await checkScreen(page, "image-upload-progress");
      await click(page, "Cancel upload");
      await page.getByText("The upload was cancelled.").waitFor();
      assert.equal(await image("cancelled"), undefined);

      await upload(page, file("abandoned.raw", large));
      await settled(image, "abandoned", "saving");
      // While Playwright intercepts requests, as for KILONOVA_UI_DIST, it can lose those of a closing page.
      await page.context().unrouteAll({ behavior: "wait" });
      const [warning] = await Promise.all([page.waitForEvent("dialog"), page.reload()]);
      assert.equal(warning.type(), "beforeunload");
      await eventually("the image to be deleted", async () => !(await image("abandoned")));
    });

    await it("an import shows its result", async (t) => {
      const origin = await serveImage(t);
      const page = await open(t, data.member, "Images");
      for (const name of ["cloud", "missing"]) {
        await click(page, "Import from URL");
        await submitDialog(page, { URL: `${origin}/${name}.qcow2` });
      }
      assert.equal((await settled(image, "cloud", "active")).virtual_size, 2 ** 30);
      await row(page, "missing").filter({ hasText: "import failed" }).filter({ hasText: "404" }).waitFor();
      await checkScreen(page, "images");

      await click(page, "Import from URL");
      await page.getByLabel("URL", { exact: true }).fill(`ftp://${source}/unsupported.qcow2`);
      await refused(page, "does not pass filtering");
      assert.equal(await image("unsupported"), undefined);
      await click(page, "Cancel");

      // The test only looks at the catalog, because its entries are on the internet.
      await click(page, "Add cloud image");
      await page.getByLabel("Debian 13").first().waitFor();
      await checkScreen(page, "image-catalog");
    });

    await it("an image is edited, published and deleted", async (t) => {
      const page = await open(t, data.admin, "Images");
      await upload(page, file("edited.qcow2", emptyQcow2()));
      const { id } = await settled(image, "edited", "active");
      await openRow(page, "edited");
      await choose(page, "Actions", "Edit");
      await checkScreen(page, "image-edit");
      await submitDialog(page, {
        Description: hostileName,
        Visibility: "public",
        "Minimum disk (GiB)": 5,
        Properties: `hw_firmware_type = uefi\n\nnote/1=${hostileName}\n`,
        "Protect from deletion": true,
      });
      const edited = await image("edited");
      assert.deepEqual(
        [edited.visibility, edited.min_disk, edited.protected, edited.hw_firmware_type, edited["note/1"]],
        ["public", 5, true, "uefi", hostileName],
      );
      await page.getByText("hw_firmware_type").waitFor();
      assert.equal(
        await page.getByRole("link", { name: "Create server" }).getAttribute("href"),
        `/ui/servers/new?image=${id}`,
      );
      await checkScreen(page, "image");

      await choose(page, "Actions", "Edit");
      await submitDialog(page, { Properties: "hw_firmware_type=uefi", "Protect from deletion": false });
      assert.equal((await image("edited"))["note/1"], undefined);
      await page.getByText("note/1").waitFor({ state: "detached" });
      await choose(page, "Actions", "Delete");
      await submitDialog(page);
      await page.waitForURL("**/ui/images");
      assert.equal(await image("edited"), undefined);
    });

    await it("a volume is attached, extended, copied through a snapshot and deleted", async (t) => {
      const page = await open(t, data.member, "Volumes");
      await click(page, "Create volume");
      await submitDialog(page, { Name: "data", "Size (GiB)": 1 });
      const shows = (name, text) => row(page, name).filter({ hasText: text }).waitFor();
      await shows("data", "available");
      await act(page, "data", "Attach", { Server: hostileName });
      await shows("data", "attached");
      assert.equal((await volume("data")).attachments[0].server_id, data.servers[2].id);
      await act(page, "data", "Extend", { "New size (GiB)": 2 });
      await row(page, "2 GiB").filter({ hasText: "attached" }).waitFor();
      assert.equal((await volume("data")).size, 2);
      await act(page, "data", "Edit", { Description: hostileName });
      await checkScreen(page, "volumes");

      await openRow(page, "data");
      await click(page, "Take snapshot");
      await submitDialog(page, { Name: "monday", Description: hostileName });
      await shows("monday", "available");
      await checkScreen(page, "volume");

      await navigate(page, "Snapshots");
      await checkScreen(page, "snapshots");
      const admin = await login(t, browser, cluster.url, cluster.admin);
      await admin.goto(`/ui/volumes/${(await volume("data")).id}`);
      await row(admin, "monday").waitFor();
      await admin.getByRole("link", { name: hostileName }).waitFor();
      await act(page, "monday", "Create volume", { Name: "restored" });
      const restored = await settled(volume, "restored", "available");
      const snapshot = await findByName(api, "/volume/v3/snapshots", "monday");
      assert.deepEqual([restored.snapshot_id, restored.size], [snapshot.id, 2]);
      await act(page, "monday", "Delete");
      await page.getByText("No volume has a snapshot.").waitFor();

      await navigate(page, "Volumes");
      await act(page, "data", "Detach");
      await shows("data", "available");
      await act(page, "data", "Delete");
      await eventually("the volume to be deleted", async () => !(await volume("data")));
    });

    await it("a volume is created from an image, with a type", async (t) => {
      await cluster.nodes[0].command("cluster", "settings", "--plain-volume-keys", "allow");
      const page = await open(t, data.member, "Images");
      await choose(page, "Actions for debian-12", "Create volume");
      await checkScreen(page, "volume-create");
      await submitDialog(page, { Name: hostileName, Type: "local-encrypted" });
      const created = await settled(volume, hostileName, "available");
      assert.deepEqual([created.volume_image_metadata.image_id, created.encrypted], [data.image.id, true]);
    });

    await it("a reader sees images and volumes, and no actions", async (t) => {
      await api("POST", "/volume/v3/volumes", { volume: { name: "seen", size: 1 } });
      const page = await login(t, browser, cluster.url, data.reader);
      for (const [label, name] of [
        ["Images", "debian-12"],
        ["Volumes", "seen"],
      ]) {
        await navigate(page, label);
        await row(page, name).waitFor();
        assert.deepEqual(await actionButtons(page).allTextContents(), []);
        await openRow(page, name);
        await page.getByRole("heading", { name, exact: true }).waitFor();
        assert.deepEqual(await actionButtons(page).allTextContents(), []);
      }
      await checkScreen(page, "volume-reader");
    });
  },
);
