import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import {
  checkScreen,
  choose,
  createServer,
  eventually,
  hostileName,
  login,
  navigate,
  submitDialog,
  suite,
} from "./support/index.js";
import { act, click, findByName, refused, row } from "./support/resources.js";
import { awaitStatus, findServers } from "./support/servers.js";

const day = 86400;
const daysUntil = (time) => Math.round((Date.parse(time) - Date.now()) / 1000 / day);

suite("backups", { size: 1 }, async (it, { cluster, browser, data }) => {
  const api = data.memberApi;
  const dir = await mkdtemp(path.join(tmpdir(), "kilonova-backups-"));
  const second = await mkdtemp(path.join(tmpdir(), "kilonova-copies-"));
  const open = async (t, user, name) => {
    const page = await login(t, browser, cluster.url, user);
    await navigate(page, "Backups");
    if (name) await tab(page, name);
    return page;
  };
  const showTarget = async (name) =>
    (await cluster.api("GET", `/cluster/v1/backup-targets/${name}`)).backup_target;
  const showSchedule = async (name) =>
    (await api("GET", `/cluster/v1/backup-schedules/${name}`)).backup_schedule;
  const tab = (page, name) =>
    page.getByRole("navigation", { name: "Backups" }).getByRole("link", { name }).click();
  /** Returns why the Delete of a row is not available. */
  const whyNotDelete = async (page, of) => {
    await of.getByRole("button", { name: /^Actions for/ }).click();
    const reason = await page.getByRole("menuitem", { name: "Delete", disabled: true }).getAttribute("title");
    await page.keyboard.press("Escape");
    return reason;
  };
  const available = (list, name) =>
    eventually(`${name} to be available`, async () => {
      const found = await findByName(api, list, name);
      return found.status === "available" && found;
    });

  try {
    await it("without a target, a member is told whom to ask", async (t) => {
      const page = await open(t, data.member);
      await click(page, "Create backup");
      await page.getByText("Ask an administrator to add one.").waitFor();
      assert.equal(await page.getByRole("link", { name: "Targets" }).count(), 0);
      await page.keyboard.press("Escape");
      await navigate(page, "Overview");
      await page.getByRole("link", { name: "All servers" }).waitFor();
      assert.equal(await page.getByText("No recent backup").count(), 0);
    });

    await it("an administrator adds a target and gets its recovery key", async (t) => {
      const page = await open(t, data.admin, "Targets");
      await click(page, "Add target");
      await page.getByLabel("Name").fill("vault");
      await page.getByLabel("Directory", { exact: true }).fill(path.join(dir, "missing"));
      await refused(page, /missing/);
      await page.getByLabel("Directory", { exact: true }).fill(dir);
      await click(page.getByRole("dialog"), "Add");
      const shown = await page.getByRole("group", { name: "Recovery key" }).innerText();
      await checkScreen(page, "backup-key");
      const { recovery_key: key } = await cluster.api("GET", "/cluster/v1/backup-targets/vault/recovery-key");
      assert.equal(shown, key);
      await page.keyboard.press("Escape");
      await row(page, "vault").getByText("available").waitFor();
      await checkScreen(page, "backup-targets");
      assert.equal((await showTarget("vault")).keep_deleted_seconds, 7 * day);

      await act(page, "vault", "Edit", {
        "Days to keep deleted backups": 3,
        "Bandwidth limit in MiB/s": 500,
      });
      await row(page, "Keeps deleted backups for 3 days").getByText("At most 500 MiB/s").waitFor();
      await click(page, "Add target");
      assert.equal(await page.getByLabel("Object Lock").count(), 0);
      await page.getByRole("dialog").getByLabel("Storage").selectOption("s3");
      await page.getByLabel("Object Lock").check();
      await page.getByText("Nobody can end a lock early").scrollIntoViewIfNeeded();
      await checkScreen(page, "backup-add-target");
    });

    await it("a server is backed up, and restored as a new one and in place", async (t) => {
      const name = `of ${hostileName}`;
      const [server] = await findServers(api, "web-1");
      const page = await open(t, data.member);
      await click(page, "Create backup");
      await page.getByLabel("Server", { exact: true }).selectOption(server.id);
      await submitDialog(page, { Name: name });
      await row(page, name).getByText("available").waitFor();
      await checkScreen(page, "backups");
      const adminPage = await login(t, browser, cluster.url, data.admin);
      await navigate(adminPage, "Events");
      await adminPage.getByText(/: read [\d.]+ \w*B and uploaded [\d.]+ \w*B\.$/).waitFor();

      await click(row(page, name), "Restore");
      await submitDialog(page, { Name: "again" });
      const [restored] = await findServers(api, "again");
      await page.waitForURL(`**/servers/${restored.id}`);
      await awaitStatus(api, restored.id, "ACTIVE");

      // On the new server's own page, the backup replaces that server, and not the original.
      await available("/cluster/v1/backups", name);
      await page.goto(`/ui/servers/${restored.id}/backups`);
      await click(row(page, name), "Restore");
      await page.getByText("Replaces the data of again.").waitFor();
      await submitDialog(page, { "In place": true });
      await page.waitForURL(`**/servers/${restored.id}`);

      await available("/cluster/v1/backups", name);
      await awaitStatus(api, restored.id, "ACTIVE");
      await navigate(page, "Backups");
      await click(row(page, name), "Restore");
      await submitDialog(page, { "In place": true });
      await page.waitForURL(`**/servers/${server.id}`);
      await available("/cluster/v1/backups", name);
      await awaitStatus(api, server.id, "ACTIVE");
    });

    await it("the overview lists the servers with no recent backup", async (t) => {
      for (const user of [data.member, data.admin]) {
        const page = await login(t, browser, cluster.url, user);
        const links = page.getByRole("table", { name: "Servers with no recent backup" }).getByRole("link");
        await links.getByText("web-2").waitFor();
        assert.equal(await links.getByText("web-1").count(), 0);
        // The restored server has the backup that it came from.
        await page.getByText("2 of 4 servers have no backup from the last 8 days.").waitFor();
        await checkScreen(page, `backup-coverage-${user.name}`);
      }
    });

    await it("a backup is protected on request, and its protection only grows", async (t) => {
      const page = await open(t, data.member);
      await click(page, "Create backup");
      await page.getByLabel("Server", { exact: true }).selectOption({ label: "web-2" });
      await page.getByText("Exclude disks").click();
      await page.getByLabel("Swap disks").waitFor();
      await checkScreen(page, "backup-create");
      await submitDialog(page, { Name: "safe", "Protect from deletion": true });
      assert.equal(daysUntil((await available("/cluster/v1/backups", "safe")).protected_until), 7);
      await row(page, "safe")
        .getByText(/^Protected until/)
        .waitFor();
      assert.match(await whyNotDelete(page, row(page, "safe")), /protected until/);

      await choose(page, "Actions for safe", "Extend protection");
      await checkScreen(page, "backup-protect");
      await page.getByLabel("Days of protection").fill("2");
      await refused(page, /shorten/);
      await submitDialog(page, { "Days of protection": 30 });
      assert.equal(daysUntil((await available("/cluster/v1/backups", "safe")).protected_until), 30);
    });

    await it("a deleted backup is recovered, and purged by an administrator", async (t) => {
      const page = await open(t, data.member);
      await click(page, "Create backup");
      await submitDialog(page, { Server: { label: "web-2" }, Name: "loose" });
      await row(page, "loose").getByText("available").waitFor();
      await choose(page, "Actions for loose", "Delete");
      await page.getByText("You can recover it for 3 days").waitFor();
      await checkScreen(page, "backup-delete");
      await submitDialog(page);
      await tab(page, "Deleted");
      await row(page, "loose").getByText("until").waitFor();
      await checkScreen(page, "backups-deleted");
      assert.equal(await page.getByRole("button", { name: "Actions for loose" }).count(), 0);
      await click(row(page, "loose"), "Recover");
      const { id } = await available("/cluster/v1/backups", "loose");

      await api("DELETE", `/cluster/v1/backups/${id}`);
      const adminPage = await open(t, data.admin, "Deleted");
      await act(adminPage, "loose", "Purge", {});
      await adminPage.getByText("There is no deleted backup to recover.").waitFor();
    });

    await it("an administrator tests the restore of a backup", async (t) => {
      // A simulated guest shows that it is up only through its agent.
      const patch = [{ op: "add", path: "/hw_qemu_guest_agent", value: "yes" }];
      const type = { "Content-Type": "application/openstack-images-v2.1-json-patch" };
      await cluster.api("PATCH", `/image/v2/images/${data.image.id}`, patch, type);
      const server = await createServer(api, { ...data.template, name: "with-agent" });
      await api("POST", "/cluster/v1/backups", { backup: { server: server.id, name: "tested" } });
      const page = await open(t, data.admin);
      await row(page, "tested").getByText("available").waitFor();
      await choose(page, "Actions for tested", "Test restore");
      await row(page, "tested").getByText("test passed").waitFor();
      await navigate(page, "Events");
      await page.getByText("has passed its restore test").waitFor();
      await page.getByText("asked to test the restore of backup").waitFor();
    });

    await it("a volume is backed up from its menu, and reverted to a snapshot", async (t) => {
      const { volume } = await api("POST", "/volume/v3/volumes", { volume: { name: "ledger", size: 1 } });
      await available("/volume/v3/volumes/detail", "ledger");
      const page = await login(t, browser, cluster.url, data.member);
      await navigate(page, "Volumes");
      await act(page, "ledger", "Back up", { Name: "of-ledger" });
      assert.equal((await available("/cluster/v1/backups", "of-ledger")).source.id, volume.id);

      await api("POST", "/volume/v3/snapshots", { snapshot: { name: "before", volume_id: volume.id } });
      await navigate(page, "Snapshots");
      await row(page, "before").getByText("available").waitFor();
      await act(page, "before", "Revert volume", {});
      const { events } = await api("GET", `/cluster/v1/events?object=${volume.id}`);
      assert.ok(events.some((e) => e.action.includes("revert") && e.result === "succeeded"));
    });

    await it("a schedule is created, edited and run", async (t) => {
      const page = await open(t, data.member, "Schedules");
      await click(page, "Create schedule");
      await page.getByLabel("Target").waitFor();
      await checkScreen(page, "backup-schedule");
      await submitDialog(page, { Name: "nightly", When: "30 2 * * *" });
      assert.equal((await showSchedule("nightly")).protect_seconds ?? 0, 0);

      const expiry = "Days until orphaned backups expire";
      await act(page, "nightly", "Edit", { [expiry]: 90 });
      await row(page, "Orphaned backups expire after 90 days").waitFor();
      await act(page, "nightly", "Edit", { [expiry]: "" });
      assert.equal((await showSchedule("nightly")).expire_orphaned_seconds, undefined);

      // An edit changes only what the user does, even if the form cannot show a setting exactly.
      for (const seconds of [0, 1000]) {
        await api("PATCH", "/cluster/v1/backup-schedules/nightly", {
          backup_schedule: { protect_seconds: seconds, expire_orphaned_seconds: seconds },
        });
        await page.reload();
        await act(page, "nightly", "Edit", {});
        const saved = await showSchedule("nightly");
        assert.equal(saved.protect_seconds ?? 0, seconds);
        assert.equal(saved.expire_orphaned_seconds ?? 0, seconds);
      }
      await choose(page, "Actions for nightly", "Edit");
      assert.equal(await page.getByLabel("Days between restore tests").count(), 0);
      await page.getByText("Exclude disks").click();
      const keep = { "Keep last": 2, "Keep hourly": 6, "Keep monthly": 0, "Keep yearly": 1 };
      // Somebody else excludes the swap disks meanwhile.
      await api("PATCH", "/cluster/v1/backup-schedules/nightly", { backup_schedule: { exclude: ["swap"] } });
      await submitDialog(page, { ...keep, "Volume ledger": true });
      await row(page, "last 2, hourly 6, daily 7, weekly 4, yearly 1")
        .getByText("2 disks excluded")
        .waitFor();
      await checkScreen(page, "backup-schedules");
      await choose(page, "Actions for nightly", "Run now");
      await eventually("a scheduled backup", async () => {
        const { backups } = await api("GET", "/cluster/v1/backups?schedule=nightly&status=available");
        return backups.length > 0;
      });
    });

    await it("backups are copied to a second target, where members cannot delete them", async (t) => {
      const page = await open(t, data.admin, "Targets");
      await click(page, "Add target");
      await submitDialog(page, { Name: "offsite", Directory: second, "For copies of": { label: "vault" } });
      await page.keyboard.press("Escape");
      await tab(page, "Schedules");
      await click(page, "Create schedule");
      await page.getByLabel("Of", { exact: true }).selectOption("copy_from");
      await checkScreen(page, "backup-schedule-copies");
      await submitDialog(page, { Name: "second-site", "Keep last": 5 });
      await row(page, "copies from vault to offsite").waitFor();
      await act(page, "nightly", "Edit", { "Days between restore tests": 14 });
      await row(page, "Restore test every 14 days").waitFor();
      await choose(page, "Actions for second-site", "Run now");

      const memberPage = await open(t, data.member);
      const copy = row(memberPage, "safe").filter({ hasText: "Copy on offsite" });
      await copy.getByText("available").waitFor();
      assert.equal(await whyNotDelete(memberPage, copy), "Only administrators can delete a copy.");
      await checkScreen(memberPage, "backups-with-copies");
    });

    await it("a project is restored from a target, as a drill by default", async (t) => {
      await createServer(api, { ...data.template, name: "unsaved" });
      await api("POST", "/cluster/v1/backups", { backup: { server: "web-1", name: "newest" } });
      await available("/cluster/v1/backups", "newest");
      const page = await open(t, data.admin, "Targets");
      await choose(page, "Actions for vault", "Restore a project");
      await page.getByLabel("Saved project").fill("nowhere");
      await refused(page, /no available backup/);
      await page.getByLabel("Saved project").fill("shop");
      await checkScreen(page, "restore-project", { expectError: true });
      await click(page, "Start drill");
      const result = page.getByRole("dialog", { name: "Restore of shop-drill" });
      await row(result, "web-2").getByText("restored").waitFor();
      await row(result, "ledger").getByText("restored").waitFor();
      await row(result, "unsaved").getByText("It has no backup on this target.").waitFor();
      await result.getByText(/The project is incomplete: \d+ of \d+ items failed/).waitFor();
      await checkScreen(page, "restore-project-result");
      await click(page, "Close");
      await choose(page, "Actions for vault", "Restore a project");
      await page.getByLabel("Saved project").fill("shop");
      await click(page, "Start drill");
      await row(result, "web-2").getByText("unchanged").waitFor();
      const drill = await findByName(cluster.api, "/identity/v3/projects", "shop-drill");
      const { routers } = await cluster.api("GET", `/network/v2.0/routers?project_id=${drill.id}`);
      assert.deepEqual(
        routers.map((router) => router.external_gateway_info),
        [null],
      );

      await click(page, "Close");
      await choose(page, "Actions for vault", "Restore a project");
      await page.getByLabel("Saved project").fill("shop");
      await page.getByLabel("Real restore").check();
      await submitDialog(page, { "The original servers are off": true });
      await row(page.getByRole("dialog"), "web-2").getByText("Its own").waitFor();
    });
  } finally {
    for (const each of [dir, second]) await rm(each, { recursive: true, force: true, maxRetries: 5 });
  }
});
