// A form does what its user meant, and says beforehand what the cluster will answer.

import assert from "node:assert/strict";
import fs from "node:fs";
import {
  checkScreen,
  checkWholeOnPhone,
  choose,
  connect,
  createServer,
  eventually,
  login,
  submitDialog,
  suite,
} from "./support/index.js";
import { click, refused, row } from "./support/resources.js";
import {
  addBackupTarget,
  awaitSaved,
  awaitStatus,
  findServers,
  liftQuota,
  serversPath,
} from "./support/servers.js";

const octavia = "/load-balancer/v2/lbaas";

const hasValue = (x) => (x && typeof x === "object" ? Object.values(x).some(hasValue) : x !== undefined);

/** Gives a field another value that its form accepts, and returns a function that undoes that. */
async function alter(field) {
  const { type, value, checked, max, other } = await field.evaluate((e) => ({
    ...{ type: e.type, value: e.value, checked: e.checked, max: e.max },
    other: [...(e.options ?? [])].find((option) => !option.selected && !option.disabled)?.value,
  }));
  if (type === "checkbox") return field.setChecked(!checked).then(() => () => field.setChecked(checked));
  if (type === "radio") {
    if (checked) return undefined;
    const chosen = await field.evaluateHandle((e) => e.form.querySelector(`[name="${e.name}"]:checked`));
    return field.check().then(() => () => chosen.check());
  }
  if (type === "select-one") {
    if (other === undefined) return undefined;
    return field.selectOption(other).then(() => () => field.selectOption(value));
  }
  if (type === "number") await field.fill(String(Number(value) + (value && value === max ? -1 : 1)));
  else await field.fill(type === "textarea" ? `${value}\nkey=value` : `${value}1`);
  return () => field.fill(value);
}

/** Refuses every write, so that a dialog stays open and nothing changes. */
function refuseWrites(page) {
  return page.route(/^(?!.*(dry-run|tokens|\/ui\/))/, (route) =>
    route.request().method() === "GET" || !hasValue(route.request().postDataJSON())
      ? route.fallback()
      : route.fulfill({ status: 409, json: { message: "Not now." } }),
  );
}

/**
 * Submits the open dialog with each of its fields changed in turn, and returns the bodies that each
 * change has sent. No two changes may send the same, and the dialog without a change must send nothing.
 */
async function editEachField(page, writes, name) {
  const dialog = page.getByRole("dialog");
  const submit = async () => {
    await dialog.locator("[type=submit]").click();
    await page.waitForFunction(() => !document.querySelector("dialog [aria-busy=true]"));
    return JSON.stringify(writes.splice(0).filter(hasValue));
  };
  await page.waitForFunction(
    () => document.querySelector("dialog") && !document.querySelector("dialog .loading"),
  );
  await dialog.locator("details").evaluateAll((all) => all.forEach((details) => (details.open = true)));
  const sent = [];
  for (const field of await dialog.locator(":is(input, select, textarea):enabled:visible").elementHandles()) {
    const label = await field.evaluate((e) => e.labels[0].textContent);
    const undo = await alter(field);
    if (!undo) continue;
    const bodies = await submit();
    assert.ok(bodies !== "[]" && !sent.includes(bodies), `${name}: ${label} sends ${bodies}`);
    sent.push(bodies);
    await undo();
  }
  assert.equal(await submit(), "[]", name);
  await dialog.waitFor({ state: "detached" });
  return sent.map((bodies) => JSON.parse(bodies));
}

