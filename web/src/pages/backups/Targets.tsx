import { api } from "../../api/client";
import { poll } from "../../api/query";
import type { Reply } from "../../api/schemas";
import {
  Loaded,
  Message,
  openDialog,
  perform,
  Section,
  Status,
  Table,
  Time,
  type Actions,
} from "../../components";
import { DialogButton, Lines } from "../../components/objects";
import { bytes, nameOf, printable } from "../../format";
import { targetsUrl, useHasTarget, useTargets, type Target } from "./backup";
import { OffSiteDialog } from "./OffSiteDialog";
import { periodText } from "./period";
import { RestoreProjectDialog } from "./RestoreProject";
import { TargetDaysDialog } from "./TargetDays";
import {
  AddTargetDialog,
  DeleteTargetDialog,
  EditTargetDialog,
  showKey,
  TakeOverDialog,
  takeOverLabel,
  VerificationDialog,
} from "./targetDialogs";

function settingsOf({
  keep_deleted_seconds: kept,
  object_lock: lock,
  bandwidth_limit: limit,
  ignore_takeovers: ignores,
}: Target): string[] {
  return [
    kept && `Keeps deleted backups for ${periodText(kept)}`,
    lock && "Object Lock",
    ignores && "Ignores takeovers",
    limit && `At most ${bytes(limit)}/s`,
  ].filter((text) => typeof text === "string");
}

export function Targets() {
  const hasTarget = useHasTarget();
  const actions = (target: Target): Actions => {
    const url = `${targetsUrl}/${target.id}`;
    const fetchKey = async () =>
      showKey(
        target,
        (await api.get<Reply<"getBackupTargetsByTargetRecoveryKey">>(`${url}/recovery-key`)).recovery_key,
      );
    return [
      { label: "Edit", run: () => openDialog(<EditTargetDialog target={target} />) },
      { label: "Restore a project", run: () => openDialog(<RestoreProjectDialog target={target} />) },
      {
        label: "Show recovery key",
        disabled: target.may_hold_cluster_state && "Only root on a node can read it.",
        run: () => perform(fetchKey),
      },
      !(target.default || target.read_only) && {
        label: "Make default",
        run: () => perform(() => api.patch(url, { backup_target: { default: true } })),
      },
      !target.read_only && {
        label: "Show daily usage",
        run: () => openDialog(<TargetDaysDialog target={target} />),
      },
      { label: "Set verification", run: () => openDialog(<VerificationDialog target={target} />) },
      { label: "Verify", run: () => perform(() => api.post(`${url}/verify`), "The verification has begun.") },
      !target.read_only && {
        label: "Collect garbage",
        run: () => perform(() => api.post(`${url}/collect`), "The garbage collection has begun."),
      },
      { label: takeOverLabel(target), run: () => openDialog(<TakeOverDialog target={target} />) },
      { label: "Delete", danger: true, run: () => openDialog(<DeleteTargetDialog target={target} />) },
    ];
  };
  return (
    <Section
      title="Targets"
      actions={
        <>
          {hasTarget && <DialogButton dialog={<OffSiteDialog />}>Set up an off-site copy</DialogButton>}
          <DialogButton variant="primary" dialog={<AddTargetDialog />}>
            Add target
          </DialogButton>
        </>
      }
    >
      <Loaded query={useTargets(poll.normal)}>
        {(targets) => (
          <Table
            label="Targets"
            rows={targets}
            empty="Backups need a target: an S3 bucket, or a directory that every host mounts."
            actions={actions}
            columns={[
              {
                title: "Name",
                cell: (t) => (
                  <>
                    {nameOf(t)} {t.default && <span className="muted">(default)</span>}
                    {t.read_only && <span className="muted">(read-only)</span>}
                    <div className="muted">{printable(t.dir ?? t.s3?.url ?? "")}</div>
                  </>
                ),
              },
              {
                title: "Status",
                cell: (t) => (
                  <>
                    <Status value={t.verifying ? "verifying" : t.collecting ? "collecting" : t.status} />
                    <div className="muted">
                      <Message text={printable(t.fault || t.collect_fault || t.verify_fault || t.warning)} />
                    </div>
                    {t.adopted && (
                      <DialogButton dialog={<TakeOverDialog target={t} />}>{takeOverLabel(t)}</DialogButton>
                    )}
                    {t.lock_fault && (
                      <div className="muted">
                        Object Lock: <Message text={printable(t.lock_fault)} />
                      </div>
                    )}
                  </>
                ),
              },
              { title: "Settings", optional: true, cell: (t) => <Lines items={settingsOf(t)} /> },
              { title: "Stored", numeric: true, optional: true, cell: (t) => bytes(t.stored_bytes) },
              {
                title: "Verified",
                optional: true,
                cell: (t) =>
                  t.last_verified ? <Time value={t.last_verified} /> : <span className="muted">Never</span>,
              },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}
