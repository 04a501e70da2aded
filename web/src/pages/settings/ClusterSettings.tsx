import { cluster } from "../../api/client";
import { useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { CheckField, FieldGroup, Loaded, TextField } from "../../components";
import { count } from "../../format";
import { HostLink } from "../hosts/parts";
import { ReplicaBuilds } from "./ReplicaBuilds";
import { DnsZone } from "./DnsZone";
import { RecycleBin } from "./RecycleBin";
import { Scrubs } from "./Scrubs";
import { Group, path, type Settings } from "./SettingsGroup";

type Choices = Record<string, { label: string; hint: string }>;

const placements: Choices = {
  spread: { label: "Spread", hint: "A new server goes to the emptiest host." },
  pack: { label: "Pack", hint: "A new server goes to the fullest host that has the capacity." },
};

const survivals: Choices = {
  auto: {
    label: "Automatic",
    hint: "The copies of a disk prefer different zones, and each write waits for the link between them. The reserve covers hosts.",
  },
  host: { label: "A host", hint: "The copies of a disk are on different hosts, which can be in one zone." },
  zone: { label: "A zone", hint: "The copies are in different zones, and the reserve covers the largest." },
};

const rebalancing: Choices = {
  off: { label: "Off", hint: "The cluster is rebalanced only when an administrator asks for it." },
  suggest: {
    label: "Suggest",
    hint: "The Hosts page and an event suggest moves, and an administrator starts them.",
  },
  auto: {
    label: "Automatic",
    hint: "When the load has been uneven for 5 minutes, the cluster moves servers, replicas, routers and load balancers.",
  },
};

const networkDefaults: Choices = {
  neutron: {
    label: "Neutron",
    hint: "New networks are private, and new default security groups admit only their members.",
  },
  flat: {
    label: "Flat",
    hint: "New networks are flat where possible, and new default security groups admit everything.",
  },
};

const encryption: Choices = {
  off: {
    label: "Off",
    hint: "Whoever is on the hosts' network can read and forge the packets of private networks.",
  },
  on: {
    label: "On",
    hint: "The default. A firewall that blocks IP protocol 50 (ESP) between the hosts cuts the private networks.",
  },
};

const volumeKeys: Choices = {
  refuse: {
    label: "Refuse",
    hint: "No encrypted volume is created on the hosts' own disks until every host is encrypted.",
  },
  allow: {
    label: "Allow",
    hint: "A discarded disk can then reveal both a volume and its key.",
  },
};

function Radios({
  name,
  label,
  choices,
  value,
}: {
  name: string;
  label: string;
  choices: Choices;
  value: string;
}) {
  return (
    <FieldGroup label={label}>
      {Object.entries(choices).map(([key, choice]) => (
        <CheckField
          key={key}
          type="radio"
          name={name}
          value={key}
          defaultChecked={key === value}
          {...choice}
        />
      ))}
    </FieldGroup>
  );
}

const expiries: Choices = {
  freeze: {
    label: "Freeze",
    hint: "Servers with a replica or in Ceph resume unless another host has taken them over.",
  },
  poweroff: { label: "Power off", hint: "All HA servers boot again." },
};

function Leases({ settings }: { settings: Settings }) {
  return (
    <Group
      title="Leases"
      description="How quickly HA servers fail over."
      settings={settings}
      keys={["lease_expiry", "lease_freeze", "lease_stop", "lease_kill", "lease_dead"]}
      shown={[
        ["Without a lease", expiries[settings.lease_expiry ?? "poweroff"]?.label],
        ["Freeze after", settings.lease_freeze],
        ["Stop after", settings.lease_stop],
        ["Time to stop", settings.lease_kill],
        ["Dead after", settings.lease_dead],
      ]}
    >
      <Radios name="lease_expiry" label="Without a lease" choices={expiries} value={settings.lease_expiry} />
      <TextField
        name="lease_freeze"
        label="Freeze after"
        required
        defaultValue={settings.lease_freeze}
        hint="How long servers that can be frozen keep running without a lease renewal. If you change only the times below, those apply to all HA servers."
      />
      <TextField
        name="lease_stop"
        label="Stop after"
        required
        defaultValue={settings.lease_stop}
        hint="How long the other HA servers keep running without a lease renewal. Below 7s, a leader election can stop them on healthy hosts."
      />
      <TextField
        name="lease_kill"
        label="Time to stop"
        required
        defaultValue={settings.lease_kill}
        hint="The longest time that a host takes to stop them."
      />
      <TextField
        name="lease_dead"
        label="Dead after"
        required
        defaultValue={settings.lease_dead}
        hint={`How long the leader waits before it starts them elsewhere; at least ${settings.lease_dead_least} with the present times. If you change only the others, this becomes its new minimum.`}
      />
    </Group>
  );
}

function Placement({ settings }: { settings: Settings }) {
  const reserved = count(settings.reserve_nodes, "host") + (settings.survive === "zone" ? " or a zone" : "");
  return (
    <Group
      title="Placement"
      description="Where servers start, and what is kept free."
      settings={settings}
      keys={["placement", "survive", "reserve_nodes", "restarts", "guest_overhead_mib", "cold_start_wait"]}
      shown={[
        ["New servers", placements[settings.placement]?.label],
        ["Survive the loss of", survivals[settings.survive]?.label],
        ["Reserve", settings.reserve_nodes > 0 ? `For the loss of ${reserved}` : "None"],
        ["Failovers at once", settings.restarts],
        ["Memory overhead", `${settings.guest_overhead_mib} MiB for each new server`],
        ["Wait after a cold start", settings.cold_start_wait],
      ]}
    >
      <Radios name="placement" label="New servers" choices={placements} value={settings.placement} />
      <Radios name="survive" label="Survive the loss of" choices={survivals} value={settings.survive} />
      <TextField
        name="reserve_nodes"
        label="Reserve"
        type="number"
        min={0}
        max={100}
        required
        defaultValue={settings.reserve_nodes}
        hint="The number of host failures for which capacity is kept free."
      />
      <TextField
        name="restarts"
        label="Failovers at once"
        type="number"
        min={1}
        max={1000}
        required
        defaultValue={settings.restarts}
      />
      <TextField
        name="guest_overhead_mib"
        label="Memory overhead (MiB)"
        type="number"
        min={0}
        max={16384}
        required
        defaultValue={settings.guest_overhead_mib}
        hint="What QEMU needs besides the guest's memory. Existing servers keep their value."
      />
      <TextField
        name="cold_start_wait"
        label="Wait after a cold start"
        required
        defaultValue={settings.cold_start_wait}
        hint="How long a slow host keeps its servers and replicas after the whole cluster was down."
      />
    </Group>
  );
}

function Rebalancing({ settings }: { settings: Settings }) {
  const chosen = rebalancing[settings.rebalance];
  return (
    <Group
      title="Rebalancing"
      description="Whether the cluster evens out the load of its hosts."
      settings={settings}
      keys={["rebalance"]}
      shown={[
        ["Mode", chosen?.label],
        ["Effect", chosen?.hint],
      ]}
    >
      <Radios name="rebalance" label="Mode" choices={rebalancing} value={settings.rebalance} />
    </Group>
  );
}

function CustomSizes({ settings }: { settings: Settings }) {
  return (
    <Group
      title="Custom sizes"
      description="Who may type a server's size in place of a flavor."
      settings={settings}
      keys={["custom_sizes", "custom_max_disk_gib"]}
      shown={[
        ["Allowed for", settings.custom_sizes ? "Members and administrators" : "Administrators"],
        ["Largest root disk", `${settings.custom_max_disk_gib} GiB`],
      ]}
    >
      <CheckField
        name="custom_sizes"
        label="Allow them for members"
        defaultChecked={settings.custom_sizes}
        hint="They can then change the size of any flavor that they may use, within the project's quota."
      />
      <TextField
        name="custom_max_disk_gib"
        label="Largest root disk (GiB)"
        type="number"
        min={1}
        required
        defaultValue={settings.custom_max_disk_gib}
        hint="No quota counts root disks, so this limits each of them."
      />
    </Group>
  );
}

function NetworkDefaults({ settings }: { settings: Settings }) {
  const chosen = networkDefaults[settings.network_defaults];
  return (
    <Group
      title="Network defaults"
      description="What new networks and security groups start with."
      settings={settings}
      keys={["network_defaults"]}
      shown={[
        ["Defaults", chosen?.label],
        ["Effect", chosen?.hint],
      ]}
    >
      <Radios
        name="network_defaults"
        label="Defaults"
        choices={networkDefaults}
        value={settings.network_defaults}
      />
    </Group>
  );
}

function Encryption({ settings }: { settings: Settings }) {
  return (
    <Group
      title="Network encryption"
      description="Whether private networks are encrypted between hosts."
      settings={settings}
      keys={["tunnel_encryption"]}
      shown={[
        ["Encryption", encryption[settings.tunnel_encryption]?.label],
        ["Status", settings.tunnel_encryption_status?.summary],
      ]}
    >
      <Radios
        name="tunnel_encryption"
        label="Encryption"
        choices={encryption}
        value={settings.tunnel_encryption}
      />
    </Group>
  );
}

function VolumeKeys({ settings }: { settings: Settings }) {
  return (
    <Group
      title="Volume keys"
      description="Whether encrypted volumes may lie beside their keys on hosts that are not encrypted."
      settings={settings}
      keys={["plain_volume_keys"]}
      shown={[["Keys in plain text", volumeKeys[settings.plain_volume_keys]?.label]]}
    >
      <Radios
        name="plain_volume_keys"
        label="Keys in plain text"
        choices={volumeKeys}
        value={settings.plain_volume_keys}
      />
    </Group>
  );
}

function ApiAddress({ settings }: { settings: Settings }) {
  const holder = useGet<Schemas["Overview"]>(cluster).data?.api_address_holder;
  return (
    <Group
      title="API address"
      description="One address for clients, which moves to a live host."
      settings={settings}
      keys={["api_address"]}
      shown={[
        ["Address", settings.api_address ? <code>{settings.api_address}</code> : "None"],
        ["Held by", holder && <HostLink name={holder} />],
      ]}
    >
      <TextField
        name="api_address"
        label="Address"
        defaultValue={settings.api_address}
        hint="An unused IP address in the hosts' subnet, or empty for none. Clients that use the present address, perhaps this page, lose their connection."
      />
    </Group>
  );
}

export function ClusterSettings() {
  return (
    <Loaded query={useGet<{ settings: Settings }>(path)}>
      {({ settings }) => (
        <div className="columns" style={{ ["--column" as string]: "420px" }}>
          <RecycleBin />
          <Placement settings={settings} />
          <Rebalancing settings={settings} />
          <NetworkDefaults settings={settings} />
          <Encryption settings={settings} />
          <VolumeKeys settings={settings} />
          <ApiAddress settings={settings} />
          <DnsZone settings={settings} />
          <CustomSizes settings={settings} />
          <ReplicaBuilds settings={settings} />
          <Scrubs settings={settings} />
          <Leases settings={settings} />
        </div>
      )}
    </Loaded>
  );
}
