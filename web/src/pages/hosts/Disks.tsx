// A host's physical disks, and the pools that it has.

import { Link } from "react-router";
import { api } from "../../api/client";
import { poll, useList } from "../../api/query";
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
  type Tone,
} from "../../components";
import { bytes, printable } from "../../format";
import { poolPath, spaceColumns, storagePoolsUrl, usePools } from "../pools/pool";
import { nodeRoute, type Host } from "./nodes";

type Disk = Schemas["HostDisk"];

const healthTones: Record<string, Tone> = { ok: "good", warning: "warn", failing: "bad" };
const uses: Record<string, string | undefined> = {
  system: "System",
  pool: "Pool",
  holder: "In use",
  partitions: "Has partitions",
  signature: "Has data",
  empty: "Empty",
};

const describe = (disk: Disk) =>
  printable(
    `${disk.device} (${[bytes(disk.size_bytes), disk.model, disk.serial].filter(Boolean).join(", ")})`,
  );

function FormatDialog({ host, disk, others }: { host: Host; disk: Disk; others: Disk[] }) {
  return (
    <FormDialog
      title="Use for a pool"
      submitLabel="Format"
      danger
      success="The disk is formatted, and its pool is ready."
      onSubmit={(v) =>
        api.post(storagePoolsUrl, {
          storage_pool: {
            name: v.text("pool"),
            nodes: [host.id],
            devices: [disk.device, v.text("mirror")].filter(Boolean),
          },
        })
      }
    >
      <p>
        This formats <strong>{describe(disk)}</strong> on {host.name} with XFS, and mounts it.
      </p>
      <TextField
        label="Pool name"
        name="pool"
        required
        hint="Use the same name on each host, so that servers can migrate and have replicas."
      />
      <SelectField
        label="Mirror with"
        name="mirror"
        options={[
          { value: "", label: "No mirror" },
          ...others.map((d) => ({ value: d.device, label: describe(d) })),
        ]}
      />
    </FormDialog>
  );
}

function DiskTable({ host, disks }: { host: Host; disks: Disk[] }) {
  const format = (disk: Disk) => {
    const others = disks.filter((d) => d.use === "empty" && d.device !== disk.device);
    openDialog(<FormatDialog host={host} disk={disk} others={others} />);
  };
  return (
    <Table
      label="Disks"
      rows={disks.map((disk) => ({ ...disk, id: disk.device, name: disk.device }))}
      empty="The host lists no disks."
      actions={(disk) => [
        {
          label: "Use for a pool",
          disabled: disk.use !== "empty" && "The disk is not empty.",
          run: () => format(disk),
        },
      ]}
      columns={[
        { title: "Device", cell: (disk) => <code>{printable(disk.device)}</code> },
        { title: "Model", optional: true, cell: (disk) => printable(disk.model) },
        { title: "Serial number", optional: true, cell: (disk) => printable(disk.serial) },
        { title: "Size", numeric: true, cell: (disk) => bytes(disk.size_bytes) },
        {
          title: "Use",
          cell: (disk) => (
            <>
              {uses[disk.use] ?? disk.use} {disk.use === "pool" && disk.pools.join(", ")}
              <div className="muted">{printable(disk.use_detail)}</div>
            </>
          ),
        },
        {
          title: "Health",
          cell: (disk) => (
            <>
              <Badge tone={healthTones[disk.health]}>{disk.health}</Badge>
              <div className="muted">{printable(disk.health_detail)}</div>
            </>
          ),
        },
      ]}
    />
  );
}

export function Disks({ host }: { host: Host }) {
  return (
    <>
      <Section title="Disks">
        <Loaded query={useList<Disk>(`${nodeRoute(host.id)}/disks`, "disks", { every: poll.slow })}>
          {(disks) => <DiskTable host={host} disks={disks} />}
        </Loaded>
      </Section>
      <Section title="Pools on this host">
        <Loaded query={usePools()}>
          {(pools) => (
            <Table
              label="Pools on this host"
              rows={pools.flatMap(({ name, nodes }) =>
                nodes.filter(({ id }) => id === host.id).map((node) => ({ ...node, id: name, name })),
              )}
              empty="The host has no pools."
              columns={[
                { title: "Pool", cell: ({ name }) => <Link to={poolPath(name)}>{name}</Link> },
                {
                  title: "Status",
                  cell: (pool) => (pool.usable ? "Usable" : printable(pool.problem) || "Unusable"),
                },
                ...spaceColumns,
              ]}
            />
          )}
        </Loaded>
      </Section>
    </>
  );
}
