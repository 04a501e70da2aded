// What the create form asks for, and the request that it becomes.

import type { Image } from "../choices";
import { haKey, type FlavorSize } from "../server";
import { flavorRefOf, sizeOf, type TypedSize } from "../size";
import { newNetwork, type Catalog } from "./catalog";

/** What the server starts from. Objects are given by their IDs. */
interface Source {
  intent: "image" | "iso" | "template" | "clone" | "backup" | "volume";
  image: string;
  iso: string;
  volume: string;
  /** The template, and what replaces its flavor and its networks. */
  template: string;
  otherFlavor: string;
  otherNetwork: string;
  /** The server to clone, and its snapshot if it is not cloned as it is now. */
  original: string;
  snapshot: string;
  /** The server whose backups are offered, and the chosen one. */
  saved: string;
  backup: string;
}

interface Hardware {
  flavor: string;
  size: TypedSize;
  storage: "local" | "volume";
  /** The pool of a root disk that has the size of the flavor, or of all disks of a copy. */
  pool: string;
  volumeSize: string;
  /** The size in GiB of an empty volume that is attached too, if any. */
  dataVolume: string;
  volumeType: string;
  windows: boolean;
  /** An empty string leaves it to the image. */
  firmware: "" | "uefi" | "secure";
  /** The ISO image for the second drive of Windows. */
  drivers: string;
  /** That of the hardware clock of Windows. */
  timeZone: string;
}

/** The form's values. */
export interface Order extends Source, Hardware {
  name: string;
  count: string;
  networks: string[];
  /** The address on the first network. */
  fixedIp: string;
  securityGroups: string[];
  floating: boolean;
  key: string;
  userData: string;
  ha: boolean;
  /** What gives the server high availability unless it declines. */
  haDefaultOf: "flavor" | "project" | undefined;
  backups: boolean;
  serverGroup: string;
  zone: string;
  host: string;
  tags: string;
}

/** The API takes 65,535 characters of base64. */
const maxUserDataBytes = 49_149;

/** Clones and restores take their settings from their source. */
export const isCopy = (order: Order) => order.intent === "clone" || order.intent === "backup";

export const templateOf = (order: Order, catalog: Catalog) =>
  order.intent === "template" ? catalog.templates.find(({ id }) => id === order.template) : undefined;

/** Only a cloud image and a template start several servers at once. */
export const hasCount = (order: Order) => order.intent === "image" || order.intent === "template";

export const countOf = (order: Order) => (hasCount(order) && Number(order.count)) || 1;

export function imageIdOf(order: Pick<Order, "intent" | "image" | "iso">): string {
  return order.intent === "image" || order.intent === "iso" ? order[order.intent] : "";
}

export const makesVolume = (order: Order) => order.intent !== "volume" && order.storage === "volume";
export const hasLocalDisk = (order: Order) => order.intent !== "volume" && order.storage === "local";
export const poolHint = "kilonova:pool";
export const poolOf = (order: Order) => ((isCopy(order) || hasLocalDisk(order)) && order.pool) || undefined;
/** All new volumes have one type. The command cannot name it together with a pool, so the form does not. */
export const hasVolumeType = (order: Order) => makesVolume(order) || (!!order.dataVolume && !poolOf(order));
export const volumeTypeOf = (order: Order) => (hasVolumeType(order) && order.volumeType) || undefined;
export const driversOf = (order: Order) => (order.intent === "iso" && order.windows ? order.drivers : "");
export const fixedIpOf = (order: Order) =>
  countOf(order) === 1 && order.networks.length > 0 ? order.fixedIp.trim() : "";

/** Returns the value of --ha, or undefined if the server neither wants it nor would get it. */
export const haOf = ({ ha, haDefaultOf }: Order) => (ha || haDefaultOf ? ha : undefined);

/** The tag of the servers with nightly backups, and the name of the project's one schedule for them. */
export const nightlyTag = "nightly-backup";

export function tagsOf(order: Order): string[] {
  const typed = order.tags.split(",").map((tag) => tag.trim());
  return [...new Set([...typed, order.backups ? nightlyTag : ""])].filter(Boolean);
}

/** Whether a router connects the first network to the outside, or will. */
export function canFloat({ intent, networks: [first = ""] }: Order, catalog: Catalog): boolean {
  return intent !== "template" && (first === newNetwork || !!catalog.gateways[first]);
}

/** Returns the flavor, or the size that the fields start from without one. */
export function baseOf(order: Order, catalog: Catalog): FlavorSize {
  const flavor = catalog.flavors.find(({ id }) => id === order.flavor);
  return flavor ?? { vcpus: 2, ram: 2048, disk: hasLocalDisk(order) ? 20 : 0 };
}

export function orderedSize(order: Order, catalog: Catalog): FlavorSize {
  return sizeOf(baseOf(order, catalog), { ...order.size, ...(!hasLocalDisk(order) && { disk: undefined }) });
}

