// Measures the list and the tree of servers in a project that "make bench" has filled, and prints the times in
// milliseconds as JSON. The arguments are a clouds.yaml, the project's name and the number of runs.

import { setTimeout as sleep } from "node:timers/promises";
import { launchBrowser, login, navigate } from "../support/browser.js";
import { connect, readCloud } from "../support/cluster.js";

const [cloudsFile, project, runs] = process.argv.slice(2);
const cloud = readCloud(cloudsFile);
const user = { ...cloud.admin, project };
const api = await connect(cloud, user);
const browser = await launchBrowser();

/** Returns the time from the start of act until a row of the table has the given text. */
async function timeUntilShown(page, text, act) {
  const start = performance.now();
  await act();
  await page.waitForFunction((want) => document.querySelector("tbody")?.textContent.includes(want), text);
  return performance.now() - start;
}

try {
  const page = await login({ after() {} }, browser, cloud.url, user);
  const devtools = await page.context().newCDPSession(page);
  const [{ id }] = (await api("GET", "/compute/v2.1/servers?limit=1")).servers;
  const rename = (name) => api("PUT", `/compute/v2.1/servers/${id}`, { server: { name } });
  const times = { load: [], filter: [], follow: [], tree: [] };
  for (let run = 0; run < Number(runs); run++) {
    const name = `measured-${run}`;
    await rename(name);
    await navigate(page, "Flavors");
    await devtools.send("Network.clearBrowserCache");
    times.filter.push(await timeUntilShown(page, name, () => page.goto(`/ui/servers?name=${name}`)));
    await devtools.send("Network.clearBrowserCache");
    times.load.push(await timeUntilShown(page, name, () => page.goto("/ui/servers")));

    // The tree counts from an empty cache until a group has been opened and shows its servers.
    await devtools.send("Network.clearBrowserCache");
    const start = performance.now();
    await page.goto("/ui/flavors");
    await page.locator("[role=treeitem][aria-expanded=false]").first().dispatchEvent("click");
    await page.waitForFunction(() => document.querySelector("a[role=treeitem]"));
    times.tree.push(performance.now() - start);
    await page.goto("/ui/servers");

    // The worst moment for a change is just after the page has read the list.
    await page.waitForResponse(/v1\/instances/);
    await sleep(10);
    times.follow.push(await timeUntilShown(page, `${name}-changed`, () => rename(`${name}-changed`)));
  }
  console.log(JSON.stringify(times));
} finally {
  await browser.close();
}
