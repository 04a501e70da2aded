// Changes that get no answer or are cancelled, and text that must survive forms and commands.

import assert from "node:assert/strict";
import { checkScreen, choose, createServer, login, submitDialog, suite } from "./support/index.js";
import { act, click, findByName, refused } from "./support/resources.js";
import {
  addBackupTarget,
  awaitStatus,
  findServers,
  liftQuota,
  openAdvanced,
  serversPath,
  showServer,
} from "./support/servers.js";

const networks = "/network/v2.0/networks";

suite("interrupted changes and unusual text", { size: 1 }, async (it, { cluster, browser, data }) => {
  const api = data.memberApi;
  const create = (name, more) => createServer(api, { name, ...data.template, ...more });
  const open = async (t, address) => {
    const page = await login(t, browser, cluster.url, data.member);
    await page.goto(`/ui${address}`);
    return page;
  };
  const networksNamed = async (name) => (await api("GET", `${networks}?name=${name}`)).networks;
  await liftQuota(cluster.api, data.project);

  /** Lets the next POST to a path take effect, and drops its response. */
  const loseAnswer = async (page, path) => {
    let lost = false;
    await page.route(`**${path}`, async (route) => {
      const request = route.request();
      if (lost || request.method() !== "POST") return route.fallback();
      lost = true;
      await api("POST", path, request.postDataJSON(), {
        "Idempotency-Key": request.headers()["idempotency-key"],
      });
      await route.abort();
    });
  };

  await it("a form whose answer was lost creates one object when it is submitted again", async (t) => {
    const page = await open(t, "/networks");
    await loseAnswer(page, networks);
    await click(page, "Create network");
    await page.getByLabel("Name").fill("once");
    await page.getByLabel("Address range").fill("10.7.0.0/24");
    await refused(page, "it takes effect only once");
    await submitDialog(page);
    assert.deepEqual(
      (await networksNamed("once")).map((n) => n.subnets.length),
      [1],
    );
  });

  await it("a first server whose answer was lost is created once, although the form sees its schedule", async (t) => {
    await addBackupTarget(cluster);
    const page = await open(t, "/servers/new");
    await loseAnswer(page, "/cluster/v1/first-server");
    await page.getByLabel("Name", { exact: true }).fill("pioneer");
    await page.getByLabel("Nightly backups").check();
    await click(page, "Create server");
    await page.getByText("it takes effect only once").waitFor();
    await page.getByText("It joins the schedule nightly-backup.").waitFor();
    await click(page, "Create server");
    await page.getByRole("heading", { name: "pioneer" }).waitFor();
    assert.equal((await findServers(api, "pioneer")).length, 1);
  });

  await it("a form of several steps says whether it left an incomplete object", async (t) => {
    const flavors = "/compute/v2.1/flavors";
    const halves = async () => (await cluster.api("GET", flavors)).flavors.filter((f) => f.name === "half");
    const page = await login(t, browser, cluster.url, data.admin);
    await page.goto("/ui/flavors");
    const drop = (method) => (route) =>
      route.request().method() === method ? route.abort() : route.fallback();
    await page.route(`**${flavors}/*/os-extra_specs`, drop("POST"));
    await click(page, "Create flavor");
    await page.getByLabel("Name").fill("half");
    await page.getByLabel("Extra specs").fill("note=half");
    await refused(page, /is unreachable\. The flavor was not created\.$/);
    assert.deepEqual(await halves(), []);

    await page.route(`**${flavors}/*`, drop("DELETE"));
    await refused(page, "The flavor was created but may be incomplete.");
    assert.doesNotMatch(await page.getByRole("dialog").textContent(), /only once/);
    assert.equal((await halves()).length, 1);
  });

  await it("a stop whose answer was lost does not swallow a later stop", async (t) => {
    const { id } = await create("twice");
    const page = await open(t, "/servers?name=twice");
    const bulk = async (verb) => {
      await page.getByLabel("Select twice").check();
      await click(page, verb);
      await click(page, `${verb} 1 server`);
    };
    await loseAnswer(page, `${serversPath}/${id}/action`);
    await bulk("Stop");
    await page.getByText("The change may have been made.").waitFor();
    await click(page, "Close");
    await awaitStatus(api, id, "SHUTOFF");
    await bulk("Start");
    await page.getByRole("dialog").waitFor({ state: "detached" });
    await awaitStatus(api, id, "ACTIVE");
    await bulk("Stop");
    await awaitStatus(api, id, "SHUTOFF");
  });

  await it("closing the dialog of a bulk deletion stops it, and says what was done", async (t) => {
    await Promise.all([1, 2, 3, 4, 5, 6, 7].map((n) => create(`queue-${n}`)));
    const page = await open(t, "/servers?name=queue");
    const deleted = [];
    let release;
    const released = new Promise((resolve) => (release = resolve));
    await page.route(`**${serversPath}/*`, async (route) => {
      if (route.request().method() === "DELETE") {
        deleted.push(route.request().url().split("/").at(-1));
        await released;
      }
      await route.fallback();
    });
    await page.getByLabel("Select all").check();
    await click(page, "Delete");
    await click(page, "Delete 7 servers");
    await page.keyboard.press("Escape");
    await page.getByRole("dialog").waitFor({ state: "detached" });
    release();
    const message = await page.getByText("Cancelled for 3 of 7 servers.").textContent();
    await page.getByText("3 selected").waitFor();
    await checkScreen(page, "servers-bulk-cancelled");
    const left = (await findServers(api, "queue")).map((server) => server.name);
    assert.equal(deleted.length, 4);
    assert.equal(new Set([...left, ...message.match(/queue-\d/g)]).size, 7);
  });

  await it("control characters do not reach a copied command", async (t) => {
    const keys = "\x03echo injected\n";
    const page = await open(t, "/servers");
    const copy = async () => {
      await click(page, "Copy");
      await page.getByRole("button", { name: "Copied" }).waitFor();
      return page.evaluate(() => navigator.clipboard.readText());
    };
    for (const kind of ["image", "volume"]) {
      await page.goto(`/ui/servers/new?${kind}=${encodeURIComponent(keys)}`);
      assert.ok((await copy()).includes(`--${kind} ${kind.toUpperCase()} `));
      const images = page.getByRole("group", { name: "Image", exact: true });
      if (kind === "image") assert.equal(await images.getByRole("radio", { checked: true }).count(), 0);
      else assert.equal(await page.getByRole("combobox", { name: /^volume$/i }).inputValue(), "");
    }
    await page.getByLabel("Name").fill("a\x1b[201~b");
    await openAdvanced(page);
    await page.getByLabel("User data").fill(keys);
    const command = await copy();
    assert.doesNotMatch(command, /(?!\n)\p{Cc}/u);
    assert.ok(command.startsWith(`echo ${btoa(keys)} | base64 -d | `) && command.endsWith(" NAME"), command);
  });

  await it("editing keeps the line breaks of other values", async (t) => {
    const text = "first\r\nsecond\n";
    const { id } = await create("lines", { metadata: { note: text } });
    const page = await open(t, `/servers/${id}`);
    await act(page, "note", "Edit");
    assert.equal((await showServer(api, id)).metadata.note, text);
    await act(page, "note", "Edit", { Value: "a\nb" });
    assert.equal((await showServer(api, id)).metadata.note, "a\nb");
    await choose(page, "Actions", "Rename");
    await submitDialog(page, { Name: "renamed" });
    await page.getByRole("heading", { name: "renamed" }).waitFor();

    await api("POST", networks, { network: { name: "lines", description: text } });
    await api("POST", "/image/v2/images", { name: "lines", description: text });
    for (const [area, path] of [
      ["networks", networks],
      ["images", "/image/v2/images"],
    ]) {
      await page.goto(`/ui/${area}`);
      await act(page, "lines", "Edit", { Name: "renamed" });
      assert.equal((await findByName(api, path, "renamed")).description, text);
    }
  });
});
