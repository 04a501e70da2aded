// The health of a load balancer and its listeners. The API calls one online even if nothing can answer.

import { useGet } from "../../api/query";
import { Badge, Status } from "../../components";
import { balancersUrl, type Balancer } from "./model";

interface ListenerStatus {
  id: string;
  pools: { members: { operating_status: string }[] }[];
  l7policies: unknown[];
}

interface Statuses {
  statuses: { loadbalancer: { listeners: ListenerStatus[] } };
}

/** Says what a listener lacks to serve a client. Without a pool, its policies may redirect or reject. */
function lackOf({ pools, l7policies }: ListenerStatus): string | undefined {
  if (pools.length === 0) return l7policies.length > 0 ? undefined : "no pool";
  const members = pools.flatMap((pool) => pool.members);
  if (members.some((member) => ["ONLINE", "NO_MONITOR"].includes(member.operating_status))) return undefined;
  return members.length > 0 ? "no usable member" : "no members";
}

interface Props {
  balancer: Balancer;
  /** Without it, the health is that of the whole load balancer. */
  listener?: { id: string; admin_state_up: boolean; operating_status: string };
}

export function BalancerHealth({ balancer, listener }: Props) {
  const { admin_state_up: enabled, operating_status: status } = listener ?? balancer;
  const query = useGet<Statuses>(status === "ONLINE" && `${balancersUrl}/${balancer.id}/status`);
  if (!enabled) return <Badge>disabled</Badge>;
  if (status !== "ONLINE") return <Status value={status} />;
  const all = query.data?.statuses.loadbalancer.listeners;
  if (!all) return query.isError && <Badge>unknown</Badge>;
  const lacks = all.filter(({ id }) => !listener || id === listener.id).map(lackOf);
  const lack = all.length === 0 ? "no listeners" : lacks.find(Boolean);
  if (!lack) return <Status value={status} />;
  return <Badge tone="warn">{lacks.every(Boolean) ? lack : "degraded"}</Badge>;
}
