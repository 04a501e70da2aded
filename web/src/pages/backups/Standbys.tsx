// The projects of other clusters that this one keeps ready to start.

import { Link } from "react-router";
import { api } from "../../api/client";
import { poll, useList } from "../../api/query";
import {
  Badge,
  confirmDelete,
  Loaded,
  Message,
  openDialog,
  Section,
  Table,
  type Actions,
  type Tone,
} from "../../components";
import { DialogButton } from "../../components/objects";
import { duration, nameOf, printable } from "../../format";
import { RestoreProjectDialog } from "./RestoreProject";
import { SiteState } from "./SiteState";
import { projectOf, standbysPath, standbysUrl, type Standby } from "./standby";
import { ActivateDialog, StandbyDialog } from "./standbyDialogs";

const tones: Record<string, Tone | undefined> = {
  ready: "good",
  active: "good",
  filling: "busy",
  updating: "busy",
  activating: "busy",
  degraded: "bad",
  error: "bad",
  deleted: "warn",
};

/** Shows the status of a standby, or of one of its servers and volumes. */
export function StandbyStatus({ status }: { status: string }) {
  return <Badge tone={tones[status]}>{status}</Badge>;
}

/** A standby that was activated no longer follows its target. */
const hasEnded = ({ status }: Standby) => status === "active" || status === "inactive";

export function Age({ standby }: { standby: Standby }) {
  if (hasEnded(standby)) return <span className="muted">–</span>;
  return (
    <>
      {standby.data_at ? duration(standby.age_seconds) : "No copy yet"}{" "}
      {standby.too_old && <Badge tone="bad">Too old</Badge>}
    </>
  );
}

export function actionsOf(standby: Standby, afterDelete?: () => unknown): Actions {
  const project = projectOf(standby);
  const target = { id: standby.target_id, name: standby.target_name };
  const active = hasEnded(standby);
  const remove = async () => {
    await api.delete(`${standbysUrl}/${standby.id}`);
    afterDelete?.();
  };
  const consequence = "Its copies are erased. The project, and the servers that were activated, stay.";
  return [
    !active && { label: "Edit", run: () => openDialog(<StandbyDialog standby={standby} />) },
    !active && {
      label: "Start a drill",
      run: () => openDialog(<RestoreProjectDialog target={target} drillOf={project} />),
    },
    (!active || standby.members.length > 0) && {
      label: "Activate",
      run: () => openDialog(<ActivateDialog standby={standby} />),
    },
    {
      label: "Delete",
      danger: true,
      run: () => confirmDelete("standby", nameOf(project), remove, consequence),
    },
  ];
}

export function Standbys() {
  return (
    <Section
      title="Standbys"
      actions={
        <DialogButton variant="primary" dialog={<StandbyDialog />}>
          Create standby
        </DialogButton>
      }
    >
      <Loaded query={useList<Standby>(standbysUrl, "standbys", { every: poll.normal })}>
        {(standbys) => (
          <Table
            label="Standbys"
            rows={standbys.map((standby) => ({ ...standby, name: standby.project_name }))}
            empty="A standby keeps a project of another cluster ready to start here, from that cluster's backups."
            actions={(standby) => actionsOf(standby)}
            columns={[
              {
                title: "Project",
                cell: (s) => <Link to={`${standbysPath}/${s.id}`}>{nameOf(projectOf(s))}</Link>,
              },
              {
                title: "Status",
                cell: (s) => (
                  <>
                    <StandbyStatus status={s.status} />
                    <div className="muted">
                      <Message text={printable(s.fault)} />
                    </div>
                    {!!s.activation?.problems?.length && <Badge tone="bad">The last activation failed</Badge>}
                  </>
                ),
              },
              { title: "Runs at", cell: (s) => <SiteState site={s.site} /> },
              { title: "Age", cell: (s) => <Age standby={s} />, sort: (s) => s.age_seconds },
              {
                title: "Maximum age",
                optional: true,
                cell: (s) => duration(s.max_age_seconds),
                sort: (s) => s.max_age_seconds,
              },
              { title: "Target", optional: true, cell: (s) => printable(s.target_name) },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}
