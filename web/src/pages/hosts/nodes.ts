// The nodes as the cluster API describes them. docs/reference/cluster-api.md explains the fields.

import { useQuery } from "@tanstack/react-query";
import { cluster, getAll } from "../../api/client";
import { poll, queryClient, useGet, useList } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { incidentsUrl, type Incident } from "../incident/story";

export type Resources = Schemas["Resources"];
export type Drain = Schemas["Drain"];
export type Host = Schemas["Node"];
export type Forecast = Schemas["Forecast"];
export type Check = Schemas["Check"];
export type HostUsage = Schemas["NodeUsage"];

/** Above this number of hosts, pages show less of each and ask for forecasts less often. */
export const manyHosts = 24;

export const hostPath = (name: string) => `/hosts/${encodeURIComponent(name)}`;
export const nodeRoute = (idOrName: string) => `${cluster}/nodes/${encodeURIComponent(idOrName)}`;

/** Reads the hosts. One that an incident suspects counts as down already, so that all pages agree. */
export function useHosts() {
  return useQuery({
    queryKey: ["hosts"],
    refetchInterval: poll.normal,
    queryFn: async ({ signal }) => {
      const hosts = await getAll<Host>(`${cluster}/nodes`, "nodes", { signal });
      const incidents = await getAll<Incident>(incidentsUrl, "incidents", { signal });
      signal.throwIfAborted();
      queryClient.setQueryData(["list", incidentsUrl], incidents);
      const suspected = new Set(incidents.filter((i) => i.state === "suspected").map((i) => i.host));
      return hosts.map((host): Host => (suspected.has(host.name) ? { ...host, state: "down" } : host));
    },
  });
}

/** Whether a host is down only as far as this node knows. The forecasts do not allow for that yet. */
export const isSuspected = (host: Host) => host.state === "down" && !host.silent_for;

/** Reads the forecasts, for which the node simulates the failover of every host. */
export function useCheck(hosts: number) {
  return useGet<Check>(`${cluster}/check`, { every: hosts > manyHosts ? poll.slow : poll.normal });
}

export function useHostUsage(hosts: number) {
  return useList<HostUsage>(`${cluster}/usage`, "nodes", {
    every: hosts > manyHosts ? poll.slow : poll.normal,
  });
}

export const drainLeft = (drain: Drain) => drain.left + drain.replicas + drain.volumes + drain.recovering;

/** Counts what will not leave unless somebody acts. */
export const drainStuck = (drain: Drain) =>
  drain.stuck - drain.busy + drain.replicas_stuck + drain.volumes_stuck + drain.recovering_stuck;

/** Returns what is wrong with the setup of a host. */
export function warningsOf(host: Host): string[] {
  return [
    ...(host.status === "enabled" && host.why ? [host.why] : []),
    ...(host.link_problems ?? []),
    ...(host.network_problems ?? []),
    ...(host.bmc?.problem ? [host.bmc.problem] : []),
    ...(host.warnings ?? []),
    ...(host.quarantine
      ? [`libvirt has domains that the cluster does not know: ${host.quarantine.join(", ")}`]
      : []),
  ];
}
