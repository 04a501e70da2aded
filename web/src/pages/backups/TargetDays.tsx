import { InfoDialog, Table } from "../../components";
import { bytes, nameOf } from "../../format";
import type { Target } from "./backup";

/** Shows what a target received and held on each of the last days. */
export function TargetDaysDialog({ target }: { target: Target }) {
  const days = (target.days ?? []).map((day) => ({ ...day, id: day.date })).reverse();
  return (
    <InfoDialog title={`Daily usage of ${nameOf(target)}`}>
      <p className="muted">
        A backup sends each MiB in which anything has changed. The data of deleted backups is kept for up to
        two more days.
      </p>
      <Table
        label="Daily usage"
        rows={days}
        empty="This cluster has not written to the target yet."
        columns={[
          { title: "Day (UTC)", cell: (day) => day.date },
          { title: "Sent", numeric: true, cell: (day) => bytes(day.sent_bytes) },
          { title: "Kept", numeric: true, cell: (day) => bytes(day.kept_bytes) },
        ]}
      />
    </InfoDialog>
  );
}
