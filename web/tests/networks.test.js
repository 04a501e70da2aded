import assert from "node:assert/strict";
import {
  actionButtons,
  checkScreen,
  choose,
  createServer,
  eventually,
  hostileName,
  login,
  navigate,
  submitDialog,
  suite,
} from "./support/index.js";
import {
  act,
  certificateAndKey,
  click,
  file,
  findByName,
  openRow,
  refused,
  row,
} from "./support/resources.js";

const neutron = "/network/v2.0";
const octavia = "/load-balancer/v2/lbaas";

suite("networks", { size: 1 }, async (it, { cluster, browser, data }) => {
  const api = data.memberApi;
  const find = (list, name) => findByName(api, `${neutron}/${list}`, name);
  const create = async (kind, body, call = api) =>
    (await call("POST", `${neutron}/${kind}s`, { [kind]: body }))[kind];
  const [web1, web2] = data.servers.map((server) => server.addresses.backend[0].addr);
  const open = async (t, user, label) => {
    const page = await login(t, browser, cluster.url, user);
    await navigate(page, label);
    return page;
  };

  await it("a member creates a network and changes its subnets", async (t) => {
    const page = await open(t, data.member, "Networks");
    await click(page, "Create network");
    await checkScreen(page, "network-create");
    await page.getByLabel("Name").fill(hostileName);
    await page.getByLabel("Address range").fill("10.2.0.0/33");
    await refused(page, "10.2.0.0/33");
    assert.equal(await find("networks", hostileName), undefined);
    await submitDialog(page, { "Address range": "10.2.0.0/24" });

    await openRow(page, hostileName);
    await click(page, "Add subnet");
    await submitDialog(page, { Name: "six", "Address range": "fd00:2::/64" });
    assert.equal((await find("subnets", "six")).ipv6_address_mode, "slaac");
    await act(page, "10.2.0.0/24", "Edit", { "DNS servers": "192.0.2.53, 192.0.2.54" });
    assert.deepEqual((await find("subnets", hostileName)).dns_nameservers, ["192.0.2.53", "192.0.2.54"]);
    await act(page, "fd00:2::/64", "Delete");
    assert.equal(await find("subnets", "six"), undefined);
    await choose(page, "Actions", "Delete");
    await submitDialog(page);
    assert.equal(await find("networks", hostileName), undefined);

    await openRow(page, "backend");
    await row(page, web1).getByRole("link", { name: "web-1" }).waitFor();
    await checkScreen(page, "network");
  });

  await it("an administrator creates a VLAN, and sees other projects only on request", async (t) => {
    await create("network", { name: "elsewhere" }, cluster.api);
    const page = await open(t, data.admin, "Networks");
    await click(page, "Create provider network");
    await checkScreen(page, "network-create-provider");
    await submitDialog(page, {
      Name: "office",
      "VLAN ID": 42,
      External: false,
      Shared: true,
      "Address range": "198.51.100.0/24",
      Gateway: "198.51.100.254",
      "DNS servers": "198.51.100.1",
      "First address to assign": "198.51.100.10",
      "Last address to assign": "198.51.100.19",
    });
    const office = await findByName(cluster.api, `${neutron}/networks`, "office");
    assert.deepEqual(
      [office["provider:segmentation_id"], office.shared, office["router:external"]],
      [42, true, false],
    );
    assert.deepEqual((await find("subnets", "office")).allocation_pools, [
      { start: "198.51.100.10", end: "198.51.100.19" },
    ]);
    await row(page, "office").waitFor();
    assert.equal(await row(page, "elsewhere").count(), 0);
    await page.getByLabel("All projects").click();
    await row(page, "elsewhere").getByRole("link", { name: "admin" }).waitFor();
    await checkScreen(page, "networks-all-projects");
  });

  await it("an unmanaged network takes a NIC, which an administrator makes unfiltered", async (t) => {
    const page = await open(t, data.admin, "Networks");
    await click(page, "Create provider network");
    await page.getByLabel("My network assigns the addresses").check();
    await checkScreen(page, "network-create-unmanaged");
    await submitDialog(page, { Name: "site", "VLAN ID": 20, Shared: true });
    await row(page, "Unmanaged").waitFor();
    await checkScreen(page, "networks-unmanaged");
    const { id } = await find("networks", "site");
    const server = await createServer(api, {
      name: "firewall",
      ...data.template,
      networks: [{ uuid: id }],
    });
    await openRow(page, "site");
    await row(page, "firewall").waitFor();
    await checkScreen(page, "network-unmanaged");
    await row(page, "firewall").getByRole("link").click();
    await page.getByText("The address appears when").waitFor();
    await checkScreen(page, "server-unmanaged");
    await page.getByRole("link", { name: "Hardware", exact: true }).click();
    await click(page, "Add NIC");
    await submitDialog(page, { Network: "backend" });
    await row(page, "backend").getByRole("cell", { name: "2", exact: true }).waitFor();
    const port = async () => (await api("GET", `${neutron}/ports?network_id=${id}`)).ports[0];
    const { mac_address: mac } = await port();
    await choose(page, `Actions for ${mac}`, "Make unfiltered");
    await checkScreen(page, "server-port-unfilter");
    await submitDialog(page);
    await row(page, "Not filtered").waitFor();
    await checkScreen(page, "server-ports-unfiltered");
    await act(page, mac, "Filter again");
    assert.equal((await port()).security_groups.length, 1);
    await api("DELETE", `/compute/v2.1/servers/${server.id}`);
  });

  await it("a router gets a gateway, a subnet and a route, and is deleted", async (t) => {
    const { id } = await create("network", { name: "staging" });
    await create("subnet", { network_id: id, ip_version: 4, cidr: "10.3.0.0/24" });
    const page = await open(t, data.member, "Routers");
    await click(page, "Create router");
    await submitDialog(page, { Name: hostileName, "External network": "None" });
    await row(page, hostileName).waitFor();
    await checkScreen(page, "routers");
    await openRow(page, hostileName);
    await click(page, "Set gateway");
    await submitDialog(page, { "External network": "public" });
    await click(page, "Connect subnet");
    await submitDialog(page, { Subnet: "staging (10.3.0.0/24)" });
    await click(page, "Add route");
    await submitDialog(page, { Destination: "192.168.50.0/24", "Next hop": "10.3.0.9" });
    const router = await find("routers", hostileName);
    assert.equal(router.external_gateway_info.network_id, data.external.id);
    assert.deepEqual(router.routes, [{ destination: "192.168.50.0/24", nexthop: "10.3.0.9" }]);
    await page.getByRole("cell", { name: "192.168.50.0/24", exact: true }).waitFor();
    await checkScreen(page, "router");

    await act(page, "192.168.50.0/24", "Remove");
    await act(page, "staging", "Disconnect");
    await choose(page, "Actions", "Delete");
    await submitDialog(page);
    assert.equal(await find("routers", hostileName), undefined);
  });

  await it("a floating IP leads to a server, forwards ports, and is released", async (t) => {
    const page = await open(t, data.member, "Floating IPs");
    await click(page, "Allocate floating IP");
    await submitDialog(page, { Description: hostileName });
    const read = async () =>
      (await api("GET", `${neutron}/floatingips`)).floatingips.find((ip) => ip.description === hostileName);
    const address = (await read()).floating_ip_address;
    await act(page, address, "Associate", { "Server or load balancer": `web-1 (${web1})` });
    assert.equal((await read()).fixed_ip_address, web1);
    await row(page, "web-1").waitFor();
    await checkScreen(page, "floating-ips");
    await act(page, address, "Disassociate");
    assert.equal((await read()).port_id, null);

    await openRow(page, address);
    await click(page, "Forward a port");
    await submitDialog(page, {
      "External port": 2222,
      "Server or load balancer": `web-2 (${web2})`,
      "Internal port": 22,
    });
    const [forwarding] = (await read()).port_forwardings;
    assert.deepEqual(
      [forwarding.external_port, forwarding.internal_ip_address, forwarding.internal_port],
      [2222, web2, 22],
    );
    await row(page, "TCP 2222").waitFor();
    await checkScreen(page, "floating-ip");
    await act(page, "TCP 2222", "Remove");
    assert.deepEqual((await read()).port_forwardings, []);
    await choose(page, "Actions", "Release");
    await submitDialog(page);
    assert.equal(await read(), undefined);
  });

  await it("a security group gets rules from presets and by port", async (t) => {
    const page = await open(t, data.member, "Security groups");
    await click(page, "Create security group");
    await submitDialog(page, { Name: "web", Description: hostileName });
    const add = async (values) => {
      await click(page, "Add inbound rule");
      await submitDialog(page, values);
    };
    await add({ Traffic: "HTTPS (TCP 443)", Description: hostileName });
    await add({ Traffic: "Ping and other ICMP", From: "Any IPv6 address" });
    await add({ From: "An address or a range", "Address or range": "192.0.2.7" });
    await click(page, "Add inbound rule");
    await page.getByLabel("Traffic", { exact: true }).selectOption("UDP ports");
    await page.getByLabel("From").selectOption("Members of a security group");
    await checkScreen(page, "security-rule-add");
    await submitDialog(page, { Ports: "8000 - 8099" });

    const inbound = async () => {
      const group = await find("security-groups", "web");
      const remote = (r) => (r.remote_group_id === group.id ? "itself" : r.remote_ip_prefix);
      const rules = group.security_group_rules.filter((r) => r.direction === "ingress");
      return rules.map((r) => `${r.protocol} ${r.port_range_min}-${r.port_range_max} ${remote(r)}`).sort();
    };
    const kept = ["ipv6-icmp null-null ::/0", "tcp 22-22 192.0.2.7/32", "tcp 443-443 0.0.0.0/0"];
    assert.deepEqual(await inbound(), [...kept, "udp 8000-8099 itself"]);
    await row(page, "UDP 8000–8099").waitFor();
    await checkScreen(page, "security-group");
    await act(page, "UDP 8000–8099", "Delete");
    assert.deepEqual(await inbound(), kept);

    await navigate(page, "Security groups");
    await checkScreen(page, "security-groups");
    await act(page, "web", "Delete");
    assert.equal(await find("security-groups", "web"), undefined);
  });

  await it("a load balancer is created in one form, changed, and deleted with its parts", async (t) => {
    const page = await open(t, data.member, "Load balancers");
    await click(page, "Create load balancer");
    await page.getByLabel("Health check").selectOption("HTTP");
    await checkScreen(page, "load-balancer-create");
    await submitDialog(page, {
      Name: hostileName,
      Subnet: "backend (10.1.0.0/24)",
      [`web-1 (${web1})`]: true,
      "Member port": 8080,
      Path: "/healthz",
    });
    const [pool] = (await api("GET", `${octavia}/pools`)).pools;
    const members = async () =>
      (await api("GET", `${octavia}/pools/${pool.id}/members`)).members
        .map((m) => `${m.address}:${m.protocol_port} ${m.weight}`)
        .sort();
    const monitors = async () =>
      (await api("GET", `${octavia}/healthmonitors`)).healthmonitors.map((m) => `${m.type} ${m.url_path}`);
    assert.deepEqual(await monitors(), ["HTTP /healthz"]);

    await choose(page, `Actions for ${web1}:8080`, "Drain");
    await row(page, `${web1}:8080`).filter({ hasText: "draining" }).waitFor();
    await click(page, "Add members");
    await submitDialog(page, { [`web-1 (${web1})`]: true, [`web-2 (${web2})`]: true, "Member port": 8080 });
    assert.deepEqual(await members(), [`${web1}:8080 0`, `${web2}:8080 1`].sort());
    await choose(page, "Actions", "Add floating IP");
    await submitDialog(page);
    await page.getByRole("link", { name: /^203\.0\.113\./ }).waitFor();
    await checkScreen(page, "load-balancer");

    await act(page, `${web1}:8080`, "Remove");
    assert.deepEqual(await members(), [`${web2}:8080 1`]);
    await act(page, "pool tcp-80", "Remove health check");
    await row(page, "not monitored").waitFor();
    await page.getByText("No health check.").waitFor();
    await act(page, "pool tcp-80", "Add health check");
    await click(page, "Add listener");
    await submitDialog(page, { Protocol: "UDP", Port: 53, "Other addresses": "10.1.0.200" });
    assert.deepEqual((await monitors()).sort(), ["TCP null", "UDP-CONNECT null"]);
    await act(page, "UDP 53", "Delete");
    assert.deepEqual(
      (await api("GET", `${octavia}/listeners`)).listeners.map((l) => l.protocol_port),
      [80],
    );

    await navigate(page, "Load balancers");
    await checkScreen(page, "load-balancers");
    await act(page, hostileName, "Delete");
    assert.deepEqual((await api("GET", `${octavia}/pools`)).pools, []);
  });

  await it("a load balancer terminates HTTPS, and gets policies and a new certificate", async (t) => {
    const [first, second] = [certificateAndKey(), certificateAndKey()];
    const list = async (name) => (await api("GET", `${octavia}/${name}`))[name];
    const page = await open(t, data.member, "Load balancers");
    const upload = (label, content) =>
      page.getByLabel(label, { exact: true }).setInputFiles(file("tls.pem", content));
    await click(page, "Create load balancer");
    await page.getByLabel("Name").fill("shop");
    await page.getByLabel("Protocol", { exact: true }).selectOption("TERMINATED_HTTPS");
    await page.getByLabel("Member port").fill("8080");
    await upload("Certificate", first.certificate);
    await checkScreen(page, "load-balancer-create-https");
    await upload("Private key", "x".repeat(32 * 1024));
    await refused(page, "larger than 32 KiB");
    await upload("Private key", second.key);
    await refused(page, "does not match");
    // Files in different formats are joined.
    await upload(
      "Certificate",
      Buffer.from(`\ufeff${first.certificate.replaceAll("\n", "\r\n")}`, "utf16le"),
    );
    await upload("Private key", Buffer.from(first.key.replace(/-----.*-----/g, ""), "base64"));
    await submitDialog(page, {
      Subnet: "backend (10.1.0.0/24)",
      Algorithm: "Fewest connections",
      [`web-1 (${web1})`]: true,
      "Keep a browser with one member, by a cookie": true,
    });
    const [listener] = await list("listeners");
    assert.deepEqual([listener.protocol_port, listener.insert_headers["X-Forwarded-For"]], [443, "true"]);

    await choose(page, "Actions for HTTPS (terminated) 443", "Replace certificate");
    await upload("Certificate", second.certificate + second.key);
    await submitDialog(page);
    assert.notEqual(
      (await list("listeners"))[0].default_tls_container_ref,
      listener.default_tls_container_ref,
    );
    assert.deepEqual((await api("GET", "/key-manager/v1/secrets")).secrets, []);

    await click(page, "Add listener");
    await submitDialog(page, { Port: 25, "PROXY protocol": "Version 2" });
    assert.deepEqual(
      (await list("pools"))
        .map((p) => `${p.protocol} ${p.lb_algorithm} ${p.session_persistence?.type}`)
        .sort(),
      ["HTTP LEAST_CONNECTIONS HTTP_COOKIE", "PROXYV2 ROUND_ROBIN undefined"],
    );

    await click(page, "Add policy");
    await page.getByLabel("Name").fill(hostileName);
    await page.getByLabel("Comparison").selectOption("REGEX");
    await page.getByLabel("Value").fill("(");
    await checkScreen(page, "load-balancer-policy");
    await refused(page, "regular expression");
    await submitDialog(page, { Value: "^/admin" });
    await row(page, "Path matches ^/admin").filter({ hasText: "Reject" }).waitFor();
    await click(page, "Add policy");
    await submitDialog(page, {
      Name: "old",
      "Part of the request": "Header",
      "Header name": "X-Version",
      Value: "2",
      "Apply it to the requests that do not match": true,
      Action: "Redirect to prefix",
      URL: "https://old.example",
    });
    await row(page, "Not: Header X-Version starts with 2")
      .filter({ hasText: "https://old.example" })
      .waitFor();
    await page.getByText("0 of 0 connections open").waitFor();
    await checkScreen(page, "load-balancer-https");
    await act(page, hostileName, "Delete");
    assert.deepEqual(
      (await list("l7policies")).map((p) => p.redirect_prefix),
      ["https://old.example"],
    );

    const admin = await login(t, browser, cluster.url, data.admin);
    await admin.goto(page.url());
    await choose(admin, "Actions", "Move to another host");
    await refused(admin, "other node");
    await choose(page, "Actions", "Delete");
    await submitDialog(page);
  });

  await it("the topology links to every item, and stays readable with many", async (t) => {
    await cluster.api("PUT", `/compute/v2.1/os-quota-sets/${data.project.id}`, {
      quota_set: { instances: -1, cores: -1, ram: -1 },
    });
    const { flavor } = await cluster.api("POST", "/compute/v2.1/flavors", {
      flavor: { name: "least", vcpus: 1, ram: 64, disk: 1 },
    });
    const workers = await create("network", { name: "workers" });
    const subnet = await create("subnet", { network_id: workers.id, ip_version: 4, cidr: "10.4.0.0/24" });
    const connect = (router, body) =>
      api("PUT", `${neutron}/routers/${router.id}/add_router_interface`, body);
    await connect(data.router, { subnet_id: subnet.id });
    await connect(await create("router", { name: "internal" }), {
      port_id: (await create("port", { network_id: workers.id })).id,
    });
    await createServer(api, {
      ...data.template,
      name: "worker",
      flavorRef: flavor.id,
      networks: [{ uuid: workers.id }],
      min_count: 25,
      max_count: 25,
    });
    await api("POST", `${octavia}/loadbalancers`, {
      loadbalancer: { name: "front", vip_subnet_id: data.subnet.id },
    });
    const [port] = (await api("GET", `${neutron}/ports?device_id=${data.servers[0].id}`)).ports;
    const ip = await create("floatingip", { floating_network_id: data.external.id, port_id: port.id });

    const page = await open(t, data.member, "Networks");
    const link = (name) => page.getByLabel("Network topology").getByRole("link", { name, exact: true });
    // How many fit depends on the page's width.
    await eventually("every worker to be shown or counted", async () => {
      const [more = ""] = await link(/^and \d+ more$/).allTextContents();
      return (await link(/^Server worker/).count()) + Number(/\d+/.exec(more)?.[0]) === 25;
    });
    await checkScreen(page, "networks");
    for (const [name, heading] of [
      ["External network public", "public"],
      ["Router edge", "edge"],
      ["Network backend", "backend"],
      ["Load balancer front", "front"],
      [`Floating IP ${ip.floating_ip_address}`, ip.floating_ip_address],
    ]) {
      await link(name).click();
      await page.getByRole("heading", { level: 1, name: heading, exact: true }).waitFor();
      await page.goBack();
    }
    await link(`Server ${hostileName}`).press("Enter");
    await page.waitForURL(`**/servers/${data.servers[2].id}`);
  });

  await it("a reader sees the networks, and no actions", async (t) => {
    const page = await login(t, browser, cluster.url, data.reader);
    const noButtons = async () => {
      await page.waitForFunction(() => !document.querySelector(".loading"));
      const changing = actionButtons(page).filter({ hasNotText: "Can A reach B?" });
      assert.deepEqual(await changing.allTextContents(), [], page.url());
    };
    for (const [label, name] of [
      ["Floating IPs"],
      ["Load balancers"],
      ["Networks", "backend"],
      ["Security groups", "default"],
      ["Routers", "edge"],
    ]) {
      await navigate(page, label);
      await page.getByRole("heading", { level: 1, name: label }).waitFor();
      await noButtons();
      if (!name) continue;
      await openRow(page, name);
      await page.getByRole("heading", { level: 1, name }).waitFor();
      await noButtons();
    }
    await checkScreen(page, "router-reader");
  });
});
