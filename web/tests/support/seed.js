// The contents that most tests start from.

import { connect, eventually } from "./cluster.js";

/** A name that shows if it is ever treated as markup. */
export const hostileName = `<img src=x onerror=alert(1)> "a" & 'b'`;

/** Creates a server, and waits until it is active. */
export async function createServer(api, server) {
  const { id } = (await api("POST", "/compute/v2.1/servers", { server })).server;
  return eventually(`server ${server.name} to be active`, async () => {
    const shown = (await api("GET", `/compute/v2.1/servers/${id}`)).server;
    return shown.status === "ACTIVE" && shown;
  });
}

async function seedIdentity(api) {
  const { project } = await api("POST", "/identity/v3/projects", { project: { name: "shop" } });
  const { roles } = await api("GET", "/identity/v3/roles");
  const { users } = await api("GET", "/identity/v3/users?name=admin");
  const grant = (user, role) =>
    api(
      "PUT",
      `/identity/v3/projects/${project.id}/users/${user.id}/roles/${roles.find((r) => r.name === role).id}`,
    );
  await grant(users[0], "admin");
  const logins = {};
  for (const role of ["member", "reader"]) {
    const login = { name: `shop-${role}`, password: `a password of the ${role}` };
    await grant((await api("POST", "/identity/v3/users", { user: login })).user, role);
    logins[role] = { ...login, project: project.name };
  }
  return { project, ...logins };
}

async function seedNetworks(api, memberApi) {
  const create = async (call, kind, body) =>
    (await call("POST", `/network/v2.0/${kind}s`, { [kind]: body }))[kind];
  const provider = { "provider:network_type": "flat", "provider:physical_network": "lan" };
  const external = await create(api, "network", { name: "public", "router:external": true, ...provider });
  await create(api, "subnet", {
    name: "public",
    network_id: external.id,
    ip_version: 4,
    cidr: "203.0.113.0/24",
  });
  const network = await create(memberApi, "network", { name: "backend" });
  const range = { ip_version: 4, cidr: "10.1.0.0/24" };
  const subnet = await create(memberApi, "subnet", { name: "backend", network_id: network.id, ...range });
  const router = await create(memberApi, "router", {
    name: "edge",
    external_gateway_info: { network_id: external.id },
  });
  await memberApi("PUT", `/network/v2.0/routers/${router.id}/add_router_interface`, { subnet_id: subnet.id });
  return { external, network, subnet, router };
}

/**
 * Creates the project "shop" with a member and a reader; the flavors "small" and "large"; the public
 * image "debian-12"; the networks "public" and "backend", joined by the router "edge"; and the servers
 * "web-1", "web-2" and hostileName. The logins admin, member and reader are all for "shop".
 */
export async function seed(cluster) {
  const { api } = cluster;
  const identity = await seedIdentity(api);
  const memberApi = await connect(cluster, identity.member);
  const flavors = {};
  for (const flavor of [
    { name: "small", vcpus: 2, ram: 2048, disk: 20 },
    { name: "large", vcpus: 8, ram: 32768, disk: 160 },
  ]) {
    flavors[flavor.name] = (await api("POST", "/compute/v2.1/flavors", { flavor })).flavor;
  }
  const format = { disk_format: "raw", container_format: "bare" };
  const image = await api("POST", "/image/v2/images", { name: "debian-12", visibility: "public", ...format });
  const octets = { "Content-Type": "application/octet-stream" };
  await api("PUT", `/image/v2/images/${image.id}/file`, Buffer.alloc(1 << 16, "kilonova"), octets);
  const networks = await seedNetworks(api, memberApi);
  const template = {
    imageRef: image.id,
    flavorRef: flavors.small.id,
    networks: [{ uuid: networks.network.id }],
  };
  const servers = await Promise.all(
    ["web-1", "web-2", hostileName].map((name) => createServer(memberApi, { name, ...template })),
  );
  const admin = { ...cluster.admin, project: "shop" };
  return { ...identity, ...networks, admin, memberApi, flavors, image, template, servers };
}
