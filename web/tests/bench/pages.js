// Opens every page of src/shell/areas.ts, the first object of each list and all their tabs, and prints the times
// in milliseconds as JSON. The arguments are a clouds.yaml, a project's name, the number of runs and a text that
// the paths must contain.

import fs from "node:fs";
import { launchBrowser, login } from "../support/browser.js";
import { readCloud } from "../support/cluster.js";

const [cloudsFile, project, runs, match] = process.argv.slice(2);
const cloud = readCloud(cloudsFile);
const areas = fs.readFileSync(new URL("../../src/shell/areas.ts", import.meta.url), "utf8");
const paths = [...areas.matchAll(/\{ path: "([^"]*)"/g)].map(([, path]) => path);
const queue = [...paths, "servers/new"].filter((path) => path.includes(match));
const nameOf = (path) => path.replace(/[0-9a-f-]{32,36}/g, "ID").replace(/\?.*/, "");

/** Returns the time from the start of the page's load until it has a heading and nothing is loading. */
function untilUsable() {
  return new Promise((resolve) => {
    const look = () => {
      if (document.querySelector("main h1") && !document.querySelector("main [aria-busy=true]")) {
        requestAnimationFrame(() => resolve(performance.now()));
      } else requestAnimationFrame(look);
    };
    look();
  });
}

const browser = await launchBrowser();
try {
  const page = await login({ after() {} }, browser, cloud.url, { ...cloud.admin, project });
  const times = {};
  for (const path of queue) {
    if (times[nameOf(path)]) continue;
    const taken = (times[nameOf(path)] = []);
    for (let run = 0; run < Number(runs); run++) {
      await page.goto(`/ui/${path}`);
      taken.push(await page.evaluate(untilUsable));
    }
    const links = await page.evaluate(
      (isArea) =>
        [...document.querySelectorAll("main nav.tabs a"), isArea && document.querySelector("main tbody a")]
          .filter(Boolean)
          .map((link) => link.pathname.slice("/ui/".length)),
      paths.includes(path),
    );
    queue.push(...links.filter((link) => link.includes(match) && !link.endsWith("/console")));
  }
  console.log(JSON.stringify(times));
} finally {
  await browser.close();
}
