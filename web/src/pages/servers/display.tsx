// Pieces that the list and the detail page share.

import { Link } from "react-router";
import { useHostIsMissing, useOutage } from "../../api/outage";
import { Badge, plainServerStatus, plainState, Status } from "../../components";
import type { ApiObject } from "../../components/objects";
import { nameOf } from "../../format";
import { useHostIsDown, type Server } from "./server";

export function ServerStatus({ server }: { server: Server }) {
  const task = server["OS-EXT-STS:task_state"];
  const down = useHostIsDown(server);
  // A status such as REBOOT says no more than the task that causes it.
  const implied = task && /^(REBUILD|REBOOT|MIGRATING)$/.test(server.status);
  return (
    <span className="row server-status">
      {!implied &&
        (down ? (
          <Badge>{plainServerStatus(server.status)}</Badge>
        ) : (
          <ReportedStatus status={server.status} host={server["OS-EXT-SRV-ATTR:host"]} />
        ))}
      {down && <Badge tone="bad">host down</Badge>}
      {task && (
        <Badge tone="busy">
          {plainState(task)}
          {!!server.progress && ` ${server.progress} %`}
        </Badge>
      )}
      {server.locked && <Badge>locked</Badge>}
    </span>
  );
}

/** Shows a server's status, which cannot be trusted while there is no quorum. */
export function ReportedStatus({ status, host }: { status: string; host?: string | null }) {
  const outage = useOutage();
  if (useHostIsMissing(host)) return <Badge tone="bad">host missing</Badge>;
  return outage?.noQuorum ? <Badge>was {plainServerStatus(status)}</Badge> : <Status server value={status} />;
}

export function HostLink({ name }: { name?: string | null }) {
  return name ? <Link to={`/hosts/${encodeURIComponent(name)}`}>{name}</Link> : <Dash />;
}

export function Dash() {
  return <span className="muted">–</span>;
}

/** Links to an object by its name. If it is not among the known ones, it shows what stands for a missing one. */
export function LinkTo({
  area,
  id,
  among,
  missing = "Not visible to you",
}: {
  area: string;
  id: string;
  among?: { id: string }[];
  missing?: string;
}) {
  const object = among?.find((o) => o.id === id);
  if (!object) return <span className="muted">{among ? missing : "…"}</span>;
  return <Link to={`/${area}/${encodeURIComponent(id)}`}>{nameOf(object)}</Link>;
}

/** Names a server in a list, with the start of its ID if another one there has the same name. */
export function ListedName({ server, among }: { server: ApiObject; among: ApiObject[] }) {
  const twin = among.some(({ id, name }) => name === server.name && id !== server.id);
  return (
    <>
      <strong>{nameOf(server)}</strong> {twin && <span className="mono muted">{server.id.slice(0, 8)}</span>}
    </>
  );
}
