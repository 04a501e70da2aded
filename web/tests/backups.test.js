import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import {
  checkScreen,
  choose,
  eventually,
  hostileName,
  login,
  navigate,
  submitDialog,
  suite,
} from "./support/index.js";
import { act, click, findByName, refused, row } from "./support/resources.js";
import { awaitStatus, findServers } from "./support/servers.js";

suite("backups", { size: 1 }, async (it, { cluster, browser, data }) => {
  const api = data.memberApi;
  const dir = await mkdtemp(path.join(tmpdir(), "kilonova-backups-"));
  const open = async (t, user, tab) => {
    const page = await login(t, browser, cluster.url, user);
    await navigate(page, "Backups");
    if (tab) await page.getByRole("link", { name: tab, exact: true }).click();
    return page;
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

      await available("/cluster/v1/backups", name);
      await navigate(page, "Backups");
      await click(row(page, name), "Restore");
      await submitDialog(page, { "In place": true });
      await page.waitForURL(`**/servers/${server.id}`);
      await available("/cluster/v1/backups", name);
      await awaitStatus(api, server.id, "ACTIVE");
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
      await act(page, "nightly", "Edit", { "Keep last": "2", "Keep monthly": "0" });
      await row(page, "last 2, daily 7, weekly 4").waitFor();
      await checkScreen(page, "backup-schedules");
      await choose(page, "Actions for nightly", "Run now");
      await eventually("a scheduled backup", async () => {
        const { backups } = await api("GET", "/cluster/v1/backups?schedule=nightly&status=available");
        return backups.length > 0;
      });
    });
  } finally {
    await rm(dir, { recursive: true, force: true, maxRetries: 5 });
  }
});
