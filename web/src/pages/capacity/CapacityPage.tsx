import { useQuery } from "@tanstack/react-query";
import { useMemo, useState } from "react";
import { useSearchParams } from "react-router";
import { identity } from "../../api/client";
import { poll, useList } from "../../api/query";
import { useSession, type Named } from "../../auth/session";
import { Loaded, Page, SelectField } from "../../components";
import { byName } from "../../components/objects";
import { nameOf } from "../../format";
import { useHosts } from "../hosts/nodes";
import { usePools } from "../pools/pool";
import { RangeButtons, ranges, units, UsageGraph, type Range } from "../usage/UsageGraphs";
import { capacityQuery, describeTrend, titleOf, type Resource, type Subject } from "./trend";

const kinds = ["node", "project", "pool"] as const;

export default function CapacityPage() {
  const { isAdmin, project } = useSession();
  const [params] = useSearchParams();
  const kind = kinds.find((key) => params.get(key));
  const asked: Subject = kind ? { [kind]: params.get(kind) } : {};
  const subject = isAdmin ? asked : { project: project.id };
  const [range, setRange] = useState<Range>(ranges[3]);
  const query = useQuery(capacityQuery(subject, range.range));
  return (
    <Page
      title="Capacity"
      description={`${subject.project ? "What the project uses of its quotas" : "What is used and promised"}, and when the growth of the last 30 days would fill it.`}
    >
      <div className="capacity-choices">
        {isAdmin && <SubjectField value={kind ? `${kind}/${params.get(kind)}` : ""} />}
        <RangeButtons among={ranges.slice(1)} value={range} onChange={setRange} />
      </div>
      <Loaded query={query}>
        {({ capacity: { times, resources } }) => (
          <div className="usage-graphs">
            {resources.map((resource) => (
              <ResourceGraph key={resource.name} resource={resource} times={times} span={range.span} />
            ))}
          </div>
        )}
      </Loaded>
    </Page>
  );
}

function SubjectField({ value }: { value: string }) {
  const [, setParams] = useSearchParams();
  const hosts = useHosts().data?.filter((host) => host.role === "hypervisor") ?? [];
  const projects = useList<Named>(`${identity}/projects`, "projects", { every: poll.slow }).data ?? [];
  const pools = usePools().data ?? [];
  return (
    <SelectField
      label="Show"
      value={value}
      onChange={({ target }) => {
        const [kind, ...rest] = target.value.split("/");
        setParams(kind ? { [kind]: rest.join("/") } : {});
      }}
      options={[
        { value: "", label: "The whole cluster" },
        ...pools.map(({ name }) => ({ value: `pool/${name}`, label: `Pool ${name}` })),
        ...byName(projects).map((p) => ({ value: `project/${p.id}`, label: `Project ${nameOf(p)}` })),
        ...byName(hosts).map((host) => ({ value: `node/${host.name}`, label: `Host ${nameOf(host)}` })),
      ]}
    />
  );
}

function ResourceGraph({ resource, times, span }: { resource: Resource; times: number[]; span: number }) {
  const { name, unit, limit, used, values } = resource;
  const graph = useMemo(
    () => ({ title: titleOf(resource), unit: units[unit], lines: [{ key: name }] }),
    [resource, unit, name],
  );
  const usage = useMemo(() => ({ times, series: { [name]: values } }), [times, name, values]);
  const total = unit === "share" ? undefined : (limit ?? undefined);
  // Far below its limit, a line would look flat.
  const fitted = values.every((value) => (value ?? 0) < (total ?? 0) / 5);
  return (
    <UsageGraph graph={graph} usage={usage} span={span} total={total} fitted={fitted} present={used}>
      <p className={resource.trend.soon ? "usage-trend soon" : "usage-trend muted"}>
        {describeTrend(resource)}
      </p>
    </UsageGraph>
  );
}
