// Storage pools, and the pieces that show or choose one.

import type { ComponentProps } from "react";
import { cluster } from "../../api/client";
import { poll, useList } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { useSession } from "../../auth/session";
import { Badge, Loaded, Meter, SelectField, type Option, type Tone } from "../../components";
import { bytes, GiB } from "../../format";

export type Pool = Schemas["StoragePool"];
type Space = Pool["space"];

export const storagePoolsUrl = `${cluster}/storage-pools`;
export const poolRoute = (name: string) => `${storagePoolsUrl}/${encodeURIComponent(name)}`;
export const poolPath = (name: string) => `/storage/pools/${encodeURIComponent(name)}`;
export const usePools = () => useList<Pool>(storagePoolsUrl, "storage_pools");

const kinds: Record<string, string | undefined> = {
  dir: "Local disks",
  "shared-dir": "Shared directory",
  ceph: "Ceph",
  san: "SAN",
};
export const kindOf = (pool: Pool) => kinds[pool.kind] ?? pool.kind;

const tones: Record<string, Tone> = { ready: "good", degraded: "warn", unavailable: "bad", draining: "busy" };

export function PoolBadge({ pool }: { pool: Pool }) {
  return <Badge tone={tones[pool.status]}>{pool.status}</Badge>;
}

function SpaceMeter({ space }: { space: Space }) {
  if (!space?.capacity_bytes) return <span className="muted">Not measured</span>;
  return (
    <Meter label="" used={space.used_bytes} limit={space.used_bytes + space.free_bytes} format={bytes} />
  );
}

/** The columns that say how full a pool is, as a whole or on one host. */
export const spaceColumns = [
  {
    title: "Used",
    sort: ({ space }: { space: Space }) => (space ? space.used_bytes / (space.capacity_bytes || 1) : 0),
    cell: ({ space }: { space: Space }) => <SpaceMeter space={space} />,
  },
  {
    title: "Allocated",
    numeric: true,
    cell: ({ space }: { space: Space }) => space && bytes(space.allocated_gib * GiB),
  },
];

const takesDisks = ({ status }: Pool) => status !== "unavailable" && status !== "draining";

/** Says why no disk can be moved, if that is so. */
export function useWhyNoMove(): string | false {
  const { data } = useList<Pool>(useSession().canWrite && storagePoolsUrl, "storage_pools", {
    every: poll.slow,
  });
  return data?.length === 1 && "The cluster has only one storage pool.";
}

export function poolOptions(pools: Pool[]): Option[] {
  return pools.map((pool) => {
    const label = `${pool.name} (${kindOf(pool)}${pool.status === "ready" ? "" : `, ${pool.status}`})`;
    return { value: pool.name, label, disabled: !takesDisks(pool) };
  });
}

interface PoolFieldProps extends ComponentProps<"select"> {
  /** The label of the empty choice. An optional field is hidden while there is only one pool. */
  optional?: string;
  except?: string;
}

export function PoolField({ optional, except, ...props }: PoolFieldProps) {
  return (
    <Loaded query={usePools()}>
      {(pools) =>
        (!optional || pools.length > 1 || !!props.value) && (
          <SelectField
            label="Pool"
            name="pool"
            required={!optional}
            hint={pools.length < 2 && "There is no other pool. An administrator can add one under Storage."}
            options={[
              { value: "", label: optional ?? "Choose…" },
              ...poolOptions(pools.filter(({ name }) => name !== except)),
            ]}
            {...props}
          />
        )
      }
    </Loaded>
  );
}
