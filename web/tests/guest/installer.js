// Creates two servers from an ISO image through the form. e2e/ui/guest_test.go then looks into the guests.

import test from "node:test";
import { launchBrowser, login, readCloud } from "../support/index.js";
import { click, row } from "../support/resources.js";
import { openAdvanced, openTab } from "../support/servers.js";

const { KILONOVA_CLOUDS, KILONOVA_URL, KILONOVA_ISO } = process.env;

test("the form installs from an ISO image", async (t) => {
  const cloud = { ...readCloud(KILONOVA_CLOUDS), url: KILONOVA_URL };
  const browser = await launchBrowser();
  t.after(() => browser.close());
  const create = async (t, name, fill) => {
    const page = await login(t, browser, cloud.url, cloud.admin);
    const field = (label) => page.getByLabel(label, { exact: true });
    await page.goto(`/ui/servers/new?image=${KILONOVA_ISO}`);
    await field("Name").fill(name);
    await fill(field, page);
    await click(page, "Create server");
    await page.getByRole("heading", { name }).waitFor();
    return page;
  };

  await t.test("onto a volume", async (t) => {
    await create(t, "on-volume", async (field, page) => {
      await openAdvanced(page);
      await field("Root disk on").selectOption("volume");
      await field("Volume size (GiB)").fill("3");
    });
  });

  await t.test("with the settings of Windows and a drivers CD", async (t) => {
    const page = await create(t, "windows", async (field) => {
      await field("It installs Windows").check();
      await field("Firmware").selectOption({ label: "BIOS" }); // The test's image has no UEFI boot loader.
      await field("Drivers CD").selectOption(KILONOVA_ISO);
    });
    await openTab(page, "Hardware");
    await row(page, "installer").nth(1).waitFor();
  });
});
