// Images as Glance describes them.

import catalog from "../../../../internal/catalog/catalog.json";
import { image } from "../../api/client";
import { useList } from "../../api/query";

export const imagesUrl = `${image}/images`;

export interface Image {
  id: string;
  name: string | null;
  status: string;
  visibility: string;
  owner: string | null;
  protected: boolean;
  disk_format: string | null;
  container_format: string | null;
  size: number | null;
  virtual_size: number | null;
  min_disk: number;
  min_ram: number;
  os_hash_value: string | null;
  created_at: string;
  description?: string;
  os_distro?: string;
  os_admin_user?: string;
  /** Why the last import failed. */
  os_glance_failed_import?: string;
}

export function useImages(every?: number) {
  return useList<Image>(`${imagesUrl}?limit=1000`, "images", { every });
}

/** Whether a server can boot from the image. Kernels and ramdisks are only parts of an image. */
export function isBootable(i: Image): boolean {
  return i.status === "active" && i.disk_format !== "aki" && i.disk_format !== "ari";
}

/** In an archive, the disk format "raw" says nothing about the disk, so it is left out. */
export function formatOf({ disk_format: disk, container_format: container }: Image): string | null {
  if (!["compressed", "ova", "ovf"].includes(container ?? "")) return disk;
  return disk === "raw" ? container : `${disk}, ${container}`;
}

/** Returns the size in GiB of the smallest disk that holds the image. */
export function leastDisk(i: Image): number {
  return Math.max(1, i.min_disk, Math.ceil((i.virtual_size ?? i.size ?? 0) / 1024 ** 3));
}

/** Returns the account that accepts the SSH key, if it is known. */
export function loginUser(i: Pick<Image, "os_admin_user" | "os_distro">): string | undefined {
  return i.os_admin_user || catalog.images.find((entry) => entry.os_distro === i.os_distro)?.login_user;
}

const attributes = new Set(
  `id name status visibility owner protected disk_format container_format size virtual_size min_disk min_ram
  checksum os_hash_algo os_hash_value os_hidden tags created_at updated_at self file schema stores
  description os_admin_user os_glance_failed_import`.split(/\s+/),
);

/** Returns the properties that have no field of their own. Glance puts them beside the attributes. */
export function propertiesOf(i: Image): Record<string, string> {
  const entries = Object.entries(i).filter(([key]) => !attributes.has(key));
  return Object.fromEntries(entries.map(([key, value]) => [key, String(value)]));
}
