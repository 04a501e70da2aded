// The zones and hosts with their servers, and what the loss of the host under the pointer would do.

import { Building2, Zap } from "lucide-react";
import { useState, type ReactNode } from "react";
import { cluster, withQuery } from "../../api/client";
import { poll, useGet } from "../../api/query";
import type { Reply, Schemas } from "../../api/schemas";
import { Badge, Loaded, plainZone, Section } from "../../components";
import { count, nameOf, printable } from "../../format";
import { isSuspected, manyHosts, nodeRoute, type Host, type HostUsage } from "../hosts/nodes";
import { conditionOf, HostLink } from "../hosts/parts";
import { HostTile, statesOn, StayDownLink } from "./HostTile";
import { Legend, mostServersNamed, StateBar, tally } from "./squares";

type Zone = Schemas["ZoneStatus"];

/** Reads the servers of each host by its ID, unless there are too many to name. */
function useNamedServers(hosts: Host[]) {
  const few = hosts.length <= manyHosts && hosts.every((host) => host.instances <= mostServersNamed);
  const open = hosts.map(({ id }) => id).join();
  const query = useGet<Schemas["ServerTree"]>(
    few && withQuery(`${cluster}/server-tree`, { by: "host", all_projects: true, open }),
  );
  return (host: Host) =>
    query.isSuccess ? (query.data.groups.find(({ id }) => id === host.id)?.servers ?? []) : undefined;
}

interface HostMapProps {
  hosts: Host[];
  usage?: HostUsage[];
  zones?: Zone[];
}

/** For a large cluster, the map needs nothing but the list of hosts. */
export function HostMap({ hosts, usage, zones }: HostMapProps) {
  const dense = hosts.length > manyHosts;
  const serversOn = useNamedServers(hosts);
  const [pointed, setPointed] = useState<string>();
  const [pinned, setPinned] = useState<string>();
  const upHost = (id?: string) => hosts.find((host) => host.id === id && host.state === "up");
  const chosen = upHost(pinned) ?? upHost(pointed);
  const unsettled = hosts.some(isSuspected);
  const forecast = useGet<Reply<"getNodesByNodeLoss">>(
    !!chosen && !unsettled && `${nodeRoute(chosen.id)}/loss`,
    { every: dense ? poll.slow : poll.normal },
  );
  const loss = forecast.isSuccess ? forecast.data.loss : undefined;
  const most = Math.max(...hosts.map((host) => host.instances));
  const columns = Math.max(dense ? 12 : 24, Math.ceil(Math.sqrt(most * 3)));
  const healthy = (host: Host) => Number(conditionOf(host)[0] === "good" && !host.vm_states?.error);
  const ordered = dense ? hosts.toSorted((a, b) => healthy(a) - healthy(b)) : hosts;
  const tiles = (some: Host[], label: string) => (
    <ul className={dense ? "host-map dense" : "host-map"} aria-label={label}>
      {some.map((host) => (
        <HostTile
          key={host.id}
          {...{ host, dense, columns, loss }}
          servers={serversOn(host)}
          load={usage?.find(({ id }) => id === host.id)}
          chosen={host === chosen}
          pinned={host.id === pinned}
          onPoint={(on) => setPointed(on ? host.id : undefined)}
          onPin={() => setPinned(host.id === pinned ? undefined : host.id)}
        />
      ))}
    </ul>
  );
  const zonesOf = (some: Host[]) => some.map(({ zone }) => zone).sort();
  // A zone that has only a witness comes last.
  const zoneNames = [
    ...new Set([...zonesOf(hosts.filter(({ role }) => role !== "witness")), ...zonesOf(hosts)]),
  ];
  return (
    <Section
      title="Hosts"
      actions={<Legend counts={tally(hosts.flatMap((host) => statesOn(host, serversOn(host))))} />}
    >
      {zoneNames.length === 1 ? (
        tiles(ordered, "Hosts")
      ) : (
        <div className="zones">
          {zoneNames.map((name) => {
            const own = ordered.filter(({ zone }) => zone === name);
            return (
              <ZoneFrame key={name} name={name} hosts={own} status={zones?.find((z) => z.name === name)}>
                {tiles(own, `Hosts in ${printable(plainZone(name))}`)}
              </ZoneFrame>
            );
          })}
        </div>
      )}
      <div className={chosen ? "forecast shown" : "forecast"} role="status" aria-label="If a host fails">
        <Zap />
        {!chosen ? (
          <p>Point at a host, or tap it, to see what its loss would do.</p>
        ) : unsettled ? (
          <p>There is no forecast until the cluster knows which hosts are down.</p>
        ) : (
          <Loaded query={forecast}>
            {({ loss }) => (
              <p>
                <strong>If {nameOf(chosen)} fails:</strong> {loss.text}{" "}
                {dense && <StayDownLink host={chosen} loss={loss} />}
              </p>
            )}
          </Loaded>
        )}
      </div>
    </Section>
  );
}

function ZoneFrame(props: { name: string; hosts: Host[]; status?: Zone; children: ReactNode }) {
  const { name, hosts, status, children } = props;
  const hypervisors = hosts.filter(({ role }) => role !== "witness").length;
  return (
    <div
      className={hypervisors > 0 ? "zone" : "zone witnesses"}
      style={{ flexGrow: Math.min(hypervisors, 4) }}
    >
      <div className="host-tile-head">
        <Building2 />
        <h3>{printable(plainZone(name))}</h3>
        {status && !status.quorum && <Badge tone="warn">needed for the quorum</Badge>}
      </div>
      {children}
      {status && (
        <div className="zone-loss">
          {Object.keys(status.servers).length > 0 && <StateBar counts={status.servers} />}
          <p>
            <strong>If this zone is lost:</strong> {status.loss}
          </p>
        </div>
      )}
    </div>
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
