import { useState } from "react";
import { api } from "../../api/client";
import {
  CheckField,
  FieldGroup,
  FormDialog,
  Loaded,
  SelectField,
  TextField,
  type FormValues,
} from "../../components";
import { optionsOf } from "../../components/objects";
import { useHosts } from "../hosts/nodes";
import { storagePoolsUrl, type Pool } from "./pool";
import { LunField } from "./san";

const kinds = [
  { value: "dir", label: "Local disks", hint: "Each host has a directory of its own." },
  {
    value: "shared-dir",
    label: "Shared directory",
    hint: "The hosts mount one NFS 4 export or CephFS at the same path.",
  },
  { value: "san", label: "SAN", hint: "All hosts see one LUN, over iSCSI, Fibre Channel, SAS or NVMe." },
];

/** Adds a pool, or another host to an existing pool. */
export function AddPoolDialog({ pool }: { pool?: Pool }) {
  const [kind, setKind] = useState("dir");
  const hosts = useHosts();
  const add = (v: FormValues) => {
    const place =
      kind === "dir"
        ? { dir: v.text("path"), nodes: v.all("host").filter(Boolean) }
        : kind === "san"
          ? { san: v.text("wwid") }
          : { shared_dir: v.text("path") };
    return api.post(storagePoolsUrl, { storage_pool: { name: pool?.name ?? v.text("name"), ...place } });
  };
  const isMember = (id: string) => pool?.nodes.some((node) => node.id === id);
  return (
    <FormDialog title={pool ? `Add a host to ${pool.name}` : "Add a pool"} submitLabel="Add" onSubmit={add}>
      <p className="muted">To format an empty disk for a pool, open the Disks tab of its host.</p>
      {!pool && (
        <>
          <TextField label="Name" name="name" required hint="Lower-case letters, digits and hyphens." />
          <FieldGroup label="Kind">
            {kinds.map(({ value, label, hint }) => (
              <CheckField
                key={value}
                type="radio"
                name="kind"
                label={label}
                hint={hint}
                checked={kind === value}
                onChange={() => setKind(value)}
              />
            ))}
          </FieldGroup>
        </>
      )}
      {kind === "san" ? (
        <LunField />
      ) : (
        <TextField label="Path" name="path" required hint="A directory that exists, such as /srv/fast." />
      )}
      {kind === "dir" && (
        <Loaded query={hosts}>
          {(all) => (
            <SelectField
              label="Host"
              name="host"
              required={!!pool}
              options={[
                { value: "", label: pool ? "Choose…" : "All hosts" },
                ...optionsOf(all.filter((host) => host.role !== "witness" && !isMember(host.id))),
              ]}
            />
          )}
        </Loaded>
      )}
    </FormDialog>
  );
}
