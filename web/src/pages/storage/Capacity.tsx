import { Link } from "react-router";
import { cluster } from "../../api/client";
import { poll, useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { Badge, Loaded, Meter, Section, Table } from "../../components";
import { byName, together } from "../../components/objects";
import { bytes, count, GiB, messageOf, nameOf, printable } from "../../format";
import { hostPath, useHosts, type Host } from "../hosts/nodes";
import {
  poolsUrl,
  storageLabel,
  totalGiB,
  useAllTypes,
  useAllVolumes,
  useCephPools,
  volumesIn,
  type CephPool,
} from "./model";

const size = (gib: number) => bytes(gib * GiB);
const allocated = (host: Host) => host.used?.disk_gib ?? 0;
const capacity = (host: Host) => host.limit?.disk_gib ?? 0;
const isUp = (host: Host) => host.state === "up";
const shares = (host: Host) => !!host.traits?.includes("CUSTOM_KILONOVA_SHARED_VOLUMES");

function reaches(host: Host, storage: string, pools: CephPool[]): boolean {
  if (storage === "local") return true;
  if (storage === "shared") return shares(host);
  return !!pools.find((pool) => pool.name === storage)?.nodes.some((n) => n.id === host.id && n.reaches);
}

function Reach({ hosts, all }: { hosts: number; all: number }) {
  return (
    <Badge tone={hosts === all ? "good" : hosts > 0 ? "warn" : "bad"}>
      {hosts} of {count(all, "host")}
    </Badge>
  );
}

/** Shows how full a Ceph pool or the shared directory is, or why that is not known. */
function Space({ storage }: { storage: string }) {
  const path = storage === "shared" ? `${cluster}/shared-dir` : `${poolsUrl}/${encodeURIComponent(storage)}`;
  const { data, error } = useGet<{ space: Schemas["Space"] }>(`${path}/space`, { every: poll.slow });
  if (error) return <span className="muted">{messageOf(error)}</span>;
  if (!data) return <span className="muted">Measuring…</span>;
  const { used_bytes: used, free_bytes: free } = data.space;
  return <Meter label="" used={used} limit={used + free} format={bytes} />;
}

function Allocation({ hosts }: { hosts: Host[] }) {
  const sum = (of: (host: Host) => number) => hosts.reduce((total, host) => total + of(host), 0);
  return <Meter label="" used={sum(allocated)} limit={sum(capacity)} format={size} />;
}

function HostDisks({ hosts }: { hosts: Host[] }) {
  return (
    <Section
      title="Local disks"
      description="Servers' own disks, local volumes, snapshots and replicas count with their full size."
    >
      <Table
        label="Local disks"
        rows={byName(hosts)}
        empty="The cluster has no hosts that run servers."
        columns={[
          {
            title: "Host",
            cell: (host) => (
              <>
                <Link to={hostPath(host.name)}>{nameOf(host)}</Link>{" "}
                {!isUp(host) && <Badge tone="bad">down</Badge>}
                <div className="muted">{printable(host.why ?? "")}</div>
              </>
            ),
          },
          {
            title: "Allocated",
            sort: (host) => allocated(host) / (capacity(host) || 1),
            cell: (host) => <Allocation hosts={[host]} />,
          },
          {
            title: "Free",
            numeric: true,
            cell: (host) => size(Math.max(0, capacity(host) - allocated(host))),
          },
          { title: "Shared directory", optional: true, cell: (host) => (shares(host) ? "Usable" : "None") },
        ]}
      />
    </Section>
  );
}

export function Capacity() {
  return (
    <Loaded query={together(useHosts(), useCephPools(), useAllTypes(), useAllVolumes())}>
      {([nodes, pools, types, volumes]) => {
        const hosts = nodes.filter((node) => node.role !== "witness");
        const rows = ["local", "shared", ...pools.map((pool) => pool.name)].map((id) => ({
          id,
          name: storageLabel(id),
          volumes: volumesIn(id, volumes, types),
          hosts: hosts.filter((host) => isUp(host) && reaches(host, id, pools)).length,
        }));
        const unused = (row: (typeof rows)[number]) =>
          row.id === "shared" && row.volumes.length === 0 && !hosts.some(shares);
        return (
          <>
            <Section
              title="Storage for volumes"
              description="Local disks show what is allocated. Other storage shows what is written, also by others."
            >
              <Table
                label="Storage for volumes"
                rows={rows}
                empty={null}
                columns={[
                  {
                    title: "Storage",
                    cell: (row) => (
                      <>
                        {nameOf(row)}
                        {unused(row) && (
                          <div className="muted">
                            Mount NFS 4 or CephFS on every host, and set <code>shared-dir</code>.
                          </div>
                        )}
                      </>
                    ),
                  },
                  {
                    title: "Usable on",
                    cell: (row) =>
                      unused(row) ? (
                        <Badge>not set up</Badge>
                      ) : (
                        <Reach hosts={row.hosts} all={hosts.length} />
                      ),
                  },
                  {
                    title: "Space",
                    sort: false,
                    cell: (row) =>
                      row.id === "local" ? (
                        <Allocation hosts={hosts} />
                      ) : (
                        !unused(row) && <Space storage={row.id} />
                      ),
                  },
                  { title: "Volumes", numeric: true, optional: true, cell: (row) => row.volumes.length },
                  {
                    title: "Their size",
                    numeric: true,
                    optional: true,
                    cell: (row) => size(totalGiB(row.volumes)),
                  },
                ]}
              />
            </Section>
            <HostDisks hosts={hosts} />
          </>
        );
      }}
    </Loaded>
  );
}
