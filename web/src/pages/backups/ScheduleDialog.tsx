import { useState } from "react";
import { api } from "../../api/client";
import type { Schemas } from "../../api/schemas";
import { useSession } from "../../auth/session";
import { FieldGroup, FormDialog, Loaded, SelectField, TextField, type FormValues } from "../../components";
import { optionsOf } from "../../components/objects";
import { keepRules, schedulesUrl, useTargets, type Schedule } from "./backup";
import { ExcludeField, ServerField, TargetField } from "./fields";
import { day, fromUnits, inUnits } from "./period";
import { ProtectionField, protectionOf } from "./protection";

const usualKeep: Schedule["keep"] = { last: 0, hourly: 0, daily: 7, weekly: 4, monthly: 6, yearly: 0 };

/** The kinds of sources, by their keys in the API. Those that are named have a field with that key. */
const sources = [
  { value: "project", label: "The project's servers and detached volumes" },
  { value: "tag", label: "The servers with a tag", named: true },
  { value: "server", label: "One server", named: true },
  { value: "all_projects", label: "All projects, including future ones", adminOnly: true },
  { value: "cluster", label: "The cluster's state", adminOnly: true },
  { value: "copy_from", label: "Copies of a target's backups", named: true, adminOnly: true },
] satisfies { value: keyof Schedule; label: string; named?: true; adminOnly?: true }[];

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

function Retention({ keep }: Pick<Schedule, "keep">) {
  return (
    <FieldGroup label="Backups to keep of each source">
      <div className="field-row">
        {keepRules.map((rule) => (
          <TextField
            key={rule}
            label={`Keep ${rule}`}
            name={rule}
            type="number"
            min={0}
            defaultValue={keep[rule]}
          />
        ))}
      </div>
    </FieldGroup>
  );
}

function Times({ schedule }: { schedule?: Schedule }) {
  return (
    <>
      <TextField
        label="When"
        name="schedule"
        required
        defaultValue={schedule?.schedule ?? "02:30"}
        hint="A time such as 02:30 or sun 02:30; hourly, daily or weekly; or five cron fields"
      />
      <TextField
        label="Time zone"
        name="time_zone"
        required
        defaultValue={schedule?.time_zone ?? Intl.DateTimeFormat().resolvedOptions().timeZone}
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

export function ScheduleDialog({ schedule }: { schedule?: Schedule }) {
  const { isAdmin } = useSession();
  const [of, setOf] = useState<string>(sources.find(({ value }) => schedule?.[value])?.value ?? "project");
  const [server, setServer] = useState(schedule?.server);
  // It stays undefined until the user changes it, because the API refuses a volume that was deleted since.
  const [exclude, setExclude] = useState<string[]>();
  const readsDisks = of !== "cluster" && of !== "copy_from";
  const mayTest = isAdmin && of !== "cluster";
  const save = (v: FormValues) => {
    const fields: Schemas["BackupScheduleRequest"] = {
      name: v.text("name"),
      target_id: v.optional("target"),
      schedule: v.text("schedule"),
      time_zone: v.text("time_zone"),
      keep: Object.fromEntries(keepRules.map((rule) => [rule, v.number(rule) ?? 0])),
      protect_seconds: protectionOf(v, schedule?.protect_seconds),
      test_every_seconds: mayTest
        ? fromUnits(v.number("test_every"), day, schedule?.test_every_seconds)
        : undefined,
      exclude,
    };
    if (schedule) return api.patch(`${schedulesUrl}/${schedule.id}`, { backup_schedule: fields });
    const source = sources.find(({ value }) => value === of)?.named ? v.text(of) : true;
    return api.post(schedulesUrl, { backup_schedule: { ...fields, [of]: source } });
  };
  const chooseSource = (kind: string, id?: string) => {
    setOf(kind);
    setServer(id);
    setExclude(undefined);
  };
  return (
    <FormDialog
      title={schedule ? "Edit schedule" : "Create schedule"}
      submitLabel={schedule ? "Save" : "Create"}
      onSubmit={save}
    >
      <TextField label="Name" name="name" required defaultValue={schedule?.name} />
      {!schedule && (
        <>
          <SelectField
            label="Of"
            value={of}
            onChange={({ target }) => chooseSource(target.value)}
            options={sources.filter(({ adminOnly }) => isAdmin || !adminOnly)}
          />
          {of === "server" && <ServerField onChange={(id) => chooseSource(of, id)} />}
          {of === "tag" && <TextField label="Tag" name="tag" required />}
        </>
      )}
      {!schedule && of === "copy_from" ? (
        <CopyFields />
      ) : (
        <TargetField defaultValue={schedule?.target_id} except={schedule?.copy_from} />
      )}
      <Times schedule={schedule} />
      <Retention keep={schedule?.keep ?? usualKeep} />
      <ProtectionField seconds={schedule && (schedule.protect_seconds ?? 0)} />
      {mayTest && <RestoreTestField seconds={schedule?.test_every_seconds} />}
      {readsDisks && (
        <ExcludeField server={server} value={exclude ?? schedule?.exclude ?? []} onChange={setExclude} />
      )}
    </FormDialog>
  );
}
