// What the pages of projects and users share.

import { useState } from "react";
import { api, identity, reword } from "../../api/client";
import { poll, useList } from "../../api/query";
import type { Named } from "../../auth/session";
import {
  Badge,
  FormDialog,
  openDialog,
  perform,
  SelectField,
  TextField,
  type Action,
} from "../../components";
import { natural } from "../../components/sorting";
import { nameOf } from "../../format";

export interface Entry extends Named {
  description?: string | null;
  enabled: boolean;
  tags?: string[];
  domain_id: string;
  /** A property of projects. Clients can give it any type. */
  "kilonova:ha"?: unknown;
  "kilonova:recycle_bin"?: unknown;
}

export interface User extends Entry {
  email?: string | null;
  /** Only users of an identity provider have this. They cannot have a password. */
  federated?: { idp_id: string; protocols: { protocol_id: string }[] }[];
  options: { multi_factor_auth_enabled?: boolean; multi_factor_auth_rules?: string[][] };
}

export function hasSecondFactor({ options }: User): boolean {
  const rules = options.multi_factor_auth_enabled === false ? [] : (options.multi_factor_auth_rules ?? []);
  const withPassword = rules.filter((rule) => rule.includes("password"));
  return withPassword.length > 0 && withPassword.every((rule) => rule.includes("totp"));
}

export interface Assignment {
  user?: Named;
  group?: Named;
  role: Named;
  scope: { project?: Named; domain?: Named; "OS-INHERIT:inherited_to"?: string };
}

export type Kind = "project" | "user" | "group";

export const routeOf = (kind: Kind, id: string) => `${identity}/${kind}s/${encodeURIComponent(id)}`;

/** Rewords the refusal of a name that is in use, for catch. */
export const nameTaken = (kind: string) =>
  reword({ 409: `Another ${kind} has this name. Choose a different one.` });

export const byName = <T extends Named>(items: T[]) =>
  items.toSorted((a, b) => natural.compare(a.name, b.name));

export const useDomains = () =>
  useList<Named>(`${identity}/domains`, "domains", { every: poll.slow }).data ?? [];

/** Names an entry, with its domain if there are several, because names are unique only within one. */
export function qualifiedName(entry: Omit<Entry, "enabled">, domains: Named[]): string {
  const domain = domains.length > 1 && domains.find((d) => d.id === entry.domain_id);
  return domain ? `${nameOf(entry)} (${nameOf(domain)})` : nameOf(entry);
}

/** Asks for the domain of something new, if there is a choice. */
export function DomainField() {
  const domains = useDomains();
  if (domains.length < 2) return null;
  const options = byName(domains).map((domain) => ({ value: domain.id, label: nameOf(domain) }));
  return <SelectField name="domain" label="Domain" defaultValue="default" options={options} />;
}

export function EnabledBadge({ entry }: { entry: Entry }) {
  return entry.enabled ? <Badge tone="good">enabled</Badge> : <Badge>disabled</Badge>;
}

/** Enables the entry at once, or disables it after a confirmation that names the consequence. */
export function toggleAction(kind: Kind, entry: Entry, consequence: string): Action {
  const change = () => api.patch(routeOf(kind, entry.id), { [kind]: { enabled: !entry.enabled } });
  if (!entry.enabled)
    return { label: "Enable", run: () => perform(change, `Enabled ${kind} ${nameOf(entry)}.`) };
  const confirm = (
    <FormDialog
      title={`Disable ${kind}`}
      submitLabel="Disable"
      danger
      success={`Disabled ${kind} ${nameOf(entry)}.`}
      onSubmit={change}
    >
      <p>
        Disable the {kind} <strong>{nameOf(entry)}</strong>? {consequence}
      </p>
    </FormDialog>
  );
  return { label: "Disable", run: () => openDialog(confirm) };
}

/** Returns a search field, and the function that sorts a list and applies the search to it. */
export function useNameFilter() {
  const [text, setText] = useState("");
  const field = (
    <div className="row">
      <TextField
        label="Search by name"
        type="search"
        value={text}
        onChange={(event) => setText(event.target.value)}
      />
    </div>
  );
  const wanted = text.trim().toLowerCase();
  return [
    field,
    <T extends Named>(items: T[]) => byName(items.filter((i) => i.name.toLowerCase().includes(wanted))),
  ] as const;
}
