import type { ReactNode } from "react";
import { Link } from "react-router";
import { api } from "../../api/client";
import { useSession } from "../../auth/session";
import { Loaded, openDialog, Page, Section, Status, Table, Time } from "../../components";
import {
  confirmAction,
  editAction,
  lookUp,
  ObjectLink,
  together,
  useDeleteAction,
} from "../../components/objects";
import { nameOf } from "../../format";
import { Schedules } from "../backups/Schedules";
import { useKnownServers } from "../compute/lists";
import { useServerSnapshots } from "../servers/snapshots";
import { ServerSnapshotTable } from "../servers/SnapshotTable";
import { CreateVolumeDialog } from "./CreateVolumeDialog";
import {
  snapshotsUrl,
  useFaults,
  useSnapshots,
  useVolumes,
  volumesUrl,
  withName,
  type Snapshot,
  type Volume,
} from "./volume";

export default function Snapshots() {
  const servers = useKnownServers();
  const empty = (
    <p>
      No volume has a snapshot. Take one from the menu of a <Link to="/volumes">volume</Link>.
    </p>
  );
  const noServer = (
    <p>
      No server has a snapshot. Take one on the page of a <Link to="/servers">server</Link>.
    </p>
  );
  return (
    <Page title="Snapshots" description="Disks as they were at one moment.">
      <Section title="Of servers" description="All disks of a server. Roll the server back, or clone it.">
        <Loaded query={useServerSnapshots()}>
          {(rows) => <ServerSnapshotTable rows={rows} empty={noServer} withServer />}
        </Loaded>
      </Section>
      <Schedules kind="snapshot" />
      <Section title="Of volumes" description="Revert a detached volume, or create a new one.">
        <Loaded query={together(useSnapshots(), useVolumes())}>
          {([rows, volumes]) => (
            <SnapshotTable rows={rows} volumes={volumes.map((v) => withName(v, servers))} empty={empty} />
          )}
        </Loaded>
      </Section>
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
  const all = useVolumes().data;
  const isAttached = (id: string) => !!all?.find((v) => v.id === id)?.attachments.length;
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
        `The volume ${nameOf(lookUp(all, s.volume_id))} returns to the snapshot ${nameOf(s)}, which must be its latest. Everything that was written since then is lost.`,
        () => api.post(`${volumesUrl}/${s.volume_id}/action`, { revert: { snapshot_id: s.id } }),
      ),
      disabled:
        (s.status !== "available" && "The snapshot is not available.") ||
        (isAttached(s.volume_id) &&
          "Detach the volume first. To roll a server back, use the server's snapshots."),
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
