// The nodes as the cluster API describes them. docs/reference/cluster-api.md explains the fields.

import { cluster } from "../../api/client";
import { poll, useGet, useList } from "../../api/query";

export interface Resources {
  vcpus: number;
  memory_mib: number;
  disk_gib: number;
}

export interface Drain {
  cold: boolean;
  left: number;
  moving: number;
  stuck: number;
  busy: number;
  replicas: number;
  replicas_stuck: number;
  volumes: number;
  volumes_stuck: number;
  blockers: string[];
}

export interface Host {
  id: string;
  name: string;
  address: string;
  zone: string;
  version: string;
  enrolled: string;
  role: "hypervisor" | "witness";
  raft: "leader" | "voter" | "spare" | "stream" | "none";
  state: "up" | "down";
  silent_for?: string;
  status: string;
  why?: string;
  instances: number;
  vm_states?: Record<string, number>;
  ha_protected: number;
  replicated: number;
  without_replica?: string[];
  used: Resources;
  limit: Resources;
  kvm: boolean;
  traits?: string[];
  platform?: Partial<Record<"accelerator" | "cpu_mode" | "cpu_model" | "machine_type" | "host_cpu", string>>;
  bridges?: Record<string, string>;
  network_problems?: string[];
  lease: { stop: string; kill: string; dead: string };
  lost?: { at: string; confirmed: boolean };
  awaiting_fencing?: string[];
  warnings?: string[];
  quarantine?: string[];
  drain?: Drain;
}

/** A number of items, of which the first are given as "ID" or "ID: reason". */
export interface Sample {
  count: number;
  first: string[];
}

export interface Forecast {
  node: string;
  restarted: number;
  no_capacity: Sample;
  cannot_fail_over: Sample;
  waiting: number;
  replicas: number;
  quorum: boolean;
}

export interface Check {
  nodes: Forecast[];
  reserve: { nodes: number; kept: boolean };
  replicas: { asked: number; current: number };
  volumes: { asked: number; copied: number; failed: Sample };
}

export interface HostUsage {
  id: string;
  cpu: number;
  memory: number;
  memory_total: number;
  disk_used: number;
  disk_total: number;
}

/** Above this number of hosts, pages show less of each and ask for forecasts less often. */
export const manyHosts = 24;

export const hostPath = (name: string) => `/hosts/${encodeURIComponent(name)}`;
export const nodeRoute = (idOrName: string) => `${cluster}/nodes/${encodeURIComponent(idOrName)}`;

export const useHosts = () => useList<Host>(`${cluster}/nodes`, "nodes");

/** Reads the forecasts, for which the node simulates the failover of every host. */
export function useCheck(hosts: number) {
  return useGet<Check>(`${cluster}/check`, { every: hosts > manyHosts ? poll.slow : poll.normal });
}

export function useHostUsage(hosts: number) {
  return useList<HostUsage>(`${cluster}/usage`, "nodes", {
    every: hosts > manyHosts ? poll.slow : poll.normal,
  });
}

export const isVoter = (host: Host) => host.raft === "leader" || host.raft === "voter";

export const drainLeft = (drain: Drain) => drain.left + drain.replicas + drain.volumes;

/** Counts what will not leave unless somebody acts. */
export const drainStuck = (drain: Drain) =>
  drain.stuck - drain.busy + drain.replicas_stuck + drain.volumes_stuck;

/** Returns what is wrong with the setup of a host. */
export function warningsOf(host: Host): string[] {
  return [
    ...(host.status === "enabled" && host.why ? [host.why] : []),
    ...(host.network_problems ?? []),
    ...(host.warnings ?? []),
    ...(host.quarantine
      ? [`libvirt has domains that the cluster does not know: ${host.quarantine.join(", ")}`]
      : []),
  ];
}
