import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import path from "node:path";
import { promisify } from "node:util";
import {
  checkScreen,
  choose,
  connect,
  eventually,
  hostileName,
  login,
  navigate,
  submitDialog,
  suite,
} from "./support/index.js";
import { startMailServer } from "./support/mail.js";
import { certificateAndKey } from "./support/resources.js";

/** Presses Tab until the element has the focus. */
async function tabTo(page, element) {
  await element.waitFor();
  for (let presses = 0; presses < 60; presses++) {
    if (await element.evaluate((e) => e === document.activeElement)) return;
    await page.keyboard.press("Tab");
  }
  assert.fail(`the keyboard does not reach ${element}`);
}

const receiverAddress = `${process.env.KILONOVA_LOOPBACK}.9`;
const flags = ["--import-from", `${receiverAddress}/32`];

suite("administration", { size: 1, flags }, async (it, { cluster, browser, data }) => {
  const { api } = cluster;
  const settings = async () => (await api("GET", "/cluster/v1/settings")).settings;
  const find = async (kind, name) =>
    (await api("GET", `/identity/v3/${kind}?name=${encodeURIComponent(name)}`))[kind][0];
  const click = (page, name) => page.getByRole("button", { name, exact: true }).click();
  const refusal = async (page) => {
    await page.getByRole("dialog").locator("[type=submit]").click();
    return page.getByRole("dialog").getByRole("alert").textContent();
  };
  const password = (text) => ({ "New password": text, "Repeat the password": text });

  /** Lists the servers with the command line, which reads the given clouds.yaml. */
  const listServers = async (yaml, env = {}) => {
    const { dir } = cluster.nodes[0];
    const file = path.join(path.dirname(dir), "copied-clouds.yaml");
    fs.writeFileSync(file, yaml.replace("# cacert: /path/to", `cacert: ${dir}`));
    const options = { env: { ...env, OS_CLIENT_CONFIG_FILE: file, OS_CLOUD: "kilonova" } };
    return (await promisify(execFile)(process.env.KILONOVA_BIN, ["server", "list"], options)).stdout;
  };

  await it("the cluster's settings are changed, and a wrong value is refused", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await navigate(page, "Settings");
    await page.getByRole("heading", { name: "Leases" }).waitFor();
    await checkScreen(page, "settings");
    await click(page, "Edit Leases");
    await page.getByLabel("Stop after").fill("1s");
    assert.match(await refusal(page), /at least 3s/);
    await checkScreen(page, "settings-leases", { expectError: true });
    await page.getByLabel("Stop after").fill("20s");
    await page.keyboard.press("Enter");
    await page.getByText("28.25 s").waitFor();
    await click(page, "Edit Placement");
    await submitDialog(page, { Pack: true, "Failovers at once": 7 });
    await click(page, "Edit Network defaults");
    await submitDialog(page, { Flat: true });
    const { lease_stop, placement, restarts, network_defaults } = await settings();
    assert.deepEqual([lease_stop, placement, restarts, network_defaults], ["20s", "pack", 7, "flat"]);
    await click(page, "Edit Replica builds");
    await checkScreen(page, "settings-replica-builds");
    await submitDialog(page, { "Builds at once": 3, "Speed limit (MiB/s)": 0 });
    const { replica_builds, replica_build_mibps } = await settings();
    assert.deepEqual([replica_builds, replica_build_mibps], [3, 0]);
    await click(page, "Edit Custom sizes");
    await submitDialog(page, { "Allow them for members": true, "Largest root disk (GiB)": 500 });
    const { custom_sizes, custom_max_disk_gib } = await settings();
    assert.deepEqual([custom_sizes, custom_max_disk_gib], [true, 500]);
    await click(page, "Edit Volume keys");
    await submitDialog(page, { Allow: true });
    assert.equal((await settings()).plain_volume_keys, "allow");
    for (const [label, value] of [
      ["Off", "off"],
      ["On", "on"],
    ]) {
      await click(page, "Edit Network encryption");
      await submitDialog(page, { [label]: true });
      assert.equal((await settings()).tunnel_encryption, value);
      await page.getByRole("definition").getByText(label, { exact: true }).last().waitFor();
    }
  });

  await it("a host's own address is refused as the API address", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await navigate(page, "Settings");
    await click(page, "Edit API address");
    await page.getByLabel("Address", { exact: true }).fill(cluster.nodes[0].address);
    assert.match(await refusal(page), /node1/);
    assert.equal((await settings()).api_address, "");
  });

  await it("the configuration is exported as a file", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await navigate(page, "Settings");
    const [download] = await Promise.all([page.waitForEvent("download"), click(page, "Export as a file")]);
    assert.equal(download.suggestedFilename(), "cluster.yaml");
    const text = fs.readFileSync(await download.path(), "utf8");
    assert.match(text, /^projects:\n {2}\S/m);
    assert.equal(text, (await api("GET", "/cluster/v1/file")).file);
  });

  await it("keys are rotated", async (t) => {
    const rotation = async (which) =>
      (await api("GET", "/cluster/v1/keys")).keys.find((k) => k.keys === which);
    const page = await login(t, browser, cluster.url, data.admin);
    await navigate(page, "Settings");
    await page.getByRole("link", { name: "Key rotation" }).click();
    await click(page, "Rotate the gossip key");
    await submitDialog(page);
    await eventually("the new gossip key", async () => (await rotation("gossip")).step === "done");
    await click(page, "Rotate the CA");
    await checkScreen(page, "settings-rotate-ca");
    await submitDialog(page, { "Keep the old CA for": "50h" });
    await page.getByText("in 2 days").waitFor();
    assert.ok((await rotation("authority")).keep_until);
    await checkScreen(page, "settings-keys");
  });

  await it("a webhook is added, receives events and is deleted", async (t) => {
    const webhooks = async () => (await api("GET", "/cluster/v1/webhooks")).webhooks;
    const received = [];
    const receiver = http.createServer((request, response) => {
      received.push(request);
      response.end();
    });
    await once(receiver.listen(0, receiverAddress), "listening");
    t.after(() => {
      receiver.close();
      receiver.closeAllConnections();
    });
    const site = `http://${receiverAddress}:${receiver.address().port}`;

    const page = await login(t, browser, cluster.url, data.admin);
    await navigate(page, "Settings");
    await page.getByRole("link", { name: "Webhooks" }).click();
    await click(page, "Add a webhook");
    await checkScreen(page, "settings-add-webhook");
    const fields = { Name: hostileName, URL: `${site}/private`, Secret: "a secret" };
    await submitDialog(page, { ...fields, Actions: "node., network.create" });
    const [made] = await webhooks();
    assert.deepEqual([made.name, made.actions], [hostileName, ["node.", "network.create"]]);
    await data.memberApi("POST", "/network/v2.0/networks", { network: { name: "announced" } });
    const delivery = await eventually("a delivery", () => received[0]);
    assert.equal(delivery.url, "/private");
    assert.ok(delivery.headers["x-kilonova-signature"]);
    await page.getByRole("cell", { name: site, exact: true }).waitFor();
    await checkScreen(page, "settings-webhooks");
    await choose(page, `Actions for ${hostileName}`, "Delete");
    await submitDialog(page);
    assert.deepEqual(await webhooks(), []);
  });

  await it("a mail destination shows the result of its first mail", async (t) => {
    const pair = certificateAndKey(`IP:${receiverAddress}`);
    const server = await startMailServer(t, receiverAddress, pair);
    const page = await login(t, browser, cluster.url, data.admin);
    await navigate(page, "Settings");
    await page.getByRole("link", { name: "Mail", exact: true }).click();
    await click(page, "Add a destination");
    await checkScreen(page, "settings-add-mail");
    const fields = {
      Name: hostileName,
      Recipients: "ops@example.com, boss@example.com",
      "Mail server": server.address,
      User: "alerts@example.com",
      Password: "open sesame",
      "CA certificates": pair.certificate,
    };
    await submitDialog(page, fields);
    await page.getByText("The mail server has accepted a first mail.").waitFor();
    assert.deepEqual(server.recipients, ["ops@example.com", "boss@example.com"]);
    assert.deepEqual(server.logins, [["alerts@example.com", "open sesame"]]);
    await page.keyboard.press("Escape");

    await click(page, "Add a destination");
    await submitDialog(page, {
      ...fields,
      Name: "typo",
      Recipients: "unknown@example.com",
      Actions: "node.",
    });
    await page
      .getByRole("dialog")
      .getByText(/The first mail had an error: .*no such user/)
      .waitFor();
    await checkScreen(page, "settings-first-mail", { expectError: true });
    await page.keyboard.press("Escape");
    await page.getByRole("cell", { name: "Default alerts" }).waitFor();
    await checkScreen(page, "settings-mail");

    await page.getByRole("link", { name: "Webhooks" }).click();
    await page.getByText("There are no webhooks.").waitFor();
    await page.getByRole("link", { name: "Mail", exact: true }).click();
    for (const name of [hostileName, "typo"]) {
      await choose(page, `Actions for ${name}`, "Delete");
      await submitDialog(page);
    }
    await page.getByText("Nobody gets alerts by mail.").waitFor();
  });

  await it("a project gets members and quotas, and is disabled and deleted", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await navigate(page, "Projects");
    await click(page, "Create a project");
    await submitDialog(page, { Name: hostileName, Description: hostileName });
    await page.getByRole("heading", { name: hostileName }).waitFor();
    const { id } = await find("projects", hostileName);
    const roles = async () => {
      const found = await api("GET", `/identity/v3/role_assignments?scope.project.id=${id}&include_names`);
      return found.role_assignments.map((a) => `${a.user.name} ${a.role.name}`);
    };
    await click(page, "Add a member");
    await checkScreen(page, "project-add-member");
    await submitDialog(page, { User: { label: "shop-reader" } });
    assert.deepEqual(await roles(), ["shop-reader member"]);
    await choose(page, "Actions for shop-reader", "Change roles");
    await submitDialog(page, { member: false, reader: true });
    assert.deepEqual(await roles(), ["shop-reader reader"]);

    await click(page, "Edit compute quotas");
    await checkScreen(page, "project-quotas");
    await submitDialog(page, { Servers: "", vCPUs: 12, "Memory (MiB)": 4096 });
    await click(page, "Edit volume quotas");
    await submitDialog(page, { "Storage (GiB)": 55 });
    await click(page, "Edit network quotas");
    await submitDialog(page, { "Floating IPs": 3 });
    const { instances, cores, ram } = (await api("GET", `/compute/v2.1/os-quota-sets/${id}`)).quota_set;
    assert.deepEqual([instances, cores, ram], [-1, 12, 4096]);
    assert.equal((await api("GET", `/volume/v3/os-quota-sets/${id}`)).quota_set.gigabytes, 55);
    assert.equal((await api("GET", `/network/v2.0/quotas/${id}`)).quota.floatingip, 3);
    await page.getByText("0 B of 55 GiB").waitFor();
    await checkScreen(page, "project");

    await choose(page, "Actions for shop-reader", "Remove");
    await submitDialog(page);
    assert.deepEqual(await roles(), []);
    await choose(page, "Actions", "Disable");
    await submitDialog(page);
    await navigate(page, "Projects");
    await page.getByText("disabled", { exact: true }).waitFor();
    await checkScreen(page, "projects");
    await choose(page, `Actions for ${hostileName}`, "Edit");
    await submitDialog(page, { Name: "retired" });
    assert.equal((await find("projects", "retired")).enabled, false);
    await choose(page, "Actions for retired", "Delete");
    await submitDialog(page);
    assert.equal(await find("projects", "retired"), undefined);
  });

  await it("a user is created, edited, given a password, disabled and deleted", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    const logIn = (text) =>
      api("POST", "/identity/v3/auth/tokens", {
        auth: {
          identity: {
            methods: ["password"],
            password: { user: { name: "dana", password: text, domain: { name: "Default" } } },
          },
        },
      });
    await navigate(page, "Users");
    await click(page, "Create a user");
    await checkScreen(page, "user-create");
    await submitDialog(page, {
      Name: hostileName,
      Email: "d@example.com",
      Description: hostileName,
      ...password("first one"),
    });
    await page.getByText("d@example.com").waitFor();
    await page.getByRole("row", { name: "shop-member" }).getByRole("link", { name: "shop" }).waitFor();
    await checkScreen(page, "users");
    await choose(page, `Actions for ${hostileName}`, "Edit");
    await submitDialog(page, { Name: "dana", Email: "" });
    assert.ok(!(await find("users", "dana")).email);
    await logIn("first one");
    await choose(page, "Actions for dana", "Set password");
    await submitDialog(page, password("second one"));
    await logIn("second one");
    await choose(page, "Actions for dana", "Disable");
    await submitDialog(page);
    await assert.rejects(logIn("second one"), /401/);
    await page.getByText("disabled", { exact: true }).waitFor();
    await choose(page, "Actions for dana", "Enable");
    await eventually("dana to be enabled", async () => (await find("users", "dana")).enabled);
    await choose(page, "Actions for dana", "Delete");
    await submitDialog(page);
    assert.equal(await find("users", "dana"), undefined);
  });

  await it("a project is created and renamed with the keyboard alone", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    const { keyboard } = page;
    const activate = async (role, name) => {
      await tabTo(page, page.getByRole(role, { name, exact: true }));
      await keyboard.press("Enter");
    };
    await activate("link", "Projects");
    await activate("button", "Create a project");
    await page.getByRole("dialog").waitFor();
    await keyboard.type("typed\n");
    await page.getByRole("heading", { name: "typed" }).waitFor();
    await activate("button", "Actions");
    await page.locator("[role=menuitem]:focus", { hasText: "Edit" }).waitFor();
    await keyboard.press("Enter");
    await page.getByRole("dialog").waitFor();
    await keyboard.press("End");
    await keyboard.type("-again\n");
    await page.getByRole("heading", { name: "typed-again" }).waitFor();
    await page.locator("button:focus", { hasText: "Actions" }).waitFor();
    assert.ok(await find("projects", "typed-again"));
  });

  await it("the account's clouds.yaml and application credentials work on the command line", async (t) => {
    const page = await login(t, browser, cluster.url, data.member);
    await choose(page, data.member.name, "Account");
    const withPassword = await page.getByRole("group", { name: "clouds.yaml" }).textContent();
    assert.match(await listServers(withPassword, { OS_PASSWORD: data.member.password }), /web-1/);
    await click(page, "Create a credential");
    await submitDialog(page, { Name: hostileName, "Read only": true });
    const withSecret = await page.getByRole("group", { name: "with the credential" }).textContent();
    assert.match(await listServers(withSecret), /web-1/);
    await checkScreen(page, "account-credential");
    await click(page, "Close");
    await page.getByRole("cell", { name: "reader", exact: true }).waitFor();
    await checkScreen(page, "account");
    await choose(page, `Actions for ${hostileName}`, "Delete");
    await submitDialog(page);
    await assert.rejects(listServers(withSecret));
  });

  await it("a reader changes the password and stays logged in", async (t) => {
    const page = await login(t, browser, cluster.url, data.reader);
    await choose(page, data.reader.name, "Account");
    await click(page, "Change password");
    for (const [label, text] of Object.entries({ "Current password": "wrong", ...password("a new one") })) {
      await page.getByLabel(label).fill(text);
    }
    assert.equal(await refusal(page), "The current password is wrong.");
    await checkScreen(page, "account-password", { expectError: true });
    await page.getByLabel("Current password").fill(data.reader.password);
    await page.keyboard.press("Enter");
    await page.getByText("Changed your password.").waitFor();
    await connect(cluster, { ...data.reader, password: "a new one" });
    await navigate(page, "Overview");
    await page.getByRole("link", { name: "web-1: running" }).waitFor();
    assert.equal(await page.getByRole("dialog").count(), 0);
  });
});
