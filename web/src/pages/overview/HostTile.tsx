// One host on the overview's map.

import { CornerDownRight, Eye, Server, Zap } from "lucide-react";
import { Link } from "react-router";
import { withQuery } from "../../api/client";
import type { Schemas } from "../../api/schemas";
import { Meter } from "../../components";
import { count, nameOf, percent } from "../../format";
import { countServers, type Host, type HostUsage } from "../hosts/nodes";
import { conditionOf, HostBadge, HostLink } from "../hosts/parts";
import { CountedSquares, ServerMarks, stateOfStatus, stateOfVm, tally, type State } from "./squares";

type Listed = Schemas["TreeServer"];
type Loss = Schemas["HostLoss"];

const stateOn = (host: Host, server: Listed) =>
  host.state === "up" ? stateOfStatus(server.status) : "unknown";

/** Counts a host's servers by state. The servers themselves are more exact, if they were read. */
export function statesOn(host: Host, servers?: Listed[]): (readonly [State, number])[] {
  if (servers) return servers.map((server) => [stateOn(host, server), 1]);
  if (host.state === "down") return [["unknown", host.instances]];
  return Object.entries(host.vm_states ?? {}).map(([vmState, n]) => [stateOfVm(vmState), n]);
}

/** Opens the servers that would stay down. Without a quorum, protecting them would not help. */
export function StayDownLink({ host, loss }: { host: Host; loss: Loss }) {
  const n = loss.servers.length - (loss.outcomes.failover ?? 0);
  if (n === 0 || !loss.quorum) return null;
  return (
    <Link to={withQuery("/servers", { all_projects: true, host: host.name, protected: false })}>
      Show the {n === 1 ? "server" : count(n, "server")} that would stay down
    </Link>
  );
}

interface HostTileProps {
  host: Host;
  servers?: Listed[];
  load?: HostUsage;
  dense: boolean;
  /** How many squares a row has. */
  columns: number;
  /** The forecast for the chosen host, which may be another one. */
  loss?: Loss;
  chosen: boolean;
  pinned: boolean;
  onPoint: (on: boolean) => void;
  onPin: () => void;
}

/** A forecast changes no tile's size, because that would move the tiles under the pointer. */
export function HostTile({ host, servers, load, dense, columns, loss, ...choice }: HostTileProps) {
  const [tone] = conditionOf(host);
  const up = host.state === "up";
  const own = choice.chosen ? loss : undefined;
  const arriving = loss?.servers.filter((server) => server.restarts_on === host.name) ?? [];
  const outcomeOf = ({ id }: Listed) => own?.servers.find((s) => s.id === id)?.outcome as State | undefined;
  const stayDown = own?.quorum && own.servers.some(({ outcome }) => outcome !== "failover");
  return (
    <li
      className={`host-tile ${tone}${choice.chosen ? " chosen" : ""}${arriving.length ? " receives" : ""}`}
      // A tile that appears under a resting pointer, as after the login, is not being pointed at.
      onPointerMove={({ pointerType }) => choice.onPoint(pointerType === "mouse")}
      onPointerLeave={() => choice.onPoint(false)}
      onClick={({ target }) => up && !(target as Element).closest("a") && choice.onPin()}
    >
      <div className="host-tile-head">
        {!dense && (host.role === "witness" ? <Eye /> : <Server />)}
        <HostLink name={host.name} />
        {tone !== "good" && <HostBadge host={host} />}
        {up && (
          // Its click reaches the tile. It is there for the keyboard.
          <button type="button" aria-pressed={choice.pinned} aria-label={`What if ${nameOf(host)} fails?`}>
            <Zap />
            {!dense && host.role !== "witness" && "What if"}
          </button>
        )}
      </div>
      {!dense && up && load && host.role !== "witness" && (
        <div className="host-load">
          <Meter label="CPU" used={load.cpu} limit={1} text={percent(load.cpu)} />
          <Meter
            label="Memory"
            used={load.memory}
            limit={load.memory_total}
            text={percent(load.memory / (load.memory_total || Infinity))}
          />
        </div>
      )}
      {servers ? (
        <ServerMarks
          servers={servers.map((s) => (s.trial ? { ...s, name: `${s.name} (${s.trial})` } : s))}
          state={(server) => outcomeOf(server) ?? stateOn(host, server)}
        />
      ) : (
        <CountedSquares
          counts={own?.outcomes ?? tally(statesOn(host))}
          total={host.instances}
          columns={columns}
        />
      )}
      {!dense && (
        <p className="host-tile-foot">
          {own && stayDown ? (
            <StayDownLink host={host} loss={own} />
          ) : arriving.length > 0 ? (
            <>
              <CornerDownRight /> Takes over{" "}
              {arriving.length > 3 ? count(arriving.length, "server") : arriving.map(nameOf).join(", ")}
            </>
          ) : (
            (host.role === "witness" ? "Witness" : countServers(host)) +
            (host.raft === "leader" ? " · Leader" : "")
          )}
        </p>
      )}
    </li>
  );
}
