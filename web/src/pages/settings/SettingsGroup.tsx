// One card of the cluster's settings, with its dialog.

import type { ReactNode } from "react";
import { api, cluster } from "../../api/client";
import type { Schemas } from "../../api/schemas";
import { Button, FormDialog, openDialog, Properties, Section, type FormValues } from "../../components";
import { goDuration } from "../../format";

/** A request may leave out any key, but a response has all but the status of the encryption. */
export type Settings = Required<Omit<Schemas["Settings"], "lease_dead_former" | "tunnel_encryption_status">> &
  Pick<Schemas["Settings"], "tunnel_encryption_status">;

export const path = `${cluster}/settings`;

/** Returns the fields that differ from the settings, so that a form never undoes another's change. */
function changes(values: FormValues, settings: Settings, keys: (keyof Settings)[]) {
  const read = (key: keyof Settings) => {
    if (typeof settings[key] === "boolean") return values.checked(key);
    return typeof settings[key] === "number" ? values.number(key) : values.text(key);
  };
  const entries = keys.map((key) => [key, read(key)] as const);
  return Object.fromEntries(entries.filter(([key, value]) => value !== settings[key]));
}

interface GroupProps {
  title: string;
  description: string;
  settings: Settings;
  keys: (keyof Settings)[];
  shown: [string, ReactNode][];
  /** The fields of the dialog, named after the keys. */
  children: ReactNode;
}

export function Group({ title, description, settings, keys, shown, children }: GroupProps) {
  const edit = () =>
    openDialog(
      <FormDialog
        title={title}
        submitLabel="Save"
        success="Saved the settings."
        onSubmit={(values) => api.put(path, { settings: changes(values, settings, keys) })}
      >
        {children}
      </FormDialog>,
    );
  return (
    <Section
      boxed
      title={title}
      description={description}
      actions={
        <Button small aria-label={`Edit ${title}`} onClick={edit}>
          Edit
        </Button>
      }
    >
      <Properties
        items={shown.map(([label, value]) => [label, typeof value === "string" ? goDuration(value) : value])}
      />
    </Section>
  );
}
