import { useState } from "react";
import { api, network } from "../../api/client";
import { useList } from "../../api/query";
import { useSession } from "../../auth/session";
import {
  CheckField,
  FormDialog,
  Loaded,
  Notice,
  SelectField,
  TextField,
  type FormValues,
} from "../../components";
import { nameOf } from "../../format";
import { networksUrl, subnetsUrl, type Network, type Subnet } from "./model";
import { freeRange, overlaps } from "./ranges";

/** Reads the names that the hosts' provider bridges have. Only administrators can. */
export function usePhysicalNetworks() {
  type Agent = { configurations: { bridge_mappings?: Record<string, string> | null } };
  const query = useList<Agent>(useSession().isAdmin && `${network}/agents`, "agents");
  const names = query.data?.flatMap((agent) => Object.keys(agent.configurations.bridge_mappings ?? {}));
  return { ...query, data: names && [...new Set(names)].sort() };
}

export function NoBridge() {
  return (
    <>
      No host has a provider bridge. Create a Linux bridge on your network, and name it in each node's
      settings, as in <code>--bridge lan=br0</code>.
    </>
  );
}

function DnsField({ servers = [], required }: { servers?: string[]; required?: boolean }) {
  return (
    <TextField
      label="DNS servers"
      name="dns"
      defaultValue={servers.join(", ")}
      required={required}
      hint={
        required
          ? "Your network's DNS servers. They also answer for the private networks behind its routers."
          : "Optional on a private network, where those of the router's external network answer."
      }
    />
  );
}

function dnsServers(v: FormValues): string[] {
  return v
    .text("dns")
    .split(/[\s,;]+/)
    .filter(Boolean);
}

/** Offers a range that neither a visible subnet nor the API's own address is in, unless the network exists outside. */
function RangeField({ provider }: { provider?: boolean }) {
  const { project } = useSession();
  const subnets = useList<Subnet>(subnetsUrl, "subnets").data;
  const [typed, setTyped] = useState<string>();
  const offered =
    subnets && !provider ? freeRange([`${location.hostname}/24`, ...subnets.map((s) => s.cidr)]) : "";
  const clash = typed && subnets?.find((s) => s.project_id === project.id && overlaps(s.cidr, typed));
  return (
    <>
      <TextField
        label="Address range"
        name="cidr"
        required
        value={typed ?? offered}
        onChange={({ target }) => setTyped(target.value)}
        hint="In CIDR notation, such as 10.10.0.0/24 or fd00:10::/64."
      />
      {clash && (
        <Notice tone="warn">
          This overlaps the subnet {nameOf(clash)} ({clash.cidr}). One router cannot connect both.
        </Notice>
      )}
    </>
  );
}

/** On a provider network, the gateway and the pool must fit the existing network, so they are not hidden. */
function SubnetFields({ provider }: { provider?: boolean }) {
  const further = (
    <div className="stack">
      <div className="field-row">
        <TextField
          label="Gateway"
          name="gateway"
          hint={`${provider ? "Your network's router. " : ""}By default, the first address of the range.`}
        />
        <DnsField required={provider} />
      </div>
      <div className="field-row">
        <TextField label="First address to assign" name="start" required={provider} />
        <TextField label="Last address to assign" name="end" required={provider} />
      </div>
      {provider && (
        <p className="muted">Choose addresses that nothing else on the network uses or assigns.</p>
      )}

      <CheckField label="Configure servers by DHCP" name="dhcp" defaultChecked />
    </div>
  );
  return (
    <>
      <RangeField provider={provider} />
      {provider ? (
        further
      ) : (
        <details>
          <summary>More options</summary>
          {further}
        </details>
      )}
    </>
  );
}

function subnetFrom(v: FormValues, isPrivate: boolean) {
  const [cidr, start, end] = [v.text("cidr"), v.text("start"), v.text("end")];
  if (!start !== !end) throw new Error("Give both the first and the last address to assign, or neither.");
  const ipv6 = cidr.includes(":");
  const automatic = cidr.endsWith("/64") && !start ? "slaac" : "dhcpv6-stateful";
  const mode = ipv6 && v.checked("dhcp") ? automatic : undefined;
  return {
    name: v.text("name"),
    cidr,
    ip_version: ipv6 ? 6 : 4,
    gateway_ip: v.optional("gateway"),
    allocation_pools: start ? [{ start, end }] : undefined,
    dns_nameservers: dnsServers(v),
    enable_dhcp: v.checked("dhcp"),
    ipv6_address_mode: mode,
    // On a provider network, the existing router sends the advertisements.
    ipv6_ra_mode: isPrivate ? mode : undefined,
  };
}

