import { useState } from "react";
import { api } from "../../api/client";
import { poll, useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import {
  CheckField,
  FieldGroup,
  FormDialog,
  Loaded,
  Notice,
  SelectField,
  TextField,
  type FormValues,
} from "../../components";
import { optionsOf } from "../../components/objects";
import { nameOf, printable } from "../../format";
import { useTargets } from "./backup";
import { NetworkFields, networksOf } from "./NetworkFields";
import { fromUnits, inUnits } from "./period";
import { minute, projectOf, standbysUrl, usualMaxAge, type Standby } from "./standby";

function SourceFields() {
  return (
    <>
      <Loaded query={useTargets()}>
        {(targets) => (
          <SelectField
            label="Target"
            name="target"
            required
            options={optionsOf(targets.filter((target) => target.read_only))}
            hint="The first site backs up to it. Add it under Targets first, with its recovery key."
          />
        )}
      </Loaded>
      <TextField label="Project" name="project" required hint="Its name or ID at the first site" />
      <TextField label="Name here" name="as" hint="Optional. For a project whose name is in use here." />
    </>
  );
}

async function readStandby(id: string): Promise<Standby> {
  return (await api.get<{ standby: Standby }>(`${standbysUrl}/${id}`)).standby;
}

/** Waits until the target has confirmed a handover's code, and throws the reason if the activation fails first. */
async function awaitCode(id: string, code: string, isOpen: () => boolean): Promise<void> {
  while (isOpen()) {
    const { site, activation } = await readStandby(id);
    if (site.offer === code || activation?.started.length) return;
    if (activation?.ended_at) {
      if (activation.problems[0]) throw new Error(activation.problems[0].reason);
      return;
    }
    await new Promise((resolve) => setTimeout(resolve, poll.fast));
  }
}

/** Creates a standby, or changes its settings. */
export function StandbyDialog({ standby }: { standby?: Standby }) {
  const save = async (v: FormValues) => {
    const request: Schemas["NewStandby"] = {
      project: standby?.project_id ?? v.text("project"),
      target: standby?.target_id ?? v.text("target"),
      as: v.optional("as"),
      max_age_seconds: fromUnits(v.number("max_age"), minute, standby?.max_age_seconds),
      overwrite: v.checked("overwrite"),
      ...networksOf(v),
    };
    if (!standby) return api.post(standbysUrl, { standby: request });
    const changes = v.edits(request, { max_age_seconds: ["max_age"] });
    if (!changes) return;
    // The request replaces all settings, so those that were not edited are sent as they are now.
    const { max_age_seconds, networks, external_network } = await readStandby(standby.id);
    const { project, target } = request;
    const present = { project, target, max_age_seconds, networks, external_network };
    return api.post(standbysUrl, { standby: { ...present, ...changes } });
  };
  return (
    <FormDialog
      title={standby ? `Edit the standby of ${nameOf(projectOf(standby))}` : "Create standby"}
      submitLabel={standby ? "Save" : "Create"}
      onSubmit={save}
    >
      {!standby && <SourceFields />}
      <TextField
        label="Maximum age in minutes"
        name="max_age"
        type="number"
        step="any"
        min={1}
        required
        defaultValue={inUnits(standby?.max_age_seconds ?? usualMaxAge, minute)}
        hint="An older standby raises an alert."
      />
      <NetworkFields standby={standby} />
      <CheckField
        label="Overwrite this cluster's own servers and volumes"
        name="overwrite"
        hint="For a failback. It discards what was written here after the other site took them over, and covers only the present takeover."
      />
    </FormDialog>
  );
}

const moments = [
  { value: "newest", label: "The newest backups", hint: "If they cannot be read, the present copies start." },
  { value: "now", label: "The present copies", hint: "This does not wait for the target." },
  {
    value: "handover",
    label: "A handover",
    hint: "The first site has handed the project over. No write is lost.",
  },
  { value: "before", label: "An earlier time", hint: "The disks first step back, as after ransomware." },
];

export function ChangedAddresses({ notes = [] }: { notes: string[] | undefined }) {
  if (notes.length === 0) return null;
  return (
    <Notice tone="warn">
      <strong>Addresses that an activation would change</strong>
      <ul>
        {notes.map((note) => (
          <li key={note}>{printable(note)}</li>
        ))}
      </ul>
    </Notice>
  );
}

export function ActivateDialog({ standby }: { standby: Standby }) {
  const trial = useGet<{ standby: Standby }>(`${standbysUrl}/${standby.id}`);
  const [moment, setMoment] = useState(standby.site.offer ? "handover" : "newest");
  const activate = async (v: FormValues, isOpen: () => boolean) => {
    const activation: Schemas["NewStandbyActivation"] = {
      confirm: v.checked("confirm"),
      now: moment === "now",
      before: moment === "before" ? new Date(v.text("before")).toISOString() : undefined,
      handover: moment === "handover" ? v.text("code") : undefined,
      ...networksOf(v),
    };
    await api.post(`${standbysUrl}/${standby.id}/activate`, { activation });
    if (activation.handover) await awaitCode(standby.id, activation.handover, isOpen);
  };
  return (
    <FormDialog
      title={`Activate ${nameOf(projectOf(standby))}`}
      submitLabel="Activate"
      danger
      success="The activation has begun."
      onSubmit={activate}
    >
      <p>The servers start here with their own IDs, and no longer follow the first site.</p>
      <ChangedAddresses notes={trial.data?.standby.changed_addresses} />
      <FieldGroup label="Start from">
        {moments.map(({ value, ...labels }) => (
          <CheckField
            key={value}
            type="radio"
            name="moment"
            {...labels}
            checked={moment === value}
            onChange={() => setMoment(value)}
          />
        ))}
      </FieldGroup>
      {moment === "before" && (
        <TextField
          label="Backups before"
          name="before"
          type="datetime-local"
          required
          hint="In your local time"
        />
      )}
      {moment === "handover" && (
        <TextField
          label="Handover code"
          name="code"
          required
          autoComplete="off"
          defaultValue={standby.site.offer}
          hint="The first site shows it. A server starts only if that handover still stands, and it gets the last backup."
        />
      )}
      <NetworkFields standby={standby} />
      <CheckField
        label="These servers are off at the first site"
        name="confirm"
        required
        hint="This cluster cannot check that. Otherwise they run at both sites."
      />
    </FormDialog>
  );
}
