import { Link } from "react-router";
import { useSession } from "../../auth/session";
import { Loaded, Notice, SelectField } from "../../components";
import { optionsOf } from "../../components/objects";
import { useServerNames } from "../compute/lists";
import { useVolumes } from "../volumes/volume";
import { useTargets } from "./backup";

/** Chooses a target, in the field "target". Without any target, it says who can add one. */
export function TargetField({ defaultValue }: { defaultValue?: string }) {
  const { isAdmin } = useSession();
  return (
    <Loaded query={useTargets()}>
      {(targets) =>
        targets.every((target) => target.read_only) ? (
          <Notice tone="warn">
            The cluster has no backup target.{" "}
            {isAdmin ? <Link to="/backups/targets">Add one first.</Link> : "Ask an administrator to add one."}
          </Notice>
        ) : (
          <SelectField
            label="Target"
            name="target"
            options={optionsOf(targets.filter((target) => !target.read_only))}
            defaultValue={defaultValue ?? targets.find((target) => target.default)?.id}
          />
        )
      }
    </Loaded>
  );
}

const choose = { value: "", label: "Choose…" };

export function ServerField() {
  return (
    <Loaded query={useServerNames()}>
      {(all) => <SelectField label="Server" name="server" required options={[choose, ...optionsOf(all)]} />}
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
