// Verifies a cluster of real hosts from the Hosts page. e2e/ui/guest_test.go starts it.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import test from "node:test";
import { checkScreen, connect, launchBrowser, login, readCloud } from "../support/index.js";
import { User } from "../support/user.js";
import { allowWords } from "../support/words.js";

allowWords(/kilonova pool set/); // No page has that setting.

const { KILONOVA_CLOUDS, KILONOVA_URL } = process.env;
const wholeRun = { timeout: 600_000 };

test("the Hosts page verifies the cluster", async (t) => {
  const cloud = { ...readCloud(KILONOVA_CLOUDS), url: KILONOVA_URL };
  const api = await connect(cloud, cloud.admin);
  const browser = await launchBrowser();
  t.after(() => browser.close());

  await t.test("a run is cancelled, the next one passes, and neither leaves anything", async (t) => {
    const user = new User(t, await login(t, browser, cloud.url, cloud.admin));
    const start = async () => {
      await user.click("Verify cluster");
      await user.submit("Verify");
      await user.sees("It began");
    };
    await api("PUT", "/cluster/v1/settings", { settings: { recycle_bin: "24h" } });
    await user.navigate("Hosts");
    await start();
    await user.click("Cancel verification");
    await user.main.getByText("Somebody cancelled the verification").waitFor(wholeRun);
    await start();
    await user.main.getByText(/failed in the verification/).waitFor(wholeRun);
    const findings = await user.main.getByRole("table", { name: "Findings" }).innerText();
    await checkScreen(user.page, "verification");
    assert.equal(await user.main.getByText("No check failed").count(), 1, findings);
    for (const check of ["guest", "disk", "link", "migration"])
      assert.match(findings, new RegExp(`(ok|warning)\\s+${check}, `, "i"));

    const { projects } = await api("GET", "/identity/v3/projects");
    assert.ok(!projects.some(({ name }) => name.includes("verify")));
    assert.equal((await api("GET", "/cluster/v1/instances?all_projects=true&status=SOFT_DELETED")).total, 0);

    const [saved] = await Promise.all([
      user.page.waitForEvent("download"),
      user.click("Download support bundle"),
    ]);
    assert.match(execFileSync("tar", ["-tzf", await saved.path()], { encoding: "utf8" }), /verif/);
  });
});
