// The nodes as the cluster API describes them. docs/reference/cluster-api.md explains the fields.

import { useQuery } from "@tanstack/react-query";
import { cluster, getAll } from "../../api/client";
import { poll, useGet, useList } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { count } from "../../format";
import { useIncidents, type Incident } from "../incident/story";

export type Resources = Schemas["Resources"];
export type Drain = Schemas["Drain"];
/** Its counts of servers leave out those in the recycle bin. */
export type Host = Schemas["Node"] & { inRecycleBin?: number };
export type Forecast = Schemas["Forecast"];
export type Check = Schemas["Check"];
export type HostUsage = Schemas["NodeUsage"];

/** Above this number of hosts, pages show less of each and ask for forecasts less often. */
export const manyHosts = 24;

export const hostPath = (name: string) => `/hosts/${encodeURIComponent(name)}`;
export const nodeRoute = (idOrName: string) => `${cluster}/nodes/${encodeURIComponent(idOrName)}`;

/** Returns a host as the pages show it. While the banner tells of its incident, it is down. */
export function shownHost(node: Schemas["Node"], incidents: Incident[] = []): Host {
  const { "soft-delete": inRecycleBin = 0, ...vm_states } = node.vm_states ?? {};
  const silent = incidents.some(({ host, state }) => host === node.name && state !== "dead");
  const instances = node.instances - inRecycleBin;
  return { ...node, state: silent ? "down" : node.state, instances, vm_states, inRecycleBin };
}

export function useHosts() {
  const incidents = useIncidents().data;
  return useQuery({
    queryKey: ["hosts"],
    refetchInterval: poll.normal,
    queryFn: ({ signal }) => getAll<Host>(`${cluster}/nodes`, "nodes", { signal }),
    select: (nodes) => nodes.map((node) => shownHost(node, incidents)),
  });
}

/** Returns "3 servers", or "3 servers (1 more in the recycle bin)". */
export function countServers({ instances, inRecycleBin }: Pick<Host, "instances" | "inRecycleBin">): string {
  return count(instances, "server") + (inRecycleBin ? ` (${inRecycleBin} more in the recycle bin)` : "");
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
