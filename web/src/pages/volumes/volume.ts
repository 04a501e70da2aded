// Volumes and snapshots as Cinder describes them.

import { cluster, volume } from "../../api/client";
import { poll, useGet, useList } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import type { Option } from "../../components";
import { optionsOf, together, type ApiObject } from "../../components/objects";
import { nameOf, parseTime } from "../../format";
import { usePools } from "../pools/pool";

export const volumesUrl = `${volume}/volumes`;
export const snapshotsUrl = `${volume}/snapshots`;

export interface Volume extends ApiObject {
  status: string;
  size: number;
  volume_type: string;
  bootable: "true" | "false";
  encrypted: boolean;
  multiattach: boolean;
  snapshot_id: string | null;
  source_volid: string | null;
  attachments: { server_id: string; device: string | null; "kilonova:boot"?: boolean }[];
  metadata: Record<string, string>;
  created_at: string;
  volume_image_metadata?: {
    image_id?: string;
    image_name?: string;
    os_admin_user?: string;
    os_distro?: string;
  };
  "os-vol-tenant-attr:tenant_id": string;
  /** For administrators, in the form host@backend#pool. */
  "os-vol-host-attr:host"?: string | null;
}

export interface Snapshot extends ApiObject {
  status: string;
  size: number;
  volume_id: string;
  created_at: string;
}

export const whyNoDetach = (v: Volume) =>
  v.attachments.length === 1 && !!v.attachments[0]?.["kilonova:boot"] && "Its server boots from it.";

export function useVolumes() {
  return useList<Volume>(`${volumesUrl}/detail`, "volumes", { every: poll.fast });
}

export function useSnapshots() {
  return useList<Snapshot>(`${snapshotsUrl}/detail`, "snapshots", { every: poll.fast });
}

/** Returns a function that finds why something failed on a volume or a snapshot. */
export function useFaults(allProjects = false): (id: string) => string | undefined {
  const { data } = useList<{ resource_uuid: string; user_message: string }>(
    `${volume}/messages${allProjects ? "?all_tenants=1" : ""}`,
    "messages",
  );
  return (id) => data?.find((message) => message.resource_uuid === id)?.user_message;
}

export function useServerOptions() {
  return useGet<Schemas["ServerOptions"]>(`${cluster}/server-options`, { every: poll.slow });
}

/** Lists the volume types for a form. One whose storage no host has, or is drained, cannot be chosen. */
export function useVolumeTypeOptions() {
  const types = useList<ApiObject>(`${volume}/types`, "volume_types", { every: poll.never });
  const query = together(types, useServerOptions());
  const unreachable = query.data?.[1].unreachable_volume_types ?? [];
  const drained = usePools().data?.filter(({ status }) => status === "draining") ?? [];
  const mark = (option: Option): Option => {
    const obstacle =
      (unreachable.includes(option.value) && "no host has this storage") ||
      (drained.some((pool) => pool.volume_type === option.label) && "its pool is drained");
    return obstacle ? { ...option, label: `${option.label} (${obstacle})`, disabled: true } : option;
  };
  return { ...query, data: query.data && optionsOf(query.data[0]).map(mark) };
}

/** Names a volume that has no name after its server, or else by its image and its age. */
export function withName<T extends Volume>(v: T, servers?: ApiObject[]): T {
  if (v.name?.trim()) return v;
  const server = servers?.find(({ id }) => id === v.attachments[0]?.server_id);
  const image = v.volume_image_metadata?.image_name;
  if (!server) return { ...v, name: `${image ?? "Volume"} of ${parseTime(v.created_at).toLocaleString()}` };
  const isCd = v.attachments[0]?.device?.startsWith("/dev/sr");
  return { ...v, name: `${nameOf(server)} (${isCd ? "CD" : v.bootable === "true" ? "boot disk" : "disk"})` };
}
