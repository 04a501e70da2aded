// The shell command that does the same as the create form.

import type { Named } from "../../../auth/session";
import { pasteable, printable, shellWord } from "../../../format";
import { haKey, replicasKey } from "../server";
import { newNetwork, type Catalog } from "./catalog";
import * as orders from "./order";
import type { Order } from "./order";

/** Returns the name by which a command finds the object, or its ID if the name could mean something else. */
function reference(all: Named[], id: string): string {
  const name = all.find((item) => item.id === id)?.name ?? "";
  const unique = all.every((item) => item.id === id || (item.name !== name && item.id !== name));
  return unique && name === printable(name) && !/^(none$|auto$|-|$)/.test(name) ? name : id;
}

/** Returns a placeholder for text that is empty, or that a command cannot hold. */
function orPlaceholder(text: string, placeholder: string): string {
  return text && text === printable(text) ? text : placeholder;
}

function flag(name: string, value: string): string {
  return `--${name}${value.startsWith("-") ? "=" : " "}${shellWord(value)}`;
}

/** A name is the last argument, and must not be read as a flag. */
function lastArgument(name: string): string {
  return (name.startsWith("-") ? "-- " : "") + shellWord(name);
}

function copyCommand(order: Order, name: string): string {
  const pool = order.pool && `${flag("pool", order.pool)} `;
  if (order.intent === "backup")
    return `kilonova backup restore ${shellWord(order.backup || "BACKUP")} ${pool}${flag("name", name)}`;
  const from = order.snapshot && `${flag("from-snapshot", order.snapshot)} `;
  return `kilonova server clone ${pool}${from}${shellWord(order.original || "SERVER")} ${lastArgument(name)}`;
}

function bootFlags(order: Order, catalog: Catalog) {
  if (order.intent === "volume")
    return [flag("volume", reference(catalog.volumes, order.volume) || "VOLUME")];
  const onVolume = orders.makesVolume(order);
  return [
    flag("image", reference(catalog.images, orders.imageIdOf(order)) || "IMAGE"),
    onVolume && flag("boot-from-volume", order.volumeSize || "SIZE"),
  ];
}

function volumeFlags(order: Order, openstack: boolean) {
  const [size, type] = [order.dataVolume, orders.volumeTypeOf(order)];
  if (!openstack) return [size && flag("add-volume", `${size}G`), type && flag("volume-type", type)];
  return [size && flag("block-device", `source_type=blank,destination_type=volume,volume_size=${size}`)];
}

function sizeFlags(order: Order, catalog: Catalog, openstack: boolean) {
  const ref = orders.orderedFlavorRef(order, catalog);
  if (ref === order.flavor || openstack) return [flag("flavor", reference(catalog.flavors, ref))];
  const { vcpus, ram, disk } = orders.orderedSize(order, catalog);
  return [
    order.flavor && flag("flavor", reference(catalog.flavors, order.flavor)),
    `--vcpus ${vcpus} --ram ${ram}${disk && orders.hasLocalDisk(order) ? ` --disk ${disk}` : ""}`,
  ];
}

const groupFlags = (order: Order, catalog: Catalog) =>
  order.securityGroups.map((id) => flag("security-group", reference(catalog.securityGroups, id)));

/** Whether "--floating-ip" alone creates the network that the server is to be on. */
const getsNewNetwork = (order: Order) => order.floating && order.networks.join() === newNetwork;

function networkFlags(order: Order, catalog: Catalog, openstack: boolean) {
  if (order.networks.length === 0) return [openstack ? "--nic none" : "--network none"];
  if (!openstack && getsNewNetwork(order)) return groupFlags(order, catalog);
  const address = openstack && orders.fixedIpOf(order);
  const nic = (id: string, i: number) =>
    address && i === 0
      ? flag("nic", `net-id=${id},${address.includes(":") ? "v6" : "v4"}-fixed-ip=${address}`)
      : flag("network", reference(catalog.networks, id));
  const networks = order.networks.map((id) => (id === newNetwork ? "auto_allocated_network" : id));
  return [...networks.map(nic), ...groupFlags(order, catalog)];
}

/** "openstack" has no --ha, so it gets the properties that the cluster would set. */
function haFlags(order: Order, openstack: boolean) {
  const ha = orders.haOf(order);
  if (ha === undefined) return [];
  if (!openstack) return [ha ? "--ha" : "--ha=false"];
  return [flag("property", `${haKey}=${ha}`), ha && flag("property", `${replicasKey}=2`)];
}

