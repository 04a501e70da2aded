// Snapshots of whole servers, and the clones that are made from them.

import { api, cluster, withQuery } from "../../api/client";
import { poll, useList } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { toast } from "../../components";

export type ServerSnapshot = Schemas["ServerSnapshot"];

export const serverSnapshotsUrl = `${cluster}/server-snapshots`;

/** Reads the snapshots of one server, or of the project, newest first. False reads none. */
export function useServerSnapshots(server?: string | false, every: number = poll.fast) {
  const path = server !== false && withQuery(serverSnapshotsUrl, { server });
  return useList<ServerSnapshot>(path, "server_snapshots", { every });
}

/** Returns a name such as "snapshot-2027-03-01-14-05-09", in local time. */
export function datedName(prefix: string): string {
  return `${prefix}-${new Date().toLocaleString("sv").replace(/\D/g, "-")}`;
}

export async function takeSnapshot(server: string, name: string, description?: string) {
  const body = { server_snapshot: { server, name, description } };
  return (await api.post<{ server_snapshot: ServerSnapshot }>(serverSnapshotsUrl, body)).server_snapshot;
}

export const clonePath = (server: string, snapshot?: string) =>
  `${snapshot ? `${serverSnapshotsUrl}/${snapshot}` : `${cluster}/instances/${server}`}/clone`;

/** Clones a server from one of its snapshots, or else as it is now. It returns the clone's ID. */
export async function cloneServer(server: string, snapshot: string | undefined, name: string, pool?: string) {
  const body = { clone: { name, pool } };
  const { restore } = await api.post<{ restore: Schemas["Restore"] }>(clonePath(server, snapshot), body);
  if (restore.warning) toast(restore.warning, "bad");
  return restore.server_id;
}
