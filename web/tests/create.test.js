// The intents, the defaults and the draft of the create form. servers.test.js compares it with its command.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import path from "node:path";
import {
  checkScreen,
  choose,
  connect,
  hostileName,
  login,
  navigate,
  submitDialog,
  suite,
} from "./support/index.js";
import { click, publicKey } from "./support/resources.js";
import {
  addBackupTarget,
  addIso,
  awaitSaved,
  awaitStatus,
  findServers,
  liftQuota,
  openAdvanced,
  serversPath,
} from "./support/servers.js";

suite("the create form", {}, async (it, { cluster, browser, data }) => {
  const api = data.memberApi;
  const open = async (t, name, user = data.member) => {
    const page = await login(t, browser, cluster.url, user);
    await page.goto("/ui/servers/new");
    const field = (label) => page.getByLabel(label, { exact: true });
    await field("Name").fill(name);
    const submit = async () => {
      await click(page, "Create server");
      await page.getByRole("heading", { name }).waitFor();
      return awaitStatus(cluster.api, page.url().split("/").at(-1), "ACTIVE");
    };
    return { page, field, submit };
  };

  await it("the remaining quota is shown, and a shortage is explained", async (t) => {
    const { page, field } = await open(t, "greedy");
    await page.getByText("2 needed, 14 free", { exact: true }).waitFor();
    await field("Count").fill("8");
    await page
      .getByText("This needs 16 vCPUs and 8 servers, but the project's quota has 14 vCPUs and 7")
      .waitFor();
    assert.ok(await page.locator("[type=submit]").isDisabled());
    await checkScreen(page, "create-quota");
  });
  await liftQuota(cluster.api, data.project);

  await it("the defaults lead to a reachable server", async (t) => {
    const { network } = await api("POST", "/network/v2.0/networks", { network: { name: "a-closed" } });
    const subnet = { network_id: network.id, ip_version: 4, cidr: "10.2.0.0/24" };
    await api("POST", "/network/v2.0/subnets", { subnet });
    const { page, field, submit } = await open(t, "reachable");
    await page.getByText("no backup target").waitFor();
    await page.getByText("lets SSH in").waitFor();
    await checkScreen(page, "create-image");
    const button = await page.locator("[type=submit]").boundingBox();
    assert.ok(button.y + button.height <= page.viewportSize().height, "the defaults need no scrolling");
    await click(page, "Add a key");
    await submitDialog(page, { Name: "laptop", "Public key": publicKey() });
    await click(page, "Allow SSH and ping");
    await submitDialog(page);
    await page.getByText("lets SSH in").waitFor({ state: "detached" });
    await page.getByText("only with an SSH key").waitFor({ state: "detached" });
    assert.equal(await field("Name").inputValue(), "reachable");
    const server = await submit();
    const floating = server.addresses.backend.find((a) => a["OS-EXT-IPS:type"] === "floating");
    assert.equal(server.key_name, "laptop");
    await page.getByText(`ssh USER@${floating.addr}`).waitFor();

    await page.goto("/ui/servers/new");
    assert.equal(await field("Name").inputValue(), "");
    await field("backend").uncheck();
    await field("a-closed").check();
    await page.getByText("No router of this project connects").waitFor();
    assert.ok(!(await field("Floating IP").isChecked()));
  });

  /** Returns the login of the member in a new project, which has no network. */
  const newProject = async (name) => {
    const { project } = await cluster.api("POST", "/identity/v3/projects", { project: { name } });
    const [user] = (await cluster.api("GET", `/identity/v3/users?name=${data.member.name}`)).users;
    const [role] = (await cluster.api("GET", "/identity/v3/roles?name=member")).roles;
    await cluster.api("PUT", `/identity/v3/projects/${project.id}/users/${user.id}/roles/${role.id}`);
    return { ...data.member, project: name };
  };

  await it("a project without a network gets one, a floating IP and a volume in one step", async (t) => {
    const { page, field, submit } = await open(t, "first", await newProject("bare"));
    assert.ok(await field("New private network").isChecked());
    await field("Extra volume (GiB)").fill("10");
    const command = await page.getByRole("group", { name: "Equivalent command" }).textContent();
    assert.match(command.replace(/\s*\\\s*/g, " "), /^kilonova .* small --add-volume 10G --floating-ip /);
    const server = await submit();
    const [[, floating]] = Object.values(server.addresses);
    await page.getByText(`ssh USER@${floating.addr}`).waitFor();
    assert.equal(floating["OS-EXT-IPS:type"], "floating");
    const [{ id }] = server["os-extended-volumes:volumes_attached"];
    assert.equal((await cluster.api("GET", `/volume/v3/volumes/${id}`)).volume.size, 10);
  });

  await it("with only a shared network, the form and First steps make a private one", async (t) => {
    const networks = "/network/v2.0/networks";
    const { network } = await cluster.api("POST", networks, { network: { name: "campus", shared: true } });
    const subnet = { network_id: network.id, ip_version: 4, cidr: "10.9.0.0/24" };
    await cluster.api("POST", "/network/v2.0/subnets", { subnet });
    t.after(() => cluster.api("DELETE", `${networks}/${network.id}`));
    const member = await newProject("pairs");
    const { page, field } = await open(t, "pair", member);
    await field("Count").fill("2");
    await field("Floating IP").check();
    assert.ok(!(await field("campus").isChecked()));
    await click(page, "Create 2 servers");
    await page.waitForURL("/ui/servers");
    const { floatingips } = await (await connect(cluster, member))("GET", "/network/v2.0/floatingips");
    assert.equal(new Set(floatingips.map((ip) => ip.port_id)).size, 2);

    const guided = await login(t, browser, cluster.url, await newProject("guided"));
    await guided.goto("/ui/start");
    await click(guided, "Create network and router");
    await submitDialog(guided);
    await guided.getByText("Servers reach the outside through").waitFor();
  });

  await it("many flavors are searched, and a clone that cannot fit is refused", async (t) => {
    for (let i = 1; i <= 10; i++) {
      const flavor = { name: `huge-${i}`, vcpus: 1, ram: 2 ** 22 + i, disk: 20 };
      const { id } = (await cluster.api("POST", "/compute/v2.1/flavors", { flavor })).flavor;
      t.after(() => cluster.api("DELETE", `/compute/v2.1/flavors/${id}`));
    }
    const { page } = await open(t, "picky");
    const flavors = page.getByRole("group", { name: "Flavor" });
    await flavors.getByRole("searchbox").fill("HUGE-7");
    assert.deepEqual(await flavors.locator("label").allTextContents(), ["small", "huge-7"]);

    const server_snapshot = { server: data.servers[1].id, name: "now" };
    await api("POST", "/cluster/v1/server-snapshots", { server_snapshot });
    const { id } = await awaitSaved(api, "server-snapshots", data.servers[1].id);
    const clone = { name: "giant", flavor: "huge-7" };
    const refusal = await api("POST", `/cluster/v1/server-snapshots/${id}/clone`, { clone }).catch(String);
    assert.match(refusal, /409 .*cannot take it/);
    assert.doesNotMatch(refusal, /node\d/);
    t.diagnostic(refusal);
  });

  await it("Account has the program, and the command with which it logs in", async (t) => {
    const page = await login(t, browser, cluster.url, data.member);
    await page.goto("/ui/account");
    const [download] = await Promise.all([page.waitForEvent("download"), click(page, "Download kilonova")]);
    const dir = path.dirname(cluster.nodes[0].dir);
    await download.saveAs(path.join(dir, download.suggestedFilename()));
    const commands = await page.getByRole("group", { name: "Commands to log in" }).textContent();
    const script = `${commands} --ca-file 1/ca.pem --password-file - && ./kilonova server list`;
    const options = { cwd: dir, env: { HOME: dir, PATH: process.env.PATH }, input: data.member.password };
    assert.match(execFileSync("sh", ["-ec", script], options).toString(), /web-1/);
  });

  await it("what was typed survives other pages and a reload, but not a logout", async (t) => {
    const { page, field } = await open(t, hostileName);
    await openAdvanced(page);
    await field("User data").fill("secret");
    await navigate(page, "SSH keys");
    await page.goBack();
    await page.reload();
    assert.deepEqual(
      [await field("Name").inputValue(), await field("User data").inputValue()],
      [hostileName, "secret"],
    );
    await click(page, "Start over");
    assert.equal(await field("Name").inputValue(), "");
    await field("User data").fill("secret");
    await choose(page, data.member.name, "Log out");
    await page.getByLabel("User name").waitFor();
    assert.doesNotMatch(await page.evaluate(() => JSON.stringify(sessionStorage)), /secret/);
  });

  await it("an administrator types a size, an address, a host, a volume type and tags", async (t) => {
    const { page, field, submit } = await open(t, "exact", data.admin);
    await field("vCPUs").fill("3");
    await field("Memory (GiB)").fill("1.5");
    await openAdvanced(page);
    await field("Root disk on").selectOption("volume");
    await field("Volume size (GiB)").fill("");
    await openAdvanced(page); // It folds away, and comes back for the field that the browser refuses.
    await click(page, "Create server");
    await field("Volume size (GiB)").fill("4");
    const type = await field("Volume type").locator("option:not([disabled])").last().textContent();
    await field("Volume type").selectOption({ label: type });
    await field("Fixed IP").fill("10.1.0.77");
    await field("Host").selectOption("node2");
    await field("Tags").fill("prod, db,");
    await checkScreen(page, "create-exact");
    const server = await submit();
    const [{ id }] = server["os-extended-volumes:volumes_attached"];
    const { volume } = await api("GET", `/volume/v3/volumes/${id}`);
    assert.deepEqual(
      [
        server.flavor.vcpus,
        server.flavor.ram,
        server.addresses.backend[0].addr,
        server["OS-EXT-SRV-ATTR:host"],
      ],
      [3, 1536, "10.1.0.77", "node2"],
    );
    assert.deepEqual([server.tags, volume.size, volume.volume_type], [["db", "prod"], 4, type]);
  });

  await it("a flavor's high availability gets its replica, and a link does not undo a choice", async (t) => {
    const flavors = "/compute/v2.1/flavors";
    const { flavor } = await cluster.api("POST", flavors, {
      flavor: { name: "safe", vcpus: 1, ram: 512, disk: 5 },
    });
    await cluster.api("POST", `${flavors}/${flavor.id}/os-extra_specs`, {
      extra_specs: { "kilonova:ha": "true" },
    });
    const { page, field, submit } = await open(t, "by-flavor");
    await page.goto("/ui/servers/new?volume=none");
    await field("Cloud image").check();
    await field(flavor.name).check();
    await page.reload();
    assert.ok(await field("Cloud image").isChecked());
    assert.equal((await submit()).metadata["kilonova:replicas"], "2");
  });

  await it("Windows is installed from a public ISO image, with a drivers CD", async (t) => {
    const iso = await addIso(cluster.api, "installer", { visibility: "public" });
    const drivers = await addIso(api, "virtio-win");
    for (const storage of ["local", "volume"]) {
      const { page, field, submit } = await open(t, `windows-${storage}`);
      await field("ISO installer").check();
      await field("It installs Windows").check();
      assert.equal(await field("Firmware").inputValue(), "secure");
      await field("Firmware").selectOption("uefi"); // Simulated hosts have no TPM.
      await field("Drivers CD").selectOption(drivers.id);
      await openAdvanced(page);
      await field("Root disk on").selectOption(storage);
      await checkScreen(page, "create-windows");
      const { id, ...server } = await submit();
      assert.equal(server["OS-EXT-SRV-ATTR:root_device_name"], "/dev/vda");
      const { cdrom_drives: drives } = await api("GET", `${serversPath}/${id}/cdrom-drives`);
      assert.deepEqual(
        drives.map((drive) => drive.image_id),
        [iso.id, drivers.id],
      );
    }
    assert.equal((await api("GET", `/image/v2/images/${iso.id}`)).os_type, undefined);
  });

  await it("a server starts as a clone, or from a backup", async (t) => {
    const [original] = await findServers(api, "web-1");
    const clone = await open(t, "twin");
    await clone.field("Clone").check();
    await clone.field("Server to clone").selectOption(original.id);
    await checkScreen(clone.page, "create-clone");
    assert.equal((await clone.submit()).flavor.original_name, "small");

    await addBackupTarget(cluster);
    await api("POST", "/cluster/v1/backups", { backup: { server: original.id } });
    await awaitSaved(api, "backups", original.id);
    await cluster.api("PUT", `/compute/v2.1/os-quota-sets/${data.project.id}`, {
      quota_set: { ram: 2 ** 20 },
    });
    const restore = await open(t, "revived");
    await restore.field("Backup").check();
    await restore.field("Saved server").selectOption(original.id);
    await restore.page.getByText(/^2 GiB needed/).waitFor();
    await checkScreen(restore.page, "create-backup");
    assert.notEqual((await restore.submit()).id, original.id);
  });

  await it("two switches give servers a replica and one shared nightly schedule", async (t) => {
    const schedules = async () => (await api("GET", "/cluster/v1/backup-schedules")).backup_schedules;
    const first = await open(t, "safe-1");
    await first.field("High availability").check();
    await first.field("Nightly backups").check();
    await first.page.getByText("kilonova backup schedule create").waitFor();
    await checkScreen(first.page, "create-protected");
    const { id, metadata } = await first.submit();
    assert.deepEqual(metadata, { "kilonova:ha": "true", "kilonova:replicas": "2" });
    const second = await open(t, "safe-2");
    await second.page.getByText("It joins the schedule nightly-backup.").waitFor();
    await second.field("Nightly backups").check();
    const other = await second.submit();
    const [schedule, ...more] = await schedules();
    assert.deepEqual([schedule.keep.daily, more], [7, []]);
    await cluster.api("POST", `/cluster/v1/backup-schedules/${schedule.id}/run`);
    for (const server of [id, other.id]) await awaitSaved(api, "backups", server);

    const backup_schedule = { name: "all", project: true, schedule: "daily", keep: { daily: 1 } };
    await api("POST", "/cluster/v1/backup-schedules", { backup_schedule });
    const { page, field } = await open(t, "safe-3");
    await page.getByText("The schedule all covers the whole project.").waitFor();
    assert.ok((await field("Nightly backups").isChecked()) && (await field("Nightly backups").isDisabled()));
  });
});
