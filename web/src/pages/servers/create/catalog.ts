// What the create form can choose from.

import { api, compute, getAll, network } from "../../../api/client";
import type { Named } from "../../../auth/session";
import type { Port, Router } from "../../networks/model";
import * as choices from "../choices";
import { templatesUrl, type Template } from "../templates";

/** Everything that the user can see, including what the form does not offer. */
export interface Catalog {
  images: choices.Image[];
  flavors: choices.Flavor[];
  volumes: choices.Volume[];
  networks: choices.Network[];
  /** For each network on which a floating IP can work, the external network that it would come from. */
  gateways: Record<string, string>;
  securityGroups: choices.Shareable[];
  serverGroups: (Named & { policy: string })[];
  keys: string[];
  templates: Template[];
}

async function loadGateways(project: string): Promise<Catalog["gateways"]> {
  const [routers, ports] = await Promise.all([
    getAll<Router>(`${network}/routers?project_id=${project}`, "routers"),
    getAll<Port>(`${network}/ports?project_id=${project}&device_owner=network:router_interface`, "ports"),
  ]);
  const gateways: Catalog["gateways"] = {};
  for (const port of ports) {
    const gateway = routers.find(({ id }) => id === port.device_id)?.external_gateway_info;
    const hasIpv4 = port.fixed_ips.some(({ ip_address }) => !ip_address.includes(":"));
    if (gateway && hasIpv4) gateways[port.network_id] = gateway.network_id;
  }
  return gateways;
}

export async function loadCatalog(project: string): Promise<Catalog> {
  const [images, flavors, volumes, networks, gateways, securityGroups, serverGroups, keyPairs, templates] =
    await Promise.all([
      choices.loadImages(),
      choices.loadFlavors(),
      choices.loadVolumes(),
      choices.loadNetworks(),
      loadGateways(project),
      choices.loadSecurityGroups(),
      getAll<Catalog["serverGroups"][number]>(`${compute}/os-server-groups`, "server_groups"),
      getAll<{ keypair: { name: string } }>(`${compute}/os-keypairs`, "keypairs"),
      getAll<Template>(templatesUrl, "templates"),
    ]);
  const keys = keyPairs.map(({ keypair }) => keypair.name);
  return { images, flavors, volumes, networks, gateways, securityGroups, serverGroups, keys, templates };
}

/** Stands for the private network that the cluster would create with a router, in place of its ID. */
export const newNetwork = "new";

/** Creates the project's private network and its router, unless they exist. It returns the network's ID. */
export async function createPrivateNetwork(project: string): Promise<string> {
  const path = `${network}/auto-allocated-topology/${project}`;
  return (await api.get<{ auto_allocated_topology: { id: string } }>(path)).auto_allocated_topology.id;
}

/** A project that has no way out is offered a new network, if there is an external one. */
function networksFor({ networks, gateways }: Catalog, project: string): choices.Network[] {
  const existing = choices.connectable(networks, project);
  if (Object.keys(gateways).length > 0 || !networks.some((n) => n["router:external"])) return existing;
  const flags = { shared: false, "router:external": false, port_security_enabled: true };
  return [
    ...existing,
    { id: newNetwork, name: "New private network", project_id: project, subnets: [], ...flags },
  ];
}

/** Returns the part of the catalog that the form offers. */
export function offerOf(catalog: Catalog, project: string): Catalog {
  return {
    ...catalog,
    images: choices
      .bootable(catalog.images, project)
      .filter(({ id }) => !catalog.templates.some((t) => t.id === id)),
    templates: catalog.templates.filter(({ status }) => status === "available"),
    volumes: catalog.volumes.filter((v) => v.bootable === "true" && v.status === "available"),
    networks: networksFor(catalog, project),
    securityGroups: choices.usableBy(catalog.securityGroups, project),
  };
}
