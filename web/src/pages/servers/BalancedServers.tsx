// What the deletion of servers does to load balancers.

import { getAll } from "../../api/client";
import { poll } from "../../api/query";
import { Affected, Loaded } from "../../components";
import type { ApiObject } from "../../components/objects";
import { nameOf } from "../../format";
import { poolsUrl, type Member } from "../networks/balancerParts";
import { balancersUrl } from "../networks/model";
import { useLoad } from "./choices";
import type { Listed } from "./listed";

type Balancer = ApiObject & { project_id: string; pools: { id: string }[] };

/** Returns a line for each load balancer that has one of the servers as a member. */
async function loadAffected(servers: Listed[]): Promise<string[]> {
  const lines = [];
  for (const balancer of await getAll<Balancer>(balancersUrl, "loadbalancers")) {
    const own = servers.filter(({ project }) => project.id === balancer.project_id);
    if (own.length === 0) continue;
    const leaves = ({ address }: Member) => own.some(({ addresses }) => addresses.includes(address));
    const pools = await Promise.all(
      balancer.pools.map(({ id }) => getAll<Member>(`${poolsUrl}/${id}/members`, "members")),
    );
    const hit = pools.filter((members) => members.some(leaves));
    const emptied = hit.some((members) => members.every(leaves));
    if (hit.length > 0)
      lines.push(nameOf(balancer) + (emptied ? ", which is left with a pool without members" : ""));
  }
  return lines;
}

export function BalancedServers({ servers }: { servers: Listed[] }) {
  const query = useLoad(["balanced", servers.map(({ id }) => id)], () => loadAffected(servers), poll.never);
  return (
    <Loaded query={query}>
      {(lines) => <Affected items={lines}>These load balancers lose a member:</Affected>}
    </Loaded>
  );
}
