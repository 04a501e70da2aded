import { compute } from "../../api/client";
import { useList } from "../../api/query";
import { Badge, Section } from "../../components";
import { count, percent } from "../../format";
import { manyHosts, type Host, type HostUsage } from "../hosts/nodes";
import { conditionOf, HostBadge, HostLink } from "../hosts/parts";
import {
  CountedSquares,
  Legend,
  mostServersRead,
  ServerSquares,
  stateOf,
  stateOfVm,
  tally,
  type ServerSummary,
  type State,
} from "./squares";

/** Counts a host's servers by state. The servers themselves are more exact, if they were read. */
function statesOn(host: Host, servers?: ServerSummary[]): (readonly [State, number])[] {
  if (host.state === "down") return [["unknown", host.instances]];
  if (servers) return servers.map((server) => [stateOf(server), 1]);
  return Object.entries(host.vm_states ?? {}).map(([vmState, n]) => [stateOfVm(vmState), n]);
}

/** Shows a tile for each host. For a large cluster it needs nothing but the list of hosts. */
export function HostMap({ hosts, usage }: { hosts: Host[]; usage?: HostUsage[] }) {
  const dense = hosts.length > manyHosts;
  const few = !dense && hosts.reduce((n, host) => n + host.instances, 0) <= mostServersRead;
  const query = useList<ServerSummary>(few && `${compute}/servers/detail?all_tenants=1`, "servers");
  const servers = query.isError ? undefined : query.data;
  const serversOn = (host: Host) => servers?.filter((s) => s["OS-EXT-SRV-ATTR:host"] === host.name).reverse();
  const most = Math.max(...hosts.map((host) => host.instances));
  const columns = Math.max(dense ? 12 : 18, Math.ceil(Math.sqrt(most * 3)));
  const healthy = (host: Host) => Number(conditionOf(host)[0] === "good" && !host.vm_states?.error);
  const ordered = dense ? hosts.toSorted((a, b) => healthy(a) - healthy(b)) : hosts;
  return (
    <Section
      title="Hosts"
      actions={<Legend counts={tally(hosts.flatMap((h) => statesOn(h, serversOn(h))))} />}
    >
      <ul className={dense ? "host-map dense" : "host-map"} aria-label="Hosts">
        {ordered.map((host) => {
          const own = serversOn(host);
          const load = usage?.find((u) => u.id === host.id);
          const [tone] = conditionOf(host);
          return (
            <li key={host.id} className={`host-tile ${tone}`}>
              <div className="host-tile-head">
                <HostLink name={host.name} />
                {!dense && host.raft === "leader" && <span className="eyebrow">leader</span>}
                {(!dense || tone !== "good") && <HostBadge host={host} />}
              </div>
              {own ? (
                <ServerSquares servers={own} state={host.state === "up" ? stateOf : () => "unknown"} />
              ) : (
                <CountedSquares counts={tally(statesOn(host))} columns={columns} />
              )}
              {!dense && (
                <p className="muted">
                  {host.role === "witness" ? "Witness" : count(host.instances, "server")}
                  {load && host.state === "up" && ` · CPU ${percent(load.cpu)}`}
                  {!!load?.memory_total &&
                    host.state === "up" &&
                    ` · memory ${percent(load.memory / load.memory_total)}`}
                </p>
              )}
            </li>
          );
        })}
      </ul>
    </Section>
  );
}

/** Names the hosts while their state cannot be read. Any of them may have failed meanwhile. */
export function LastKnownHosts({ hosts }: { hosts: Host[] }) {
  return (
    <Section title="Hosts">
      <ul className={hosts.length > manyHosts ? "host-map dense" : "host-map"} aria-label="Hosts">
        {hosts.map((host) => (
          <li key={host.id} className="host-tile">
            <div className="host-tile-head">
              <HostLink name={host.name} />
              <Badge>unknown</Badge>
            </div>
            <p className="muted">
              Last seen {conditionOf(host)[1]}, with {count(host.instances, "server")}
            </p>
          </li>
        ))}
      </ul>
    </Section>
  );
}
