// What is left of the project's quotas, and whether the order fits.

import { Link } from "react-router";
import { compute, network, volume, withQuery } from "../../../api/client";
import { poll, useGet, useList } from "../../../api/query";
import type { Schemas } from "../../../api/schemas";
import { useSession } from "../../../auth/session";
import { Meter, Section } from "../../../components";
import { together } from "../../../components/objects";
import { bytes, GiB, MiB, nameOf } from "../../../format";
import { backupsUrl, type Backup } from "../../backups/backup";
import { volumesUrl, type Volume } from "../../volumes/volume";
import { deletedStatus, listUrl } from "../listed";
import { serverPath, type Server } from "../server";
import { useServerSnapshots } from "../snapshots";
import type { Catalog } from "./catalog";
import { blockDevicesOf, countOf, isCopy, orderedSize, templateOf, type Order } from "./order";

/** Neutron calls the usage "used", and the other services "in_use". */
export type QuotaSet = Record<string, { limit: number; in_use?: number; used?: number } | undefined>;

export function useQuota() {
  const { id } = useSession().project;
  const query = together(
    useGet<{ quota_set: QuotaSet }>(`${compute}/os-quota-sets/${id}/detail`),
    useGet<{ quota_set: QuotaSet }>(`${volume}/os-quota-sets/${id}?usage=true`),
    useGet<{ quota: QuotaSet }>(`${network}/quotas/${id}/details`),
  );
  const data = query.data && {
    ...query.data[0].quota_set,
    ...query.data[1].quota_set,
    ...query.data[2].quota,
  };
  return { ...query, data };
}

export function leftOf(quota: QuotaSet, name: string): number {
  const { limit = -1, in_use, used } = quota[name] ?? {};
  return limit < 0 ? Infinity : Math.max(0, limit - (in_use ?? used ?? 0));
}

interface Demand {
  label: string;
  needed: number;
  left: number;
  limit: number;
  format: (n: number) => string;
}

interface Needs {
  vcpus: number;
  ram: number;
  /** Those of the new volumes, in GiB. */
  sizes: number[];
}

/** Reads the size of the server, the snapshot or the backup that the order copies. */
export function useCloneNeeds({ intent, original, snapshot, backup }: Order): Needs | undefined {
  const id = intent === "clone" && original;
  const restored = useGet<{ backup: Backup }>(
    intent === "backup" && !!backup && `${backupsUrl}/${backup}`,
  ).data;
  const saved = useServerSnapshots(id || false).data?.find((s) => s.id === snapshot) ?? restored?.backup;
  const server = useGet<{ server: Server }>(!!id && serverPath(id)).data?.server;
  const volumes = useList<Volume>(!!id && `${volumesUrl}/detail`, "volumes", { every: poll.slow }).data ?? [];
  if (saved) return { vcpus: saved.vcpus ?? 0, ram: saved.memory_mib ?? 0, sizes: saved.volumes_gib ?? [] };
  const attached = volumes.filter((v) => v.attachments.some((a) => a.server_id === id));
  return server && { ...server.flavor, sizes: attached.map((v) => v.size) };
}

/** Returns what one server needs. */
function needsOf(order: Order, catalog: Catalog): Needs {
  const template = templateOf(order, catalog);
  if (template) {
    const other = catalog.flavors.find(({ id }) => id === order.otherFlavor);
    return { vcpus: template.vcpus, ram: template.memory_mib, ...other, sizes: template.volumes_gib };
  }
  if (isCopy(order) || order.intent === "template") return { vcpus: 0, ram: 0, sizes: [] };
  return { ...orderedSize(order, catalog), sizes: blockDevicesOf(order).flatMap((v) => v.volume_size ?? []) };
}

/** Lists what the order takes of each quota that has a limit. */
export function demandsOf(order: Order, catalog: Catalog, quota: QuotaSet, clone?: Needs): Demand[] {
  const { vcpus, ram, sizes } = clone ?? needsOf(order, catalog);
  const demand = (name: string, label: string, each: number, unit?: number): Demand => ({
    label,
    needed: each * countOf(order),
    left: leftOf(quota, name),
    limit: quota[name]?.limit ?? -1,
    format: (n) => (unit ? bytes(n * unit) : n.toLocaleString("en")),
  });
  const gigabytes = sizes.reduce((sum, size) => sum + size, 0);
  return [
    demand("instances", "Servers", 1),
    demand("cores", "vCPUs", vcpus),
    demand("ram", "Memory", ram, MiB),
    ...(sizes.length > 0
      ? [demand("volumes", "Volumes", sizes.length), demand("gigabytes", "Storage", gigabytes, GiB)]
      : []),
  ].filter(({ limit }) => limit >= 0);
}

export const exceeds = ({ needed, left }: Demand) => needed > left;

export function QuotaPanel({ demands }: { demands: Demand[] }) {
  return (
    <Section title="Remaining quota" boxed>
      {demands.length === 0 && <p className="muted">The project has no limit on servers.</p>}
      {demands.map(({ label, needed, left, limit, format }) => (
        <Meter
          key={label}
          label={label}
          used={limit - left + needed}
          limit={limit}
          text={`${needed ? `${format(needed)} needed, ` : ""}${format(left)} free`}
        />
      ))}
    </Section>
  );
}

/** Names the deleted servers that still count towards the quota. The shortage stands if they cannot be read. */
function HeldByRecycleBin() {
  const { data } = useGet<Schemas["Instances"]>(withQuery(listUrl, { status: deletedStatus, limit: 3 }));
  if (!data?.total) return null;
  const more = data.total - data.instances.length;
  return (
    <p>
      Servers in the recycle bin still hold quota: {data.instances.map(nameOf).join(", ")}
      {more > 0 && ` and ${more} more`}.{" "}
      <Link to="/recycle-bin" target="_blank">
        Erase them there.
      </Link>
    </p>
  );
}

export function QuotaShortage({ demands }: { demands: Demand[] }) {
  const { isAdmin, project } = useSession();
  const short = demands.filter(exceeds);
  return (
    <>
      This exceeds the project's quota.{" "}
      {short.map(
        ({ label, needed, left, format }) => `${label}: ${format(needed)} needed, ${format(left)} free. `,
      )}
      {isAdmin ? (
        <Link to={`/projects/${project.id}`}>Raise the quota.</Link>
      ) : (
        "An administrator can raise it."
      )}
      <HeldByRecycleBin />
    </>
  );
}
