// Servers as small squares in the colour of their state, or of what a loss would do to them.

import { Link } from "react-router";
import type { Named } from "../../auth/session";
import { nameOf } from "../../format";
import "./squares.css";

export interface ServerSummary extends Named {
  status: string;
  "OS-EXT-STS:vm_state": string;
  "OS-EXT-STS:task_state": string | null;
  "OS-EXT-SRV-ATTR:host"?: string | null;
  host_status?: string;
  fault?: { message: string };
}

/** The most servers that the overview reads one by one. */
export const mostServersRead = 200;

/** The most servers that one group shows by name. */
export const mostServersNamed = 40;

const labels = {
  running: "running",
  busy: "changing",
  stopped: "stopped",
  elsewhere: "kept off for another site",
  error: "in error",
  unknown: "unreachable",
  failover: "would restart",
  intact: "would wait",
  restore: "would need a restore",
  partial: "would lose a disk",
  lost: "would be lost",
};

export type State = keyof typeof labels;
export type Counts = Partial<Record<State, number>>;

const states = Object.keys(labels) as State[];

const vmStates: Record<string, State | undefined> = {
  active: "running",
  rescued: "running",
  building: "busy",
  resized: "busy",
  error: "error",
};

export const stateOfVm = (vmState: string): State => vmStates[vmState] ?? "stopped";

export function stateOfStatus(status: string): State {
  if (["ACTIVE", "RESCUE"].includes(status)) return "running";
  if (/BUILD|REBOOT|RESIZE|MIGRATING|PASSWORD/.test(status)) return "busy";
  return status === "ERROR" ? "error" : "stopped";
}

export const onDeadHost = (server: ServerSummary) => ["UNKNOWN", "DOWN"].includes(server.host_status ?? "");

export function stateOf(server: ServerSummary): State {
  return server["OS-EXT-STS:task_state"] ? "busy" : stateOfVm(server["OS-EXT-STS:vm_state"]);
}

export function tally(entries: (readonly [State, number])[]): Counts {
  const counts: Counts = {};
  for (const [state, n] of entries) counts[state] = (counts[state] ?? 0) + n;
  return counts;
}

const present = (counts: Counts) => states.filter((state) => counts[state]);
const describe = (counts: Counts, state: State) => `${counts[state]?.toLocaleString("en")} ${labels[state]}`;

export function Legend({ counts, label = "Servers by state" }: { counts: Counts; label?: string }) {
  return (
    <ul className="legend" aria-label={label}>
      {present(counts).map((state) => (
        <li key={state}>
          <span className={`square ${state}`} /> {describe(counts, state)}
        </li>
      ))}
    </ul>
  );
}

/** Shows the counts as parts of one bar. */
export function StateBar({ counts }: { counts: Counts }) {
  return (
    <div className="state-bar" aria-hidden="true">
      {present(counts).map((state) => (
        <span key={state} className={`square ${state}`} style={{ flexGrow: counts[state] }} />
      ))}
    </div>
  );
}

/** Links to each server, with its name if there are few. The keyboard skips them, and uses the lists of servers. */
export function ServerMarks<T extends Named>({ servers, state }: { servers: T[]; state: (s: T) => State }) {
  const named = servers.length <= mostServersNamed;
  if (servers.length === 0) return null;
  return (
    <div className={named ? "chips" : "squares"}>
      {servers.map((server) => {
        const title = `${nameOf(server)}: ${labels[state(server)]}`;
        return (
          <Link
            key={server.id}
            to={`/servers/${server.id}`}
            className={state(server)}
            tabIndex={-1}
            title={title}
            aria-label={title}
          >
            <span className={`square ${state(server)}`} />
            {named && <span>{nameOf(server)}</span>}
          </Link>
        );
      })}
    </div>
  );
}

/** Draws squares from counts alone, with one element for each state, however many servers there are. */
export function CountedSquares({
  counts,
  total,
  columns,
}: {
  counts: Counts;
  total: number;
  columns: number;
}) {
  let drawn = 0;
  const paths = present(counts).map((state) => {
    let d = "";
    for (const end = drawn + (counts[state] ?? 0); drawn < end; drawn++) {
      d += `M${(drawn % columns) * 5} ${Math.floor(drawn / columns) * 5}h4v4h-4z`;
    }
    return <path key={state} className={`square ${state}`} d={d} />;
  });
  if (total === 0) return null;
  return (
    <svg
      className="counted-squares"
      viewBox={`0 0 ${columns * 5 - 1} ${Math.ceil(Math.max(drawn, total) / columns) * 5 - 1}`}
      role="img"
      aria-label={present(counts)
        .map((state) => describe(counts, state))
        .join(", ")}
    >
      {paths}
    </svg>
  );
}
