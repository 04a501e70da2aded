// Decides where the topology's boxes and lines go. The picture is a forest: external networks, their
// routers, and the routers' networks. A wide picture has a column for each, and a narrow one indents.

import { byName, type ApiObject } from "../../components/objects";
import {
  deviceOf,
  interfacesOf,
  named,
  addressesOf,
  subnetsOf,
  type FloatingIp,
  type Network,
  type Networking,
  type Router,
} from "./model";

export interface Rect {
  x: number;
  y: number;
  width: number;
  height: number;
}

/** A server, a load balancer or a floating IP, inside its network's box. */
export interface Item {
  area: string;
  object: ApiObject;
  detail: string;
  floatingIp?: FloatingIp;
}

export interface Box extends Rect {
  area: "networks" | "routers";
  kind: "external" | "router" | "network" | "repeat";
  object: ApiObject;
  detail: string;
  items: (Item & Rect)[];
  /** How many items the box leaves out. */
  more: number;
}

export interface Layout {
  boxes: Box[];
  /** SVG path data. */
  lines: string[];
  height: number;
}

const headHeight = 50;
const itemHeight = 44;
const leastItemWidth = 230;
const moreHeight = 24;
const mostRows = 6;
const padding = 8;
const gap = 12;
const leastWideWidth = 800;
const indent = 20;
const columns = { external: { x: 0, width: 200 }, router: { x: 240, width: 180 }, network: { x: 460 } };

/** Groups what is connected to each network by the network's ID. */
function itemsByNetwork(n: Networking): Map<string, Item[]> {
  const items = new Map<string, Item[]>(n.networks.map((net) => [net.id, []]));
  const floatingIps = new Map(n.floatingIps.map((ip) => [ip.port_id, ip]));
  for (const port of n.ports) {
    const device = deviceOf(port, n);
    if (device?.area !== "servers" && device?.area !== "load-balancers") continue;
    const floatingIp = floatingIps.get(port.id);
    const detail = floatingIp?.fixed_ip_address ?? addressesOf(port)[0] ?? "";
    items.get(port.network_id)?.push({ ...device, detail, floatingIp });
  }
  for (const ip of n.floatingIps.filter(({ port_id }) => !port_id)) {
    const detail = ip.port_forwardings.length > 0 ? "Forwards ports" : "Not in use";
    items.get(ip.floating_network_id)?.push({ area: "floating-ips", object: named(ip), detail });
  }
  return items;
}

/** Puts items in a grid below the box's heading, and makes the box as high as they need. */
function fill(box: Box, items: Item[]) {
  if (items.length === 0) return;
  const ordered = byName(items.map((item) => ({ ...item.object, item })))
    .map(({ item }) => item)
    // Load balancers and what is reachable from outside are the last to be left out.
    .sort(
      (a, b) => Number(a.area === "servers" && !a.floatingIp) - Number(b.area === "servers" && !b.floatingIp),
    );
  const perRow = Math.max(1, Math.floor((box.width - padding) / (leastItemWidth + padding)));
  const width = (box.width - padding) / perRow - padding;
  box.items = ordered.slice(0, mostRows * perRow).map((item, i) => ({
    ...item,
    x: padding + (i % perRow) * (width + padding),
    y: headHeight + Math.floor(i / perRow) * (itemHeight + padding),
    width,
    height: itemHeight,
  }));
  box.more = items.length - box.items.length;
  box.height += Math.ceil(box.items.length / perRow) * (itemHeight + padding) + (box.more ? moreHeight : 0);
}

function curve(from: Box, to: Box): string {
  const [x1, y1, x2, y2] = [from.x + from.width, from.y + headHeight / 2, to.x, to.y + headHeight / 2];
  return `M${x1} ${y1}C${(x1 + x2) / 2} ${y1} ${(x1 + x2) / 2} ${y2} ${x2} ${y2}`;
}

function elbow(from: Box, to: Box): string {
  return `M${from.x + indent / 2} ${from.y + from.height}V${to.y + headHeight / 2}H${to.x}`;
}

export function layOut(n: Networking, width: number): Layout {
  const wide = width >= leastWideWidth && n.routers.length > 0;
  const items = itemsByNetwork(n);
  const boxes: Box[] = [];
  const lines: string[] = [];
  const placed = new Map<string, Box>();
  let y = 0;

  /** Places a box and then its children: beside it in a wide picture, and below it otherwise. */
  function place(
    content: Pick<Box, "kind" | "object" | "detail">,
    parent?: Box,
    children?: (box: Box) => void,
  ) {
    const { kind, object } = content;
    const column = kind === "external" || kind === "router" ? columns[kind] : undefined;
    const x = wide ? (column ?? columns.network).x : parent ? parent.x + indent : 0;
    const area = kind === "router" ? "routers" : "networks";
    const box: Box = {
      ...content,
      area,
      x,
      y,
      width: (wide && column?.width) || width - x,
      height: headHeight,
      items: [],
      more: 0,
    };
    if (kind !== "repeat") fill(box, items.get(object.id) ?? []);
    boxes.push(box);
    placed.set(object.id, box);
    if (parent) lines.push((wide ? curve : elbow)(parent, box));
    if (!wide) y += box.height + gap;
    children?.(box);
    y = Math.max(y, box.y + box.height + gap);
  }

  const ranges = (net: Network) =>
    subnetsOf(net, n)
      .map((subnet) => subnet.cidr)
      .join(", ");

  function placeNetwork(net: Network, router?: Box) {
    const earlier = placed.get(net.id);
    if (!earlier)
      place(
        {
          kind: "network",
          object: net,
          detail: ranges(net) || (net["kilonova:unmanaged"] ? "Unmanaged" : "No subnet"),
        },
        router,
      );
    else if (router && wide) lines.push(curve(router, earlier));
    else if (router) place({ kind: "repeat", object: net, detail: "Shown above" }, router);
  }

  function placeRouter(router: Router, external?: Box) {
    const detail = router.external_gateway_info?.external_fixed_ips[0]?.ip_address ?? "No gateway";
    const joined = new Set(interfacesOf(router, n).map((port) => port.network_id));
    place({ kind: "router", object: router, detail }, external, (box) => {
      for (const net of byName(n.networks.filter(({ id }) => joined.has(id)))) placeNetwork(net, box);
    });
  }

  const routers = byName(n.routers);
  for (const net of byName(n.networks.filter((net) => net["router:external"]))) {
    place({ kind: "external", object: net, detail: ranges(net) || "External network" }, undefined, (box) => {
      for (const router of routers)
        if (router.external_gateway_info?.network_id === net.id) placeRouter(router, box);
    });
  }
  for (const router of routers) if (!placed.has(router.id)) placeRouter(router);
  for (const net of byName(n.networks)) placeNetwork(net);
  return { boxes, lines, height: Math.max(0, y - gap) };
}
