// What is left of the project's quotas, and what the order takes of them.

import { compute, network, volume } from "../../../api/client";
import { useGet } from "../../../api/query";
import { useSession } from "../../../auth/session";
import { Meter, Section } from "../../../components";
import { together } from "../../../components/objects";
import { bytes, GiB, MiB } from "../../../format";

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

/** The quotas of the panel. Those that are optional appear only if the order needs them. */
const shown = [
  { name: "instances", label: "Servers" },
  { name: "cores", label: "vCPUs" },
  { name: "ram", label: "Memory", unit: MiB },
  { name: "volumes", label: "Volumes", optional: true },
  { name: "gigabytes", label: "Storage", unit: GiB, optional: true },
];

/** The needs come from the order's dry run. One that is refused has none, and its refusal says what is lacking. */
export function QuotaPanel({ quota, needs = {} }: { quota: QuotaSet; needs?: Record<string, number> }) {
  const limited = shown.filter(
    ({ name, optional }) => (quota[name]?.limit ?? -1) >= 0 && (!optional || needs[name]),
  );
  return (
    <Section title="Remaining quota" boxed>
      {limited.length === 0 && <p className="muted">The project has no limit on servers.</p>}
      {limited.map(({ name, label, unit }) => {
        const format = (n: number) => (unit ? bytes(n * unit) : n.toLocaleString("en"));
        const [limit, left, needed] = [quota[name]?.limit ?? 0, leftOf(quota, name), needs[name] ?? 0];
        return (
          <Meter
            key={name}
            label={label}
            used={limit - left + needed}
            limit={limit}
            text={`${needed ? `${format(needed)} needed, ` : ""}${format(left)} free`}
          />
        );
      })}
    </Section>
  );
}
