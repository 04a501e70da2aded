import test from "node:test";
import { launchBrowser } from "./browser.js";
import { startCluster } from "./cluster.js";
import { seed } from "./seed.js";

export * from "./browser.js";
export * from "./cluster.js";
export * from "./seed.js";

/**
 * Declares a test whose subtests share a cluster and a browser. The body gets it(title, run), which runs a subtest, and
 * { cluster, browser, data }, where data is what seed made. With empty set, nothing is seeded.
 * KILONOVA_UI_ONLY is a regular expression that selects the subtests.
 */
export function suite(name, { empty = false, ...options }, body) {
  test(name, async (t) => {
    const cluster = await startCluster(options);
    let browser;
    try {
      browser = await launchBrowser();
      const only = new RegExp(process.env.KILONOVA_UI_ONLY ?? "");
      const it = async (title, run) => only.test(title) && (await t.test(title, run));
      await body(it, { cluster, browser, data: empty ? undefined : await seed(cluster) });
    } finally {
      await browser?.close();
      await cluster.close();
    }
  });
}
