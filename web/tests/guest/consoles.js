// The consoles of a real guest. e2e/ui/guest_test.go boots it, and then runs this file.

import assert from "node:assert/strict";
import test from "node:test";
import { awaitColour, awaitConnected, awaitOutput, paste } from "../support/consoles.js";
import {
  checkScreen,
  choose,
  connect,
  eventually,
  launchBrowser,
  login,
  readCloud,
} from "../support/index.js";
import { awaitStatus, openTab, serversPath } from "../support/servers.js";

const { KILONOVA_CLOUDS, KILONOVA_URL, KILONOVA_SERVER } = process.env;

test("a real guest's consoles", async (t) => {
  const cloud = { ...readCloud(KILONOVA_CLOUDS), url: KILONOVA_URL };
  const api = await connect(cloud, cloud.admin);
  const browser = await launchBrowser();
  t.after(() => browser.close());

  const path = `${serversPath}/${KILONOVA_SERVER}`;
  const show = async () => (await api("GET", path)).server;
  const member = { name: "operator", password: "a password of the member", project: cloud.admin.project };
  const { user } = await api("POST", "/identity/v3/users", {
    user: { name: member.name, password: member.password },
  });
  const [role] = (await api("GET", "/identity/v3/roles?name=member")).roles;
  await api("PUT", `/identity/v3/projects/${(await show()).tenant_id}/users/${user.id}/roles/${role.id}`);

  /** Migrates the guest live, and waits until the page's console has connected to its new host. */
  const migrate = async (page) => {
    const from = (await show())["OS-EXT-SRV-ATTR:host"];
    const reconnected = page.waitForEvent("websocket");
    await api("POST", `${path}/action`, { "os-migrateLive": { host: null, block_migration: "auto" } });
    await reconnected;
    assert.notEqual((await awaitStatus(api, KILONOVA_SERVER, "ACTIVE"))["OS-EXT-SRV-ATTR:host"], from);
    await awaitConnected(page);
  };

  await t.test("a member types and pastes in both consoles, before and after a live migration", async (t) => {
    const page = await login(t, browser, cloud.url, member);
    await page.goto(`/ui/servers/${KILONOVA_SERVER}/serial`);
    await awaitConnected(page);

    // The guest runs each line "do NAME COMMAND", and prefixes the output with "SAID NAME".
    const answered = awaitOutput(page, "SAID sum 42");
    await page.keyboard.type("do sum echo $((6 * 7))\n");
    await answered;
    const pastedFirst = awaitOutput(page, "SAID first 56");
    await paste(page, "do first echo $((7 * 8))\n");
    await pastedFirst;
    await checkScreen(page, "guest-serial");

    await migrate(page);
    const answeredAgain = awaitOutput(page, "SAID again 72");
    await page.locator(".console-screen").click();
    await page.keyboard.type("do again echo $((8 * 9))\n");
    await answeredAgain;

    // Paint the first virtual terminal red and the second blue, and read two lines from the first, twice.
    const painted = awaitOutput(page, "DONE paint status=0");
    await paste(
      page,
      String.raw`do paint printf '\033[41m\033[2J' >/dev/tty1; printf '\033[44m\033[2J' >/dev/tty2` +
        "\ndo before head -n 2 /dev/tty1\ndo after head -n 2 /dev/tty1\n",
    );
    await painted;

    await openTab(page, "Screen");
    await awaitColour(page, "red", (red, _, blue) => red > 100 && blue < 50);
    const pasted = "Pasted ~!@#$%^&*()_+{}|:\"<>? `-=[]\\;',./ 09 azAZ";
    const enter = async (when) => {
      await page.getByRole("application", { name: "Screen of the server" }).click();
      await page.keyboard.type(`typed ${when}\n`, { delay: 30 });
      await paste(page, `${when} ${pasted}\n`);
      await eventually("the guest to read both lines", async () => {
        const { output } = await api("POST", `${path}/action`, { "os-getConsoleOutput": {} });
        if (
          output.includes(`SAID ${when} typed ${when}`) &&
          output.includes(`SAID ${when} ${when} ${pasted}`)
        )
          return true;
        throw new Error(`the guest read: ${output.match(/SAID (before|after) .*/g)}`);
      });
    };
    await enter("before");
    await migrate(page);
    await enter("after");
    await checkScreen(page, "guest-vnc");

    await choose(page, "Send keys", "Ctrl+Alt+F2");
    await awaitColour(page, "blue", (red, _, blue) => red < 50 && blue > 100);
  });
});
