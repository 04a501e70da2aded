// What a list shows of a backup.

import { Badge, Message, Status, Time, type Tone } from "../../components";
import { bytes, count, nameOf, parseTime, printable } from "../../format";
import type { Backup, Target } from "./backup";

interface Props {
  backup: Backup;
}

export function Source({ backup: { kind, source } }: Props) {
  if (kind === "cluster") return "The cluster's state";
  return (
    <>
      <strong>{nameOf(source)}</strong> {kind === "volume" && <span className="muted">volume</span>}
    </>
  );
}

/** Shows the time of a backup, and what sets it apart from others of that time. */
export function Created({ backup, targets }: Props & { targets?: Target[] }) {
  const target = targets?.find(({ id }) => id === backup.target_id);
  return (
    <>
      <Time value={backup.created} />
      {backup.copy_of && <div className="muted">Copy{target && ` on ${nameOf(target)}`}</div>}
      {backup.excluded.length > 0 && (
        <div className="muted">{count(backup.excluded.length, "disk")} excluded</div>
      )}
    </>
  );
}

export function Size({ backup }: Props) {
  return (
    <>
      {bytes(backup.size_bytes)} <div className="muted">{bytes(backup.uploaded_bytes)} uploaded</div>
    </>
  );
}

const testTones: Record<string, Tone> = { queued: "busy", running: "busy", passed: "good", failed: "bad" };

export function BackupStatus({ backup }: Props) {
  const busy = ["creating", "restoring"].includes(backup.status);
  const test = backup.restore_test;
  return (
    <>
      <div className="row">
        <Status value={backup.verifying ? "verifying" : backup.status} /> {busy && `${backup.progress} %`}
        {backup.abandoned && <Badge tone="warn">abandoned data</Badge>}
        {backup.pinned && <Badge>pinned</Badge>}
        {test && <Badge tone={testTones[test.status]}>test {test.status}</Badge>}
      </div>
      <div className="muted">
        <Message text={printable(backup.fault || backup.waiting)} />
      </div>
      {test?.finished && (
        <div className="muted">
          Restore test <Time value={test.finished} />
          {test.status === "failed" && <Message text={`: ${printable(test.message)}`} />}
        </div>
      )}
    </>
  );
}

/** Shows the end of a period as a date, because "in 6 days" is too vague for a deadline. */
export function Until({ value }: { value: string }) {
  const time = parseTime(value);
  return (
    <time dateTime={time.toISOString()} title={time.toLocaleString()}>
      until {time.toLocaleDateString(undefined, { dateStyle: "medium" })}
    </time>
  );
}

export function Protection({ backup: { protected_until: until, locked_until: lock } }: Props) {
  const locked = lock && parseTime(lock).getTime() > Date.now();
  if (!until && !locked) return <span className="muted">None</span>;
  return (
    <>
      {until && (
        <div>
          Protected <Until value={until} />
        </div>
      )}
      {locked && (
        <div>
          Locked <Until value={lock} />
        </div>
      )}
    </>
  );
}
