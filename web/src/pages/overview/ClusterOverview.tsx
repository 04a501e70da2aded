// The overview for administrators.

import { useQuery } from "@tanstack/react-query";
import { ShieldAlert, ShieldCheck, ShieldQuestion, ShieldX } from "lucide-react";
import type { ReactNode } from "react";
import { Link } from "react-router";
import { useOutage } from "../../api/outage";
import { cluster } from "../../api/client";
import { poll, useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { Loaded, Section } from "../../components";
import { count } from "../../format";
import { capacityQuery } from "../capacity/trend";
import { countServers, isSuspected, manyHosts, useHosts, useHostUsage, type Host } from "../hosts/nodes";
import { QuorumHosts } from "../hosts/QuorumHosts";
import { useStatus } from "../protection/status";
import { units, UsageGraph } from "../usage/UsageGraphs";
import { Capacity } from "./Capacity";
import { HostMap, LastKnownHosts } from "./HostMap";
import { FirstSteps, NoQuorum } from "./notices";
import { findings, Problems } from "./Problems";

export function ClusterOverview() {
  const query = useHosts();
  const quorum = useOutage()?.quorum;
  return (
    <>
      <NoQuorum error={query.error} />
      {quorum ? (
        <Section title="Hosts">
          <QuorumHosts quorum={quorum} />
        </Section>
      ) : (
        <Loaded query={query}>
          {(hosts) => (query.isError ? <LastKnownHosts hosts={hosts} /> : <Cluster hosts={hosts} />)}
        </Loaded>
      )}
    </>
  );
}

function Cluster({ hosts }: { hosts: Host[] }) {
  const summary = useGet<Schemas["Overview"]>(cluster).data;
  const usage = useHostUsage(hosts.length);
  const query = useStatus(0, hosts.length > manyHosts ? poll.slow : poll.normal);
  const status = query.data?.status;
  const servers = summary && summary.instances - summary.in_recycle_bin;
  // A cluster without servers has nothing to protect yet, and its guide says what to set up.
  const isNew = servers === 0 && !status?.volume_total;
  const [problems, gaps] = [findings(status, "problem"), isNew ? [] : findings(status, "gap")];
  const known = !!summary && query.isSuccess && !hosts.some(isSuspected);
  return (
    <>
      {servers === 0 && <FirstSteps subject="cluster" />}
      <div className="overview-top">
        <Health problems={problems.length} gaps={gaps.length} known={known} isNew={isNew}>
          <p>
            {hosts.filter((host) => host.state === "up" && !host.lost).length} of{" "}
            {count(hosts.length, "host")} up
          </p>
          {summary && (
            <p>
              {countServers({ instances: servers ?? 0, inRecycleBin: summary.in_recycle_bin })}
              {status && `, ${(status.host_outcomes?.failover ?? 0).toLocaleString("en")} ready to fail over`}
            </p>
          )}
        </Health>
        <Load />
      </div>
      <Problems problems={problems} />
      <HostMap hosts={hosts} usage={usage.data} zones={query.isSuccess ? status?.zones : undefined} />
      <Problems problems={gaps} title="Risks" />
      <Capacity />
    </>
  );
}

interface HealthProps {
  problems: number;
  gaps: number;
  /** Whether the findings are current. Without that, having none proves nothing. */
  known: boolean;
  /** Whether risks are left out, because the cluster has no data yet. */
  isNew: boolean;
  children: ReactNode;
}

function Health({ problems, gaps, known, isNew, children }: HealthProps) {
  const [tone, Icon, text] =
    problems > 0
      ? ["bad", ShieldX, count(problems, "problem")]
      : gaps > 0
        ? ["warn", ShieldAlert, count(gaps, "risk")]
        : known && !isNew
          ? ["good", ShieldCheck, "No problems"]
          : ["neutral", ShieldQuestion, known ? "No data yet" : "Health unknown"];
  return (
    <div className={`panel health ${tone}`} role="group" aria-label="Health">
      <span className={`medal ${tone}`}>
        <Icon />
      </span>
      <div>
        <h2>{text}</h2>
        {children}
        <Link to="/protection">See the checklist</Link>
      </div>
    </div>
  );
}

const loadGraphs = [
  { title: "CPU load", unit: units.share, lines: [{ key: "cpu" }] },
  { title: "Memory used", unit: units.bytes, lines: [{ key: "memory" }] },
];

/** A young cluster gets a shorter axis, on which its history is more than a dot. */
function spanOf(times: number[], values: (number | null)[]): number {
  const age = (times.at(-1) ?? 0) - (times[values.findIndex((value) => value !== null)] ?? 0);
  return [3600, 3 * 3600, 12 * 3600].find((span) => age <= span) ?? 86400;
}

/** Draws what all hosts have used in the last day. */
function Load() {
  return (
    <div className="overview-load">
      <Loaded query={useQuery(capacityQuery({}, "day"))}>
        {({ capacity: { times, resources } }) =>
          loadGraphs.map((graph) => {
            const resource = resources.find(({ name }) => name === graph.lines[0]?.key);
            return (
              resource && (
                <UsageGraph
                  key={graph.title}
                  graph={graph}
                  usage={{ times, series: { [resource.name]: resource.values } }}
                  span={spanOf(times, resource.values)}
                  total={resource.unit === "bytes" ? (resource.limit ?? undefined) : undefined}
                  present={resource.used}
                />
              )
            );
          })
        }
      </Loaded>
    </div>
  );
}
