// Properties that are edited as lines of "key=value".

import type { ReactNode } from "react";
import { TextAreaField } from "./fields";

export function keyValueLines(values: Record<string, string>): string[] {
  return Object.entries(values)
    .map(([key, value]) => `${key}=${value}`)
    .sort();
}

/** Values with several lines cannot be edited in the field, and stay as they are. */
function editable(values: Record<string, string>): Record<string, string> {
  const fits = ([key, value]: [string, string]) => !/[\r\n=]/.test(key) && !/[\r\n]/.test(value);
  return Object.fromEntries(Object.entries(values).filter(fits));
}

interface KeyValueFieldProps {
  label: string;
  name: string;
  hint: ReactNode;
  values?: Record<string, string>;
}

export function KeyValueField({ values = {}, ...props }: KeyValueFieldProps) {
  return <TextAreaField {...props} defaultValue={keyValueLines(editable(values)).join("\n")} />;
}

/** Compares the text of a KeyValueField with the values that it started from. */
export function keyValueChanges(text: string, before: Record<string, string> = {}) {
  const old = new Map(Object.entries(editable(before)));
  const after = new Map<string, string>();
  for (const [i, line] of text.split(/\r?\n/).entries()) {
    if (!line.trim()) continue;
    const at = line.indexOf("=");
    const key = line.slice(0, Math.max(0, at)).trim();
    if (!key) throw new Error(`Line ${i + 1} does not have the form key=value.`);
    if (after.has(key)) throw new Error(`The key ${key} appears twice.`);
    after.set(key, line.slice(at + 1).trim());
  }
  return {
    set: [...after].filter(([key, value]) => old.get(key)?.trim() !== value),
    removed: [...old.keys()].filter((key) => !after.has(key)),
  };
}
