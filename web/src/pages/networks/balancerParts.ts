// The listeners, pools, members and health checks of a load balancer.

import { loadBalancer } from "../../api/client";
import type { ApiObject } from "../../components/objects";
import type { Certificate } from "./certificates";

export const listenersUrl = `${loadBalancer}/listeners`;
export const poolsUrl = `${loadBalancer}/pools`;
export const monitorsUrl = `${loadBalancer}/healthmonitors`;
export const policiesUrl = `${loadBalancer}/l7policies`;

export interface Listener {
  id: string;
  protocol: string;
  protocol_port: number;
  default_pool_id: string | null;
  allowed_cidrs: string[] | null;
  admin_state_up: boolean;
  operating_status: string;
  "kilonova:certificates"?: Certificate[];
}

export interface Pool extends ApiObject {
  protocol: string;
  lb_algorithm: string;
  healthmonitor_id: string | null;
  session_persistence: { type: string } | null;
  /** Those that send to it, by default or by a policy. */
  listeners: { id: string }[];
}

export interface Member {
  id: string;
  address: string;
  protocol_port: number;
  subnet_id: string | null;
  weight: number;
  backup: boolean;
  admin_state_up: boolean;
  operating_status: string;
  tags: string[];
}

export interface Monitor {
  id: string;
  type: string;
  delay: number;
  timeout: number;
  max_retries: number;
  max_retries_down: number;
  url_path: string | null;
}

/** Reports whether the load balancer reads the requests to a listener of this protocol. */
export function speaksHttp(protocol: string): boolean {
  return protocol === "HTTP" || protocol === "TERMINATED_HTTPS";
}

/** Returns the pools that a listener of this protocol can send to. */
export function poolsFor(protocol: string, pools: Pool[]): Pool[] {
  const unfit = speaksHttp(protocol) ? ["TCP", "HTTPS"] : protocol === "HTTPS" ? ["HTTP"] : [];
  return pools.filter((p) => (p.protocol === "UDP") === (protocol === "UDP") && !unfit.includes(p.protocol));
}

export function endpointOf({ address, protocol_port: port }: Member): string {
  return address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`;
}

/** The API drains a member by the weight 0, so a tag keeps the weight that it had. */
const resumeTag = /^resume-weight=(\d+)$/;

/** Returns the weight that a member has while it is not drained. */
export function resumeWeight({ weight, tags }: Member): number {
  return weight || Number(tags.map((tag) => resumeTag.exec(tag)?.[1]).find(Boolean)) || 1;
}

/** Returns the attributes that give a member a weight, either now or when it is resumed. */
export function withWeight({ tags }: Member, weight: number, drained: boolean) {
  const others = tags.filter((tag) => !resumeTag.test(tag));
  return drained ? { weight: 0, tags: [...others, `resume-weight=${weight}`] } : { weight, tags: others };
}
