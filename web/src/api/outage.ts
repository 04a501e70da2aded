// Whether the node that served the page can be used, and which hosts it misses if it has no quorum.

import { queryOptions, useQuery } from "@tanstack/react-query";
import { currentSession } from "../auth/session";
import { ApiError, cluster, readJson, send } from "./http";
import { poll } from "./query";
import type { Schemas } from "./schemas";

export type Quorum = Schemas["Quorum"];

export interface Outage {
  message: string;
  /** Whether the node answers, but has no quorum. */
  noQuorum: boolean;
  /** Only administrators get it. */
  quorum?: Quorum;
}

/** An expired token opens no login dialog here: it would cover the page, and could not succeed. */
async function readQuorum(signal: AbortSignal): Promise<Quorum | undefined> {
  const session = currentSession();
  if (!session?.roles.includes("admin")) return undefined;
  return send("GET", `${cluster}/quorum`, { signal, headers: { "X-Auth-Token": session.token } })
    .then(readJson<Quorum>)
    .catch(() => undefined);
}

const query = queryOptions({
  queryKey: ["outage"],
  queryFn: async ({ signal }): Promise<Outage | null> => {
    const ask = () => send("GET", "/readyz", { signal }).then((response) => response.text());
    try {
      await ask().catch(ask); // An election is no outage.
      return null;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      if (!error.outcomeUnknown) return null;
      if (error.status !== 503) return { message: error.message, noQuorum: false };
      const message = `The node at ${location.host} cannot reach a quorum.`;
      return { message, noQuorum: true, quorum: await readQuorum(signal) };
    }
  },
});

/** Keeps asking the node. One component of each page calls it. */
export const useWatchedOutage = () => useQuery({ ...query, refetchInterval: poll.normal }).data;

/** Returns what useWatchedOutage has found, without a request. */
export const useOutage = () => useQuery({ ...query, enabled: false }).data;

/** Whether a node without a quorum misses the host with this name. */
export function useHostIsMissing(name?: string | null): boolean {
  return useOutage()?.quorum?.hosts.some((host) => host.name === name && !host.answers) ?? false;
}
