import { useState } from "react";
import { api } from "../../api/client";
import type { Schemas } from "../../api/schemas";
import { useSession, type Named } from "../../auth/session";
import {
  CheckField,
  FieldGroup,
  FormDialog,
  Loaded,
  mergeEdit,
  Notice,
  SelectField,
  TextField,
  toast,
  type FormValues,
} from "../../components";
import { optionsOf } from "../../components/objects";
import { nameOf } from "../../format";
import { keepRules, schedulesUrlOf, useTargets, type Schedule, type ScheduleKind } from "./backup";
import { ExcludeField, ServerField, TargetField } from "./fields";
import { day, fromUnits, inUnits } from "./period";
import { ProtectionField, protectionOf } from "./protection";

const none = { last: 0, hourly: 0, daily: 0, weekly: 0, monthly: 0, yearly: 0 };
const usual: Record<ScheduleKind, Pick<Schedule, "schedule" | "keep">> = {
  backup: { schedule: "02:30", keep: { ...none, daily: 7, weekly: 4, monthly: 6 } },
  snapshot: { schedule: "hourly", keep: { ...none, last: 6 } },
};

/** The kinds of sources, by their keys in the API. Those that are named have a field with that key. */
const sources = [
  { value: "project", label: "The project's servers and detached volumes" },
  { value: "tag", label: "The servers with a tag", named: true },
  { value: "server", label: "One server", named: true },
  { value: "all_projects", label: "All projects, including future ones", adminOnly: true },
  { value: "cluster", label: "The cluster's state", adminOnly: true },
  { value: "copy_from", label: "Copies of a target's backups", named: true, adminOnly: true },
] satisfies { value: keyof Schedule; label: string; named?: true; adminOnly?: true }[];

const snapshotSources: typeof sources = [
  { value: "project", label: "The project's servers" },
  ...sources.filter(({ value }) => ["tag", "server", "all_projects"].includes(value)),
];

/** Chooses both targets of a new schedule that copies backups. */
function CopyFields() {
  const [chosen, setChosen] = useState<string>();
  return (
    <Loaded query={useTargets()}>
      {(targets) => {
        const from = chosen ?? (targets.find((target) => target.default) ?? targets[0])?.id;
        return (
          <>
            <SelectField
              label="Copy from"
              name="copy_from"
              required
              value={from}
              onChange={({ target }) => setChosen(target.value)}
              options={optionsOf(targets)}
              hint="The copies go to a target that was added for copies of this one."
            />
            <TargetField key={from} except={from} />
          </>
        );
      }}
    </Loaded>
  );
}

function Retention({ kind, keep, managed }: Pick<Schedule, "keep" | "managed"> & { kind: ScheduleKind }) {
  const [counts, setCounts] = useState(keep);
  return (
    <FieldGroup
      label={kind === "backup" ? "Backups to keep of each source" : "Snapshots to keep of each server"}
    >
      <div className="field-row">
        {keepRules.map((rule) => (
          <TextField
            key={rule}
            label={`Keep ${rule}`}
            name={rule}
            type="number"
            min={0}
            defaultValue={keep[rule]}
            onChange={({ target }) => setCounts({ ...counts, [rule]: Number(target.value) })}
          />
        ))}
      </div>
      {keepRules.every((rule) => !counts[rule]) && (
        <Notice tone="warn">
          {managed && kind === "backup"
            ? "Without any number, the schedule keeps every backup, and they take more and more space."
            : "Give at least one number."}
        </Notice>
      )}
    </FieldGroup>
  );
}

function Times({ when, zone }: { when: string; zone?: string }) {
  return (
    <>
      <TextField
        label="When"
        name="schedule"
        required
        defaultValue={when}
        hint="A time such as 02:30 or sun 02:30; hourly, daily or weekly; or five cron fields"
      />
      <TextField
        label="Time zone"
        name="time_zone"
        required
        defaultValue={zone ?? Intl.DateTimeFormat().resolvedOptions().timeZone}
      />
    </>
  );
}

function RestoreTestField({ seconds }: { seconds?: number }) {
  return (
    <TextField
      label="Days between restore tests"
      name="test_every"
      type="number"
      step="any"
      min={0}
      placeholder="No tests"
      defaultValue={seconds ? inUnits(seconds, day) : ""}
      hint="A test boots the backup of each server on an isolated network, and checks that the guest comes up."
    />
  );
}

function ExpiryField({ seconds }: { seconds?: number }) {
  return (
    <TextField
      label="Days until orphaned backups expire"
      name="expire_orphaned"
      type="number"
      step="any"
      min={0}
      placeholder="Never"
      defaultValue={seconds ? inUnits(seconds, day) : ""}
      hint="All backups of a deleted server or volume are deleted once its last one is this old. Otherwise that one stays."
    />
  );
}

interface Props {
  kind: ScheduleKind;
  /** The schedule to edit. */
  schedule?: Schedule;
  /** The server that a new schedule is for. Without it, the user chooses the sources. */
  only?: Named;
}

