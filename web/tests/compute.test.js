import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import {
  actionButtons,
  checkScreen,
  choose,
  hostileName,
  login,
  navigate,
  submitDialog,
  suite,
} from "./support/index.js";
import { act, click, file, findByName, publicKey, refused, row } from "./support/resources.js";

suite("flavors, keys and server groups", { size: 1 }, async (it, { cluster, browser, data }) => {
  const api = data.memberApi;
  const flavor = (name) => findByName(api, "/compute/v2.1/flavors/detail", name);

  await it("an administrator creates, changes and deletes a flavor", async (t) => {
    const page = await login(t, browser, cluster.url, data.admin);
    await navigate(page, "Flavors");
    await click(page, "Create flavor");
    await checkScreen(page, "flavor-create");
    await page.getByLabel("Name").fill("guarded");
    await page.getByLabel("Extra specs").fill("kilonova:ha=true\nnot a spec");
    await refused(page, "Line 2");
    await submitDialog(page, {
      vCPUs: 3,
      Description: hostileName,
      "Extra specs": `kilonova:ha=true\nnote=${hostileName}`,
      Private: true,
    });
    const created = await flavor("guarded");
    assert.deepEqual([created.vcpus, created["os-flavor-access:is_public"]], [3, false]);
    assert.deepEqual(created.extra_specs, { "kilonova:ha": "true", note: hostileName });
    await row(page, "kilonova:ha=true").waitFor();
    await checkScreen(page, "flavors");
    await act(page, "guarded", "Edit extra specs", {
      "Extra specs": "kilonova:ha=true\nkilonova:ha_priority=80",
    });
    assert.deepEqual((await flavor("guarded")).extra_specs, {
      "kilonova:ha": "true",
      "kilonova:ha_priority": "80",
    });
    await act(page, "guarded", "Delete");
    assert.equal(await flavor("guarded"), undefined);
  });

  await it("a member only looks at flavors", async (t) => {
    const page = await login(t, browser, cluster.url, data.member);
    await navigate(page, "Flavors");
    await row(page, "large").waitFor();
    assert.deepEqual(await actionButtons(page).allTextContents(), []);
  });

  await it("keys are read as people save them", async (t) => {
    const page = await login(t, browser, cluster.url, data.member);
    await navigate(page, "SSH keys");
    const key = publicKey();
    const line = `${key} ${hostileName}`;
    const wrapped = key.split(" ")[1].replace(/.{64}/, "$&\r\n");
    const files = {
      notepad: `\ufeff${line}\r\n\r\n`,
      powershell: Buffer.from(`\ufeff${line}\r\n`, "utf16le"),
      puttygen: `---- BEGIN SSH2 PUBLIC KEY ----\r\nComment: "${hostileName}"\r\n${wrapped}\r\n---- END SSH2 PUBLIC KEY ----\r\n`,
    };
    for (const [name, content] of Object.entries(files)) {
      await click(page, "Add SSH key");
      await page.getByLabel("Or read it from a file").setInputFiles(file("key.pub", content));
      await page.waitForFunction(() => document.querySelector("dialog textarea").value);
      await submitDialog(page, { Name: name });
      assert.equal((await api("GET", `/compute/v2.1/os-keypairs/${name}`)).keypair.public_key, line, name);
    }
    await row(page, "puttygen").waitFor();
    await checkScreen(page, "keys");
    await choose(page, "Actions for notepad", "Show public key");
    assert.equal(await page.getByRole("group", { name: "Public key" }).textContent(), line);
    await click(page, "Close");
    await act(page, "notepad", "Delete");
    await assert.rejects(api("GET", "/compute/v2.1/os-keypairs/notepad"), /404/);
  });

  await it("a private key does not leave the browser", async (t) => {
    const page = await login(t, browser, cluster.url, data.member);
    await navigate(page, "SSH keys");
    const writes = [];
    page.on(
      "request",
      (request) =>
        request.method() === "POST" && request.url().includes("keypairs") && writes.push(request.url()),
    );
    await click(page, "Add SSH key");
    await page.getByLabel("Name").fill("secret");
    await page
      .getByLabel("Public key")
      .fill(generateKeyPairSync("ed25519").privateKey.export({ type: "pkcs8", format: "pem" }));
    await refused(page, "This is a private key.");
    assert.deepEqual(writes, []);
    await checkScreen(page, "key-add", { expectError: true });
  });

  await it("a server group is created, lists its servers, and is deleted", async (t) => {
    const page = await login(t, browser, cluster.url, data.member);
    await navigate(page, "Server groups");
    await click(page, "Create server group");
    await checkScreen(page, "server-group-create");
    await submitDialog(page, { Name: hostileName, "Most servers on one host": 2 });
    const find = () => findByName(api, "/compute/v2.1/os-server-groups", hostileName);
    const group = await find();
    assert.deepEqual([group.policy, group.rules], ["anti-affinity", { max_server_per_host: 2 }]);
    await api("POST", "/compute/v2.1/servers", {
      server: { ...data.template, name: "db-1" },
      "os:scheduler_hints": { group: group.id },
    });
    await page.reload();
    await row(page, hostileName).getByRole("link", { name: "db-1" }).waitFor();
    await checkScreen(page, "server-groups");
    await act(page, hostileName, "Delete");
    assert.equal(await find(), undefined);
  });
});

suite("the guide in an empty cluster", { size: 1, empty: true }, async (it, { cluster, browser }) => {
  await it("a member sees which steps need an administrator", async (t) => {
    const { api } = cluster;
    const member = { name: "newcomer", password: "a password of the newcomer" };
    const { user } = await api("POST", "/identity/v3/users", { user: member });
    const { project } = await api("POST", "/identity/v3/projects", { project: { name: "new" } });
    const role = await findByName(api, "/identity/v3/roles", "member");
    await api("PUT", `/identity/v3/projects/${project.id}/users/${user.id}/roles/${role.id}`);
    const page = await login(t, browser, cluster.url, { ...member, project: "new" });
    await page.goto("/ui/start");
    await checkScreen(page, "start-member");
    const blocked = page.getByRole("listitem").filter({ hasText: "Needs an administrator" });
    assert.deepEqual(await blocked.getByRole("heading").allTextContents(), ["External access", "Flavors"]);
    assert.equal(await blocked.getByRole("button").count(), 0);
  });

  await it("an administrator has a button for every step before the server", async (t) => {
    const page = await login(t, browser, cluster.url, cluster.admin);
    await page.goto("/ui/start");
    await checkScreen(page, "start");
    const without = page.getByRole("listitem").filter({ hasNot: page.getByRole("button") });
    assert.deepEqual(await without.getByRole("heading").allTextContents(), ["First server"]);
  });

  await it("the guide's network is private, also with flat defaults", async (t) => {
    const [node] = cluster.nodes;
    await node.command("cluster", "settings", "--network-defaults", "flat");
    const page = await login(t, browser, cluster.url, cluster.admin);
    await page.goto("/ui/start");
    await click(page, "Create network");
    await submitDialog(page);
    const created = await findByName(cluster.api, "/network/v2.0/networks", "private");
    assert.equal(created["provider:network_type"], "vxlan");
  });
});

suite(
  "the guide without a bridge",
  { size: 1, empty: true, bridges: [] },
  async (it, { cluster, browser }) => {
    await it("external access says what the hosts lack", async (t) => {
      const page = await login(t, browser, cluster.url, cluster.admin);
      await page.goto("/ui/start");
      const step = page.getByRole("listitem", { name: "External access" });
      await step.getByText("No host has a provider bridge.").waitFor();
      assert.equal(await step.getByRole("button").count(), 0);
    });
  },
);
