// Pieces that the list and the detail page share.

import { Link } from "react-router";
import { useHostIsMissing, useOutage } from "../../api/outage";
import { Badge, plainServerStatus, plainState, Status } from "../../components";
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

/** Links to an object by its name. If it is not among the known ones, the link shows its ID. */
export function LinkTo({ area, id, among }: { area: string; id: string; among?: { id: string }[] }) {
  return (
    <Link to={`/${area}/${encodeURIComponent(id)}`}>{nameOf(among?.find((o) => o.id === id) ?? { id })}</Link>
  );
}
