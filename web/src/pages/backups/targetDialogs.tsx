import { useState } from "react";
import { api, withQuery } from "../../api/client";
import { useList } from "../../api/query";
import type { Reply, Schemas } from "../../api/schemas";
import {
  Affected,
  CheckField,
  CopyBlock,
  FormDialog,
  InfoDialog,
  Loaded,
  Notice,
  openDialog,
  SelectField,
  TextAreaField,
  TextField,
  type FormValues,
} from "../../components";
import { optionsOf } from "../../components/objects";
import { MiB, nameOf } from "../../format";
import { schedulesUrl, targetsUrl, useTargets, type Schedule, type Target } from "./backup";
import { day, fromUnits, inUnits } from "./period";

export function showKey(target: Target, key: string): void {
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

function ObjectLockField({ initial = false }: { initial?: boolean }) {
  const [on, setOn] = useState(initial);
  return (
    <>
      <CheckField
        label="Object Lock"
        name="object_lock"
        checked={on}
        onChange={({ target }) => setOn(target.checked)}
        hint="The bucket itself refuses to remove protected backups. It must have Object Lock, and no default retention."
      />
      {on && (
        <Notice tone="warn">
          Nobody can end a lock early, not even the owner of the account. A backup without protection is not
          locked.
        </Notice>
      )}
    </>
  );
}

function PolicyFields({ target, s3, readOnly }: { target?: Target; s3: boolean; readOnly: boolean }) {
  return (
    <>
      {!readOnly && (
        <TextField
          label="Days to keep deleted backups"
          name="keep_deleted"
          type="number"
          step="any"
          min={0}
          placeholder="7"
          defaultValue={target ? inUnits(target.keep_deleted_seconds, day) : ""}
          hint="Until then they can be recovered, and take space. A time that you set also covers expired backups. With 0, a deletion is final."
        />
      )}
      <TextField
        label="Bandwidth limit in MiB/s"
        name="bandwidth"
        type="number"
        step="any"
        min={0}
        placeholder="No limit"
        defaultValue={target?.bandwidth_limit ? inUnits(target.bandwidth_limit, MiB) : ""}
        hint="For each host's backups, copies and verifications. Restores have no limit."
      />
      {target && readOnly && (
        <CheckField
          label="Ignore takeovers"
          name="ignore_takeovers"
          defaultChecked={target.ignore_takeovers}
          hint="The other cluster cannot stop servers here. If it takes one over, that server runs twice."
        />
      )}
      {s3 && !readOnly && <ObjectLockField initial={target?.object_lock} />}
    </>
  );
}

function policyOf(v: FormValues, old?: Target): Schemas["BackupTargetRequest"] {
  const bandwidth = { bandwidth_limit: fromUnits(v.number("bandwidth"), MiB, old?.bandwidth_limit) };
  if (old?.read_only) return { ...bandwidth, ignore_takeovers: v.checked("ignore_takeovers") };
  const days = v.number("keep_deleted");
  const kept = days === undefined ? undefined : fromUnits(days, day, old?.keep_deleted_seconds);
  return {
    ...bandwidth,
    keep_deleted_seconds: kept === old?.keep_deleted_seconds ? undefined : kept,
    object_lock: v.checked("object_lock"),
  };
}

async function change(target: Target, changes?: Schemas["BackupTargetRequest"]) {
  if (changes) await api.patch(`${targetsUrl}/${target.id}`, { backup_target: changes });
}

export function EditTargetDialog({ target }: { target: Target }) {
  const fields = { bandwidth_limit: ["bandwidth"], keep_deleted_seconds: ["keep_deleted"] };
  const save = (v: FormValues) => change(target, v.edits(policyOf(v, target), fields));
  return (
    <FormDialog title={`Edit ${nameOf(target)}`} submitLabel="Save" onSubmit={save}>
      <PolicyFields target={target} s3={!!target.s3} readOnly={target.read_only} />
    </FormDialog>
  );
}

export function VerificationDialog({ target }: { target: Target }) {
  const save = (v: FormValues) => change(target, v.edits({ verify_days: v.number("verify_days") }));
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

/** Asks for a directory or a bucket. locationOf reads the answer. */
export function LocationFields({
  autoFocus,
  onChange,
}: {
  autoFocus?: boolean;
  onChange?: (s3: boolean) => void;
}) {
  const [s3, setS3] = useState(false);
  return (
    <>
      <SelectField
        label="Storage"
        name="storage"
        onChange={({ target }) => {
          setS3(target.value === "s3");
          onChange?.(target.value === "s3");
        }}
        options={[
          { value: "dir", label: "Directory" },
          { value: "s3", label: "S3 bucket" },
        ]}
      />
      <StorageFields s3={s3} autoFocus={autoFocus} />
    </>
  );
}

function StorageFields({ s3, autoFocus }: { s3: boolean; autoFocus?: boolean }) {
  if (!s3)
    return (
      <TextField
        label="Directory"
        name="dir"
        required
        autoFocus={autoFocus}
        hint="Every host must mount it at this path."
      />
    );
  return (
    <>
      <TextField label="URL" name="url" required placeholder="https://s3.example.com/bucket/prefix" />
      <CheckField label="Virtual-hosted" name="virtual_hosted" hint="The bucket is part of the host." />
      <TextField label="Region" name="region" />
      <TextField label="Access key" name="access_key" required />
      <TextField label="Secret key" name="secret_key" type="password" required />
      <TextAreaField label="CA certificate" name="ca_cert" hint="In PEM, if the hosts do not trust it." />
      <TextField label="HTTP proxy" name="proxy" placeholder="http://proxy.example.com:3128" />
    </>
  );
}

export function locationOf(v: FormValues): Pick<Schemas["BackupTargetRequest"], "dir" | "s3"> {
  if (v.text("storage") !== "s3") return { dir: v.text("dir") };
  return {
    s3: {
      url: v.text("url"),
      region: v.optional("region"),
      access_key: v.text("access_key"),
      secret_key: v.text("secret_key"),
      ca_cert: v.optional("ca_cert"),
      virtual_hosted: v.checked("virtual_hosted"),
      proxy: v.optional("proxy"),
    },
  };
}

function CopiesOfField({ value, onChange }: { value: string; onChange: (id: string) => void }) {
  return (
    <Loaded query={useTargets()}>
      {(targets) =>
        targets.length > 0 && (
          <SelectField
            label="For copies of"
            value={value}
            onChange={({ target }) => onChange(target.value)}
            options={[{ value: "", label: "No other target" }, ...optionsOf(targets)]}
            hint="The new target gets that one's recovery key, so that a schedule can copy its backups."
          />
        )
      }
    </Loaded>
  );
}

export function AddTargetDialog() {
  const [s3, setS3] = useState(false);
  const [copiesOf, setCopiesOf] = useState("");
  const [readOnly, setReadOnly] = useState(false);
  const add = async (v: FormValues) => {
    const key = v.optional("recovery_key");
    const contents = copiesOf ? { for_copies_of: copiesOf } : { recovery_key: key, read_only: !!key };
    const { backup_target: target } = await api.post<Reply<"postBackupTargets">>(targetsUrl, {
      backup_target: { name: v.text("name"), ...locationOf(v), ...contents, ...policyOf(v) },
    });
    if (!key && target.recovery_key) showKey(target, target.recovery_key);
  };
  return (
    <FormDialog title="Add target" submitLabel="Add" onSubmit={add}>
      <p>A target for the cluster&apos;s own state must be added by root on a node instead.</p>
      <TextField label="Name" name="name" required />
      <LocationFields onChange={setS3} />
      {!copiesOf && (
        <TextField
          label="Recovery key"
          name="recovery_key"
          type="password"
          onChange={({ target }) => setReadOnly(target.value.trim() !== "")}
          hint="Only for a target that already holds another cluster's backups."
        />
      )}
      {readOnly ? (
        <Notice>
          The target is added read-only: you can restore from it, and the other cluster keeps writing to it.
          If that cluster is lost, choose Take over afterwards.
        </Notice>
      ) : (
        <CopiesOfField value={copiesOf} onChange={setCopiesOf} />
      )}
      <PolicyFields s3={s3} readOnly={readOnly} />
    </FormDialog>
  );
}

/** Names the action that makes this cluster the one that writes to a target. */
export function takeOverLabel(target: Target): string {
  return target.read_only ? "Take over" : "Take back";
}

export function TakeOverDialog({ target }: { target: Target }) {
  const [named, setNamed] = useState(false);
  const label = takeOverLabel(target);
  return (
    <FormDialog
      title={`${label} ${nameOf(target)}`}
      submitLabel={label}
      danger
      disabled={!named}
      success={`This cluster now writes to ${nameOf(target)}.`}
      onSubmit={() => api.patch(`${targetsUrl}/${target.id}`, { backup_target: { adopt: true } })}
    >
      <Notice tone="warn">
        Only one cluster writes to a target.{" "}
        <strong>All backups of the cluster that has it now will fail</strong> until that cluster takes it
        back.
      </Notice>
      <p>
        {target.read_only
          ? "Do this only if that cluster is lost. A restore or a drill works without it."
          : "Do this if another cluster has taken the target over. Otherwise it changes nothing."}
      </p>
      <TextField
        label="Target name"
        hint={`Type ${nameOf(target)} to confirm.`}
        onChange={(event) => setNamed(event.target.value.trim() === target.name.trim())}
      />
    </FormDialog>
  );
}

export function DeleteTargetDialog({ target }: { target: Target }) {
  const [force, setForce] = useState(false);
  const all =
    useList<Schedule>(withQuery(schedulesUrl, { all_projects: true }), "backup_schedules").data ?? [];
  const schedules = all.filter((s) => s.target_id === target.id || s.copy_from === target.id);
  return (
    <FormDialog
      title="Delete target"
      submitLabel="Delete"
      danger
      success={`Deleted target ${nameOf(target)}.`}
      onSubmit={() => api.delete(withQuery(`${targetsUrl}/${target.id}`, { force: force || undefined }))}
    >
      <p>
        Delete the target <strong>{nameOf(target)}</strong>? Its files stay where they are.
      </p>
      <CheckField
        label="Force the removal"
        onChange={(event) => setForce(event.target.checked)}
        hint="The cluster forgets the target's backups, and deletes the schedules that use it."
      />
      {force && <Affected items={schedules.map(nameOf)}>These schedules are deleted with it:</Affected>}
      {force && <CheckField label="I have its recovery key, or no longer need its backups" required />}
    </FormDialog>
  );
}
