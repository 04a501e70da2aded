// Neutron's and Octavia's objects, and how they refer to each other.

import { cluster, loadBalancer, network, withQuery } from "../../api/client";
import { poll, useList } from "../../api/query";
import { useSession } from "../../auth/session";
import { lookUp, together, type ApiObject } from "../../components/objects";
import { nameOf } from "../../format";
import { useServerNames } from "../compute/lists";

export const networksUrl = `${network}/networks`;
export const subnetsUrl = `${network}/subnets`;
export const portsUrl = `${network}/ports`;
export const routersUrl = `${network}/routers`;
export const floatingIpsUrl = `${network}/floatingips`;
export const balancersUrl = `${loadBalancer}/loadbalancers`;

export interface Owned extends ApiObject {
  project_id: string;
  created_at: string;
}

export interface Network extends Owned {
  status: string;
  subnets: string[];
  shared: boolean;
  mtu: number;
  "router:external": boolean;
  "kilonova:unmanaged"?: boolean;
  /** Only administrators see the provider attributes. */
  "provider:network_type"?: string;
  "provider:physical_network"?: string | null;
  "provider:segmentation_id"?: number | null;
}

export interface Subnet extends Owned {
  network_id: string;
  cidr: string;
  ip_version: number;
  gateway_ip: string | null;
  enable_dhcp: boolean;
  ipv6_address_mode: string | null;
  dns_nameservers: string[];
  allocation_pools: { start: string; end: string }[];
}

export interface FixedIp {
  subnet_id: string;
  ip_address: string;
}

export interface Port extends ApiObject {
  port_security_enabled: boolean;
  security_groups: string[];
  project_id: string;
  network_id: string;
  status: string;
  mac_address: string;
  device_id: string;
  device_owner: string;
  fixed_ips: FixedIp[];
  "kilonova:observed_addresses"?: string[];
}

/** Returns a port's fixed addresses or, on an unmanaged network, those that its guest was seen to use. */
export function addressesOf(port: Port): string[] {
  return port["kilonova:observed_addresses"] ?? port.fixed_ips.map((ip) => ip.ip_address);
}

export interface Route {
  destination: string;
  nexthop: string;
}

export interface Router extends Owned {
  status: string;
  routes: Route[];
  external_gateway_info: { network_id: string; enable_snat: boolean; external_fixed_ips: FixedIp[] } | null;
}

export interface PortForwarding {
  id: string;
  protocol: string;
  /** Two numbers with a colon between them, also for a single port. */
  external_port_range: string;
  internal_port_range: string;
  internal_port_id: string;
  internal_ip_address: string;
}

export interface FloatingIp extends Owned {
  status: string;
  floating_ip_address: string;
  floating_network_id: string;
  router_id: string | null;
  port_id: string | null;
  fixed_ip_address: string | null;
  port_forwardings: PortForwarding[];
}

export interface Balancer extends Owned {
  admin_state_up: boolean;
  operating_status: string;
  /** Why its node cannot apply the last change. */
  fault?: string;
  vip_address: string;
  vip_port_id: string;
  vip_subnet_id: string;
  vip_network_id: string;
  listeners: { id: string }[];
}

export interface Networking {
  /** All that the user can see, which for an administrator is every project's. */
  networks: Network[];
  subnets: Subnet[];
  routers: Router[];
  ports: Port[];
  floatingIps: FloatingIp[];
  balancers: Balancer[];
  servers: Map<string, ApiObject>;
  /** The servers in the recycle bin, which keep their ports. */
  deleted: ApiObject[];
}

const portFields =
  "id name project_id network_id status mac_address device_id device_owner fixed_ips port_security_enabled security_groups kilonova:observed_addresses"
    .split(" ")
    .map((field) => `fields=${field}`)
    .join("&");

/** Ports can number thousands, so they are read seldom, and again after each change. */
export function usePorts(filter: Record<string, string | undefined>) {
  return useList<Port>(withQuery(`${portsUrl}?${portFields}`, filter), "ports", { every: poll.slow });
}

type Shown = "routers" | "floatingIps" | "balancers";

/**
 * Reads the network objects of one project, or of all projects if none is given, without the servers and
 * with only the routers' interfaces as ports. A page names the list that it shows, so that a failure is not
 * shown as that list being empty.
 */
export function useRouting(projectId: string | undefined, shown?: Shown) {
  const filter = { project_id: projectId };
  const query = together(
    useList<Network>(networksUrl, "networks"),
    useList<Subnet>(subnetsUrl, "subnets"),
    useList<Router>(withQuery(routersUrl, filter), "routers"),
    usePorts({ ...filter, device_owner: "network:router_interface" }),
    useList<FloatingIp>(withQuery(floatingIpsUrl, filter), "floatingips"),
    useList<Balancer>(withQuery(balancersUrl, filter), "loadbalancers"),
  );
  if (!query.data) return { ...query, data: undefined };
  const [networks, subnets, routers, ports, floatingIps, balancers] = query.data;
  const data: Networking = {
    networks,
    subnets,
    routers,
    ports,
    floatingIps,
    balancers,
    servers: new Map(),
    deleted: [],
  };
  return { ...query, data: query.error && shown && data[shown].length === 0 ? undefined : data };
}

