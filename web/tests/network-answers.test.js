// The network pages say what is so: what a packet reaches, what a deletion takes along, and why it is refused.

import assert from "node:assert/strict";
import {
  checkScreen,
  choose,
  createServer,
  eventually,
  login,
  submitDialog,
  suite,
} from "./support/index.js";
import { act, click, refused, row } from "./support/resources.js";

const neutron = "/network/v2.0";
const octavia = "/load-balancer/v2/lbaas";

suite("network-answers", { size: 1 }, async (it, { cluster, browser, data }) => {
  const api = data.memberApi;
  const create = async (kind, body) =>
    (await api("POST", `${neutron}/${kind.replaceAll("_", "-")}s`, { [kind]: body }))[kind];
  const list = async (path) => (await api("GET", `${octavia}/${path}`))[path.split(/[/?]/).at(-1)];
  const [web1, web2] = data.servers.map((server) => server.addresses.backend[0].addr);
  const open = async (t, path) => {
    const page = await login(t, browser, cluster.url, data.member);
    await page.goto(`/ui/${path}`);
    return page;
  };
  const createBalancer = async (name, members) => {
    const default_pool = { name: "tcp-80", protocol: "TCP", lb_algorithm: "ROUND_ROBIN", members };
    const listeners = [{ protocol: "TCP", protocol_port: 80, default_pool }];
    const body = { loadbalancer: { name, vip_subnet_id: data.subnet.id, listeners } };
    return (await api("POST", `${octavia}/loadbalancers`, body)).loadbalancer;
  };
  /** Opens a menu, and waits until an item is disabled for a reason. */
  const isDisabled = async (page, menu, name, reason) => {
    await click(page, menu);
    await page
      .getByRole("menuitem", { name, exact: true, disabled: true })
      .filter({ hasText: reason })
      .waitFor();
  };
  /** Submits values, and expects a refusal in people's words. */
  const refuses = async (page, values, text) => {
    const dialog = page.getByRole("dialog");
    for (const [label, value] of Object.entries(values)) {
      const field = dialog.getByLabel(label, { exact: true });
      await ((await field.evaluate((e) => e.tagName)) === "SELECT"
        ? field.selectOption(value)
        : field.fill(value));
    }
    await refused(page, text);
    assert.doesNotMatch(await dialog.getByRole("alert").textContent(), /_|[\da-f]{8}|Invalid input|nexthop/);
  };

  await it("Can A reach B? answers about the chosen server, and about a balancer's members", async (t) => {
    const island = await create("network", { name: "island" });
    await create("subnet", { network_id: island.id, ip_version: 4, cidr: "10.1.0.0/24" });
    await createServer(api, {
      ...data.template,
      name: "twin",
      networks: [{ uuid: island.id, fixed_ip: web2 }],
    });
    const members = [web2, "10.1.0.200"].map((address) => ({ address, protocol_port: 8080 }));
    const { id, vip_address } = await createBalancer("front", members);
    const page = await open(t, "networks");
    await click(page, "Can A reach B?");
    const dialog = page.getByRole("dialog");
    const ask = async (label, answer) => {
      await dialog.getByLabel("From server").selectOption({ label: "web-1" });
      await dialog.getByLabel("To", { exact: true }).selectOption({ label });
      await dialog.getByLabel("Port").fill("80");
      await click(dialog, "Check");
      await dialog.locator(".notice").filter({ hasText: answer }).waitFor();
      assert.doesNotMatch(await dialog.getByRole("list").textContent(), /[\da-f]{8}/);
    };
    await ask(`web-2 (${web2})`, /^Yes\./);
    await ask(`twin (${web2})`, /^No\. The packet does not reach server "twin"/);
    await ask(`Load balancer front (${vip_address})`, /^No\..*No inbound rule of security group "default"/);
    const [group] = (await api("GET", `${neutron}/security-groups?name=default`)).security_groups;
    const rule = { security_group_id: group.id, direction: "ingress", remote_ip_prefix: `${vip_address}/32` };
    await create("security_group_rule", rule);
    await ask(`Load balancer front (${vip_address})`, /^Not always\..*10\.1\.0\.200/);
    await checkScreen(page, "trace-balancer");
    await api("DELETE", `${octavia}/loadbalancers/${id}?cascade=true`);
  });

  await it("a load balancer's listener, pool, members and health check are edited", async (t) => {
    const { id } = await createBalancer("shop", [{ address: web1, protocol_port: 80, tags: ["blue"] }]);
    const [pool] = await list("pools");
    const member = async () => (await list(`pools/${pool.id}/members`))[0];
    const page = await open(t, `load-balancers/${id}`);
    const edit = async (name, action, screen, values) => {
      await choose(page, `Actions for ${name}`, action);
      await checkScreen(page, screen);
      await submitDialog(page, values);
    };
    await choose(page, "Actions for TCP 80", "Edit");
    await refuses(page, { "Allowed clients": "office" }, "'office' is not an address or a range.");
    await refuses(page, { "Allowed clients": "fd00::/8" }, "is not of the load balancer's IP version");
    await click(page, "Cancel");
    await edit("TCP 80", "Edit", "listener-edit", {
      Port: 8000,
      "Allowed clients": "10.0.0.0/8, 192.0.2.0/24",
    });
    const [listener] = await list("listeners");
    assert.deepEqual(
      [listener.protocol_port, listener.allowed_cidrs, listener.default_pool_id],
      [8000, ["10.0.0.0/8", "192.0.2.0/24"], pool.id],
    );
    await edit("pool tcp-80", "Edit", "pool-edit", { Algorithm: "By client address" });
    assert.equal((await list("pools"))[0].lb_algorithm, "SOURCE_IP");

    await edit(`${web1}:80`, "Edit", "member-edit", { Port: 8080, Weight: 5 });
    await choose(page, `Actions for ${web1}:8080`, "Drain");
    await row(page, "5 (drained)").waitFor();
    assert.equal((await member()).weight, 0);
    await page.reload();
    await choose(page, `Actions for ${web1}:8080`, "Resume");
    await eventually("the member to have its weight again", async () => (await member()).weight === 5);
    assert.deepEqual((await member()).tags, ["blue"]);

    await choose(page, "Actions for pool tcp-80", "Add health check");
    await refuses(page, { "Health check": "HTTP", Path: "up" }, "Give a path such as /healthz");
    await submitDialog(page, { Path: "/up" });
    await page.getByText("HTTP check of /up every 5 s.").waitFor();
    await edit("pool tcp-80", "Edit health check", "monitor-edit", {
      "Health check": "TCP",
      "Interval (seconds)": 9,
      "Failures before removal": 2,
    });
    const [monitor] = await list("healthmonitors");
    assert.deepEqual(
      [monitor.type, monitor.url_path, monitor.delay, monitor.max_retries_down],
      ["TCP", null, 9, 2],
    );
    await api("DELETE", `${octavia}/loadbalancers/${id}?cascade=true`);
  });

  await it("a pool without a listener says so, keeps its name to itself, and can be used again", async (t) => {
    const { id } = await createBalancer("again", [{ address: web1, protocol_port: 80 }]);
    const page = await open(t, `load-balancers/${id}`);
    await act(page, "TCP 80", "Delete");
    await page.getByText("No listener uses this pool").waitFor();
    await click(page, "Add listener");
    await submitDialog(page, { [`web-2 (${web2})`]: true });
    await page.getByRole("heading", { name: "Pool tcp-80-2" }).waitFor();
    await row(page, `${web1}:80`).getByText("not in use").waitFor();
    await checkScreen(page, "load-balancer-unused-pool");

    await click(page, "Add listener");
    await refuses(page, { Pool: "tcp-80" }, "Another listener has the port 80.");
    await checkScreen(page, "listener-add-with-pool", { expectError: true });
    await submitDialog(page, { Port: 81 });
    await page.getByText("No listener uses this pool").waitFor({ state: "detached" });
    assert.equal((await list("pools")).length, 2);
    await choose(page, "Actions for pool tcp-80", "Delete");
    await page.getByRole("dialog").getByRole("listitem").getByText("TCP 81").waitFor();
    await api("DELETE", `${octavia}/loadbalancers/${id}?cascade=true`);
  });

  await it("a member whose server is in the recycle bin has that server's name", async (t) => {
    await cluster.api("PUT", "/cluster/v1/settings", { settings: { recycle_bin: "24h" } });
    const server = await createServer(api, { ...data.template, name: "old" });
    const address = server.addresses.backend[0].addr;
    const { id } = await createBalancer("bin", [
      { address, protocol_port: 80, "kilonova:server_id": server.id },
    ]);
    await api("DELETE", `/compute/v2.1/servers/${server.id}`);
    await eventually("the server to be in the recycle bin", async () => {
      return (await api("GET", "/cluster/v1/instances?status=SOFT_DELETED")).instances.length > 0;
    });
    const page = await open(t, `load-balancers/${id}`);
    await row(page, `${address}:80`).getByText("old (in the recycle bin)").waitFor();
    await api("DELETE", `${octavia}/loadbalancers/${id}?cascade=true`);
  });

  await it("a security group lists its servers, and its deletion names the rules that go too", async (t) => {
    const [front, back] = [
      await create("security_group", { name: "front" }),
      await create("security_group", { name: "back" }),
    ];
    const ports = { protocol: "tcp", port_range_min: 5432, port_range_max: 5432 };
    await create("security_group_rule", {
      security_group_id: back.id,
      direction: "ingress",
      remote_group_id: front.id,
      ...ports,
    });
    const change = (action) =>
      api("POST", `/compute/v2.1/servers/${data.servers[0].id}/action`, { [action]: { name: "front" } });
    await change("addSecurityGroup");
    const page = await open(t, `security-groups/${front.id}`);
    await page.getByRole("table", { name: "Servers" }).getByRole("link", { name: "web-1" }).waitFor();
    await isDisabled(page, "Actions", "Delete", "It is in use by server web-1.");
    await checkScreen(page, "security-group-in-use");

    await change("removeSecurityGroup");
    await page.reload();
    await choose(page, "Actions", "Delete");
    await page.getByRole("dialog").getByText("back: TCP 5432, inbound IPv4").waitFor();
    await checkScreen(page, "security-group-delete");
    await submitDialog(page);
    await page.goto("/ui/events");
    await page.getByText('These security groups lost the rules that named it: "back".').waitFor();
  });

  await it("what is in use cannot be deleted or disconnected, and says what uses it", async (t) => {
    const [port] = (await api("GET", `${neutron}/ports?device_id=${data.servers[0].id}`)).ports;
    const ip = await create("floatingip", { floating_network_id: data.external.id, port_id: port.id });
    const page = await open(t, "networks");
    await isDisabled(page, "Actions for backend", "Delete", /in use by router edge, .*server web-1/);
    await page.goto(`/ui/networks/${data.network.id}`);
    await isDisabled(page, "Actions", "Delete", "server web-1");
    await checkScreen(page, "network-in-use");
    await page.keyboard.press("Escape");
    await isDisabled(page, "Actions for 10.1.0.0/24", "Delete", "server web-1");

    await page.goto(`/ui/routers/${data.router.id}`);
    await isDisabled(page, "Actions", "Delete", "Disconnect it from backend first.");
    await page.keyboard.press("Escape");
    await isDisabled(page, "Actions for backend", "Disconnect", `floating IP ${ip.floating_ip_address}`);
    await page.keyboard.press("Escape");
    await click(page, "Set gateway");
    await page.getByText(`need this gateway first: ${ip.floating_ip_address}`).waitFor();
    await checkScreen(page, "router-gateway-in-use");
    await api("DELETE", `${neutron}/floatingips/${ip.id}`);
  });

  await it("the network that the cluster creates has a name in people's words", async (t) => {
    const made = await api("GET", `${neutron}/auto-allocated-topology/${data.project.id}`);
    await createServer(api, {
      ...data.template,
      name: "first",
      networks: [{ uuid: made.auto_allocated_topology.id }],
    });
    const page = await open(t, "networks");
    await click(page, "Can A reach B?");
    await page.getByLabel("From server").selectOption({ label: "first" });
    await page.getByLabel("To", { exact: true }).selectOption({ label: `web-1 (${web1})` });
    await click(page, "Check");
    await page.getByText('It crosses network "Private network"').waitFor();
    await click(page, "Close");
    await row(page, "Private network").getByRole("link").click();
    await page.getByRole("link", { name: "Private router" }).waitFor();
    assert.doesNotMatch(await page.getByRole("main").textContent(), /auto_allocated/);
  });

  await it("the forms' refusals are in people's words", async (t) => {
    const group = await create("security_group", { name: "words" });
    const page = await open(t, `security-groups/${group.id}`);
    await click(page, "Add outbound rule");
    await refuses(page, { Traffic: "All traffic" }, "The group already has this rule.");
    await refuses(page, { Traffic: "UDP ports", Ports: "90-80" }, "Give the lower port first, as in 80-90.");
    await refuses(page, { Ports: "0-80" }, "Ports are numbers from 1 to 65535.");
    await refuses(
      page,
      { Ports: "80", To: "An address or a range", "Address or range": "10.0.0.0/40" },
      "10.0.0.0/40",
    );

    await page.goto(`/ui/routers/${data.router.id}`);
    await click(page, "Add route");
    await refuses(
      page,
      { Destination: "10.9.0.0/24", "Next hop": "10.8.0.1" },
      "none of the router's subnets",
    );
    await refuses(page, { "Next hop": "10.1.0.1" }, "the router itself");
    await refuses(page, { "Next hop": "there" }, "an address as the next hop");

    await page.goto(`/ui/networks/${data.network.id}`);
    await click(page, "Add subnet");
    await refuses(page, { "Address range": "10.1.0.0/25" }, "The range 10.1.0.0/25 overlaps");
    await refuses(page, { "Address range": "ten" }, "'ten'");

    const ip = await create("floatingip", { floating_network_id: data.external.id });
    await page.goto(`/ui/floating-ips/${ip.id}`);
    const forwarding = { "External port": "2222", "Server or load balancer": `web-2 (${web2})` };
    await click(page, "Forward a port");
    await submitDialog(page, forwarding);
    await click(page, "Forward a port");
    await refuses(page, forwarding, "Another port forwarding has the same external ports.");
    await refuses(page, { "External port": "70000" }, "Ports are numbers from 1 to 65535.");
  });
});
