import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { checkScreen, login, navigate, suite } from "./support/index.js";
import { click, findByName } from "./support/resources.js";
import { allowWords } from "./support/words.js";

allowWords(/SMBIOS UUID|sectors of 4096 bytes/);

const descriptor = path.join(import.meta.url.replace("file://", ""), "../../../virt/vmimport/testdata");
const uuid = "42111142-2222-3333-8444-555555555555";
const boot = (id) => `<vmw:BootOrderSection vmw:instanceId="${id}" vmw:type="disk"/>`;

suite("import", { size: 1 }, async (it, { cluster, browser, data }) => {
  const dir = await mkdtemp(path.join(tmpdir(), "kilonova-import-"));
  const sh = (script, ...args) => execFileSync("sh", ["-ec", script, ...args], { cwd: dir }).toString();
  try {
    sh(
      `sed -e 's|<rasd:Connection>|<rasd:AutomaticAllocation>false</rasd:AutomaticAllocation>&|' \\
        -e 's|</VirtualHardwareSection>|<vmw:Config vmw:key="uuid" vmw:value="${uuid}"/>&${boot(5)}${boot(4)}|' \\
        -e 's|ovf:/disk/blank</rasd:HostResource>|&<vmw:Config vmw:key="virtualDiskFormat" vmw:value="native_4k"/>|' \\
        "$0/vmware.ovf" >vmware.ovf
      truncate -s 60M raw
      head -c 20M /dev/urandom | dd of=raw bs=1M seek=30 conv=notrunc status=none
      for disk in shop-disk1 "shop data"; do
        qemu-img convert -f raw -O vmdk -o subformat=streamOptimized raw "$disk.vmdk"
      done
      tar cf shop.ova vmware.ovf *.vmdk; head -c 9M shop.ova >cut.ova
      truncate -s 9M shop-disk1.vmdk; tar cf short.ova vmware.ovf *.vmdk`,
      descriptor,
    );

    await it("a member imports an OVA, after an incomplete one and a lost connection", async (t) => {
      const page = await login(t, browser, cluster.url, data.member);
      await navigate(page, "Servers");
      await click(page, "Import OVA");
      await page.getByLabel("File").setInputFiles(path.join(dir, "cut.ova"));
      await page.getByText("The OVA is incomplete.").waitFor();
      await page.getByLabel("File").setInputFiles(path.join(dir, "short.ova"));
      await page.getByText("A disk of the OVA is incomplete.").waitFor();
      await page.getByLabel("File").setInputFiles(path.join(dir, "shop.ova"));
      await page.getByText("3 disks with 6 GiB").waitFor();
      await checkScreen(page, "import-ova");
      let requests = 0;
      await page.route("**/import/data", (route) => (++requests === 2 ? route.abort() : route.continue()));
      const start = () => page.getByRole("button", { name: "Import", exact: true }).click();
      await start();
      await page.getByText("is unreachable").waitFor();
      const creation = page.waitForRequest((r) => r.method() === "POST" && r.url().endsWith("/servers"));
      await page.getByLabel("Leave the server stopped").check();
      await start();
      await page.getByRole("heading", { name: "shop" }).first().waitFor();
      const { server } = (await creation).postDataJSON();
      assert.deepEqual(
        server.block_device_mapping_v2.map((disk) => disk.boot_index),
        [0, 1, -1],
      );
      assert.equal(server["kilonova:stopped"], true);
      assert.equal(
        (await findByName(data.memberApi, "/network/v2.0/ports", "shop-nic1")).admin_state_up,
        false,
      );
      const properties = async (name) =>
        (await findByName(data.memberApi, "/volume/v3/volumes/detail", name)).volume_image_metadata;
      assert.equal((await properties("shop-disk1")).hw_smbios_uuid, uuid);
      assert.equal((await properties("shop-disk3")).hw_disk_logical_sector_size, "4096");
      for (const name of ["shop-disk1", "shop-disk2"]) {
        const { id } = await findByName(data.memberApi, "/volume/v3/volumes/detail", name);
        assert.equal(
          sh(`cmp -n 60M raw "$0"/volumes/${id}*/disk*; echo equal`, cluster.nodes[0].dir),
          "equal\n",
        );
      }
    });

    await it("an upgrade of all hosts stops at a missing hook, and is cancelled", async (t) => {
      const page = await login(t, browser, cluster.url, cluster.admin);
      await navigate(page, "Hosts");
      await click(page, "Upgrade or reboot");
      await click(page, "Start");
      await page.getByText("hook cannot be run").waitFor();
      await checkScreen(page, "roll", { expectError: true });
      await click(page, "Cancel");
      await page.getByText("of all hosts has stopped").waitFor({ state: "detached" });
    });
  } finally {
    await rm(dir, { recursive: true });
  }
});
