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
  startCluster,
  submitDialog,
  suite,
} from "./support/index.js";
import { click, refused, row } from "./support/resources.js";
import { awaitStatus } from "./support/servers.js";

// The suite's cluster is the first site. The second one has nothing but its administrator.
suite("standbys", { size: 1 }, async (it, { cluster, browser, data }) => {
  const dir = await mkdtemp(path.join(tmpdir(), "kilonova-standbys-"));
  const second = await startCluster({ size: 1, firstAddress: 101 });
  const open = async (t, site, user, tab) => {
    const page = await login(t, browser, site.url, user);
    await navigate(page, "Backups");
    await page.getByRole("navigation", { name: "Backups" }).getByRole("link", { name: tab }).click();
    return page;
  };
  const openStandby = async (t) => {
    const page = await open(t, second, second.admin, "Standbys");
    await page.getByRole("link", { name: "shop" }).click();
    return page;
  };
  const findings = async (page) => {
    await navigate(page, "Overview");
    await page.getByRole("link", { name: "Protection" }).first().click();
    return page.getByRole("list", { name: "Findings" });
  };

  try {
    const add = (site, target) => site.api("POST", "/cluster/v1/backup-targets", { backup_target: target });
    const { backup_target: target } = await add(cluster, { name: "vault", dir });

    await it("a schedule skips the freeze, and the target shows what it has received", async (t) => {
      const page = await open(t, cluster, data.admin, "Schedules");
      await click(page, "Create schedule");
      await submitDialog(page, { Name: "often", "Do not freeze the guests' file systems": true });
      await row(page, "often").getByText("No freeze").waitFor();
      await choose(page, "Actions for often", "Run now");
      await eventually("the backups", async () => {
        const { backups } = await data.memberApi("GET", "/cluster/v1/backups");
        return backups.filter(({ status }) => status === "available").length === data.servers.length;
      });
      await page.getByRole("navigation", { name: "Backups" }).getByRole("link", { name: "Targets" }).click();
      await choose(page, "Actions for vault", "Show daily usage");
      await page
        .getByRole("dialog")
        .getByRole("cell", { name: /^\d{4}-\d\d-\d\d$/ })
        .waitFor();
      await checkScreen(page, "target daily usage");
    });

    await it("an administrator creates a standby", async (t) => {
      await add(second, { name: "production", dir, read_only: true, recovery_key: target.recovery_key });
      await eventually("the second site to list the backups", async () => {
        const { backups } = await second.api("GET", "/cluster/v1/backups?all_projects=true");
        return backups.length === data.servers.length;
      });
      const page = await open(t, second, second.admin, "Standbys");
      await click(page, "Create standby");
      await page.getByRole("textbox", { name: "Project" }).fill("shop");
      await page.getByLabel("Networks", { exact: true }).fill("public");
      await refused(page, /there=here/);
      await checkScreen(page, "standby create", { expectError: true });
      await submitDialog(page, { Networks: "" });
      await row(page, "shop").getByText("ready").waitFor();
      await checkScreen(page, "standbys");
    });

    await it("the standby and the Protection page say that an activation would lack a network", async (t) => {
      const page = await openStandby(t);
      await row(page, hostileName).getByText("ready").waitFor();
      await page
        .getByRole("listitem")
        .filter({ hasText: /edge.*no matching external network/ })
        .first()
        .waitFor();
      await checkScreen(page, "standby");
      const list = await findings(page);
      await list.getByText(/The standby of shop is \d+ minutes? old/).waitFor();
      await list.getByText(/An activation of shop would meet .*no matching external network/).waitFor();
      await checkScreen(page, "protection with a standby");
    });

    await it("an activation needs a confirmation, and starts the servers under their IDs", async (t) => {
      const page = await openStandby(t);
      await page.getByText("What an activation would lack").waitFor();
      const provider = { "provider:network_type": "flat", "provider:physical_network": "lan" };
      const { network } = await second.api("POST", "/network/v2.0/networks", {
        network: { name: "uplink", "router:external": true, ...provider },
      });
      await second.api("POST", "/network/v2.0/subnets", {
        subnet: { network_id: network.id, ip_version: 4, cidr: "198.51.100.0/24" },
      });
      await page.getByText("What an activation would lack").waitFor({ state: "detached" });
      await choose(page, "Actions", "Edit");
      await submitDialog(page, { "External network": { label: "uplink" } });
      await choose(page, "Actions", "Activate");
      const confirmation = "These servers are off at the first site";
      assert.ok(await page.getByLabel(confirmation).evaluate((box) => box.validity.valueMissing));
      await checkScreen(page, "standby activate");
      await submitDialog(page, { [confirmation]: true });
      for (const { id } of data.servers) await awaitStatus(second.api, id, "ACTIVE");
      await page.getByText("active", { exact: true }).waitFor();
      await choose(page, "Actions", "Delete");
      await submitDialog(page);
      await page.getByText("A standby keeps a project").waitFor();
    });
  } finally {
    await second.close();
    await rm(dir, { recursive: true, force: true });
  }
});
