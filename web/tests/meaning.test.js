// A form does what its user meant, and says beforehand what the cluster will answer.

import assert from "node:assert/strict";
import fs from "node:fs";
import {
  checkScreen,
  choose,
  connect,
  createServer,
  eventually,
  login,
  submitDialog,
  suite,
} from "./support/index.js";
import { click } from "./support/resources.js";
import {
  addBackupTarget,
  awaitSaved,
  awaitStatus,
  findServers,
  liftQuota,
  serversPath,
} from "./support/servers.js";

const octavia = "/load-balancer/v2/lbaas";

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

    await page.goto(`/ui/servers/${web1.id}`);
    await click(page, "Edit tags");
    await api("PUT", `${serversPath}/${web1.id}/tags/theirs`);
    await submitDialog(page, { Tags: "mine" });
    assert.deepEqual((await api("GET", `${serversPath}/${web1.id}/tags`)).tags, ["mine", "theirs"]);

    await page.goto("/ui/events");
    await page.getByText("allowed clients: 192.0.2.0/24").waitFor();
    await page.getByRole("link", { name: "web-1" }).first().waitFor();
    await page.getByText("listener HTTP 81").waitFor();
    await checkScreen(page, "events-in-words");
  });

  await it("no edit dialog sends a field that was not touched", async (t) => {
    const admin = await connect(cluster, data.admin);
    const schedule = { name: "weekly", tag: "weekly", schedule: "weekly", keep: { last: 2 } };
    await admin("POST", "/cluster/v1/backup-schedules", { backup_schedule: schedule });
    await admin("POST", "/compute/v2.1/os-aggregates", { aggregate: { name: "rack" } });
    await admin("POST", "/volume/v3/types", { volume_type: { name: "fast" } });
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
      "/backups/targets": [["Actions for vault", "Edit"]],
      "/backups/schedules": [["Actions for weekly", "Edit"]],
      "/aggregates": [["Actions for rack", "Edit"]],
      "/images": [["Actions for debian-12", "Edit"]],
      "/projects": [["Actions for shop", "Edit"]],
      "/users": [["Actions for shop-reader", "Edit"]],
      [`/projects/${data.project.id}`]: [["Edit network quotas"]],
      [`/servers/${web1.id}`]: [["Edit tags"], ["Edit notes"]],
    };
    const hasValue = (x) => (x && typeof x === "object" ? Object.values(x).some(hasValue) : true);
    for (const [path, ways] of Object.entries(dialogs)) {
      await page.goto(`/ui${path}`);
      for (const [button, item] of ways) {
        await (item ? choose(page, button, item) : click(page, button));
        await page.waitForFunction(
          () => document.querySelector("dialog") && !document.querySelector("dialog .loading"),
        );
        await submitDialog(page);
        assert.deepEqual(writes.filter(hasValue), [], `${path}: ${button} ${item}`);
      }
    }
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
    await page.getByText("No security group of the server lets SSH in").waitFor();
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
    await quota(54);
    await page.getByText(/This needs \d+ GiB/).waitFor();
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
    await page.goto(`/ui/servers/${web2.id}/snapshots`);
    await checkScreen(page, "snapshots");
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

  await it("a load balancer that cannot answer is not online", async (t) => {
    const { page } = await open(t, `/load-balancers/${(await createBalancer("bare")).id}`);
    await page.getByRole("table", { name: "Listeners" }).getByText("no pool").waitFor();
    await page.getByText("so all requests fail").waitFor();
    await checkScreen(page, "balancer-without-pool");
  });

  await it("a double click restores a stopped server once, and it stays stopped", async (t) => {
    await cluster.api("PUT", "/cluster/v1/settings", { settings: { recycle_bin: "90 min" } });
    const { id } = await createServer(api, { name: "retired", ...data.template });
    await api("POST", `${serversPath}/${id}/action`, { "os-stop": null });
    await awaitStatus(api, id, "SHUTOFF");
    await api("DELETE", `${serversPath}/${id}`);
    const { page, writes } = await open(t, "/recycle-bin");
    await page.getByRole("button", { name: "Restore", exact: true }).dblclick();
    await awaitStatus(api, id, "SHUTOFF");
    assert.equal(writes.length, 1);
  });
});
