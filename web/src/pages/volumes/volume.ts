// Volumes and snapshots as Cinder describes them.

import { volume } from "../../api/client";
import { poll, useList } from "../../api/query";
import type { ApiObject } from "../../components/objects";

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
  attachments: { server_id: string; device: string | null }[];
  metadata: Record<string, string>;
  created_at: string;
  volume_image_metadata?: { image_id?: string; image_name?: string };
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
