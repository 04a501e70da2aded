// Pieces that the overview and the pages of hosts share.

import { Link } from "react-router";
import { useMentioned } from "../../api/names";
import { useHostIsMissing } from "../../api/outage";
import { compute } from "../../api/client";
import { poll, useGet } from "../../api/query";
import type { Named } from "../../auth/session";
import { Badge, Message, type Tone } from "../../components";
import { nameOf, printable } from "../../format";
import { drainLeft, drainStuck, hostPath, type Host } from "./nodes";
import "./hosts.css";

export function conditionOf(host: Host): [Tone, string] {
  if (host.lost?.confirmed) return ["bad", "confirmed dead"];
  if (host.rebooting) return ["busy", "rebooting"];
  if (host.lost) return ["bad", "declared dead"];
  if (host.status === "given up") return ["bad", "excluded"];
  if (host.state === "down") return ["bad", "down"];
  if (host.drain && drainLeft(host.drain) === 0) return ["neutral", "drained"];
  if (host.drain) return drainStuck(host.drain) > 0 ? ["warn", "drain stuck"] : ["busy", "draining"];
  if (host.status === "enabled") return ["good", "up"];
  return [host.status === "disabled" ? "neutral" : "warn", host.status];
}

export function HostBadge({ host }: { host: Host }) {
  const [tone, text] = conditionOf(useHostIsMissing(host.name) ? { ...host, state: "down" } : host);
  return <Badge tone={tone}>{text}</Badge>;
}

export function HostLink({ name }: { name: string }) {
  return <Link to={hostPath(name)}>{printable(name)}</Link>;
}

/** Links to a server of which only the ID is known, and looks its name up. */
export function ServerLink({ id }: { id: string }) {
  const path = `/servers/${encodeURIComponent(id)}`;
  const server = useGet<{ server: Named }>(compute + path, { every: poll.never }).data?.server;
  return <Link to={path}>{nameOf(server ?? { id })}</Link>;
}

const mostReasons = 10;

interface ReasonsProps {
  lines: string[];
  total?: number;
  /** The type of each object that is no server, by its ID. */
  types?: Record<string, string>;
}

/** Lists the API's "ID: reason" lines. */
export function Reasons({ lines, total = lines.length, types = {} }: ReasonsProps) {
  const shown = lines.slice(0, mostReasons);
  const named = useMentioned(shown.join());
  if (shown.length === 0) return null;
  return (
    <ul className="plain-list">
      {shown.map((line) => {
        const [, id = line, reason = ""] = /^(\S+): (.*)$/s.exec(line) ?? [];
        let link = <ServerLink id={id} />;
        const name = printable(named.find((object) => object.id === id)?.name ?? "");
        if (types[id] === "volume") link = <Link to={`/volumes/${id}`}>Volume {name}</Link>;
        if (types[id]?.endsWith("_snapshot")) link = <Link to="/snapshots">Snapshot {name}</Link>;
        return (
          <li key={line}>
            {link}
            {reason && <Message text={`: ${printable(reason)}`} />}
          </li>
        );
      })}
      {total > shown.length && <li>{total - shown.length} more</li>}
    </ul>
  );
}
