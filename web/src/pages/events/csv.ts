// Exports events with the columns of "kilonova events -o csv".

import { api, cluster, withQuery } from "../../api/client";
import type { Schemas } from "../../api/schemas";
import { downloadCsv } from "../../csv";

type ClusterEvent = Schemas["Event"];

/** The log keeps no more. */
const allEvents = 10_000;

const named = (ref?: { id: string; name: string }) => ref?.name || ref?.id || "-";

const columns: Record<string, (event: ClusterEvent) => string | undefined> = {
  id: (e) => String(e.id),
  time: (e) => e.time,
  action: (e) => e.action,
  result: (e) => e.result,
  object: (e) => named(e.object),
  user: (e) => named(e.user),
  project: (e) => named(e.project),
  node: (e) => e.node ?? "-",
  message: (e) => e.message,
  changes: (e) =>
    e.changes?.map((c) => `${c.field}: ${c.old ?? "(none)"} -> ${c.new ?? "(none)"}`).join("; "),
  object_type: (e) => e.object?.type,
  object_id: (e) => e.object?.id,
  source: (e) => e.source,
  request_id: (e) => e.request_id,
  sentence: (e) => e.sentence,
  cause: (e) => e.cause,
};

/** Downloads all events that match the parameters, oldest first. */
export async function exportEvents(parameters: Record<string, string | undefined>): Promise<void> {
  const path = withQuery(`${cluster}/events`, { ...parameters, before: undefined, limit: allEvents });
  const { events } = await api.get<Schemas["Events"]>(path);
  downloadCsv("events.csv", columns, events.reverse());
}
