// The filters of the server list. They live in the URL.

import { useEffect, useEffectEvent, useState } from "react";
import { useSearchParams } from "react-router";
import { cluster } from "../../api/client";
import { poll, useList } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { useSession } from "../../auth/session";
import { CheckField, plainServerStatus, SelectField, TextField } from "../../components";

const statuses = [
  "ACTIVE",
  "SHUTOFF",
  "ERROR",
  "BUILD",
  "PAUSED",
  "SUSPENDED",
  "RESCUE",
  "MIGRATING",
  "RESIZE",
  "VERIFY_RESIZE",
  "SHELVED_OFFLOADED",
  "SOFT_DELETED",
];

const protections: Record<string, string | undefined> = { true: "Would fail over", false: "Would stay down" };

const typingPauseMs = 200;

export function Filters() {
  const { isAdmin } = useSession();
  const [params, setParams] = useSearchParams();
  const nodes =
    useList<Schemas["Node"]>(isAdmin && `${cluster}/nodes`, "nodes", { every: poll.slow }).data ?? [];
  const set = (key: string, value: string) => {
    // The address bar has a change that was made a moment ago; params may not have it yet.
    const next = new URLSearchParams(location.search);
    next.delete("offset");
    if (value) next.set(key, value);
    else next.delete(key);
    setParams(next, { replace: true });
  };
  const select = (label: string, key: string, values: string[], show = (value: string) => value) => {
    const current = params.get(key) ?? "";
    return (
      <SelectField
        label={label}
        value={current}
        onChange={(event) => set(key, event.target.value)}
        options={[...new Set(["", ...values, current])].map((value) => ({
          value,
          label: show(value) || "Any",
        }))}
      />
    );
  };
  return (
    <div className="server-filters" role="search">
      <TextFilter
        label="Name, address or ID"
        value={params.get("name") ?? ""}
        onChange={(name) => set("name", name)}
      />
      {select("Status", "status", statuses, plainServerStatus)}
      {select("Protection", "protected", ["true", "false"], (value) => protections[value] ?? value)}
      <TextFilter label="Tag" value={params.get("tag") ?? ""} onChange={(tag) => set("tag", tag)} />
      {isAdmin &&
        select(
          "Host",
          "host",
          nodes.map((node) => node.name),
        )}
      {isAdmin && (
        <CheckField
          label="All projects"
          checked={params.has("all_projects")}
          onChange={(event) => set("all_projects", event.target.checked ? "true" : "")}
        />
      )}
    </div>
  );
}

interface TextFilterProps {
  label: string;
  value: string;
  onChange: (value: string) => void;
}

/** Reports its text once the user pauses. */
function TextFilter({ label, value, onChange }: TextFilterProps) {
  const [draft, setDraft] = useState<string>();
  if (draft === value) setDraft(undefined);
  const report = useEffectEvent(onChange);
  useEffect(() => {
    if (draft === undefined) return;
    const timer = setTimeout(() => report(draft), typingPauseMs);
    return () => clearTimeout(timer);
  }, [draft]);
  return (
    <TextField
      label={label}
      type="search"
      maxLength={100}
      value={draft ?? value}
      onChange={(event) => setDraft(event.target.value)}
    />
  );
}
