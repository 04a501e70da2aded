import type { UseQueryResult } from "@tanstack/react-query";
import { Link } from "react-router";
import { Meter, Section } from "../../components";
import { bytes, GiB, messageOf, MiB, percent } from "../../format";
import type { Host, HostUsage, Resources } from "../hosts/nodes";

const sum = <T,>(items: T[], value: (item: T) => number) =>
  items.reduce((total, item) => total + value(item), 0);

/** Compares what servers were promised with what the hosts measure. */
export function Capacity({ hosts, usage }: { hosts: Host[]; usage: UseQueryResult<HostUsage[]> }) {
  const up = hosts.filter((host) => host.state === "up" && host.role === "hypervisor");
  const ids = new Set(up.map((host) => host.id));
  const samples = usage.isSuccess ? usage.data.filter((sample) => ids.has(sample.id)) : [];
  const cpu = sum(samples, (sample) => sample.cpu) / samples.length;
  const promised = (resource: keyof Resources, unit: number) => ({
    used: sum(up, (host) => host.used[resource]) * unit,
    limit: sum(up, (host) => host.limit[resource]) * unit,
  });
  const measured = (used: Exclude<keyof HostUsage, "id" | "name">, total: typeof used) => ({
    used: sum(samples, (sample) => sample[used]),
    limit: sum(samples, (sample) => sample[total]),
  });
  return (
    <Section title="Capacity" actions={<Link to="/capacity">History and trends</Link>}>
      <div className="panel capacity">
        <div className="stack" role="group" aria-label="Promised to servers">
          <h3 className="eyebrow">Promised to servers</h3>
          <Meter label="vCPUs" {...promised("vcpus", 1)} />
          <Meter label="Memory" {...promised("memory_mib", MiB)} format={bytes} />
          <Meter label="Disk" {...promised("disk_gib", GiB)} format={bytes} />
        </div>
        <div className="stack" role="group" aria-label="Really used">
          <h3 className="eyebrow">Really used</h3>
          {samples.length > 0 ? (
            <>
              <Meter label="CPU" used={cpu} limit={1} text={`${percent(cpu)} on average`} />
              <Meter label="Memory" {...measured("memory", "memory_total")} format={bytes} />
              <Meter label="Disk" {...measured("disk_used", "disk_total")} format={bytes} />
            </>
          ) : (
            <p className="muted">
              {usage.error ? messageOf(usage.error) : "No host has reported its usage yet."}
            </p>
          )}
        </div>
        {up.length < hosts.filter((host) => host.role === "hypervisor").length && (
          <p className="muted">Hosts that are down are not counted.</p>
        )}
      </div>
    </Section>
  );
}