async function createNetwork(v: FormValues, attributes: object, isPrivate: boolean) {
  const subnet = v.checked("unmanaged") ? undefined : subnetFrom(v, isPrivate);
  await api.post(networksUrl, {
    network: { name: v.text("name"), ...attributes, "kilonova:subnet": subnet },
  });
}

export function CreateNetworkDialog({ name }: { name?: string }) {
  const { isAdmin } = useSession();
  // With flat defaults, an administrator's network without a type can be flat. Members cannot name a type.
  const attributes = isAdmin ? { "provider:network_type": "vxlan" } : {};
  return (
    <FormDialog
      title="Create network"
      submitLabel="Create"
      onSubmit={(v) => createNetwork(v, attributes, true)}
    >
      <p className="muted">
        The network is private
        {!isAdmin && ", unless an administrator has opened a provider bridge to members"}. A router connects
        it to others.
      </p>
      <TextField label="Name" name="name" required defaultValue={name} />
      <SubnetFields />
    </FormDialog>
  );
}

export function ProviderNetworkDialog({ name }: { name?: string }) {
  const physical = usePhysicalNetworks();
  const [unmanaged, setUnmanaged] = useState(false);
  const submit = (v: FormValues) => {
    const attributes = {
      "provider:network_type": v.text("vlan") ? "vlan" : "flat",
      "provider:physical_network": v.text("physical"),
      "provider:segmentation_id": v.number("vlan"),
      "router:external": v.checked("external"),
      shared: v.checked("shared"),
      "kilonova:unmanaged": unmanaged || undefined,
    };
    return createNetwork(v, attributes, false);
  };
  return (
    <FormDialog
      title="Create provider network"
      wide
      submitLabel="Create"
      onSubmit={submit}
      disabled={!physical.data?.length}
    >
      <p className="muted">One of your own networks, which the hosts reach through a bridge.</p>
      <TextField label="Name" name="name" required defaultValue={name} />
      <Loaded query={physical}>
        {(names) =>
          names.length === 0 ? (
            <Notice tone="warn">
              <NoBridge />
            </Notice>
          ) : (
            <div className="field-row">
              <SelectField
                label="Physical network"
                name="physical"
                options={names.map((value) => ({ value, label: value }))}
              />
              <TextField
                label="VLAN ID"
                name="vlan"
                type="number"
                min={1}
                max={4094}
                placeholder="Untagged"
              />
            </div>
          )
        }
      </Loaded>
      <CheckField
        label="My network assigns the addresses"
        name="unmanaged"
        checked={unmanaged}
        onChange={({ target }) => setUnmanaged(target.checked)}
        hint="Servers use your DHCP server or static addresses, and may use any address."
      />
      <div className="field-row">
        {!unmanaged && (
          <CheckField
            label="External"
            name="external"
            defaultChecked
            hint="Every project can have routers and floating IPs on it."
          />
        )}
        <CheckField label="Shared" name="shared" hint="Every project can put servers directly on it." />
      </div>
      {!unmanaged && <SubnetFields provider />}
    </FormDialog>
  );
}

export function AddSubnetDialog({ net }: { net: Network }) {
  const provider = !!net["provider:physical_network"];
  const submit = async (v: FormValues) =>
    api.post(subnetsUrl, { subnet: { ...subnetFrom(v, !provider), network_id: net.id } });
  return (
    <FormDialog title="Add subnet" submitLabel="Add" onSubmit={submit}>
      <TextField label="Name" name="name" />
      <SubnetFields provider={provider} />
    </FormDialog>
  );
}

export function EditSubnetDialog({ subnet }: { subnet: Subnet }) {
  const submit = async (v: FormValues) => {
    const changes = v.edits(
      { name: v.text("name"), dns_nameservers: dnsServers(v), enable_dhcp: v.checked("dhcp") },
      { dns_nameservers: ["dns"], enable_dhcp: ["dhcp"] },
    );
    if (changes) await api.put(`${subnetsUrl}/${subnet.id}`, { subnet: changes });
  };
  return (
    <FormDialog title={`Edit subnet ${subnet.cidr}`} submitLabel="Save" onSubmit={submit}>
      <TextField label="Name" name="name" defaultValue={subnet.name ?? ""} />
      <DnsField servers={subnet.dns_nameservers} />
      <CheckField label="Configure servers by DHCP" name="dhcp" defaultChecked={subnet.enable_dhcp} />
    </FormDialog>
  );
}