function templateCommand(order: Order, catalog: Catalog, name: string): string {
  const userData = orders.userDataOf(order);
  const create = [
    "kilonova server create",
    flag("template", reference(catalog.templates, order.template) || "TEMPLATE"),
    order.otherFlavor && flag("flavor", reference(catalog.flavors, order.otherFlavor)),
    order.otherNetwork && flag("network", reference(catalog.networks, order.otherNetwork)),
    order.key && flag("key-name", orPlaceholder(order.key, "KEY")),
    orders.countOf(order) > 1 && `--count ${orders.countOf(order)}`,
    userData && "--user-data /dev/stdin",
    lastArgument(name),
  ];
  return withUserData(create.filter(Boolean).join(" \\\n  "), userData);
}

function withUserData(command: string, userData: string): string {
  if (userData !== pasteable(userData))
    return `echo ${orders.base64(new TextEncoder().encode(userData))} | base64 -d | ${command}`;
  let end = "EOF";
  while (userData.includes(end)) end += "_";
  return userData ? `${command} <<'${end}'\n${userData}${end}` : command;
}

/**
 * Only "openstack" sets a server group and a fixed IP. Only "kilonova" sets the type of a
 * volume, and installs on one. A comment names what the command leaves out.
 */
export function commandOf(order: Order, catalog: Catalog): string {
  const name = orPlaceholder(order.name.trim(), "NAME");
  if (orders.isCopy(order)) return copyCommand(order, name);
  if (order.intent === "template") return templateCommand(order, catalog, name);
  const extras = [order.serverGroup && "the server group", orders.fixedIpOf(order) && "the fixed IP"].filter(
    Boolean,
  );
  const openstack =
    extras.length > 0 &&
    !(orders.makesVolume(order) && order.intent === "iso") &&
    !orders.volumeTypeOf(order);
  const count = orders.countOf(order);
  const userData = orders.userDataOf(order);
  const drivers = orders.driversOf(order);
  const floating = order.floating && orders.canFloat(order, catalog);
  const external = catalog.gateways[order.networks[0] ?? ""];
  const properties = Object.entries(orders.imagePropertiesOf(order, catalog)).map((pair) => pair.join("="));
  const pool = orders.poolOf(order);
  const create = [
    openstack ? "openstack --os-compute-api-version 2.74 server create" : "kilonova server create",
    ...bootFlags(order, catalog),
    ...sizeFlags(order, catalog, openstack),
    ...volumeFlags(order, openstack),
    pool && (openstack ? flag("hint", `${orders.poolHint}=${pool}`) : flag("pool", pool)),
    ...networkFlags(order, catalog, openstack),
    floating && !openstack && "--floating-ip",
    order.key && flag("key-name", orPlaceholder(order.key, "KEY")),
    ...haFlags(order, openstack),
    order.zone && flag("availability-zone", orPlaceholder(order.zone, "ZONE")),
    order.host && flag("host", order.host),
    openstack && order.serverGroup && flag("hint", `group=${order.serverGroup}`),
    ...orders.tagsOf(order).map((tag) => flag("tag", tag)),
    count > 1 && (openstack ? `--min ${count} --max ${count}` : `--count ${count}`),
    userData && "--user-data /dev/stdin",
    drivers && (openstack ? "--wait" : flag("drivers", reference(catalog.images, drivers))),
    lastArgument(name),
  ];
  return [
    properties.length > 0 && `# First give the image these properties: ${properties.join(" ")}`,
    order.networks.includes(newNetwork) &&
      (openstack || !getsNewNetwork(order)) &&
      "openstack network auto allocated topology create",
    withUserData(create.filter(Boolean).join(" \\\n  "), userData),
    !openstack && extras.length > 0 && `# This command cannot set ${extras.join(" or ")}.`,
    drivers &&
      openstack &&
      `kilonova server cdrom insert ${lastArgument(name)} ${shellWord(reference(catalog.images, drivers))}`,
    floating &&
      openstack &&
      (external && count === 1
        ? `kilonova floating-ip create ${shellWord(reference(catalog.networks, external))} ${flag("server", name)}`
        : "# This command adds no floating IP."),
  ]
    .filter(Boolean)
    .join("\n");
}
