// Exports events with the columns of "kilonova events -o csv".

import { api, cluster, withQuery } from "../../api/client";
import type { Schemas } from "../../api/schemas";
import { printable } from "../../format";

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
};

/** Puts an apostrophe before what a spreadsheet would run. In many locales a semicolon also begins a cell. */
function cell(value = ""): string {
  const text = printable(value).replace(/(^|;)([\s"]*[-=+@＝＋－＠])/gu, "$1'$2");
  return /[",\s]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

/** Downloads all events that match the parameters, oldest first. */
export async function exportEvents(parameters: Record<string, string | undefined>): Promise<void> {
  const path = withQuery(`${cluster}/events`, { ...parameters, before: undefined, limit: allEvents });
  const { events } = await api.get<Schemas["Events"]>(path);
  const rows = events.reverse().map((event) => Object.values(columns).map((of) => cell(of(event))));
  const lines = [Object.keys(columns), ...rows].map((row) => `${row.join(",")}\r\n`);
  const link = document.createElement("a");
  link.download = "events.csv";
  // Without the byte order mark, Excel does not read UTF-8.
  link.href = URL.createObjectURL(new Blob(["\ufeff", ...lines], { type: "text/csv" }));
  link.click();
  URL.revokeObjectURL(link.href);
}
