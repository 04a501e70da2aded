// Snapshots of whole servers, and the clones that are made from them.

import { api, cluster, withQuery } from "../../api/client";
import { poll, useList } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { toast } from "../../components";
import { printable } from "../../format";
import { followUp, readUntil } from "./followUp";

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

/** Starts a new server from a snapshot, and returns its ID. */
export async function cloneSnapshot(snapshot: string, name: string, pool?: string): Promise<string> {
  const url = `${serverSnapshotsUrl}/${snapshot}/clone`;
  const body = { clone: { name, pool } };
  const { restore } = await api.post<{ restore: { server_id: string; warning?: string } }>(url, body);
  if (restore.warning) toast(restore.warning, "bad");
  return restore.server_id;
}

/**
 * Clones a server as it is now, through a temporary snapshot. It returns the clone's ID, or undefined
 * if the user no longer wants it when the snapshot is complete.
 */
export async function cloneServer(server: string, name: string, wanted: () => boolean, pool?: string) {
  const snapshot = await takeSnapshot(server, datedName("clone"), "Temporary, for a clone");
  const url = `${serverSnapshotsUrl}/${snapshot.id}`;
  const read = async () => (await api.get<{ server_snapshot: ServerSnapshot }>(url)).server_snapshot;
  const cloning = (async () => {
    const taken = await readUntil(read, ({ status }) => status !== "creating" || !wanted());
    if (taken.status === "error") throw new Error(`The snapshot for the clone failed: ${taken.fault}`);
    if (wanted()) return cloneSnapshot(snapshot.id, name, pool);
    toast(
      `The clone ${printable(name)} was cancelled, because you left before its snapshot was taken.`,
      "bad",
    );
    return undefined;
  })();
  followUp(`delete the temporary snapshot ${printable(snapshot.name)}`, async () => {
    await Promise.allSettled([cloning]);
    await readUntil(read, ({ status }) => status !== "restoring");
    await api.delete(url);
  });
  return cloning;
}
