import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { startCluster } from "./support/cluster.js";
import { checkScreen, choose, eventually, login, navigate, submitDialog, suite } from "./support/index.js";
import { click, findByName, row } from "./support/resources.js";

const targets = "/cluster/v1/backup-targets";

suite("second site", { size: 1 }, async (it, { cluster, browser, data }) => {
  const dir = await mkdtemp(path.join(tmpdir(), "kilonova-backups-"));
  const site = await startCluster({ size: 1, firstAddress: 11 });
  const open = async (t, url, user) => {
    const page = await login(t, browser, url, user);
    await navigate(page, "Backups");
    await page.getByRole("navigation", { name: "Backups" }).getByRole("link", { name: "Targets" }).click();
    return page;
  };
  /** Backs a server of the first cluster up, and returns the status that the backup ends with. */
  const backUp = async (name) => {
    await data.memberApi("POST", "/cluster/v1/backups", { backup: { server: "web-1", name } });
    return eventually(`${name} to end`, async () => {
      const { status } = await findByName(data.memberApi, "/cluster/v1/backups", name);
      return ["available", "error"].includes(status) && status;
    });
  };
  const confirm = async (page, action, name) => {
    const submit = page.getByRole("dialog").getByRole("button", { name: action });
    await page.getByLabel("Target name").fill("other");
    assert.ok(await submit.isDisabled());
    await checkScreen(page, `backup-${action.toLowerCase().replace(" ", "-")}`);
    await submitDialog(page, { "Target name": name });
  };

  try {
    const { backup_target: vault } = await cluster.api("POST", targets, {
      backup_target: { name: "vault", dir },
    });

    await it("a target that is added with a recovery key stays the other cluster's", async (t) => {
      const page = await open(t, site.url, site.admin);
      await click(page, "Add target");
      await page.getByLabel("Recovery key", { exact: true }).fill(vault.recovery_key);
      await page.getByText("The target is added read-only").waitFor();
      await checkScreen(page, "backup-add-read-only");
      await submitDialog(page, { Name: "production", Directory: dir });
      await row(page, "production").getByText("(read-only)").waitFor();
      assert.equal(await backUp("during-the-drill"), "available");
    });

    await it("taking it over needs its name, and the first cluster takes it back", async (t) => {
      const there = await open(t, site.url, site.admin);
      await choose(there, "Actions for production", "Take over");
      await confirm(there, "Take over", "production");
      await row(there, "production").getByText("(read-only)").waitFor({ state: "detached" });
      assert.equal(await backUp("taken-over"), "error");

      const page = await open(t, cluster.url, data.admin);
      await choose(page, "Actions for vault", "Take back");
      await confirm(page, "Take back", "vault");
      await row(page, "vault").getByText("available").waitFor();
      assert.equal(await backUp("taken-back"), "available");
    });
  } finally {
    await site.close();
    await rm(dir, { recursive: true, force: true, maxRetries: 5 });
  }
});