async function send({ kind, schedule }: Props, fields: Schemas["BackupScheduleRequest"]) {
  const [url, key] = [schedulesUrlOf(kind), `${kind}_schedule`];
  type Reply = Record<string, Schedule | undefined>;
  const reply = await (schedule
    ? api.patch<Reply>(`${url}/${schedule.id}`, { [key]: fields })
    : api.post<Reply>(url, { [key]: fields }));
  const warning = reply[key]?.warning;
  if (warning) toast(`The schedule is saved. ${warning}`, "bad");
}

/** A request replaces all exclusions, so the user's edit is applied to the present ones. */
async function mergeExclusions(schedule: Schedule, edited: string[]): Promise<string[]> {
  const url = `${schedulesUrlOf("backup")}/${schedule.id}`;
  const present = (await api.get<{ backup_schedule: Schedule }>(url)).backup_schedule;
  return mergeEdit(schedule.exclude ?? [], edited, present.exclude ?? []);
}

const fieldNames = {
  target_id: ["target"],
  keep: [...keepRules],
  protect_seconds: ["protected", "protect"],
  test_every_seconds: ["test_every"],
  expire_orphaned_seconds: ["expire_orphaned"],
};

export function ScheduleDialog({ kind, schedule, only }: Props) {
  const { isAdmin } = useSession();
  const [of, setOf] = useState<string>(sources.find(({ value }) => schedule?.[value])?.value ?? "project");
  const [server, setServer] = useState(schedule?.server);
  // It stays undefined until the user changes it, because the API refuses a volume that was deleted since.
  const [exclude, setExclude] = useState<string[]>();
  const backups = kind === "backup";
  const readsDisks = backups && of !== "cluster" && of !== "copy_from";
  const mayExpire = backups && of !== "cluster";
  const mayTest = mayExpire && isAdmin;
  const sourceOf = (v: FormValues) =>
    only
      ? { server: only.id }
      : { [of]: sources.find(({ value }) => value === of)?.named ? v.text(of) : true };
  const fieldsOf = (v: FormValues) => ({
    name: v.text("name"),
    target_id: v.optional("target"),
    schedule: v.text("schedule"),
    time_zone: v.text("time_zone"),
    keep: Object.fromEntries(keepRules.map((rule) => [rule, v.number(rule) ?? 0])),
    protect_seconds: backups ? protectionOf(v, schedule?.protect_seconds) : undefined,
    test_every_seconds: mayTest
      ? fromUnits(v.number("test_every"), day, schedule?.test_every_seconds)
      : undefined,
    expire_orphaned_seconds: mayExpire
      ? fromUnits(v.number("expire_orphaned"), day, schedule?.expire_orphaned_seconds)
      : undefined,
    skip_freeze: readsDisks ? v.checked("skip_freeze") : undefined,
  });
  const save = async (v: FormValues) => {
    const fields = fieldsOf(v);
    if (!schedule) return send({ kind }, { ...fields, exclude, ...sourceOf(v) });
    const changes = v.edits(fields, fieldNames);
    if (!changes && !exclude) return;
    const keep = v.edits(fields.keep) as typeof fields.keep | undefined;
    const merged = exclude && (await mergeExclusions(schedule, exclude));
    await send({ kind, schedule }, { ...changes, keep, exclude: merged });
  };
  const chooseSource = (source: string, id?: string) => {
    setOf(source);
    setServer(id);
    setExclude(undefined);
  };
  const shown = schedule ?? usual[kind];
  const creating = only ? `Schedule ${kind}s of ${nameOf(only)}` : "Create schedule";
  return (
    <FormDialog
      title={schedule ? "Edit schedule" : creating}
      submitLabel={schedule ? "Save" : "Create"}
      onSubmit={save}
    >
      <TextField
        label="Name"
        name="name"
        required
        defaultValue={only ? `${nameOf(only)}-${kind}s` : schedule?.name}
      />
      {!schedule && !only && (
        <>
          <SelectField
            label="Of"
            value={of}
            onChange={({ target }) => chooseSource(target.value)}
            options={(backups ? sources : snapshotSources).filter(({ adminOnly }) => isAdmin || !adminOnly)}
          />
          {of === "server" && <ServerField onChange={(id) => chooseSource(of, id)} />}
          {of === "tag" && <TextField label="Tag" name="tag" required />}
        </>
      )}
      {!schedule && of === "copy_from" ? (
        <CopyFields />
      ) : (
        backups && <TargetField defaultValue={schedule?.target_id} except={schedule?.copy_from} />
      )}
      <Times when={shown.schedule} zone={schedule?.time_zone} />
      <Retention kind={kind} keep={shown.keep} managed={schedule?.managed ?? isAdmin} />
      {mayExpire && <ExpiryField seconds={schedule?.expire_orphaned_seconds} />}
      {backups && <ProtectionField seconds={schedule?.protect_seconds} />}
      {mayTest && <RestoreTestField seconds={schedule?.test_every_seconds} />}
      {readsDisks && (
        <CheckField
          label="Do not freeze the guests' file systems"
          name="skip_freeze"
          defaultChecked={schedule?.skip_freeze}
          hint="For backups every few minutes. The disks are then saved as after a power cut."
        />
      )}
      {readsDisks && (
        <ExcludeField
          server={server}
          project={schedule?.project_id}
          value={exclude ?? schedule?.exclude ?? []}
          onChange={setExclude}
        />
      )}
    </FormDialog>
  );
}
