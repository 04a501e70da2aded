// The pages of servers, images and volumes say what is so, in people's words, and offer only what can work.

import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import {
  checkScreen,
  choose,
  connect,
  createServer,
  eventually,
  login,
  navigate,
  submitDialog,
  suite,
} from "./support/index.js";
import { click, file, refused, row } from "./support/resources.js";
import {
  addIso,
  awaitSaved,
  awaitStatus,
  findServers,
  isoData,
  liftQuota,
  serversPath,
} from "./support/servers.js";
import { findJargon } from "./support/words.js";

suite("plain pages", { size: 2 }, async (it, { cluster, browser, data }) => {
  const api = data.memberApi;
  const create = (name, more) => createServer(api, { name, ...data.template, ...more });
  const send = (server, body) => api("POST", `${serversPath}/${server.id}/action`, body);
  const open = async (t, route, who = data.member) => {
    const page = await login(t, browser, cluster.url, who);
    await page.goto(`/ui${route}`);
    return {
      page,
      dialog: page.getByRole("dialog"),
      field: (label) => page.getByLabel(label, { exact: true }),
    };
  };
  const disabledItem = async (page, menu, name, reason) => {
    await click(page, menu);
    await page.getByRole("menuitem", { name, exact: true, disabled: true }).getByText(reason).waitFor();
  };
  const inView = (locator) =>
    eventually("it to be in view, and not covered", () =>
      locator.evaluate((e) => {
        const { x, y, width, height } = e.getBoundingClientRect();
        return e.contains(document.elementFromPoint(x + width / 2, y + height / 2));
      }),
    );
  const snapshot = async (server) => {
    await api("POST", "/cluster/v1/server-snapshots", {
      server_snapshot: { server: server.id, name: "before" },
    });
    return awaitSaved(api, "server-snapshots", server.id);
  };
  const setRecycleBin = (time) => cluster.nodes[0].command("cluster", "settings", "--recycle-bin", time);
  const tiny = { name: "tiny", vcpus: 1, ram: 512, disk: 1 };
  const { flavor } = await cluster.api("POST", "/compute/v2.1/flavors", { flavor: tiny });

  await it("the check of words knows the API's language from people's", () => {
    const jargon = [
      "Volume 3fa2b1c4",
      "in vm_state resized",
      "21474836480 bytes",
      "Use as (--as).",
      "after 10m0s",
    ];
    for (const text of jargon) assert.equal(findJargon([text]).length, 1, text);
    assert.deepEqual(
      findJargon(["web-1 has 20 GiB", "fd00:12ab::1", "20270106", "/srv/my_pool", "10 min"]),
      [],
    );
  });

  await it("a clone counts towards the quota, with the size of its snapshot", async (t) => {
    const server = await create("grown", { flavorRef: flavor.id });
    const { id } = await snapshot(server);
    await send(server, { resize: { flavorRef: data.flavors.small.id } });
    await awaitStatus(api, server.id, "VERIFY_RESIZE");
    const { page, field } = await open(t, `/servers/${server.id}/snapshots`);
    await page.getByRole("button", { name: "Roll back", disabled: true }).click({ force: true });
    await page.getByRole("status").getByText("Confirm or revert the server's resize first.").waitFor();
    await checkScreen(page, "rollback-disabled");
    await send(server, { confirmResize: null });
    await page.getByRole("button", { name: "Roll back", disabled: false }).click();
    await page.getByText("It keeps its present size, and does not return to the 1 vCPU").waitFor();
    await checkScreen(page, "rollback-keeps-size");

    await page.goto("/ui/servers/new");
    await field("Clone").check();
    await field("Server to clone").selectOption(server.id);
    await page.getByText(/^2 GiB needed/).waitFor();
    await field("Its state").selectOption(id);
    await page.getByText(/^512 MiB needed/).waitFor();
    await page.getByText("the size (1 vCPU, 512 MiB memory) and networks that the server had then").waitFor();
  });
  await liftQuota(cluster.api, data.project);

  await it("the uploaded ISO is selected, and its deletion names the drive that has it", async (t) => {
    await addIso(api, "an-older-one");
    const { page, dialog, field } = await open(t, "/servers/new");
    await field("Name").fill("installed");
    await field("ISO installer").check();
    let release;
    const held = new Promise((resolve) => (release = resolve));
    await page.route("**/file", (route) => held.then(() => route.continue()));
    await click(page, "Upload ISO");
    await field("File").setInputFiles(file("newer.iso", isoData("newer")));
    await submitDialog(page);
    await inView(page.getByText("Your upload is not ready"));
    assert.ok(await page.locator("[type=submit]").isDisabled());
    release();
    await click(page, "Create server");
    await page.getByRole("heading", { name: "installed" }).waitFor();
    const server = await awaitStatus(api, page.url().split("/").at(-1), "ACTIVE");
    assert.equal((await api("GET", `/image/v2/images/${server.image.id}`)).name, "newer");
    await page.getByText("Boots fromIts local disk").waitFor();

    await navigate(page, "Images");
    await choose(page, "Actions for newer", "Delete");
    await dialog.getByRole("listitem").nth(1).waitFor();
    // One list has the servers that use it, and one those that have it in a drive.
    assert.deepEqual(await dialog.getByRole("listitem").allTextContents(), ["installed", "installed"]);
    await checkScreen(page, "delete-iso");
    await submitDialog(page);
    for (const tab of ["", "/hardware"]) {
      await page.goto(`/ui/servers/${server.id}${tab}`);
      await page.getByText("An image that was deleted").waitFor();
      await checkScreen(page, `deleted-iso${tab}`);
    }
  });

  await it("a flavor that is too small cannot be chosen", async (t) => {
    const { id } = await addIso(api, "big", { min_disk: 30 });
    const { page, field } = await open(t, "/servers/new");
    await field("tiny").check();
    await field("ISO installer").check();
    await field("ISO image").selectOption(id);
    await inView(page.getByText("The image big needs a disk of 30 GiB."));
    assert.ok((await field("tiny").isDisabled()) && (await page.locator("[type=submit]").isDisabled()));
    await checkScreen(page, "flavor-too-small");
    await field("large").check();
    assert.ok(await page.locator("[type=submit]").isEnabled());
    await page.goto(`/ui/servers/${data.servers[0].id}`);
    await choose(page, "Actions", "Rebuild");
    await page
      .locator("option:disabled", { hasText: "big (needs a disk of 30 GiB)" })
      .waitFor({ state: "attached" });
  });

  await it("when the floating IPs run out, no server is created, and the refusal is in view", async (t) => {
    const [{ id }] = (await cluster.api("GET", "/network/v2.0/subnets?name=public")).subnets;
    const subnet = `/network/v2.0/subnets/${id}`;
    const pool = (end) =>
      cluster.api("PUT", subnet, { subnet: { allocation_pools: [{ start: "203.0.113.2", end }] } });
    await pool("203.0.113.4");
    t.after(() => pool("203.0.113.254"));
    const { page, field } = await open(t, "/servers/new");
    await page.setViewportSize({ width: 1280, height: 600 });
    await field("Name").fill("  ");
    await click(page, "Create server");
    await inView(page.getByRole("alert").getByText("Fill in the field “Name”."));
    await field("Name").fill("crowd");
    await field("Count").fill("3");
    await field("Floating IP").check();
    await inView(page.getByText(/need 3 floating IPs, but the network “public” has addresses for only [12]/));
    assert.ok(await page.getByRole("button", { name: "Create 3 servers" }).isDisabled());
    assert.deepEqual(await findServers(api, "crowd"), []);
    await checkScreen(page, "create-refusal", { expectError: true });
  });

  await it("Create server on a template's image selects the template", async (t) => {
    await send(data.servers[1], { createTemplate: { name: "golden" } });
    const { id } = await awaitSaved(api, "templates", "");
    const { page, field } = await open(t, `/images/${id}`);
    await page.getByRole("link", { name: "Create server" }).click();
    assert.equal(await field("Saved template").inputValue(), id);
  });

  await it("volumes keep their names, and what would be refused is disabled", async (t) => {
    const disk = { destination_type: "volume", volume_size: 1 };
    const block_device_mapping_v2 = [
      { ...disk, source_type: "image", uuid: data.image.id, boot_index: 0 },
      { ...disk, source_type: "blank", boot_index: -1 },
    ];
    const server = await create("db", { imageRef: "", block_device_mapping_v2 });
    const { page } = await open(t, `/servers/${server.id}/hardware`);
    await disabledItem(page, "Actions for db-disk-1", "Detach", "Its server boots from it.");
    await checkScreen(page, "boot-volume-menu");
    await page.keyboard.press("Escape");
    await navigate(page, "Volumes");
    await disabledItem(page, "Actions for db-disk-2", "Move", "only one storage pool");
    await page.getByRole("menuitem", { name: "Detach", disabled: false }).waitFor();

    await setRecycleBin("24h");
    await api("DELETE", `${serversPath}/${server.id}`);
    await page.reload();
    await row(page, "db-disk-1").getByText("db (in the recycle bin)").waitFor();
    await checkScreen(page, "volume-of-deleted-server");
    await send(server, { forceDelete: null });
    await row(page, "db-disk-1").getByText("available").waitFor();
  });

  await it("a stopped server's way into the recycle bin ends, and a project without one is told so", async (t) => {
    await setRecycleBin("24h");
    const server = await create("asleep");
    await send(server, { "os-stop": null });
    await awaitStatus(api, server.id, "SHUTOFF");
    const { page } = await open(t, `/servers/${server.id}`);
    await choose(page, "Actions", "Delete");
    await page.getByText("can be restored for 24 hours").waitFor();
    await checkScreen(page, "delete-stopped");
    await submitDialog(page);
    await navigate(page, "Recycle bin");
    await click(row(page, "asleep"), "Restore");
    await awaitStatus(api, server.id, "SHUTOFF");
    await page.getByRole("button", { name: "Tasks" }).click();
    await page.getByRole("listitem").filter({ hasText: "Delete asleep" }).getByText("done").waitFor();

    await cluster.api("PATCH", `/identity/v3/projects/${data.project.id}`, {
      project: { "kilonova:recycle_bin": "false" },
    });
    await page.reload();
    await page.getByText("This project does not use the recycle bin").waitFor();
  });

  await it("a volume in an added pool has a host, and a drained pool is not offered", async (t) => {
    const dir = fs.mkdtempSync(path.join(path.dirname(cluster.nodes[0].dir), "pool-"));
    const node = cluster.nodes[0];
    await node.command("pool", "add", "fast", "--dir", dir, "--node", node.name);
    const { volume } = await eventually("the pool", () =>
      api("POST", "/volume/v3/volumes", { volume: { name: "quick", size: 1, volume_type: "fast" } }),
    );
    const admin = await connect(cluster, data.admin);
    const { id } = await createServer(admin, { name: "near", ...data.template, host: node.name });
    await api("POST", `${serversPath}/${id}/os-volume_attachments`, {
      volumeAttachment: { volumeId: volume.id },
    });
    const { page, dialog } = await open(t, "/storage/volumes", data.admin);
    await row(page, "quick").getByText(node.name).waitFor();
    await cluster.api("POST", "/cluster/v1/storage-pools/fast/drain", { to: "local" });
    const closed = (text) =>
      dialog.locator("option:disabled", { hasText: text }).waitFor({ state: "attached" });
    await page.goto(`/ui/servers/${data.servers[0].id}`);
    await choose(page, "Actions", "Move disks");
    await closed("fast");
    await page.goto("/ui/volumes");
    await click(page, "Create volume");
    await closed("fast (its pool is drained)");
  });

  await it("the search counts its results, and a phone has Help", async (t) => {
    for (let i = 1; i <= 14; i++) await api("POST", "/image/v2/images", { name: `many-${i}` });
    const { page, dialog } = await open(t, "/volumes");
    await page.getByRole("button", { name: "Search" }).click();
    await dialog.getByRole("combobox").fill("many-");
    await dialog.getByText("the best 12 of 14 results").waitFor();
    await checkScreen(page, "search-more");
    await click(dialog, "Show more");
    await dialog.getByText("many-14").waitFor();
    await click(dialog, "Close");
    await page.setViewportSize({ width: 375, height: 760 });
    await click(page, "Menu");
    assert.match(await page.getByRole("link", { name: "Help" }).getAttribute("href"), /volumes\.md$/);
    await checkScreen(page, "phone-help");
  });

  await it("a name that is taken is refused in plain words, and events are sentences", async (t) => {
    const { page, dialog } = await open(t, "/projects", data.admin);
    await click(page, "Create a project");
    await dialog.getByLabel("Name").fill("shop");
    await refused(page, "Another project has this name.");
    const routes = [{ destination: "10.7.0.0/16", nexthop: "10.1.0.9" }];
    await api("PUT", `/network/v2.0/routers/${data.router.id}/add_extraroutes`, { router: { routes } });
    await page.goto("/ui/events");
    await page.getByText("shop-member asked to add routes to router edge.").waitFor();
  });

  await it("a user who was renamed logs in again with the password", async (t) => {
    const { page, dialog } = await open(t, "/images", data.reader);
    const [user] = (await cluster.api("GET", `/identity/v3/users?name=${data.reader.name}`)).users;
    await cluster.api("PATCH", `/identity/v3/users/${user.id}`, {
      user: { name: "renamed", password: "a new password" },
    });
    await dialog.getByText("Your login has ended").waitFor();
    await submitDialog(page, { Password: "a new password" });
    await page.getByRole("button", { name: "renamed" }).waitFor();
  });
});
