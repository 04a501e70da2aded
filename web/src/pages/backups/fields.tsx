import { useState } from "react";
import { Link } from "react-router";
import { withQuery } from "../../api/client";
import { useList } from "../../api/query";
import { useSession } from "../../auth/session";
import { CheckField, FieldGroup, Loaded, Notice, SelectField } from "../../components";
import { lookUp, optionsOf } from "../../components/objects";
import { count, nameOf } from "../../format";
import { useServerNames } from "../compute/lists";
import { useVolumes, volumesUrl, withName, type Volume } from "../volumes/volume";
import { useTargets } from "./backup";

/** Chooses a target, in the field "target". Without any target, it says who can add one. */
export function TargetField({ defaultValue, except }: { defaultValue?: string; except?: string }) {
  const { isAdmin } = useSession();
  return (
    <Loaded query={useTargets()}>
      {(all) => {
        const targets = all.filter((target) => !target.read_only && target.id !== except);
        return targets.length === 0 ? (
          <Notice tone="warn">
            The cluster has no {except && "other "}backup target.{" "}
            {isAdmin ? <Link to="/backups/targets">Add one first.</Link> : "Ask an administrator to add one."}
          </Notice>
        ) : (
          <SelectField
            label="Target"
            name="target"
            options={optionsOf(targets)}
            defaultValue={defaultValue ?? targets.find((target) => target.default)?.id}
          />
        );
      }}
    </Loaded>
  );
}

const choose = { value: "", label: "Choose…" };

export function ServerField({ onChange }: { onChange: (id: string) => void }) {
  return (
    <Loaded query={useServerNames()}>
      {(all) => (
        <SelectField
          label="Server"
          name="server"
          required
          onChange={({ target }) => onChange(target.value)}
          options={[choose, ...optionsOf(all)]}
        />
      )}
    </Loaded>
  );
}

export function VolumeField() {
  return (
    <Loaded query={useVolumes()}>
      {(all) => <SelectField label="Volume" name="volume" required options={[choose, ...optionsOf(all)]} />}
    </Loaded>
  );
}

const swap = "swap";

interface ExcludeProps {
  /** Offers only the volumes of this server, and not all of the project. */
  server?: string;
  /** The default is that of the login. */
  project?: string;
  value: string[];
  onChange: (disks: string[]) => void;
}

function mayExclude({ attachments }: Volume, server?: string): boolean {
  if (attachments.some(({ device }) => /^\/dev\/[sv]da$/.test(device ?? ""))) return false;
  return !server || attachments.some(({ server_id: id }) => id === server);
}

function Disks({ server, project, value, onChange }: ExcludeProps) {
  const own = useSession().project.id;
  const foreign = !!project && project !== own;
  const servers = useServerNames(foreign).data;
  const path = withQuery(`${volumesUrl}/detail`, foreign ? { all_tenants: 1, project_id: project } : {});
  const query = useList<Volume>(path, "volumes");
  // These stay on offer even if they are deleted, detached or in another project.
  const [initial] = useState(value);
  return (
    <Loaded query={query}>
      {(all) => {
        const volumes = all.map((volume) => withName(volume, servers));
        const ids = new Set([
          ...volumes.filter((v) => mayExclude(v, server)).map(({ id }) => id),
          ...initial,
        ]);
        ids.delete(swap);
        const options = optionsOf(
          [...ids].map((id) => lookUp(volumes, id)),
          (v) => `Volume ${nameOf(v)}`,
        );
        return (
          <FieldGroup label="Do not save">
            {[...options, { value: swap, label: "Swap disks" }].map(({ value: id, label }) => (
              <CheckField
                key={id}
                label={label}
                checked={value.includes(id)}
                onChange={({ target }) =>
                  onChange(target.checked ? [...value, id] : value.filter((other) => other !== id))
                }
              />
            ))}
          </FieldGroup>
        );
      }}
    </Loaded>
  );
}

/** Chooses the disks that backups leave out. It reads the volumes only once it is opened. */
export function ExcludeField(props: ExcludeProps) {
  const [open, setOpen] = useState(false);
  return (
    <details onToggle={({ currentTarget }) => setOpen(currentTarget.open)}>
      <summary>
        {props.value.length > 0 ? `${count(props.value.length, "disk")} excluded` : "Exclude disks"}
      </summary>
      {open && <Disks key={props.server} {...props} />}
    </details>
  );
}
