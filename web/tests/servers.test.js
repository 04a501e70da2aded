// The list of servers and the create form. server.test.js has the detail page.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import path from "node:path";
import { promisify } from "node:util";
import {
  checkScreen,
  createServer,
  eventually,
  hostileName,
  login,
  navigate,
  submitDialog,
  suite,
} from "./support/index.js";
import {
  addIso,
  awaitStatus,
  findServers,
  liftQuota,
  openAdvanced,
  serversPath,
  showServer,
} from "./support/servers.js";

const publicKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8g test";

const namesOn = (page) => page.locator('tbody a[href^="/ui/servers/"]').allTextContents();

function expectNames(page, names) {
  return eventually(`the list to show ${names}`, async () => {
    assert.deepEqual((await namesOn(page)).sort(), [...names].sort());
    return true;
  });
}

suite("the server list and the create form", { size: 1 }, async (it, { cluster, browser, data }) => {
  const api = data.memberApi;
  const create = (name, more) => createServer(api, { name, ...data.template, ...more });
  const open = async (t, user, address) => {
    const page = await login(t, browser, cluster.url, user);
    await page.goto(`/ui/servers${address}`);
    return page;
  };
  await liftQuota(cluster.api, data.project);
  // The volumes outlive the servers that the tests delete.
  await cluster.api("PUT", `/volume/v3/os-quota-sets/${data.project.id}`, { quota_set: { volumes: -1 } });

  await it("filters are plain text, and live in the URL", async (t) => {
    const [db] = await Promise.all([create("DB.(1)", { tags: ["prod"] }), create("dbx1")]);
    const page = await open(t, data.member, "");
    await expectNames(page, ["web-1", "web-2", hostileName, "DB.(1)", "dbx1"]);
    await checkScreen(page, "servers-member");
    await page.getByLabel("Name").fill("db.(");
    await expectNames(page, ["DB.(1)"]);
    await page.reload();
    await expectNames(page, ["DB.(1)"]);
    assert.equal(await page.getByLabel("Name").inputValue(), "db.(");

    await page.getByLabel("Status").selectOption("SHUTOFF");
    await page.getByText("No server matches these filters.").waitFor();
    await api("POST", `${serversPath}/${db.id}/action`, { "os-stop": null });
    await expectNames(page, ["DB.(1)"]);

    await navigate(page, "Servers");
    await page.getByLabel("Tag").fill("prod");
    await page.waitForURL("**/servers?tag=prod");
    await expectNames(page, ["DB.(1)"]);
  });

  await it("an administrator filters by host and sees all projects", async (t) => {
    const page = await open(t, cluster.admin, "");
    await page.getByText("This project has no servers.").waitFor();
    await page.getByLabel("All projects").click();
    await page.getByRole("row", { name: /web-1.*shop node1/ }).waitFor();
    await page.getByLabel("Host").selectOption("node1");
    await page.waitForURL("**/servers?all_projects=true&host=node1");
    await page.getByLabel("Select web-1").check();
    await checkScreen(page, "servers-admin");
    await page.goto("/ui/servers?all_projects=true&host=elsewhere");
    await page.getByText("No server matches these filters.").waitFor();
  });

  await it("a reader gets no actions", async (t) => {
    const page = await open(t, data.reader, "");
    await page.getByRole("link", { name: "web-1" }).waitFor();
    const main = page.getByRole("main");
    assert.equal(await main.locator("tbody").getByRole("button").or(main.getByRole("checkbox")).count(), 0);
    assert.equal(await page.getByRole("link", { name: "Create server" }).count(), 0);
    await checkScreen(page, "servers-reader");
    await page.goto("/ui/servers/new");
    await page.getByText("Creating a server needs the member role").waitFor();
  });

  await it("a bulk action names its targets and its failures", async (t) => {
    const [a, b, c] = await Promise.all(["bulk-a", "bulk-b", "bulk-c"].map((name) => create(name)));
    await api("POST", `${serversPath}/${b.id}/action`, { lock: null });
    const page = await open(t, data.member, "?name=bulk");
    await page.getByLabel("Select bulk-c").check();
    await page.getByLabel("Name").fill("bulk-");
    await page.getByText("3 servers").waitFor();

    await page.getByLabel("Select bulk-a").check();
    await page.getByLabel("Select bulk-b").check();
    await page.getByRole("button", { name: "Stop" }).click();
    const named = page.getByRole("dialog").locator("strong");
    assert.deepEqual((await named.allTextContents()).sort(), ["bulk-a", "bulk-b"]);
    await page.getByRole("button", { name: "Stop 2 servers" }).click();
    await page.getByRole("dialog", { name: "Could not stop 1 of 2" }).getByText("is locked").waitFor();
    assert.deepEqual(await named.allTextContents(), ["bulk-b"]);
    await checkScreen(page, "servers-bulk-failure");
    await page.getByRole("button", { name: "Close" }).click();
    assert.equal(await page.getByRole("checkbox", { checked: true }).count(), 0);
    await awaitStatus(api, a.id, "SHUTOFF");

    // A selected server that leaves the page is not deleted with the others.
    await page.getByLabel("Select bulk-a").check();
    await page.getByLabel("Select bulk-c").check();
    await api("PUT", `${serversPath}/${c.id}`, { server: { name: "kept" } });
    await page.getByText("1 selected").waitFor();
    await page.getByRole("button", { name: "Delete" }).click();
    await submitDialog(page);
    await expectNames(page, ["bulk-b"]);
    await awaitStatus(api, c.id, "ACTIVE");
  });

  await it("the list is read one page at a time", async (t) => {
    await api("POST", serversPath, {
      server: { ...data.template, name: "many", networks: "none", min_count: 60 },
    });
    const page = await open(t, data.member, "?name=many");
    await page.getByLabel("Select all").check();
    await page.getByText("50 selected").waitFor();
    const first = await namesOn(page);
    await page.getByRole("button", { name: "Next page" }).click();
    await page.getByText("51–60 of 60 servers").waitFor();
    assert.equal(new Set([...first, ...(await namesOn(page))]).size, 60);
    assert.ok(await page.getByRole("button", { name: "Next page" }).isDisabled());
    const poll = await page.waitForRequest(/v1\/instances/);
    assert.match(poll.url(), /offset=50&limit=50/);
    await page.getByRole("button", { name: "Previous page" }).click();
    await page.getByText("1–50 of 60 servers").waitFor();
    assert.deepEqual(await namesOn(page), first);
  });

  /** Returns what the form decides about a server, and deletes it. */
  const takeOutcome = async (name) => {
    const [{ id }, ...others] = await eventually(`server ${name}`, async () => {
      const found = await findServers(api, name);
      return found.length > 0 && found;
    });
    const s = await awaitStatus(cluster.api, id, "ACTIVE");
    const volumes = s["os-extended-volumes:volumes_attached"];
    const outcome = {
      names: [s, ...others].map((server) => server.name).sort(),
      image: s.image.id,
      flavor: s.flavor.original_name,
      addresses: Object.values(s.addresses).flatMap((list) => list.map((a) => a["OS-EXT-IPS:type"])),
      securityGroups: s.security_groups?.map((group) => group.name),
      key: s.key_name,
      metadata: s.metadata,
      userData: atob(s["OS-EXT-SRV-ATTR:user_data"] ?? ""),
      serverGroups: s.server_groups,
      tags: s.tags,
      volumeSizes: (
        await Promise.all(
          volumes.map(async (v) => (await api("GET", `/volume/v3/volumes/${v.id}`)).volume.size),
        )
      ).sort((a, b) => a - b),
    };
    for (const server of [s, ...others]) await api("DELETE", `${serversPath}/${server.id}`);
    await eventually("the servers to go", async () => (await findServers(api, name)).length === 0);
    return outcome;
  };

  /** Submits the form and runs its command. Both must create the same, which it returns. */
  const createBothWays = async (page, program, name) => {
    const command = await page.getByRole("group", { name: "Equivalent command" }).textContent();
    assert.ok(command.startsWith(program), command);
    await page.locator("[type=submit]").click();
    await page.waitForURL((url) => !url.pathname.endsWith("/new"));
    const outcome = await takeOutcome(name);
    const env = {
      PATH: process.env.PATH,
      KILONOVA_BIN: process.env.KILONOVA_BIN,
      OS_AUTH_URL: `${cluster.url}/identity/v3`,
      OS_CACERT: path.join(cluster.nodes[0].dir, "ca.pem"),
      OS_USERNAME: data.member.name,
      OS_PASSWORD: data.member.password,
      OS_PROJECT_NAME: data.member.project,
      OS_USER_DOMAIN_NAME: "Default",
      OS_PROJECT_DOMAIN_NAME: "Default",
    };
    await promisify(execFile)("sh", ["-ec", `kilonova() { "$KILONOVA_BIN" "$@"; }\n${command}`], { env });
    assert.deepEqual(await takeOutcome(name), outcome, command);
    return outcome;
  };

  await it("the form and its kilonova command create the same server", async (t) => {
    await api("POST", "/compute/v2.1/os-keypairs", { keypair: { name: "my key", public_key: publicKey } });
    await api("POST", "/network/v2.0/security-groups", { security_group: { name: hostileName } });
    const name = `-quoted $(echo no) ${hostileName}`;
    const userData = "#cloud-config\n# $HOME `echo no` \\\nEOF\nhostname: x";
    const page = await open(t, data.member, `/new?image=${data.image.id}`);
    await page.getByLabel("Name").fill(name);
    await page.getByRole("radio", { name: "large" }).check();
    await page.getByLabel("Extra volume").fill("2");
    await openAdvanced(page);
    await page.getByLabel(hostileName).check();
    await page.getByLabel("Tags").fill("a b, -c");
    await page.getByLabel("High availability").check();
    await page.getByText(/ --ha /).waitFor();
    await page.getByText("failover needs three hosts").waitFor();
    assert.ok(await page.locator("[type=submit]").isDisabled());
    await page.getByLabel("High availability").uncheck();

    await page.getByLabel("User data").fill("x".repeat(50_000));
    await page.locator("[type=submit]").click();
    await page.getByText("more than the 49 kB").waitFor();
    await page.getByLabel("User data").fill(`\ufeff${userData}`);
    await checkScreen(page, "server-create", { expectError: true });
    assert.deepEqual(await createBothWays(page, "kilonova", "quoted"), {
      names: [name],
      image: data.image.id,
      flavor: "large",
      addresses: ["fixed", "floating"],
      securityGroups: [hostileName],
      key: "my key",
      metadata: {},
      userData: `${userData}\n`,
      serverGroups: [],
      tags: ["-c", "a b"],
      volumeSizes: [2],
    });
  });

  await it("the form and its openstack command create the same servers", async (t) => {
    const { server_group: group } = await api("POST", "/compute/v2.1/os-server-groups", {
      server_group: { name: "together", policy: "affinity" },
    });
    const page = await open(t, data.member, "/new");
    await page.getByLabel("Name").fill("pair");
    await page.getByLabel("Count", { exact: true }).fill("2");
    await openAdvanced(page);
    await page.getByLabel("Root disk on").selectOption("volume");
    await page.getByLabel("Volume size").fill("3");
    await page.getByLabel("backend").uncheck();
    await page.getByLabel("User data").fill("#!/bin/sh\n");
    await page.getByLabel("Server group").selectOption(group.id);
    await page.getByLabel("Tags").fill("a b, -c");
    const { names, volumeSizes, serverGroups, addresses, tags } = await createBothWays(
      page,
      "openstack",
      "^pair",
    );
    assert.deepEqual(
      [names, volumeSizes, serverGroups, addresses, tags],
      [["pair-1", "pair-2"], [3], [group.id], [], ["-c", "a b"]],
    );
  });

  await it("a typed size and a fixed IP are in the command", async (t) => {
    await cluster.api("PUT", "/cluster/v1/settings", { settings: { custom_sizes: true } });
    t.after(() => cluster.api("PUT", "/cluster/v1/settings", { settings: { custom_sizes: false } }));
    const { stdout: client } = await promisify(execFile)("openstack", ["--version"]);
    for (const [program, address] of [
      ["kilonova", ""],
      ["openstack", "10.1.0.240"],
    ]) {
      // See "OpenStack clients" in docs/reference/compatibility.md.
      if (address && client.trim() === "openstack 7.4.0") {
        return t.skip("python-openstackclient 7.4.0 cannot create a server with a fixed IP");
      }
      const page = await open(t, data.member, "/new");
      await page.getByLabel("Name").fill("typed");
      await page.getByLabel("Memory (GiB)").fill("3");
      await page.getByLabel("Extra volume").fill("2");
      await openAdvanced(page);
      await page.getByLabel("Fixed IP").fill(address);
      assert.equal((await createBothWays(page, program, "typed")).flavor, "custom-2c-3072m-20g");
    }
  });

  await it("an ISO image onto a volume gives an empty disk and a CD-ROM", async (t) => {
    const iso = await addIso(api, "installer");
    const page = await open(t, data.member, `/new?image=${iso.id}`);
    await page.getByLabel("Name").fill("from-iso");
    await openAdvanced(page);
    await page.getByLabel("Root disk on").selectOption("volume");
    await page.getByLabel("Volume size").fill("20");
    await page.getByText("The volume starts empty").waitFor();
    const { volumeSizes } = await createBothWays(page, "kilonova", "from-iso");
    assert.deepEqual(volumeSizes, [20]); // The installer is in a drive.
  });

  await it("a server boots from an existing volume", async (t) => {
    const { volume } = await api("POST", "/volume/v3/volumes", {
      volume: { name: "root disk", size: 7, imageRef: data.image.id },
    });
    await eventually(
      "the volume",
      async () => (await api("GET", `/volume/v3/volumes/${volume.id}`)).volume.status === "available",
    );
    const page = await open(t, data.member, `/new?volume=${volume.id}`);
    await page.getByLabel("Name").fill("from-volume");
    assert.deepEqual((await createBothWays(page, "kilonova", "from-volume")).volumeSizes, [7]);
  });

  await it("after an expired login, the same form creates one server", async (t) => {
    const page = await open(t, data.member, "/new");
    await page.getByLabel("Name").fill("after-login");
    await openAdvanced(page);
    await page.getByLabel("User data").fill("#cloud-config\n");
    const { token } = JSON.parse(await page.evaluate(() => sessionStorage["kilonova.session"]));
    // Revoking the token as the request leaves makes sure that this request is the one that is refused.
    await page.route(
      `**${serversPath}`,
      async (route) => {
        await cluster.api("DELETE", "/identity/v3/auth/tokens", undefined, { "X-Subject-Token": token });
        await route.continue();
      },
      { times: 1 },
    );
    await page.getByRole("button", { name: "Create server" }).click();
    await page.getByRole("dialog", { name: "Log in again" }).waitFor();
    assert.deepEqual(await findServers(api, "after-login"), []);
    await submitDialog(page, { Password: data.member.password });
    await page.getByRole("heading", { name: "after-login" }).waitFor();
    const found = await findServers(api, "after-login");
    assert.equal(found.length, 1);
    assert.equal(
      atob((await showServer(cluster.api, found[0].id))["OS-EXT-SRV-ATTR:user_data"]),
      "#cloud-config\n",
    );
  });

  // This comes last, because it takes away the image and the flavors.
  await it("the form says what is missing", async (t) => {
    const { project } = await cluster.api("POST", "/identity/v3/projects", { project: { name: "empty" } });
    const { users } = await cluster.api("GET", "/identity/v3/users?name=admin");
    const { roles } = await cluster.api("GET", "/identity/v3/roles?name=member");
    await cluster.api("PUT", `/identity/v3/projects/${project.id}/users/${users[0].id}/roles/${roles[0].id}`);
    await cluster.api("POST", `/image/v2/images/${data.image.id}/actions/deactivate`);
    for (const { id } of Object.values(data.flavors))
      await cluster.api("DELETE", `/compute/v2.1/flavors/${id}`);
    const page = await open(t, { ...cluster.admin, project: "empty" }, "/new");
    await page.getByLabel("New private network").waitFor();
    // Without an external network, the form cannot offer that.
    await page.route("**/v2.0/networks*", (route) => route.fulfill({ json: { networks: [] } }));
    await page.reload();
    for (const name of ["Add an image.", "An administrator must add one.", "Create a network."]) {
      await page.getByRole("link", { name }).waitFor();
    }
    await checkScreen(page, "server-create-missing");
  });
});
