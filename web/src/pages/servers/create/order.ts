// What the create form asks for, as a request and as the equivalent command.

import type { Named } from "../../../auth/session";
import { pasteable, printable, shellWord } from "../../../format";
import type { Flavor, Image, Network, Shareable, Volume } from "../choices";
import { haKey, replicasKey } from "../server";

/** Everything that the user can see, including what the form does not offer. */
export interface Catalog {
  images: Image[];
  flavors: Flavor[];
  volumes: Volume[];
  networks: Network[];
  securityGroups: Shareable[];
  serverGroups: (Named & { policy: string })[];
  keys: string[];
}

/** The form's values. Objects are given by their IDs. */
export interface Order {
  name: string;
  count: string;
  source: "image" | "new-volume" | "volume";
  image: string;
  volumeSize: string;
  volume: string;
  flavor: string;
  networks: string[];
  securityGroups: string[];
  /** The external network from which the server gets a floating IP. */
  floatingNetwork: string;
  key: string;
  userData: string;
  serverGroup: string;
  ha: boolean;
  replica: boolean;
}

/** The API takes 65,535 characters of base64. */
const maxUserDataBytes = 49_149;

/** A volume can boot only one server. */
export function countOf(order: Order): number {
  return order.source === "volume" ? 1 : Number(order.count) || 1;
}

export function canHaveFloatingIp(order: Order): boolean {
  return countOf(order) === 1 && order.networks.length > 0;
}

/** Drops a byte order mark, which hides "#cloud-config" from cloud-init, and ends the last line. */
function userDataOf(order: Order): string {
  const text = order.userData.replace(/^\ufeff/, "");
  return text.trim() ? text.replace(/(?<!\n)$/, "\n") : "";
}

function metadataOf(order: Order): Record<string, string> {
  return { ...(order.ha && { [haKey]: "true" }), ...(order.replica && { [replicasKey]: "2" }) };
}

/** Returns the ISO image that is to be installed on a new volume, if that is the order. */
export function installerOf(order: Order, images: Image[]): Image | undefined {
  if (order.source !== "new-volume") return undefined;
  return images.find((image) => image.id === order.image && image.disk_format === "iso");
}

function bootDevices(order: Order, images: Image[]): object[] {
  const root = { destination_type: "volume", boot_index: 0 };
  if (order.source === "volume") return [{ ...root, source_type: "volume", uuid: order.volume }];
  const sized = { ...root, volume_size: Number(order.volumeSize) };
  const iso = installerOf(order, images);
  if (!iso) return [{ ...sized, source_type: "image", uuid: order.image }];
  const volume_size = Math.max(Math.ceil((iso.virtual_size ?? iso.size ?? 0) / 2 ** 30), iso.min_disk, 1);
  return [
    { ...sized, source_type: "blank" },
    { ...root, source_type: "image", uuid: iso.id, volume_size, boot_index: 1, delete_on_termination: true },
  ];
}

/** Returns the body of the request that creates the servers. */
export function requestOf(order: Order, images: Image[]) {
  const userData = new TextEncoder().encode(userDataOf(order));
  if (userData.length > maxUserDataBytes) {
    throw new Error(`The user data has ${userData.length} bytes, but the limit is ${maxUserDataBytes}.`);
  }
  const connected = order.networks.length > 0;
  return {
    server: {
      name: order.name.trim(),
      flavorRef: order.flavor,
      ...(order.source === "image"
        ? { imageRef: order.image }
        : { block_device_mapping_v2: bootDevices(order, images) }),
      networks: connected ? order.networks.map((uuid) => ({ uuid })) : "none",
      security_groups: connected ? order.securityGroups.map((name) => ({ name })) : [],
      key_name: order.key || undefined,
      user_data: base64(userData) || undefined,
      metadata: metadataOf(order),
      min_count: countOf(order),
      max_count: countOf(order),
    },
    ...(order.serverGroup && { "os:scheduler_hints": { group: order.serverGroup } }),
  };
}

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

function base64(data: Uint8Array): string {
  return btoa(Array.from(data, (byte) => String.fromCharCode(byte)).join(""));
}

function flag(name: string, value: string): string {
  return `--${name}${value.startsWith("-") ? "=" : " "}${shellWord(value)}`;
}

/**
 * Returns the shell command that does the same. Boot volumes and server groups use "openstack", but
 * only "kilonova" installs an ISO image on a volume.
 */
export function commandOf(order: Order, catalog: Catalog): string {
  const openstack = !installerOf(order, catalog.images) && (order.source !== "image" || !!order.serverGroup);
  const name = orPlaceholder(order.name.trim(), "NAME");
  const count = countOf(order);
  const connected = order.networks.length > 0;
  const userData = userDataOf(order);
  const floating = canHaveFloatingIp(order) && order.floatingNetwork;
  const lines = [
    !openstack
      ? "kilonova server create"
      : `openstack${connected ? "" : " --os-compute-api-version 2.37"} server create`,
    order.source === "volume"
      ? flag("volume", reference(catalog.volumes, order.volume) || "VOLUME")
      : flag("image", reference(catalog.images, order.image) || "IMAGE"),
    order.source === "new-volume" && flag("boot-from-volume", order.volumeSize || "SIZE"),
    flag("flavor", reference(catalog.flavors, order.flavor) || "FLAVOR"),
    ...order.networks.map((id) => flag("network", reference(catalog.networks, id))),
    ...(connected
      ? order.securityGroups.map((id) => flag("security-group", reference(catalog.securityGroups, id)))
      : [openstack ? "--nic none" : "--network none"]),
    order.key && flag("key-name", orPlaceholder(order.key, "KEY")),
    ...Object.entries(metadataOf(order)).map(([key, value]) => flag("property", `${key}=${value}`)),
    openstack && order.serverGroup && flag("hint", `group=${order.serverGroup}`),
    count > 1 && (openstack ? `--min ${count} --max ${count}` : `--count ${count}`),
    userData && "--user-data /dev/stdin",
    (name.startsWith("-") ? "-- " : "") + shellWord(name),
  ];
  let command = lines.filter(Boolean).join(" \\\n  ");
  if (userData !== pasteable(userData)) {
    command = `echo ${base64(new TextEncoder().encode(userData))} | base64 -d | ${command}`;
  } else if (userData) {
    let end = "EOF";
    while (userData.includes(end)) end += "_";
    command += ` <<'${end}'\n${userData}${end}`;
  }
  if (order.serverGroup && !openstack) command += "\n# This command cannot name the server group.";
  if (floating) {
    const from = shellWord(reference(catalog.networks, floating));
    command += `\nkilonova floating-ip create ${from} ${flag("server", name)}`;
  }
  return command;
}
