// The checklist's buttons cure their findings, and the pages about protection agree with each other.

import assert from "node:assert/strict";
import fs from "node:fs";
import {
  checkScreen,
  choose,
  createServer,
  eventually,
  login,
  navigate,
  submitDialog,
  suite,
} from "./support/index.js";
import { click, findByName, refused, row } from "./support/resources.js";
import { awaitSaved, awaitStatus, serversPath, showServer } from "./support/servers.js";

/** An ID, a flag, a backtick, a placeholder, one of Go's durations, a count of bytes or a field's name. */
const jargon = /\b[\da-f]{8}-[\da-f]{4}-|\s--[a-z]|`|<target>|\dm\d+s\b|\d bytes|\b[a-z]+_[a-z]+\b/;

async function checkWords(page, name, options) {
  await checkScreen(page, name, options);
  // Names replace the IDs a moment after a text appears. A host's own page shows its ID.
  await eventually(`plain words on ${name}`, async () => {
    const texts = await page.getByRole("main").or(page.getByRole("dialog")).allInnerTexts();
    assert.doesNotMatch(texts.join("\n").replace(/\bID\s+\S+/, ""), jargon);
    return true;
  });
}

const finding = (page, text) =>
  page.getByRole("list", { name: "Findings" }).getByRole("listitem").filter({ hasText: text });

suite("remedies", {}, async (it, { cluster, browser, data }) => {
  const { api, nodes } = cluster;
  const { memberApi, template } = data;
  const [web1, web2] = data.servers;
  const newDir = (name) => fs.mkdtempSync(`${nodes[0].dir}-${name}`);
  const nas = newDir("nas");
  await nodes[0].command("cluster", "protect", "--dir", nas);
  const open = async (t, path, user = data.admin) => {
    const page = await login(t, browser, cluster.url, user);
    await page.goto(`/ui${path}`);
    return page;
  };
  const hostOf = async ({ id }) => (await showServer(api, id))["OS-EXT-SRV-ATTR:host"];
  const moveTo = async (server, host) => {
    if ((await hostOf(server)) === host) return;
    const move = { "os-migrateLive": { host, block_migration: "auto" } };
    await api("POST", `${serversPath}/${server.id}/action`, move);
    await eventually("the move", async () => (await hostOf(server)) === host);
    await awaitStatus(api, server.id, "ACTIVE");
  };

  await it("a schedule whose server is in the recycle bin is deleted, and not run", async (t) => {
    const db = await createServer(memberApi, { ...template, name: "db" });
    for (const kind of ["backup", "snapshot"]) {
      const schedule = { name: `db-${kind}s`, server: db.id, schedule: "daily", keep: { last: 1 } };
      await memberApi("POST", `/cluster/v1/${kind}-schedules`, { [`${kind}_schedule`]: schedule });
    }
    await memberApi("DELETE", `${serversPath}/${db.id}`);
    await awaitStatus(api, db.id, "SOFT_DELETED");
    for (const kind of ["backup", "snapshot"])
      await memberApi("POST", `/cluster/v1/${kind}-schedules/db-${kind}s/run`);

    const page = await open(t, "/", cluster.admin); // This login is for another project.
    await page.getByText("3 servers (1 more in the recycle bin), 0 ready to fail over").waitFor();
    await checkWords(page, "overview-recycle-bin");
    await navigate(page, "Hosts");
    await page.getByRole("columnheader", { name: "In recycle bin" }).waitFor();
    await checkWords(page, "hosts-recycle-bin");
    await navigate(page, "Protection");
    const snapshots = finding(page, "db-snapshots").getByRole("link");
    assert.equal(await snapshots.getAttribute("href"), "/ui/snapshots");
    await finding(page, "db-backups").getByText("The server “db” was deleted.").waitFor();
    await checkWords(page, "checklist-remedies");
    await finding(page, "db-backups").getByRole("link").click();
    await row(page, "db-backups").getByRole("cell", { name: "shop", exact: true }).waitFor();
    await row(page, "db-backups").getByText("server db", { exact: true }).waitFor();
    await checkWords(page, "schedules-of-all-projects");
    await click(page, "Actions for db-backups");
    await page.getByRole("menuitem", { name: /Run now/, disabled: true }).waitFor();
    await page.keyboard.press("Escape");
    await page.goBack();
    for (const name of ["db-backups", "db-snapshots"]) {
      await click(finding(page, name), "Delete schedule");
      await submitDialog(page);
      await finding(page, name).waitFor({ state: "detached" });
    }
    await api("POST", `${serversPath}/${db.id}/action`, { forceDelete: null });
  });

  await it("the button beside Alerts asks for an address, and one click resumes failover", async (t) => {
    await api("POST", "/cluster/v1/failover/pause");
    const page = await open(t, "/protection");
    await click(finding(page, "Failover is paused"), "Resume failover");
    await finding(page, "Failover is paused").waitFor({ state: "detached" });
    await click(finding(page, "Nobody is told"), "Add an address");
    assert.ok(await page.getByLabel("Recipients").evaluate((field) => field.validity.valueMissing));
    await page.keyboard.press("Escape");
    await click(page, "Protect cluster");
    await page
      .getByRole("list", { name: "Plan" })
      .getByText("Only root on a node can read its key.")
      .waitFor();
    await checkWords(page, "protect-plan-in-ui-terms");
  });

  await it("a broken target gets no button that would fail again", async (t) => {
    fs.renameSync(nas, `${nas}-gone`);
    try {
      await api("POST", "/cluster/v1/backup-schedules/nightly/run");
      const page = await open(t, "/protection");
      await finding(page, "Target backups has a fault").waitFor();
      await finding(page, "schedule nightly failed")
        .getByText("the directory [target] does not exist")
        .waitFor();
      assert.equal(await page.getByRole("button", { name: /^(Run now|Back up now)$/ }).count(), 0);
      await checkWords(page, "checklist-broken-target");
    } finally {
      fs.renameSync(`${nas}-gone`, nas);
    }
    const page = await open(t, "/protection");
    await click(finding(page, "schedule nightly failed"), "Run now");
    for (const { id } of data.servers) await awaitSaved(api, "backups", id);
  });

  await it("one dialog sets up an off-site copy, whose target can be removed with its backups", async (t) => {
    const page = await open(t, "/protection");
    await click(finding(page, "not copied to a second target"), "Set up an off-site copy");
    await checkWords(page, "off-site");
    await submitDialog(page, { Directory: newDir("far") });
    await eventually("the copies", async () => {
      const { backups } = await memberApi("GET", "/cluster/v1/backups?target=off-site&status=available");
      return backups.length === data.servers.length;
    });
    // Both directories are on one disk, so running the schedule again would not help.
    await finding(page, "has their originals")
      .getByRole("button", { name: "Set up an off-site copy" })
      .waitFor();

    await page.goto("/ui/backups/targets");
    await choose(page, "Actions for off-site", "Delete");
    await refused(page, /or force the removal/);
    await page.getByLabel("Force the removal").check();
    await page.getByRole("dialog").getByRole("listitem").getByText("off-site").waitFor();
    await checkWords(page, "target-forced-removal", { expectError: true });
    await submitDialog(page, { "I have its recovery key, or no longer need its backups": true });
    assert.equal(await findByName(api, "/cluster/v1/backup-targets", "off-site"), undefined);
  });

  await it("a schedule without any retention says that it keeps everything", async (t) => {
    const page = await open(t, "/backups/schedules");
    await choose(page, "Actions for nightly", "Edit");
    for (const rule of ["daily", "weekly", "monthly"]) await page.getByLabel(`Keep ${rule}`).fill("");
    await page.getByText("the schedule keeps every backup").waitFor();
    await checkWords(page, "schedule-keeps-everything");
    await submitDialog(page);
    await row(page, "nightly").getByText("everything").waitFor();
  });

  await it("a dead host is replaced from its menu, and the result follows the present", async (t) => {
    await cluster.addNode();
    const bare = await createServer(memberApi, { ...template, name: "bare" });
    for (const server of [web2, bare]) await moveTo(server, "node4");
    await moveTo(web1, "node3");
    await api("POST", `${serversPath}/${web2.id}/action`, { "os-stop": null });
    await awaitStatus(api, web2.id, "SHUTOFF");
    const { backup } = await api("POST", "/cluster/v1/backups", { backup: { server: web2.id } });
    const path = `/cluster/v1/backups/${backup.id}`;
    await eventually("the backup", async () => (await api("GET", path)).backup.status === "available");

    const page = await open(t, "/");
    await page.getByText("4 of 4 hosts up").waitFor();
    await nodes[3].kill();
    await page.getByRole("region", { name: "Incident" }).waitFor();
    assert.equal(await page.getByText("4 of 4 hosts up").count(), 0);
    await navigate(page, "Protection");
    await finding(page, "No answer from node4").waitFor();
    await page.goto("/ui/hosts/node4");
    await page.getByText("It was declared dead").waitFor();
    await checkWords(page, "host-dead-words");
    await choose(page, "Actions", "Replace");
    await row(page, "web-2").getByText("it has been off since its backup").waitFor();
    await checkWords(page, "replace-stopped-server");
    await submitDialog(page, { "I have made sure that node4 is powered off": true });
    const result = page.getByRole("table", { name: "Servers that return" });
    await page.getByText("The replacement of node4 has ended.").waitFor();
    await row(result, "bare").getByText("not moved").waitFor();
    await row(page.getByRole("table", { name: "Servers that are down" }), "bare")
      .getByRole("button", { name: "Erase and evacuate" })
      .click();
    // The dialog works as it opens, and knows that the replacement has confirmed the host dead.
    assert.ok(await page.getByLabel("Erase its local disks").isChecked());
    await checkWords(page, "erase-and-evacuate");
    assert.equal(await page.getByText("Make sure that node4 is powered off").count(), 0);
    await submitDialog(page);
    await row(result, "bare").getByText("back", { exact: true }).waitFor();
    await checkWords(page, "replacement-after-evacuation");

    await nodes[2].kill();
    await page.getByText(/^node3 (is not|stopped) answering/).waitFor();
    assert.equal(await result.count(), 0);
  });
});