/**
 * Is like useRouting, but also reads the servers' names and the ports, which takes long among thousands.
 * The ports are those of the project, or those of a network if one is given.
 */
export function useNetworking(projectId: string | undefined, shown?: Shown, networkId?: string) {
  const { isAdmin, project } = useSession();
  const allProjects = isAdmin && projectId !== project.id;
  const bin = { status: "SOFT_DELETED", limit: 1000, all_projects: allProjects ? "true" : undefined };
  const deleted = useList<ApiObject>(withQuery(`${cluster}/instances`, bin), "instances", {
    every: poll.slow,
  });
  const query = together(
    useRouting(projectId, shown),
    usePorts(networkId ? { network_id: networkId } : { project_id: projectId }),
    useServerNames(allProjects),
  );
  if (!query.data) return { ...query, data: undefined };
  const [routing, ports, names] = query.data;
  const servers = new Map(names.map((server) => [server.id, server]));
  const data: Networking = { ...routing, ports, servers, deleted: deleted.data ?? [] };
  return { ...query, data };
}

export interface Device {
  area: "servers" | "routers" | "load-balancers" | "floating-ips";
  object: ApiObject;
}

function serverOf(id: string, n: Networking): ApiObject {
  const server = n.servers.get(id);
  if (server) return server;
  const deleted = n.deleted.find((other) => other.id === id);
  return { id, name: deleted ? `${nameOf(deleted)} (in the recycle bin)` : "Unknown server" };
}

/** Returns what uses a port. */
export function deviceOf(port: Port, n: Networking): Device | undefined {
  const { device_id: id, device_owner: owner } = port;
  const balancer = owner === "Octavia" && n.balancers.find((b) => b.vip_port_id === port.id);
  if (balancer) return { area: "load-balancers", object: balancer };
  if (owner.startsWith("compute:")) return { area: "servers", object: serverOf(id, n) };
  if (owner.startsWith("network:router")) return { area: "routers", object: lookUp(n.routers, id) };
  if (owner === "network:floatingip")
    return { area: "floating-ips", object: { id, name: port.fixed_ips[0]?.ip_address } };
}

const mostNamed = 4;

/** Joins the first few names for a sentence, and counts the others. */
export function listOf(names: string[]): string {
  const all = [...new Set(names)].sort();
  const more = all.length > mostNamed ? [`${all.length - mostNamed} more`] : [];
  return new Intl.ListFormat("en").format([...all.slice(0, mostNamed), ...more]);
}

const deviceKinds = {
  servers: "server",
  routers: "router",
  "load-balancers": "load balancer",
  "floating-ips": "floating IP",
};

/** Says why something that these ports use cannot be deleted. It returns false if there are none. */
export function usedBy(ports: Port[], n: Networking): string | false {
  const users = ports.map((port) => {
    const device = deviceOf(port, n);
    return device ? `${deviceKinds[device.area]} ${nameOf(device.object)}` : `port ${portName(port)}`;
  });
  return users.length > 0 && `It is in use by ${listOf(users)}.`;
}

export function portName(port: Port): string {
  return port.name ? nameOf(port) : (addressesOf(port)[0] ?? port.mac_address);
}

export function interfacesOf(router: Router, n: Networking): Port[] {
  return n.ports.filter((p) => p.device_id === router.id && p.device_owner === "network:router_interface");
}

export function subnetsOf(net: Network, n: Networking): Subnet[] {
  return n.subnets.filter((subnet) => subnet.network_id === net.id);
}

export function externalNetworks(n: Networking): Network[] {
  return n.networks.filter((net) => net["router:external"]);
}

/** Returns the networks that are meant for a project's servers. */
export function usableNetworks(n: Networking, projectId: string): Network[] {
  return n.networks.filter((net) => net.shared || (net.project_id === projectId && !net["router:external"]));
}

export function usableSubnets(n: Networking, projectId: string): Subnet[] {
  return usableNetworks(n, projectId).flatMap((net) => subnetsOf(net, n));
}

/** Returns the external network that a router connects a network to. */
export function externalNetworkOf(networkId: string, n: Networking): string | undefined {
  const joins = (r: Router) =>
    r.external_gateway_info && interfacesOf(r, n).some((p) => p.network_id === networkId);
  return n.routers.find(joins)?.external_gateway_info?.network_id;
}

export function subnetLabel(subnet: Subnet, n: Networking): string {
  return `${nameOf(lookUp(n.networks, subnet.network_id))} (${subnet.cidr})`;
}

export function isFree(ip: FloatingIp): boolean {
  return !ip.port_id && ip.port_forwardings.length === 0;
}

/** Names a floating IP by its address. */
export function named(ip: FloatingIp): FloatingIp {
  return { ...ip, name: ip.floating_ip_address };
}
