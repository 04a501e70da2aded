import assert from "node:assert/strict";
import {
  checkScreen,
  choose,
  createServer,
  eventually,
  hostileName,
  login,
  navigate,
  submitDialog,
  suite,
} from "./support/index.js";
import { awaitStatus, serversPath, showServer } from "./support/servers.js";
import { allowWords } from "./support/words.js";

allowWords(/ is not [\da-f-]{36}/); // Another project's object gets no name.

const namesOn = (page) => page.locator('tbody [data-column="Name"]').allTextContents();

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

  const [web1, web2] = data.servers;
  const addressOf = (server) => server.addresses.backend[0].addr;
  const foreign = await createServer(cluster.api, {
    ...data.template,
    name: "web-foreign",
    networks: "none",
  });
  const search = async (page, text) => {
    await page.keyboard.press("Control+k");
    await page.getByRole("dialog", { name: "Search" }).getByRole("combobox").fill(text);
  };
  const option = (page, name) => page.getByRole("listbox").getByRole("option", { name });

  await it("Ctrl+K finds names, addresses, IDs and actions", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await search(page, "web");
    await option(page, "server web-foreign in admin").waitFor();
    await checkScreen(page, "search");
    await page.keyboard.press("Escape");
    for (const [text, heading] of [
      [addressOf(web2), "web-2"],
      [foreign.id.slice(0, 8), "web-foreign"],
      ["<img src", hostileName],
      ["load bal", "Load balancers"],
    ]) {
      await search(page, text);
      await page.keyboard.press("Enter");
      await page.getByRole("heading", { name: heading, level: 1 }).waitFor();
    }
    await search(page, "stop web-2");
    await page.keyboard.press("Enter");
    await page.getByRole("dialog", { name: "Stop: web-2" }).waitFor();
    await submitDialog(page);
    await awaitStatus(data.memberApi, web2.id, "SHUTOFF");
  });

  await it("Ctrl+K runs no action that was neither typed in full nor seen", async (t) => {
    await data.memberApi("POST", `${serversPath}/${web1.id}/action`, { lock: null });
    t.after(() => data.memberApi("POST", `${serversPath}/${web1.id}/action`, { unlock: null }));
    const page = await login(t, browser, cluster.url, data.admin);
    await search(page, "lock web-1");
    await page.getByText("Nothing matches.").waitFor();
    await page.keyboard.press("Escape");

    let resolve;
    const entered = new Promise((done) => (resolve = done));
    await page.route("**/cluster/v1/search?*", (route) => entered.then(() => route.continue()));
    await search(page, "stop web-fo");
    await page.keyboard.press("Enter");
    resolve();
    await option(page, "Stop: web-foreign in admin").waitFor();
    await page.keyboard.press("Enter");
    await page.getByRole("dialog", { name: "Stop: web-foreign" }).waitFor();
  });

  await it("a member finds nothing of another project", async (t) => {
    const page = await login(t, browser, cluster.url, data.member);
    await search(page, "web");
    await option(page, "server web-2").waitFor();
    assert.equal(await option(page, "foreign").count(), 0);
    await page.getByRole("dialog").getByRole("combobox").fill(foreign.id);
    await page.getByText("Nothing matches.").waitFor();
  });

  await it("the list is sorted by disk load, and a server has graphs of IOPS and latency", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await page.getByRole("link", { name: "Busiest servers" }).click();
    for (const column of ["Network", "Disk", "Latency", "IOPS"]) {
      await page.getByRole("columnheader").getByRole("button", { name: column, exact: true }).click();
      await page.waitForURL(new RegExp(`sort=${column.toLowerCase()}`));
    }
    await eventually("the most IOPS to come first", async () => {
      const cells = await page.locator('td[data-column="IOPS"]').allTextContents();
      const iops = cells.map(Number).filter((n) => !Number.isNaN(n));
      return new Set(iops).size > 1 && iops.every((n, i) => i === 0 || n <= iops[i - 1]);
    });
    await checkScreen(page, "servers-by-disk");
    await page.locator('[data-column="Name"] a').first().click();
    await page
      .getByRole("figure", { name: "IOPS" })
      .getByText(/Write \d/)
      .waitFor();
    await page.getByRole("figure", { name: "Latency" }).getByText("Write 2 ms").waitFor();
    await checkScreen(page, "server-disk-graphs");
  });

  await it("the busiest server is two clicks from the overview", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await page.getByRole("link", { name: "Busiest servers" }).click();
    const shares = await eventually("the loads", async () => {
      const cells = await page.locator('[data-column="CPU"]').allTextContents();
      const measured = cells.map((text) => parseInt(text)).filter((share) => !Number.isNaN(share));
      return measured.length >= 3 && measured;
    });
    assert.deepEqual(
      shares,
      shares.toSorted((a, b) => b - a),
    );
    await checkScreen(page, "servers-by-load");
    await page.locator('[data-column="Name"] a').first().click();
    await page.waitForURL(/servers\/[\da-f-]{36}$/);
  });

  await it("the list finds a server by its address, and tags several", async (t) => {
    const page = await login(t, browser, cluster.url, data.member);
    await navigate(page, "Servers");
    await page.getByLabel("Select web-1").check();
    await page.getByLabel("Select web-2").check();
    await page.getByRole("button", { name: "Tag", exact: true }).click();
    await submitDialog(page, { Tag: "front end?" });
    for (const { id } of [web1, web2])
      assert.deepEqual((await showServer(data.memberApi, id)).tags, ["front end?"]);
    await page.getByLabel("Name, address or ID").fill(addressOf(web1));
    await eventually("the filter", async () => (await namesOn(page)).join() === "web-1");
    await choose(page, "Actions for web-1", "Reboot");
    await page.getByRole("dialog", { name: "Reboot: web-1" }).waitFor();
  });

  await it("the task panel shows outcomes after a reload, and only the project's", async (t) => {
    const { flavor } = await cluster.api("POST", "/compute/v2.1/flavors", {
      flavor: { name: "unplaceable", ram: 64, vcpus: 1, disk: 1_000_000 },
    });
    const page = await login(t, browser, cluster.url, data.member);
    await data.memberApi("POST", serversPath, {
      server: { ...data.template, name: "huge", flavorRef: flavor.id },
    });
    await page.getByRole("button", { name: /^Tasks.*1 failed/ }).waitFor();
    await page.reload();
    await page.getByRole("button", { name: /^Tasks.*1 failed/ }).click();
    const tasks = page.getByRole("region", { name: "Tasks" }).getByRole("listitem");
    assert.match(
      await tasks.filter({ hasText: "Create huge" }).textContent(),
      /failed.*No valid host was found/,
    );
    assert.match(
      await tasks.filter({ hasText: `Create ${hostileName}` }).textContent(),
      /done.*by shop-member/,
    );
    assert.equal(await tasks.filter({ hasText: "foreign" }).count(), 0);
    await checkScreen(page, "tasks");
    await page.reload();
    await page.getByRole("button", { name: "Tasks", exact: true }).waitFor();
  });

  await it("errors have names and plain quotas, and stay until they are dismissed", async (t) => {
    const page = await login(t, browser, cluster.url, data.member);
    await navigate(page, "Servers");
    const refuse = async (message) => {
      await page.route(
        `**${serversPath}/*/action`,
        (route) => route.fulfill({ status: 409, json: { message } }),
        { times: 1 },
      );
      await choose(page, "Actions for web-1", "Reboot");
      await page.getByRole("dialog").locator("[type=submit]").click();
    };
    await refuse(`Instance ${data.servers[2].id} on ${data.external.id} is not ${foreign.id}.`);
    await page.getByText(`Server “${hostileName}” on “public” is not ${foreign.id}.`).waitFor();
    await page.keyboard.press("Escape");

    const server = { ...data.template, name: "many", flavorRef: data.flavors.large.id, min_count: 2 };
    // The cluster itself refuses the request that takes the reboot's place.
    const create = (route) => route.continue({ url: cluster.url + serversPath, postData: { server } });
    await page.route(`**${serversPath}/*/action`, create, { times: 1 });
    await choose(page, "Actions for web-1", "Reboot");
    await page.getByRole("dialog").locator("[type=submit]").click();
    await page
      .getByText(
        /^This needs 16 vCPUs and 64 GiB of memory, but the project's quota has \d+ vCPUs and \d.* left/,
      )
      .waitFor();
    await page.getByRole("link", { name: "See the quotas" }).waitFor();
    await checkScreen(page, "quota-error", { expectError: true });
    await page.keyboard.press("Escape");

    await page.route(
      `**${serversPath}/*`,
      (route) => route.fulfill({ status: 409, json: { message: "Refused." } }),
      { times: 1 },
    );
    await page.getByRole("button", { name: "Actions for web-1" }).click();
    await page.getByText("Refused.").waitFor();
    await page.waitForTimeout(1100);
    await navigate(page, "Flavors");
    await page.getByRole("heading", { name: "Flavors" }).waitFor();
    await page.locator(".toast.bad").getByRole("button", { name: "Dismiss" }).click();
    await page.getByText("Refused.").waitFor({ state: "detached" });
  });

  await it("a host's graphs show their totals", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await page.goto("/ui/hosts/node1");
    for (const name of ["Memory", "Disk space"]) {
      await page
        .getByRole("figure", { name })
        .getByText(/of [\d.]+ [GT]iB/)
        .waitFor();
    }
    await checkScreen(page, "host-totals");
  });
});