export function orderedFlavorRef(order: Order, catalog: Catalog): string {
  const flavor = catalog.flavors.find(({ id }) => id === order.flavor);
  return flavorRefOf(orderedSize(order, catalog), flavor);
}

/** Returns the image properties that the server has in place of its installer's. */
export function imagePropertiesOf(order: Order, catalog: Catalog): Record<string, string> {
  if (order.intent !== "iso") return {};
  // An image that is marked as Windows has its own choice of devices.
  const marked = isWindows(catalog.images.find(({ id }) => id === order.iso));
  const devices = driversOf(order)
    ? { hw_disk_bus: "virtio", hw_vif_model: "virtio" }
    : { hw_disk_bus: "sata", hw_vif_model: "e1000e" };
  return {
    ...(order.windows && !marked && { os_type: "windows", ...devices }),
    ...(order.windows && order.timeZone.trim() && { "kilonova:time_zone": order.timeZone.trim() }),
    ...(order.firmware && { hw_firmware_type: "uefi" }),
    ...(order.firmware === "secure" && { os_secure_boot: "required", hw_tpm_version: "2.0" }),
  };
}

export const isWindows = (image?: Image) => image?.os_type?.toLowerCase() === "windows";

/** Drops a byte order mark, which hides "#cloud-config" from cloud-init, and ends the last line. */
export function userDataOf(order: Order): string {
  const text = order.userData.replace(/^\ufeff/, "");
  return text.trim() ? text.replace(/(?<!\n)$/, "\n") : "";
}

export function base64(data: Uint8Array): string {
  return btoa(Array.from(data, (byte) => String.fromCharCode(byte)).join(""));
}

type BlockDevice = { volume_size?: number; [field: string]: unknown };

/** Returns the volumes that a server boots from. An installer gets a blank one, and is itself a CD-ROM. */
function bootVolumesOf(order: Order): BlockDevice[] {
  if (hasLocalDisk(order)) return [];
  const root = { destination_type: "volume", boot_index: 0 };
  if (order.intent === "volume") return [{ ...root, source_type: "volume", uuid: order.volume }];
  const made = { ...root, volume_size: Number(order.volumeSize), volume_type: volumeTypeOf(order) };
  if (order.intent === "image") return [{ ...made, source_type: "image", uuid: order.image }];
  return [
    { ...made, source_type: "blank" },
    { source_type: "image", destination_type: "local", device_type: "cdrom", uuid: order.iso, boot_index: 1 },
  ];
}

export function blockDevicesOf(order: Order): BlockDevice[] {
  const blank = { source_type: "blank", destination_type: "volume", boot_index: -1 };
  const data = { ...blank, volume_size: Number(order.dataVolume), volume_type: volumeTypeOf(order) };
  return [...bootVolumesOf(order), ...(order.dataVolume ? [data] : [])];
}

/** Returns the body of the request that creates the servers. */
export function requestOf(order: Order, catalog: Catalog) {
  const userData = new TextEncoder().encode(userDataOf(order));
  if (userData.length > maxUserDataBytes) {
    throw new Error(
      `The user data has more than the ${Math.floor(maxUserDataBytes / 1000)} kB that are allowed.`,
    );
  }
  const common = {
    name: order.name.trim(),
    key_name: order.key || undefined,
    user_data: base64(userData) || undefined,
    min_count: countOf(order),
    max_count: countOf(order),
    return_reservation_id: countOf(order) > 1 || undefined,
  };
  if (order.intent === "template") {
    const networks = order.otherNetwork ? [{ uuid: order.otherNetwork }] : undefined;
    const flavorRef = order.otherFlavor || undefined;
    return { server: { ...common, "kilonova:template": order.template, flavorRef, networks } };
  }
  const connected = order.networks.length > 0;
  const nics = order.networks.map((uuid, i) => ({
    ...(uuid === newNetwork ? { "kilonova:private": true } : { uuid }),
    fixed_ip: (i === 0 && fixedIpOf(order)) || undefined,
  }));
  const properties = imagePropertiesOf(order, catalog);
  const devices = blockDevicesOf(order);
  return {
    server: {
      ...common,
      flavorRef: orderedFlavorRef(order, catalog),
      ...(hasLocalDisk(order) && { imageRef: imageIdOf(order) }),
      ...(devices.length > 0 && { block_device_mapping_v2: devices }),
      ...(Object.keys(properties).length > 0 && { "kilonova:image_properties": properties }),
      networks: connected ? nics : "none",
      security_groups: connected ? order.securityGroups.map((name) => ({ name })) : [],
      [haKey]: haOf(order),
      "kilonova:floating_ip": (order.floating && canFloat(order, catalog)) || undefined,
      "kilonova:drivers": driversOf(order) || undefined,
      tags: tagsOf(order),
      availability_zone: order.zone || undefined,
      host: order.host || undefined,
    },
    "os:scheduler_hints": { group: order.serverGroup || undefined, [poolHint]: poolOf(order) },
  };
}
