import type { ReactNode } from "react";
import { Link } from "react-router";
import { api } from "../../api/client";
import { useSession } from "../../auth/session";
import { Loaded, openDialog, Page, Status, Table, Time } from "../../components";
import {
  confirmAction,
  editAction,
  lookUp,
  ObjectLink,
  together,
  useDeleteAction,
} from "../../components/objects";
import { nameOf } from "../../format";
import { CreateVolumeDialog } from "./CreateVolumeDialog";
import {
  snapshotsUrl,
  useFaults,
  useSnapshots,
  useVolumes,
  volumesUrl,
  type Snapshot,
  type Volume,
} from "./volume";

export default function Snapshots() {
  const empty = (
    <p>
      This project has no snapshots. Take one from the menu of a <Link to="/volumes">volume</Link>.
    </p>
  );
  return (
    <Page
      title="Snapshots"
      description="Copies of volumes at one moment. To get the data back, revert the volume or create a new one."
    >
      <Loaded query={together(useSnapshots(), useVolumes())}>
        {([rows, volumes]) => <SnapshotTable rows={rows} volumes={volumes} empty={empty} />}
      </Loaded>
    </Page>
  );
}

/** With volumes, the table has a column for each snapshot's volume. */
export function SnapshotTable({
  rows,
  volumes,
  empty,
}: {
  rows: Snapshot[];
  volumes?: Volume[];
  empty: ReactNode;
}) {
  const { canWrite } = useSession();
  const faultOf = useFaults();
  const deleteAction = useDeleteAction("snapshot", "snapshots");
  const actions = (s: Snapshot) => [
    {
      label: "Create volume",
      disabled: s.status !== "available" && "The snapshot is not available.",
      run: () => openDialog(<CreateVolumeDialog snapshotId={s.id} />),
    },
    {
      ...confirmAction(
        "Revert volume",
        "Revert the volume",
        `The volume returns to the snapshot ${nameOf(s)}, which must be its latest. Everything that was written since then is lost.`,
        () => api.post(`${volumesUrl}/${s.volume_id}/action`, { revert: { snapshot_id: s.id } }),
      ),
      disabled: s.status !== "available" && "The snapshot is not available.",
    },
    editAction("snapshot", "snapshot", `${snapshotsUrl}/${s.id}`, s),
    deleteAction(`${snapshotsUrl}/${s.id}`, s),
  ];
  return (
    <Table
      label="Snapshots"
      rows={rows}
      empty={empty}
      actions={canWrite ? actions : undefined}
      columns={[
        {
          title: "Name",
          cell: (s) => (
            <>
              {nameOf(s)}
              <div className="muted">{s.description}</div>
            </>
          ),
        },
        {
          title: "Status",
          cell: (s) => (
            <>
              <Status value={s.status} />
              <div className="muted">{faultOf(s.id)}</div>
            </>
          ),
        },
        !!volumes && {
          title: "Volume",
          optional: true,
          cell: (s) => <ObjectLink area="volumes" object={lookUp(volumes, s.volume_id)} />,
        },
        { title: "Size", numeric: true, cell: (s) => `${s.size} GiB` },
        { title: "Created", optional: true, cell: (s) => <Time value={s.created_at} /> },
      ]}
    />
  );
}
