import assert from "node:assert/strict";
import { login, navigate, suite } from "./support/index.js";

suite("finding things", { size: 1 }, async (it, { cluster, browser, data }) => {
  await it("a table sorts names in natural order, and sizes by their value", async (t) => {
    for (const [name, ram] of [
      ["sort-10", 512],
      ["sort-2", 2048],
      ["sort-1", 1536],
    ]) {
      await cluster.api("POST", "/compute/v2.1/flavors", { flavor: { name, ram, vcpus: 1, disk: 1 } });
    }
    const page = await login(t, browser, cluster.url, data.member);
    await navigate(page, "Flavors");
    const sortBy = async (name) => {
      await page.getByRole("columnheader", { name }).getByRole("button").click();
      return page.getByRole("cell", { name: /^sort-/ }).allInnerTexts();
    };
    assert.deepEqual(await sortBy("Name"), ["sort-1", "sort-2", "sort-10"]);
    assert.deepEqual(await sortBy("Name"), ["sort-10", "sort-2", "sort-1"]);
    assert.deepEqual(await sortBy("Memory"), ["sort-2", "sort-1", "sort-10"]);
  });
});
