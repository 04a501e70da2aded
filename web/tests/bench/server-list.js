// Measures the list among 10,000 servers: how soon it shows, and how soon it follows a change.
// It prints its figures and asserts no time. Run it like a test, on an idle machine.

import { eventually, login, navigate, suite } from "../support/index.js";
import { liftQuota, serversPath } from "../support/servers.js";

const batches = 10;
const batchSize = 1000;
const rounds = 9;
const flags = ["--sim-vcpus", "4096", "--sim-disk-gib", "65536"];

function report(what, times) {
  const sorted = times.map(Math.round).sort((a, b) => a - b);
  console.log(`${what}: median ${sorted[sorted.length >> 1]} ms, slowest ${sorted.at(-1)} ms`);
}

/** Returns how many milliseconds pass from the start of a step until the list has a link with the text. */
async function timeUntilListed(page, text, step) {
  const started = performance.now();
  await step();
  await page.waitForFunction(
    (wanted) => [...document.querySelectorAll("table[aria-label=Servers] a")].some((a) => a.text === wanted),
    text,
  );
  return performance.now() - started;
}

suite("the list among 10,000 servers", { size: 1, flags }, async (it, { cluster, browser, data }) => {
  const api = data.memberApi;
  const first = async (query) => (await api("GET", `${serversPath}?limit=1&${query}`)).servers[0];
  await liftQuota(cluster.api, data.project);
  const { flavor } = await cluster.api("POST", "/compute/v2.1/flavors", {
    flavor: { name: "tiny", vcpus: 1, ram: 16, disk: 1 },
  });
  const server = { imageRef: data.image.id, flavorRef: flavor.id, networks: "none", min_count: batchSize };
  for (let i = 0; i < batches; i++) {
    await api("POST", serversPath, { server: { ...server, name: `batch${i}` } });
    await eventually("the servers to be built", async () => !(await first("status=BUILD")));
  }

  await it("measure", async (t) => {
    const page = await login(t, browser, cluster.url, data.member);
    const times = { "load the page": [], "filter by name": [], "follow a change": [] };
    for (let i = 0; i < rounds; i++) {
      const newest = await first("");
      const rename = () => api("PUT", `${serversPath}/${newest.id}`, { server: { name: `renamed-${i}` } });
      await navigate(page, "Servers");
      times["load the page"].push(await timeUntilListed(page, newest.name, () => page.reload()));
      times["follow a change"].push(await timeUntilListed(page, `renamed-${i}`, rename));
      // The oldest server is found last.
      times["filter by name"].push(
        await timeUntilListed(page, "web-1", () =>
          page.getByRole("searchbox", { name: "Name" }).fill("web-1"),
        ),
      );
    }
    for (const entry of Object.entries(times)) report(...entry);
  });
});
