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

/** Adds a pool in a directory, or another host to an existing pool. */
export function AddPoolDialog({ pool }: { pool?: Pool }) {
  const [shared, setShared] = useState(false);
  const hosts = useHosts();
  const add = (v: FormValues) => {
    const path = v.text("path");
    const place = shared ? { shared_dir: path } : { dir: path, nodes: v.all("host").filter(Boolean) };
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
            <CheckField
              type="radio"
              name="kind"
              label="Local disks"
              hint="Each host has a directory of its own."
              checked={!shared}
              onChange={() => setShared(false)}
            />
            <CheckField
              type="radio"
              name="kind"
              label="Shared directory"
              hint="The hosts mount one NFS 4 export or CephFS at the same path."
              checked={shared}
              onChange={() => setShared(true)}
            />
          </FieldGroup>
        </>
      )}
      <TextField label="Path" name="path" required hint="A directory that exists, such as /srv/fast." />
      {!shared && (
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
