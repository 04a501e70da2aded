// Puts the forecasts of /cluster/v1/check into words.

import { Link } from "react-router";
import { withQuery } from "../../api/client";
import { count } from "../../format";
import type { Forecast } from "./nodes";

interface Verdict {
  /** Higher is worse. */
  rank: number;
  label: string;
}

/** Counts the HA servers that would stay down. */
export const stranded = (f: Forecast) => f.no_capacity.count + f.cannot_fail_over.count;

export function verdictOf(f: Forecast): Verdict {
  if (!f.quorum) return { rank: 3, label: "Quorum is lost" };
  if (stranded(f) > 0) return { rank: 2, label: "HA servers stay down" };
  if (f.waiting > 0) return { rank: 1, label: "Servers without HA wait" };
  // The forecast does not cover detached volumes, so the label speaks only of servers.
  return { rank: 0, label: f.restarted > 0 ? "Servers fail over" : "No server stops" };
}

/** Opens the servers that would stay down. Without a quorum, protecting them would not help. */
export function StrandedLink({ forecast }: { forecast: Forecast }) {
  const servers = stranded(forecast) + forecast.waiting;
  if (servers === 0 || !forecast.quorum) return null;
  return (
    <Link to={withQuery("/servers", { all_projects: true, host: forecast.node, protected: false })}>
      Show the {servers === 1 ? "server" : count(servers, "server")} that would stay down
    </Link>
  );
}

/** Returns one line for each consequence. */
export function describeLoss(f: Forecast): string {
  const servers = f.restarted + stranded(f) + f.waiting;
  const when = (n: number, noun: string, rest: string) => (n > 0 ? [`${count(n, noun)} ${rest}.`] : []);
  if (!f.quorum) {
    return [
      "The cluster would lose its quorum. Until the host returns, nothing could be changed and HA servers could be frozen or stopped.",
      ...when(servers, "server", "on this host would be down"),
    ].join("\n");
  }
  return [
    ...(servers === 0 ? ["No server would go down."] : []),
    ...when(f.restarted, "server", `would restart on ${f.restarted === 1 ? "another host" : "other hosts"}`),
    ...when(f.no_capacity.count, "HA server", "would stay down, because no other host could take over"),
    ...when(f.cannot_fail_over.count, "HA server", "could not fail over"),
    ...when(f.waiting, "server", "without HA would stay down"),
    ...when(f.replicas, "replica", "would have to be rebuilt"),
  ].join("\n");
}
