// A server as the Compute API shows it.

import { api, cluster, compute } from "../../api/client";
import { useList } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { bytes, count, MiB } from "../../format";

export interface FlavorSize {
  vcpus: number;
  ram: number;
  disk: number;
  extra_specs?: Record<string, string>;
}

export interface Server {
  id: string;
  name: string;
  description: string | null;
  status: string;
  tenant_id: string;
  created: string;
  progress?: number;
  /** An empty string if the server boots from a volume. */
  image: { id: string } | "";
  flavor: FlavorSize & { original_name: string };
  addresses: Record<string, { addr: string; "OS-EXT-IPS:type": "fixed" | "floating" }[]>;
  metadata: Record<string, string>;
  tags: string[];
  key_name: string | null;
  locked: boolean;
  locked_reason: string | null;
  "os-extended-volumes:volumes_attached": { id: string }[];
  server_groups?: string[];
  fault?: { message: string; details?: string };
  host_status?: string;
  "OS-EXT-AZ:availability_zone": string;
  "OS-EXT-SRV-ATTR:host"?: string | null;
  "OS-EXT-STS:vm_state": string;
  "OS-EXT-STS:task_state": string | null;
  "OS-EXT-STS:power_state": number;
  /** The features that its hypervisor lacks. */
  "kilonova:unsupported"?: string[];
}

/** Whether the server's hypervisor lacks a feature. */
export function lacks(server: object | undefined, feature: string): boolean {
  return !!(server as Partial<Server> | undefined)?.["kilonova:unsupported"]?.includes(feature);
}

/** Says what a snapshot or a backup does to the guest, if it does anything. */
export function pauseWarning(server: object | undefined): string | false {
  return lacks(server, "live-snapshots") && "The guest is paused while its disks are copied.";
}

export const haKey = "kilonova:ha";
export const replicasKey = "kilonova:replicas";
export const hotAddKey = "kilonova:hot_add";

/** Reads a boolean property, in any of the spellings that OpenStack takes for true. */
export function isTrue(value = ""): boolean {
  return /^(1|t|true|on|y|yes)$/i.test(value.trim());
}

export function serverPath(id: string): string {
  return `${compute}/servers/${encodeURIComponent(id)}`;
}

/** Returns the request of an action, for a dry run. */
export const actionOn = (server: Server, body: object) => ({ path: `${serverPath(server.id)}/action`, body });

/** Sends a server action, such as { "os-start": null }. */
export function act<T>(server: Server, body: object, headers?: Record<string, string>): Promise<T> {
  return api.post<T>(`${serverPath(server.id)}/action`, body, headers);
}

/** Whether the server's host does not answer. Its status is then the last one that was reported. */
export function useHostIsDown(server: Server): boolean {
  // A disabled or draining host has the status MAINTENANCE even if it is down. Only administrators get it.
  const inMaintenance = server.host_status === "MAINTENANCE";
  const nodes = useList<Schemas["Node"]>(inMaintenance && `${cluster}/nodes`, "nodes").data;
  const node = nodes?.find(({ name }) => name === server["OS-EXT-SRV-ATTR:host"]);
  return server.host_status === "UNKNOWN" || server.host_status === "DOWN" || node?.state === "down";
}

/** Whether the guest is running or paused. It then has consoles, and uses its host. */
export function isPoweredOn(server: Server): boolean {
  return [1, 3].includes(server["OS-EXT-STS:power_state"]);
}

export function takesServers(host: Schemas["Node"]): boolean {
  return host.role === "hypervisor" && host.state === "up" && host.status === "enabled";
}

export function describeSize({ vcpus, ram, disk }: FlavorSize): string {
  return `${count(vcpus, "vCPU")}, ${bytes(ram * MiB)} memory, ${disk ? `${disk} GiB` : "no"} disk`;
}

/** Turns an identifier such as "resize_prep" or "confirmResize" into words. */
export function words(identifier: string): string {
  return identifier
    .replace(/([a-z])([A-Z])/g, "$1 $2")
    .replace(/[_-]/g, " ")
    .toLowerCase();
}
