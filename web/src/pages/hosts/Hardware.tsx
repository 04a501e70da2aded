// A host's NUMA cells, and the devices that it can give to servers.

import { useState } from "react";
import { api, cluster } from "../../api/client";
import { useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import {
  Badge,
  FormDialog,
  Loaded,
  openDialog,
  Section,
  SelectField,
  Table,
  TextField,
  type Actions,
  type FormValues,
  type Tone,
} from "../../components";
import { confirmAction, Lines } from "../../components/objects";
import { bytes, count, MiB, printable } from "../../format";
import { nodeRoute, type Host } from "./nodes";
import { ServerLink } from "./parts";

type Device = Schemas["HostDevice"];
type Cell = Schemas["Cell"];

const tones: Record<string, Tone | undefined> = { offered: "good", "in use": "good" };

const list = new Intl.ListFormat("en");

const isOffered = (device: Device) => !!(device.alias || device.physical_network);

export function Hardware({ host }: { host: Host }) {
  const query = useGet<{ hardware: Schemas["HostHardware"] }>(`${nodeRoute(host.id)}/hardware`);
  return (
    <Loaded query={query}>
      {({ hardware }) => (
        <>
          <Section
            title="NUMA cells"
            description="The CPUs and memory that servers can use. The memory does not include huge pages."
          >
            <CellTable cells={hardware.cells} />
          </Section>
          <Section title="Devices" description="Servers get only the devices that you offer.">
            <DeviceTable host={host} devices={hardware.devices} />
          </Section>
        </>
      )}
    </Loaded>
  );
}

/** Counts the CPUs in a list such as "0-3,8". */
function countCpus(cpus: string): number {
  const ranges = cpus ? cpus.split(",").map((range) => range.split("-").map(Number)) : [];
  return ranges.reduce((sum, [first = 0, last = first]) => sum + last - first + 1, 0);
}

function CellTable({ cells }: { cells: Cell[] }) {
  return (
    <Table
      label="NUMA cells"
      rows={cells.map((cell) => ({ ...cell, id: String(cell.id) }))}
      empty="The host has not reported any NUMA cells."
      columns={[
        { title: "Cell", cell: (c) => c.id },
        { title: "Memory", optional: true, cell: (c) => bytes(c.memory_mib * MiB) },
        {
          title: "Shared CPUs",
          optional: true,
          cell: (c) => <Lines items={[c.shared_cpus].filter(Boolean)} />,
        },
        {
          title: "Dedicated CPUs",
          cell: ({ dedicated_cpus: all, free_cpus: free }) => (
            <Lines items={all ? [`${all} (${countCpus(free)} of ${countCpus(all)} free)`] : []} />
          ),
        },
        {
          title: "Huge pages",
          cell: (c) => (
            <Lines
              items={c.huge_pages.map((p) => `${bytes(p.size_kib * 1024)} (${p.free} of ${p.total} free)`)}
            />
          ),
        },
      ]}
    />
  );
}

function offeredAs({ alias, mediated_type, physical_network }: Device): string {
  if (physical_network) return printable(`Ports on ${physical_network}`);
  return printable(mediated_type ? `${alias} (${mediated_type})` : alias);
}

const typeName = ({ name, profile }: Device["mediated_types"][number]) =>
  profile ? `${name} (${profile})` : name;

function DeviceName({ device }: { device: Device }) {
  const notes = [
    device.problem && `It cannot be used${device.status === "available" ? " whole" : ""}: ${device.problem}.`,
    device.kept_for && `It may hold the data of project ${device.kept_for}, and goes to no other.`,
    device.parent && `It is a virtual function of ${device.parent}.`,
    device.companions.length > 0 && `It goes to a server together with ${list.format(device.companions)}.`,
    ...device.mediated_types.map(
      (t) => `It can provide ${count(t.count, "mediated device")} of the type ${typeName(t)}.`,
    ),
  ];
  return (
    <>
      {printable(device.name)}
      {notes.map(
        (note) =>
          note && (
            <div key={note} className="muted device-note">
              {printable(note)}
            </div>
          ),
      )}
    </>
  );
}

function DeviceTable({ host, devices }: { host: Host; devices: Device[] }) {
  return (
    <Table
      label="Devices"
      // Equal devices have the same ID and name, so the rows and their menus go by the address.
      rows={devices.map((device) => ({ id: device.address, name: device.address, device }))}
      empty="The host has not reported any devices."
      actions={({ device }) => [...deviceActions(host, device, devices), ...releaseActions(host, device)]}
      columns={[
        {
          title: "Address",
          cell: ({ device }) => <code className="device-code">{printable(device.address)}</code>,
        },
        { title: "Device", cell: ({ device }) => <DeviceName device={device} /> },
        {
          title: "ID",
          optional: true,
          cell: ({ device }) => <code className="device-code">{printable(device.id)}</code>,
        },
        { title: "Cell", optional: true, numeric: true, cell: ({ device }) => device.cell },
        { title: "IOMMU group", optional: true, numeric: true, cell: ({ device }) => device.iommu_group },
        {
          title: "State",
          cell: ({ device }) => (
            <Badge tone={device.problem && isOffered(device) ? "bad" : tones[device.status]}>
              {device.status}
            </Badge>
          ),
        },
        { title: "Offered as", cell: ({ device }) => offeredAs(device) },
        {
          title: "Servers",
          cell: ({ device }) => (
            <Lines
              items={device.servers.map((id) => (
                <ServerLink key={id} id={id} />
              ))}
            />
          ),
        },
      ]}
    />
  );
}

/** Returns the ways to offer a device. One that cannot be passed through may still be split. */
function usesOf(device: Device, devices: Device[]) {
  const functions = devices.some(({ parent }) => parent === device.address);
  return [
    !device.problem && { value: "whole", label: "The whole device" },
    device.mediated_types.length > 0 && {
      value: "mediated",
      label: "Mediated devices, such as virtual GPUs",
    },
    (functions || (!!device.parent && !device.problem)) && { value: "ports", label: "SR-IOV ports" },
  ].filter((use) => !!use);
}

function releaseActions(host: Host, device: Device): Actions {
  if (!device.kept_for) return [];
  const release = confirmAction(
    "Release",
    `Release ${printable(device.address)}`,
    "Any project can then get this device, and read what is on it. Erase it first.",
    () => api.post(`${cluster}/devices/release`, { devices: { node: host.id, addresses: [device.address] } }),
  );
  return [{ ...release, disabled: device.servers.length > 0 && "A server has it." }];
}

function deviceActions(host: Host, device: Device, devices: Device[]): Actions {
  if (!isOffered(device)) {
    const uses = usesOf(device, devices);
    const dialog = <OfferDialog host={host} device={device} uses={uses} />;
    const disabled = uses.length === 0 && `It cannot be used: ${printable(device.problem)}.`;
    return [{ label: "Offer", disabled, run: () => openDialog(dialog) }];
  }
  const withdraw = confirmAction(
    "Withdraw",
    `Withdraw ${printable(device.address)}`,
    "Servers can no longer get this device. You can offer it again later.",
    () =>
      api.post(`${cluster}/devices/withdraw`, { devices: { node: host.id, addresses: [device.address] } }),
  );
  const parent = devices.find(({ address }) => address === device.parent);
  if (!device.alias && parent?.physical_network === device.physical_network)
    return [{ ...withdraw, disabled: `It is offered through ${parent.address}. Withdraw that device.` }];
  return [withdraw];
}

function OfferDialog({
  host,
  device,
  uses,
}: {
  host: Host;
  device: Device;
  uses: ReturnType<typeof usesOf>;
}) {
  const [use, setUse] = useState(uses[0]?.value);
  const submit = (values: FormValues) =>
    api.post(`${cluster}/devices/offer`, {
      devices: {
        node: host.id,
        addresses: [device.address],
        alias: values.optional("alias"),
        mediated_type: values.optional("mediated_type"),
        max_per_gpu: Number(values.raw("max_per_gpu")) || undefined,
        physical_network: values.optional("physical_network"),
      } satisfies Schemas["DeviceSelection"],
    });
  const name = printable(device.name || device.id);
  return (
    <FormDialog
      title={`Offer ${printable(device.address)}`}
      submitLabel="Offer"
      success={`Offered ${name}.`}
      onSubmit={submit}
    >
      <p>
        Servers on {printable(host.name)} will be able to use <strong>{name}</strong>.{" "}
        {use === "whole" &&
          device.companions.length > 0 &&
          `The server that gets it also gets ${list.format(device.companions)}.`}
      </p>
      {uses.length > 1 && (
        <SelectField label="Offer as" options={uses} value={use} onChange={(e) => setUse(e.target.value)} />
      )}
      {use === "mediated" && (
        <SelectField
          label="Type"
          name="mediated_type"
          options={device.mediated_types.map((t) => ({
            value: t.name,
            label: `${printable(typeName(t))}: ${count(t.count, "device")}`,
          }))}
        />
      )}
      {use === "mediated" && (
        <TextField
          label="Limit for each GPU"
          name="max_per_gpu"
          type="number"
          min={1}
          hint="The virtual functions of a GPU share its memory. Leave this empty to use as many as the GPU holds."
        />
      )}
      {use === "ports" ? (
        <TextField
          label="Physical network"
          name="physical_network"
          required
          hint="The physical network that the NIC is connected to. Its ports with the vNIC type direct each get a virtual function."
        />
      ) : (
        <TextField
          key={use}
          label="Alias"
          name="alias"
          required
          defaultValue={use === "mediated" ? "VGPU" : ""}
          hint={
            <>
              A flavor asks for devices with the extra spec <code>pci_passthrough:alias=ALIAS:COUNT</code>, or
              for the alias VGPU with <code>resources:VGPU=COUNT</code>.
            </>
          }
        />
      )}
    </FormDialog>
  );
}