suite("meaning", { size: 1 }, async (it, { cluster, browser, data }) => {
  const api = data.memberApi;
  const [web1, web2] = data.servers;
  const address = web1.addresses.backend[0].addr;
  const open = async (t, path, user = data.member) => {
    const page = await login(t, browser, cluster.url, user);
    const writes = [];
    page.on("request", (r) => {
      if (r.method() !== "GET" && !/dry-run|tokens/.test(r.url())) writes.push(r.postDataJSON());
    });
    await page.goto(`/ui${path}`);
    return { page, writes };
  };
  const createBalancer = async (name, listener) => {
    const listeners = [{ protocol: "HTTP", protocol_port: 80, ...listener }];
    const loadbalancer = { name, vip_subnet_id: data.subnet.id, listeners };
    return (await api("POST", `${octavia}/loadbalancers`, { loadbalancer })).loadbalancer;
  };
  const healthmonitor = { type: "TCP", delay: 5, timeout: 3, max_retries: 1 };
  const members = [{ address, protocol_port: 80 }];
  const default_pool = { name: "web", protocol: "HTTP", lb_algorithm: "SOURCE_IP", members, healthmonitor };
  const balancer = await createBalancer("front", { default_pool });
  await liftQuota(cluster.api, data.project);
  await addBackupTarget(cluster);

  await it("an edit sends only the changed field, and undoes nothing", async (t) => {
    const { page, writes } = await open(t, `/load-balancers/${balancer.id}`);
    await choose(page, "Actions for HTTP 80", "Edit");
    const url = `${octavia}/listeners/${balancer.listeners[0].id}`;
    await api("PUT", url, { listener: { allowed_cidrs: ["192.0.2.0/24"], admin_state_up: false } });
    await submitDialog(page, { Port: 81 });
    assert.deepEqual(writes, [{ listener: { protocol_port: 81 } }]);
    await page.getByRole("table", { name: "Listeners" }).getByText("disabled").waitFor();

    await choose(page, `Actions for ${address}:80`, "Edit");
    const pool = `${octavia}/pools/${balancer.pools[0].id}/members`;
    const [member] = (await api("GET", pool)).members;
    await api("PUT", `${pool}/${member.id}`, { member: { weight: 0 } });
    await submitDialog(page, { "Use it only while no other member works": true });
    const { weight, backup } = (await api("GET", `${pool}/${member.id}`)).member;
    assert.deepEqual([weight, backup], [0, true], "a member that was drained meanwhile stays drained");

    await page.goto(`/ui/servers/${web1.id}`);
    await click(page, "Edit tags");
    await api("PUT", `${serversPath}/${web1.id}/tags/theirs`);
    await submitDialog(page, { Tags: "mine" });
    assert.deepEqual((await api("GET", `${serversPath}/${web1.id}/tags`)).tags, ["mine", "theirs"]);

    await page.goto("/ui/events");
    await page.getByText("allowed clients: 192.0.2.0/24").waitFor();
    await page.getByRole("link", { name: "web-1" }).first().waitFor();
    await page.getByText("listener HTTP 81").waitFor();
    await page.getByText(`member ${address} port 80`).first().waitFor();
    await checkScreen(page, "events-in-words");
  });

  await it("an edit dialog sends each field that was changed, and none that was not", async (t) => {
    const admin = await connect(cluster, data.admin);
    const schedule = { name: "weekly", tag: "weekly", schedule: "weekly", keep: { last: 2 } };
    await admin("POST", "/cluster/v1/backup-schedules", { backup_schedule: schedule });
    await admin("POST", "/compute/v2.1/os-aggregates", { aggregate: { name: "rack" } });
    const { volume_type: type } = await admin("POST", "/volume/v3/types", { volume_type: { name: "fast" } });
    const { qos_specs: qos } = await admin("POST", "/volume/v3/qos-specs", {
      qos_specs: { name: "fast", consumer: "both" },
    });
    await admin("GET", `/volume/v3/qos-specs/${qos.id}/associate?vol_type_id=${type.id}`);
    const { page, writes } = await open(t, "/", data.admin);
    const dialogs = {
      [`/load-balancers/${balancer.id}`]: [
        [/^Actions for HTTP/, "Edit"],
        ["Actions for pool web", "Edit"],
        ["Actions for pool web", "Edit health check"],
        [`Actions for ${address}:80`, "Edit"],
        ["Actions", "Edit"],
      ],
      [`/networks/${data.network.id}`]: [[/^Actions for (backend|10\.1)/, "Edit"]],
      "/routers": [["Actions for edge", "Edit"]],
      "/backups/targets": [
        ["Actions for vault", "Edit"],
        ["Actions for vault", "Set verification"],
      ],
      "/storage/types": [
        ["Actions for fast", "Edit"],
        ["Actions for fast", "I/O limits"],
      ],
      "/settings": [["Edit Leases"], ["Edit Placement"]],
      [`/servers/${web1.id}/hardware`]: [["Edit NIC 1"]],
      "/backups/schedules": [["Actions for weekly", "Edit"]],
      "/aggregates": [["Actions for rack", "Edit"]],
      "/images": [["Actions for debian-12", "Edit"]],
      "/projects": [["Actions for shop", "Edit"]],
      "/users": [["Actions for shop-reader", "Edit"]],
      [`/projects/${data.project.id}`]: [["Edit network quotas"]],
      [`/servers/${web1.id}`]: [["Edit tags"], ["Edit notes"]],
    };
    await refuseWrites(page);
    for (const [path, ways] of Object.entries(dialogs)) {
      await page.goto(`/ui${path}`);
      for (const [button, item] of ways) {
        await (item ? choose(page, button, item) : click(page, button));
        const sent = await editEachField(page, writes, `${path}: ${button} ${item}`);
        assert.doesNotMatch(JSON.stringify(sent), /consumer/, "an edit of I/O limits keeps their consumer");
      }
    }
  });

  // These need other systems, so the test answers in place of the API.
  await it("the dialogs of directories, providers, Ceph pools and standbys send single fields", async (t) => {
    const { page, writes } = await open(t, "/", data.admin);
    await refuseWrites(page);
    const answer = (path, json) =>
      page.route(`**${path}{,?*}`, (route) =>
        route.request().method() === "GET" ? route.fulfill({ json }) : route.fallback(),
      );
    const edit = async (path) => {
      await page.goto(`/ui${path}`);
      await choose(page, "Actions for far", "Edit");
      return (await editEachField(page, writes, path)).map(([body]) => Object.values(body)[0]);
    };
    const keysOf = async (path) => (await edit(path)).map((body) => Object.keys(body).join("+")).join(" ");
    const common = {
      id: "far",
      display_name: "Far",
      enabled: true,
      ca_certificate: "",
      mappings: [],
      users: 0,
    };

    const directory = { ...common, urls: ["ldaps://dc.invalid"], bind_dn: "cn=reader", base_dn: "dc=far" };
    await answer("/ldap/directories", { directories: [directory] });
    assert.equal(
      await keysOf("/settings/ldap"),
      "display_name urls bind_dn bind_password ca_certificate base_dn group_base_dn user_attribute user_filter",
    );

    const client = { issuer: "https://login.invalid/far", client_id: "cloud", has_client_secret: true };
    await answer("/sso/providers", {
      providers: [{ ...common, ...client, audiences: [], scopes: ["email"] }],
    });
    assert.equal(
      await keysOf("/settings/sso"),
      "display_name issuer client_id client_secret client_secret " +
        "user_claim groups_claim scopes audiences authorization_ttl ca_certificate",
    );

    const pool = { id: "p", name: "far", pool: "rbd", user: "kilonova", monitors: ["192.0.2.9"], nodes: [] };
    await answer("/ceph-pools", { ceph_pools: [pool] });
    assert.equal(await keysOf("/storage/ceph"), "monitors user key");

    // A request replaces all of a standby's settings, which somebody has changed since they were listed.
    const identity = { id: "s", project_id: "p", project_name: "far", target_id: "t", target_name: "vault" };
    const standby = {
      ...identity,
      status: "ready",
      fault: "",
      site: { state: "elsewhere" },
      members: [],
      max_age_seconds: 180,
    };
    const theirs = { max_age_seconds: 600, networks: { lan: "dmz" }, external_network: "theirs" };
    await answer("/v1/standbys", { standbys: [standby] });
    await answer("/v1/standbys/s", { standby: { ...standby, ...theirs } });
    const [external] = (await api("GET", "/network/v2.0/networks?router:external=true")).networks;
    const edits = [
      { max_age_seconds: 240 },
      { networks: { key: "value" } },
      { external_network: external.id },
      { overwrite: true },
    ];
    assert.deepEqual(
      await edit("/backups/standbys"),
      edits.map((mine) => ({ project: "p", target: "t", ...theirs, ...mine })),
    );
  });

  await it("an edit turns a schedule's protection on and off", async (t) => {
    const admin = await connect(cluster, data.admin);
    const schedule = { name: "guarded", tag: "guarded", schedule: "weekly", keep: { last: 2 } };
    await admin("POST", "/cluster/v1/backup-schedules", { backup_schedule: schedule });
    const { page, writes } = await open(t, "/", data.admin);
    for (const on of [true, false]) {
      await page.goto("/ui/backups/schedules");
      await choose(page, "Actions for guarded", "Edit");
      await submitDialog(page, { "Protect from deletion": on });
    }
    const sent = [7 * 24 * 3600, 0].map((protect_seconds) => ({ backup_schedule: { protect_seconds } }));
    assert.deepEqual(writes, sent);
  });

  await it("a first server, its network and its backups are one request", async (t) => {
    const { project } = await cluster.api("POST", "/identity/v3/projects", { project: { name: "fresh" } });
    const [{ id: user }] = (await cluster.api("GET", `/identity/v3/users?name=${data.member.name}`)).users;
    const [{ id: role }] = (await cluster.api("GET", "/identity/v3/roles?name=member")).roles;
    await cluster.api("PUT", `/identity/v3/projects/${project.id}/users/${user}/roles/${role}`);
    const member = { ...data.member, project: "fresh" };
    const { page, writes } = await open(t, "/servers/new", member);
    await page.getByLabel("Name", { exact: true }).fill("first");
    await page.getByLabel("Nightly backups").check();
    await page.getByLabel("Floating IP", { exact: true }).check();
    await page.getByText(/^1 needed/).waitFor();
    const own = await connect(cluster, member);
    assert.deepEqual((await own("GET", "/network/v2.0/routers")).routers, []);
    await click(page, "Create server");
    await page.waitForURL(/servers\/[\da-f-]{36}/);
    assert.equal(writes.length, 1);
    const [server] = await findServers(own, "first");
    const floating = Object.values(server.addresses)[0].find((a) => a["OS-EXT-IPS:type"] === "floating");
    assert.equal((await own("GET", "/cluster/v1/backup-schedules")).backup_schedules.length, 1);
    const { events } = await own("GET", "/cluster/v1/events?action=server.create");
    assert.ok(events[0].details.includes(`floating IPs: added ${floating.addr}`), events[0].details);
    await awaitStatus(own, server.id, "ACTIVE");
    await page.getByText("No security group of the server lets SSH in").waitFor();
    await checkScreen(page, "connect-without-ssh");
  });

  await it("the statement exports the chosen project, and Escape keeps a secret", async (t) => {
    const { page } = await open(t, `/statement?project=${data.project.id}`, data.admin);
    const [download] = await Promise.all([page.waitForEvent("download"), click(page, "Export CSV of shop")]);
    const rows = fs
      .readFileSync(await download.path(), "utf8")
      .trim()
      .split("\n")
      .slice(1);
    assert.ok(rows.length > 0 && rows.every((row) => row.includes(data.project.id)));
    await checkScreen(page, "statement-of-project");

    await page.goto("/ui/account");
    await page
      .getByRole("button", { name: /credential/i })
      .first()
      .click();
    await page.getByLabel("Name").fill("script");
    await page.getByRole("dialog").locator("[type=submit]").click();
    await page.getByText("The secret is shown only once.").waitFor();
    await page.keyboard.press("Escape");
    await page.getByText("Have you saved the credential?").waitFor();
  });

  await it("dialogs know consequences and refusals beforehand", async (t) => {
    const volumeAttachment = { "kilonova:volume": { name: "web-2-disk-2", size: 7 } };
    const attachments = `${serversPath}/${web2.id}/os-volume_attachments`;
    const { volumeId } = (await api("POST", attachments, { volumeAttachment })).volumeAttachment;
    const awaitVolume = (status) =>
      eventually(
        `the volume to be ${status}`,
        async () => (await api("GET", `/volume/v3/volumes/${volumeId}`)).volume.status === status,
      );
    await awaitVolume("in-use");
    const snapshot = (name) =>
      api("POST", "/cluster/v1/server-snapshots", { server_snapshot: { server: web2.id, name } });
    await snapshot("before");
    await awaitSaved(api, "server-snapshots", web2.id);

    const quota = (gigabytes) =>
      cluster.api("PUT", `/volume/v3/os-quota-sets/${data.project.id}`, { quota_set: { gigabytes } });
    const { page } = await open(t, "/servers/new");
    await page.getByLabel(/^Clone/).check();
    await page.getByLabel("Server to clone").selectOption(web2.id);
    await page.getByText(/^34 GiB needed/).waitFor();
    await page.getByText("The original stays as it is.").waitFor();
    await page.getByText("No security group of the server lets SSH in").waitFor();
    await quota(54);
    await page.getByText("This needs 34 GiB, but the project's quota has 20 GiB left.").waitFor();
    assert.ok(await page.locator("[type=submit]").isDisabled());
    await checkScreen(page, "clone-over-quota");
    await assert.rejects(snapshot("too-large"));
    const history = JSON.stringify(await api("GET", `/cluster/v1/events?server=${web2.id}`));
    assert.match(history, /failed to create a server snapshot/);
    assert.match(history, /volumes: added web-2-disk-2/);
    await quota(-1);

    await page.goto(`/ui/volumes/${volumeId}`);
    await choose(page, "Actions", "Detach");
    await page.getByRole("dialog").getByText("before", { exact: true }).waitFor();
    await checkScreen(page, "detach-blocks-rollback");
    await submitDialog(page);
    await awaitVolume("available");
    await choose(page, "Actions", "Delete");
    await refused(page, /snapshot/);
    assert.doesNotMatch(await page.getByRole("dialog").textContent(), /kilonova/);
    await page.goto(`/ui/servers/${web2.id}/snapshots`);
    await checkScreen(page, "snapshots");
    await checkWholeOnPhone(page, page.getByRole("button", { name: "Roll back", exact: true }));
    await click(page, "Roll back");
    await page.getByText("was detached or deleted after snapshot").waitFor();
    assert.ok(await page.locator("[type=submit]").isDisabled());
    await checkScreen(page, "rollback-refused");
    await page.goto(`/ui/servers/${web2.id}/hardware`);
    await click(page, "Add disk");
    await eventually(
      "a free name",
      async () => (await page.getByLabel("Name").inputValue()) === "web-2-disk-3",
    );

    await page.goto("/ui/servers");
    await choose(page, "Actions for web-1", "Delete");
    await page.getByText("front, which is left with a pool without members").waitFor();
    await checkScreen(page, "delete-only-member");
  });

  await it("what the cluster would refuse is not offered", async (t) => {
    const disk = { source_type: "blank", destination_type: "volume", volume_size: 1, boot_index: -1 };
    const gold = await createServer(api, { name: "gold", ...data.template, block_device_mapping_v2: [disk] });
    const tiny = { name: "tiny", vcpus: 1, ram: 512, disk: 1 };
    const { flavor } = await cluster.api("POST", "/compute/v2.1/flavors", { flavor: tiny });
    const { page } = await open(t, `/servers/${gold.id}`);
    const field = (label) => page.getByLabel(label, { exact: true });
    const refuses = async (text, screen) => {
      await page.locator(".form-end").getByText(text).waitFor();
      assert.ok(await page.locator("[type=submit]").isDisabled());
      await checkScreen(page, screen);
    };
    await click(page, "Save as template");
    await refuses(/^Stop server/, "template-of-running-server");
    await click(page, "Cancel");
    await click(page, "Resize");
    await field("New flavor").selectOption(data.flavors.large.id);
    await page.getByText(/can grow to at most/).waitFor();
    assert.ok(!(await field("Without a restart").isChecked()));
    await checkScreen(page, "resize-beyond-hot-add");

    await api("POST", `${serversPath}/${web1.id}/action`, { createTemplate: { name: "golden" } });
    const { id: template } = await awaitSaved(api, "templates", "");
    await page.goto(`/ui/servers/new?template=${template}`);
    await page.getByText("No security group of the server lets SSH in").waitFor();
    await field("Other size").selectOption(flavor.id);
    await refuses(/20 GiB/, "template-too-small");

    // The image of a server that boots from a volume does not show the size of that.
    const root = { ...disk, source_type: "image", uuid: data.image.id, volume_size: 20, boot_index: 0 };
    const onVolume = { name: "db", ...data.template, imageRef: "", block_device_mapping_v2: [root] };
    const db = await createServer(api, onVolume);
    await api("POST", `${serversPath}/${db.id}/action`, { createTemplate: { name: "database" } });
    const image = await eventually(
      "the template",
      async () => (await api("GET", "/image/v2/images?name=database&status=active")).images[0],
    );
    await page.goto("/ui/volumes");
    await click(page, "Create volume");
    await field("Source").selectOption("image");
    await field("Image").selectOption(image.id);
    await field("Size (GiB)").fill("1");
    await refuses("The image needs a volume of at least 20 GiB.", "volume-too-small");
    const small = await createServer(api, { name: "small", ...data.template, flavorRef: flavor.id });
    await page.goto(`/ui/servers/${small.id}`);
    await choose(page, "Actions", "Rebuild");
    await field("Image").selectOption(image.id);
    await refuses(/volume|20 GiB/, "rebuild-too-small");

    await page.goto("/ui/images");
    await choose(page, "Actions for database", "Delete");
    await refused(page, /holds the template "database"\.Delete template$/);
    await checkScreen(page, "image-of-template", { expectError: true });
    await click(page, "Delete template");
    await page
      .getByRole("dialog")
      .filter({ hasText: /template.*database/ })
      .filter({ hasNotText: "holds the" })
      .waitFor();
  });

  await it("a load balancer that cannot answer is not online", async (t) => {
    const { page } = await open(t, `/load-balancers/${(await createBalancer("bare")).id}`);
    await page.getByRole("table", { name: "Listeners" }).getByText("no pool").waitFor();
    await page.getByText("so all requests fail").waitFor();
    await checkScreen(page, "balancer-without-pool");
    await createBalancer("empty", { default_pool: { ...default_pool, members: [] } });
    const drained = [{ ...members[0], weight: 0 }];
    await createBalancer("drained", { default_pool: { ...default_pool, members: drained } });
    await page.goto("/ui/load-balancers");
    await row(page, "empty").getByText("no members").waitFor();
    await row(page, "drained").getByText("no usable member").waitFor();
    await checkScreen(page, "balancers-that-cannot-answer");
  });

  await it("a double click restores a stopped server once, and it stays stopped", async (t) => {
    await cluster.api("PUT", "/cluster/v1/settings", { settings: { recycle_bin: "90 min" } });
    const { id } = await createServer(api, { name: "retired", ...data.template });
    await api("POST", `${serversPath}/${id}/action`, { "os-stop": null });
    await awaitStatus(api, id, "SHUTOFF");
    await api("DELETE", `${serversPath}/${id}`);
    const { page, writes } = await open(t, `/load-balancers/${balancer.id}`);
    await click(page, "Add members");
    await page.getByLabel(/^web-2 \(/).waitFor();
    assert.equal(await page.getByLabel(/^retired/).count(), 0, "a server in the recycle bin is no member");
    await page.goto("/ui/recycle-bin");
    await page.getByRole("button", { name: "Restore", exact: true }).dblclick();
    await awaitStatus(api, id, "SHUTOFF");
    assert.equal(writes.length, 1);
  });
});
