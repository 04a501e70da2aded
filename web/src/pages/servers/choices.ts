// The objects that a server can be given, and how forms list them.

import { useQuery } from "@tanstack/react-query";
import { compute, getAll, image, network, volume, withQuery } from "../../api/client";
import { poll } from "../../api/query";
import type { Named } from "../../auth/session";
import type { Option } from "../../components";
import { natural } from "../../components/sorting";
import { bytes, GiB, MiB, nameOf } from "../../format";
import { describeSize, type FlavorSize } from "./server";

export interface Image extends Named {
  owner: string;
  visibility: string;
  disk_format: string | null;
  size: number | null;
  virtual_size: number | null;
  min_disk: number;
  min_ram: number;
  os_type?: string;
  os_distro?: string;
  hw_firmware_type?: string;
}

export interface Flavor extends Named, FlavorSize {}

export interface Volume extends Named {
  size: number;
  status: string;
  bootable: string;
  multiattach: boolean;
  volume_type: string;
}

/** A network or a security group. An administrator's lists hold those of every project. */
export interface Shareable extends Named {
  project_id: string;
  shared: boolean;
}

export interface Network extends Shareable {
  subnets: string[];
  "router:external": boolean;
  port_security_enabled: boolean;
  "kilonova:unmanaged"?: boolean;
}

/** Is like useGet, for a result that takes several requests. The key must identify the result. */
export function useLoad<T>(key: unknown[], load: () => Promise<T>, every: number | false = poll.normal) {
  return useQuery({ queryKey: ["servers", ...key], queryFn: load, refetchInterval: every });
}

function byName<T extends Named>(items: T[]): T[] {
  return items.sort((a, b) => natural.compare(nameOf(a), nameOf(b)));
}

export const loadImages = () =>
  getAll<Image>(`${image}/images?status=active&limit=1000`, "images").then(byName);
export const loadNetworks = () => getAll<Network>(`${network}/networks`, "networks").then(byName);

export function loadSecurityGroups() {
  const path = `${network}/security-groups?fields=id&fields=name&fields=project_id&fields=shared`;
  return getAll<Shareable>(path, "security_groups").then(byName);
}

export async function loadFlavors() {
  const flavors = await getAll<Flavor>(`${compute}/flavors/detail`, "flavors");
  return flavors.sort((a, b) => a.ram - b.ram || a.vcpus - b.vcpus || a.disk - b.disk);
}

/** Reads the volumes of the current project. An administrator can name another one. */
export function loadVolumes(otherProject?: string) {
  const scope = otherProject ? { all_tenants: true, project_id: otherProject } : {};
  return getAll<Volume>(withQuery(`${volume}/volumes/detail`, scope), "volumes").then(byName);
}

/** Leaves out kernels, ramdisks, and the private images that an administrator sees of other projects. */
export function bootable(images: Image[], project: string): Image[] {
  return images.filter(
    (i) =>
      !["aki", "ari"].includes(i.disk_format ?? "") && (i.owner === project || i.visibility !== "private"),
  );
}

export const isInstaller = (i: Image) => i.disk_format === "iso";

export function leastDiskOf(image?: Image): number {
  return Math.max(1, image?.min_disk ?? 0, Math.ceil((image?.virtual_size ?? image?.size ?? 0) / GiB));
}

/** Says what an image needs that a size lacks. A disk of 0 GiB takes the size of the image. */
export function whyTooSmall(
  { ram, disk }: FlavorSize,
  image: Image | undefined,
  localDisk: boolean,
): string | false {
  if (!image) return false;
  if (ram < image.min_ram) return `needs ${bytes(image.min_ram * MiB)} of memory`;
  return localDisk && disk > 0 && disk < leastDiskOf(image) && `needs a disk of ${leastDiskOf(image)} GiB`;
}

export function usableBy<T extends Shareable>(items: T[], project: string): T[] {
  return items.filter((item) => item.project_id === project || item.shared);
}

/** A server can be connected only to a network that has a subnet or is unmanaged. */
export function connectable(networks: Network[], project: string): Network[] {
  return usableBy(networks, project).filter((n) => n.subnets.length > 0 || n["kilonova:unmanaged"]);
}

/** Lists objects by name. Where names are the same, it adds the start of the ID. */
export function optionsOf<T extends Named>(items: T[], detail?: (item: T) => string): Option[] {
  const uses = new Map<string, number>();
  for (const { name } of items) uses.set(name, (uses.get(name) ?? 0) + 1);
  return items.map((item) => {
    const notes = [detail?.(item), uses.get(item.name) !== 1 && item.id.slice(0, 8)].filter(Boolean);
    return { value: item.id, label: nameOf(item) + (notes.length ? ` (${notes.join(", ")})` : "") };
  });
}

export const flavorOptions = (flavors: Flavor[]) => optionsOf(flavors, describeSize);
export const volumeOptions = (volumes: Volume[]) =>
  optionsOf(volumes, (v) => `${v.size} GiB, ${v.volume_type}`);
