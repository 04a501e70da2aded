import { useState } from "react";
import { api } from "../../api/client";
import { poll } from "../../api/query";
import type { Reply } from "../../api/schemas";
import {
  CheckField,
  CopyBlock,
  FormDialog,
  InfoDialog,
  Loaded,
  openDialog,
  perform,
  Section,
  SelectField,
  Status,
  Table,
  TextAreaField,
  TextField,
  Time,
  type Actions,
  type FormValues,
} from "../../components";
import { DialogButton, useDeleteAction } from "../../components/objects";
import { bytes, nameOf, printable } from "../../format";
import { targetsUrl, useTargets, type Target } from "./backup";

function showKey(target: Target, key: string): void {
  openDialog(
    <InfoDialog title={`Recovery key of ${nameOf(target)}`}>
      <p>
        Store this key outside the cluster. If the cluster is lost, nobody can read the backups without it.
        Anybody who has the key and the target can read them all.
      </p>
      <CopyBlock label="Recovery key" text={key} />
      {target.warning && <p>{target.warning}</p>}
    </InfoDialog>,
  );
}

export function Targets() {
  const deleteAction = useDeleteAction("target", "backups");
  const actions = (target: Target): Actions => {
    const url = `${targetsUrl}/${target.id}`;
    const fetchKey = async () =>
      showKey(
        target,
        (await api.get<Reply<"getBackupTargetsByTargetRecoveryKey">>(`${url}/recovery-key`)).recovery_key,
      );
    return [
      {
        label: "Show recovery key",
        disabled: target.may_hold_cluster_state && "Only root on a node can read it.",
        run: () => perform(fetchKey),
      },
      !(target.default || target.read_only) && {
        label: "Make default",
        run: () => perform(() => api.patch(url, { backup_target: { default: true } })),
      },
      { label: "Set verification", run: () => openDialog(<VerificationDialog target={target} />) },
      { label: "Verify", run: () => perform(() => api.post(`${url}/verify`), "The verification has begun.") },
      !target.read_only && {
        label: "Collect garbage",
        run: () => perform(() => api.post(`${url}/collect`), "The garbage collection has begun."),
      },
      deleteAction(url, target, "Its files stay where they are."),
    ];
  };
  return (
    <Section
      title="Targets"
      actions={
        <DialogButton variant="primary" dialog={<AddTargetDialog />}>
          Add target
        </DialogButton>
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
                      {printable(t.fault || t.collect_fault || t.verify_fault || t.warning)}
                    </div>
                  </>
                ),
              },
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

function VerificationDialog({ target }: { target: Target }) {
  const save = (v: FormValues) =>
    api.patch(`${targetsUrl}/${target.id}`, { backup_target: { verify_days: v.number("verify_days") } });
  return (
    <FormDialog title={`Verification of ${nameOf(target)}`} submitLabel="Save" onSubmit={save}>
      <TextField
        label="Interval in days"
        name="verify_days"
        type="number"
        min={0}
        required
        defaultValue={target.verify_days}
        hint="All data is downloaded once in this time. 0 turns automatic verification off."
      />
    </FormDialog>
  );
}

function AddTargetDialog() {
  const [s3, setS3] = useState(false);
  const add = async (v: FormValues) => {
    const key = v.optional("recovery_key");
    const readOnly = v.checked("read_only");
    const existing = { recovery_key: key, adopt: !!key && !readOnly, read_only: readOnly };
    const location = s3
      ? {
          s3: {
            url: v.text("url"),
            region: v.optional("region"),
            access_key: v.text("access_key"),
            secret_key: v.text("secret_key"),
            ca_cert: v.optional("ca_cert"),
            virtual_hosted: v.checked("virtual_hosted"),
            proxy: v.optional("proxy"),
          },
        }
      : { dir: v.text("dir") };
    const { backup_target: target } = await api.post<Reply<"postBackupTargets">>(targetsUrl, {
      backup_target: { name: v.text("name"), ...location, ...existing },
    });
    if (!key && target.recovery_key) showKey(target, target.recovery_key);
  };
  return (
    <FormDialog title="Add target" submitLabel="Add" onSubmit={add}>
      <p>A target for the cluster&apos;s own state must be added by root on a node instead.</p>
      <TextField label="Name" name="name" required />
      <SelectField
        label="Storage"
        value={s3 ? "s3" : "dir"}
        onChange={({ target }) => setS3(target.value === "s3")}
        options={[
          { value: "dir", label: "Directory" },
          { value: "s3", label: "S3 bucket" },
        ]}
      />
      {s3 ? (
        <>
          <TextField label="URL" name="url" required placeholder="https://s3.example.com/bucket/prefix" />
          <CheckField label="Virtual-hosted" name="virtual_hosted" hint="The bucket is part of the host." />
          <TextField label="Region" name="region" />
          <TextField label="Access key" name="access_key" required />
          <TextField label="Secret key" name="secret_key" type="password" required />
          <TextAreaField label="CA certificate" name="ca_cert" hint="In PEM, if the hosts do not trust it." />
          <TextField label="HTTP proxy" name="proxy" placeholder="http://proxy.example.com:3128" />
        </>
      ) : (
        <TextField label="Directory" name="dir" required hint="Every host must mount it at this path." />
      )}
      <TextField
        label="Recovery key"
        name="recovery_key"
        type="password"
        hint="Only for another cluster's backups. That cluster loses the target, unless you add it read-only."
      />
      <CheckField label="Read-only" name="read_only" hint="Restore from the target, and write nothing." />
    </FormDialog>
  );
}
