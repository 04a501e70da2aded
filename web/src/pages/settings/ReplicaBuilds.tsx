import { TextField } from "../../components";
import { Group, type Settings } from "./SettingsGroup";

export function ReplicaBuilds({ settings }: { settings: Settings }) {
  const { replica_builds: builds, replica_build_mibps: speed } = settings;
  return (
    <Group
      title="Replica builds"
      description="How much each host copies for new replicas."
      settings={settings}
      keys={["replica_builds", "replica_build_mibps"]}
      shown={[
        ["Builds at once", builds],
        ["Speed limit", speed ? `${speed} MiB/s` : "None"],
      ]}
    >
      <TextField
        name="replica_builds"
        label="Builds at once"
        type="number"
        min={1}
        max={100}
        required
        defaultValue={builds}
        hint="The others wait, in the order of their failover priority."
      />
      <TextField
        name="replica_build_mibps"
        label="Speed limit (MiB/s)"
        type="number"
        min={0}
        required
        defaultValue={speed}
        hint="With 0 there is no limit. Builds always slow down while guests wait for their disks."
      />
    </Group>
  );
}
