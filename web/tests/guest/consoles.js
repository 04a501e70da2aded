// The consoles of a real guest. e2e/ui/guest_test.go boots it, and then runs this file.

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
import { openTab, serversPath } from "../support/servers.js";

const { KILONOVA_CLOUDS, KILONOVA_URL, KILONOVA_SERVER } = process.env;

test("a real guest's consoles", async (t) => {
  const cloud = { ...readCloud(KILONOVA_CLOUDS), url: KILONOVA_URL };
  const api = await connect(cloud, cloud.admin);
  const browser = await launchBrowser();
  t.after(() => browser.close());

  await t.test("the serial console takes commands, and the screen takes keys", async (t) => {
    const page = await login(t, browser, cloud.url, cloud.admin);
    await page.goto(`/ui/servers/${KILONOVA_SERVER}/serial`);
    await awaitConnected(page);

    // The guest runs each line "do NAME COMMAND", and prefixes the output with "SAID NAME".
    const answered = awaitOutput(page, "SAID sum 42");
    await page.keyboard.type("do sum echo $((6 * 7))\n");
    await answered;
    await checkScreen(page, "guest-serial");

    // Paint the first virtual terminal red and the second blue, and read two lines from the first.
    const painted = awaitOutput(page, "DONE paint status=0");
    await paste(
      page,
      String.raw`do paint printf '\033[41m\033[2J' >/dev/tty1; printf '\033[44m\033[2J' >/dev/tty2` +
        "\ndo keys head -n 2 /dev/tty1\n",
    );
    await painted;

    await openTab(page, "Screen");
    await awaitColour(page, "red", (red, _, blue) => red > 100 && blue < 50);
    const pasted = "Pasted ~!@#$%^&*()_+{}|:\"<>? `-=[]\\;',./ 09 azAZ";
    await page.keyboard.type("typed on the screen\n", { delay: 30 });
    await paste(page, `${pasted}\n`);
    await eventually("the guest to read both lines", async () => {
      const { output } = await api("POST", `${serversPath}/${KILONOVA_SERVER}/action`, {
        "os-getConsoleOutput": {},
      });
      if (output.includes("SAID keys typed on the screen") && output.includes(`SAID keys ${pasted}`))
        return true;
      throw new Error(`the guest read: ${output.match(/SAID keys .*/g)}`);
    });
    await checkScreen(page, "guest-vnc");

    await choose(page, "Send keys", "Ctrl+Alt+F2");
    await awaitColour(page, "blue", (red, _, blue) => red < 50 && blue > 100);
  });
});
