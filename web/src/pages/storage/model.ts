// Volume types and Ceph pools, and which storage holds a volume.

import { cluster, volume } from "../../api/client";
import { poll, useList } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import type { Named } from "../../auth/session";
import { volumesUrl, type Volume } from "../volumes/volume";

export const typesUrl = `${volume}/types`;
export const poolsUrl = `${cluster}/ceph-pools`;
export const groupTypesUrl = `${volume}/group_types`;

export type CephPool = Schemas["CephPool"];

export interface VolumeType extends Named {
  description: string | null;
  is_public: boolean;
  extra_specs: Record<string, string>;
  qos_specs_id: string | null;
}

export interface GroupType extends Named {
  group_specs?: Record<string, string>;
}

/** How Cinder spells true in a spec. */
export const specTrue = "<is> True";

export const useAllTypes = () => useList<VolumeType>(`${typesUrl}?is_public=none`, "volume_types");
export const useCephPools = () => useList<CephPool>(poolsUrl, "ceph_pools");
export const useGroupTypes = () => useList<GroupType>(groupTypesUrl, "group_types");

/** Reads the volumes of all projects, and seldom, because there can be thousands. */
export const useAllVolumes = () =>
  useList<Volume>(`${volumesUrl}/detail?all_tenants=1`, "volumes", { every: poll.slow });

/** Returns the name of a type's pool. */
export function storageOf({ extra_specs: specs }: VolumeType): string {
  return specs.volume_backend_name ?? specs["capabilities:volume_backend_name"] ?? "local";
}

export function storageLabel(storage: string): string {
  return storage === "local" ? "Local disks" : storage === "shared" ? "Shared directory" : `Pool ${storage}`;
}

export const totalGiB = (volumes: Volume[]) => volumes.reduce((sum, v) => sum + v.size, 0);
