import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import {
  checkScreen,
  choose,
  eventually,
  hostileName,
  login,
  navigate,
  submitDialog,
  suite,
} from "./support/index.js";
import { act, click, openRow, refused, row } from "./support/resources.js";
import { awaitStatus, findServers, openAdvanced, openTab } from "./support/servers.js";

suite("storage pools", { size: 1 }, async (it, { cluster, browser, data }) => {
  const { api } = cluster;
  const dir = path.join(path.dirname(cluster.nodes[0].dir), "fast");
  const open = async (t, user, area, name) => {
    const page = await login(t, browser, cluster.url, user);
    await navigate(page, area);
    await page.getByRole("heading", { name: area, level: 1 }).waitFor();
    if (name) await openRow(page, name);
    return page;
  };
  const typesOf = async (name) => {
    const { id } = await eventually(
      `server ${name}`,
      async () => (await findServers(data.memberApi, `^${name}$`))[0],
    );
    await awaitStatus(api, id, "ACTIVE");
    const { volumes } = await data.memberApi("GET", "/volume/v3/volumes/detail");
    return volumes.filter((v) => v.attachments[0]?.server_id === id).map((v) => v.volume_type);
  };
  // The pool is a real directory, so its disks must be small.
  const tiny = { name: "tiny", vcpus: 1, ram: 512, disk: 1 };
  const { flavor } = await api("POST", "/compute/v2.1/flavors", { flavor: tiny });

  await it("an administrator adds a pool", async (t) => {
    const page = await open(t, data.admin, "Storage");
    await click(page, "Add a pool");
    await page.getByRole("dialog").getByLabel("Name").fill("fast");
    await page.getByLabel("Path").fill(dir);
    await checkScreen(page, "pool-add");
    await refused(page, dir);
    fs.mkdirSync(dir);
    await submitDialog(page);
    await row(page, "fast").getByText("ready").waitFor();
    await checkScreen(page, "pools");
  });

  await it("a member creates a server in it, and a clone in another", async (t) => {
    const page = await open(t, data.member, "Servers");
    await page.getByRole("link", { name: "Create server" }).click();
    await page.getByRole("heading", { name: "Create server" }).waitFor();
    await page.getByLabel("Name", { exact: true }).fill("db");
    await page.getByRole("radio", { name: flavor.name, exact: true }).check();
    await openAdvanced(page);
    await page.getByLabel("Pool", { exact: true }).selectOption("fast");
    await page.getByText("--pool fast").waitFor();
    await click(page, "Create server");
    assert.deepEqual(await typesOf("db"), ["fast"]);
    await page.getByRole("main").getByText("running", { exact: true }).waitFor();
    await choose(page, "Actions", "Clone");
    await submitDialog(page, { Pool: "local" });
    assert.deepEqual(await typesOf("db-clone"), ["local"]);
  });

  await it("a move shows its progress, and can be cancelled", async (t) => {
    const page = await open(t, data.member, "Servers", "db-clone");
    await choose(page, "Actions", "Move disks");
    await checkScreen(page, "move-dialog");
    await submitDialog(page, { Pool: "fast", "Speed limit (MiB/s)": 1 });
    await page.getByText("from local to fast").waitFor();
    await openTab(page, "Hardware");
    await checkScreen(page, "move-progress");
    await click(page, "Cancel the move");
    await page.getByText("from local to fast").waitFor({ state: "detached" });
    assert.deepEqual(await typesOf("db-clone"), ["local"]);
    await click(page, "Move root disk");
    await submitDialog(page, { Pool: "fast" });
    await page.getByRole("table", { name: "Attached volumes" }).getByText("fast", { exact: true }).waitFor();
  });

  await it("a missing mount is a problem on the overview", async (t) => {
    fs.renameSync(dir, `${dir}-away`);
    try {
      const page = await open(t, data.admin, "Overview");
      await page
        .getByRole("list", { name: "Problems" })
        .getByText("disks", { exact: true })
        .first()
        .waitFor({ timeout: 180_000 });
      await checkScreen(page, "pool-problem");
    } finally {
      fs.renameSync(`${dir}-away`, dir);
    }
  });

  await it("a pool is removed only after its drain", async (t) => {
    const page = await open(t, data.admin, "Storage", "fast");
    await page.getByText("usable", { exact: true }).waitFor();
    const [db] = await findServers(data.memberApi, "^db$");
    await cluster.nodes[0].command("snapshot", "create", db.id, "kept");
    await choose(page, "Actions", "Remove");
    await refused(page, /holds/);
    await page.keyboard.press("Escape");
    await choose(page, "Actions", "Drain");
    await submitDialog(page, { Pool: "local" });
    await page.getByText("The pool is drained").waitFor();
    await checkScreen(page, "pool-drained");
    assert.deepEqual(await typesOf("db"), ["local"]);
    await click(page, "Delete the snapshots");
    await page.getByRole("dialog").getByText("kept of server db").waitFor();
    await checkScreen(page, "pool-delete-snapshots");
    await submitDialog(page);
    await page.getByText("Still in the pool").waitFor({ state: "detached" });
    await navigate(page, "Storage");
    await act(page, "fast", "Remove");
    await row(page, "fast").waitFor({ state: "detached" });
  });

  await it("a host that joins says which pool it lacks", async (t) => {
    const [first] = cluster.nodes;
    const dirs = ["bulk-1", "bulk-2"].map((name) => path.join(path.dirname(dir), name));
    for (const made of dirs) fs.mkdirSync(made);
    await first.command("pool", "add", "slow", "--dir", dirs[0]);
    await cluster.addNode();
    assert.match(await first.command("pool", "show", "slow"), /Missing on.* node2/i);
    const page = await open(t, data.admin, "Storage");
    await row(page, "slow").getByText("1 of 2 hosts").waitFor();
    await navigate(page, "Hosts");
    await openRow(page, "node2");
    await page.getByText("This host lacks the pool slow").waitFor();
    await checkScreen(page, "host-lacks-pool");
    await page.getByRole("link", { name: "Add it to the pool." }).click();
    await page.getByText("The pool is missing on node2").waitFor();
    await checkScreen(page, "pool-missing");
    await click(page, "Add a host");
    await submitDialog(page, { Path: dirs[1], Host: "node2" });
    await page.getByText("The pool is missing").waitFor({ state: "detached" });
  });

  await it("a host's empty disks are offered for a pool", async (t) => {
    const page = await open(t, data.admin, "Hosts", cluster.nodes[0].name);
    // A simulated host has no disks. e2e/machine formats real ones.
    const disk = {
      model: hostileName,
      serial: "S1",
      size_bytes: 2 ** 41,
      use: "empty",
      use_detail: "",
      pools: [],
      health: "ok",
      health_detail: "",
    };
    const disks = [
      {
        ...disk,
        device: "/dev/test-a",
        use: "system",
        health: "failing",
        health_detail: "it has no spare blocks",
      },
      { ...disk, device: "/dev/test-b" },
      { ...disk, device: "/dev/test-c" },
    ];
    await page.route("**/cluster/v1/nodes/*/disks*", (route) => route.fulfill({ json: { disks } }));
    await page.getByRole("link", { name: "Disks", exact: true }).click();
    await row(page, "/dev/test-a").getByText("it has no spare blocks").waitFor();
    await checkScreen(page, "host-disks");
    await choose(page, "Actions for /dev/test-b", "Use for a pool");
    await page.getByLabel("Pool name").fill("bulk");
    await page.getByLabel("Mirror with").selectOption({ index: 1 });
    await checkScreen(page, "host-disks-format");
    const sent = page.waitForRequest((r) => r.method() === "POST" && r.url().endsWith("/storage-pools"));
    await refused(page, /./);
    assert.deepEqual((await sent).postDataJSON().storage_pool.devices, ["/dev/test-b", "/dev/test-c"]);
  });
});
