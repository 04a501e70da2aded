// Servers as small squares in the colour of their state.

import { Link } from "react-router";
import type { Named } from "../../auth/session";
import { nameOf } from "../../format";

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

const labels = {
  running: "running",
  busy: "changing",
  stopped: "stopped",
  error: "in error",
  unknown: "unreachable",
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

export function Legend({ counts }: { counts: Counts }) {
  return (
    <ul className="legend" aria-label="Servers by state">
      {present(counts).map((state) => (
        <li key={state}>
          <span className={`square ${state}`} /> {describe(counts, state)}
        </li>
      ))}
    </ul>
  );
}

/** Links each square to its server. The keyboard skips them, and uses the lists of servers. */
export function ServerSquares({
  servers,
  state,
}: {
  servers: ServerSummary[];
  state: (s: ServerSummary) => State;
}) {
  return (
    <div className="squares">
      {servers.map((server) => {
        const title = `${nameOf(server)}: ${labels[state(server)]}`;
        return (
          <Link
            key={server.id}
            to={`/servers/${server.id}`}
            className={`square ${state(server)}`}
            tabIndex={-1}
            title={title}
            aria-label={title}
          />
        );
      })}
    </div>
  );
}

/** Draws squares from counts alone, with one element for each state, however many servers there are. */
export function CountedSquares({ counts, columns }: { counts: Counts; columns: number }) {
  let drawn = 0;
  const paths = present(counts).map((state) => {
    let d = "";
    for (const end = drawn + (counts[state] ?? 0); drawn < end; drawn++) {
      d += `M${(drawn % columns) * 5} ${Math.floor(drawn / columns) * 5}h4v4h-4z`;
    }
    return <path key={state} className={`square ${state}`} d={d} />;
  });
  if (drawn === 0) return null;
  return (
    <svg
      className="counted-squares"
      viewBox={`0 0 ${columns * 5 - 1} ${Math.ceil(drawn / columns) * 5 - 1}`}
      role="img"
      aria-label={present(counts)
        .map((state) => describe(counts, state))
        .join(", ")}
    >
      {paths}
    </svg>
  );
}
