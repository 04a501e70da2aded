// The overview for administrators.

import type { ReactNode } from "react";
import { Link } from "react-router";
import { useOutage } from "../../api/outage";
import { cluster } from "../../api/client";
import { poll, useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { Loaded, Section, type Tone } from "../../components";
import { count, nameOf } from "../../format";
import { describeLoss, StrandedLink, verdictOf } from "../hosts/loss";
import {
  isSuspected,
  isVoter,
  manyHosts,
  useCheck,
  useHosts,
  useHostUsage,
  type Forecast,
  type Host,
} from "../hosts/nodes";
import { HostLink } from "../hosts/parts";
import { QuorumHosts } from "../hosts/QuorumHosts";
import { useStatus } from "../protection/status";
import { Capacity } from "./Capacity";
import { HostMap, LastKnownHosts } from "./HostMap";
import { FirstSteps, NoQuorum } from "./notices";
import { findings, Problems } from "./Problems";
import { useRisks } from "./risks";

const mostForecasts = 4;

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
  const overview = useGet<Schemas["Overview"]>(cluster);
  const summary = overview.data;
  const check = useCheck(hosts.length);
  const usage = useHostUsage(hosts.length);
  const status = useStatus(0, hosts.length > manyHosts ? poll.slow : poll.normal);
  // A cluster without servers has nothing to protect yet, and its guide says what to set up.
  const isNew = summary?.instances === 0 && !status.data?.status.volume_total;
  const shown = status.data?.status && {
    ...status.data.status,
    checks: status.data.status.checks.filter((c) => !isNew || (c.level === "problem" && c.name !== "state")),
  };
  const [problems, gaps] = [findings(shown, "problem"), findings(shown, "gap")];
  const up = new Set(hosts.filter((host) => host.state === "up").map((host) => host.name));
  const unsettled = hosts.some(isSuspected);
  const forecasts = check.data?.nodes
    .filter((f) => up.has(f.node) && !unsettled)
    .sort((a, b) => verdictOf(b).rank - verdictOf(a).rank);
  const protectedServers = hosts.reduce((n, host) => n + host.ha_protected, 0);
  const { risks, known } = useRisks(forecasts ?? []);
  const checked = known && overview.isSuccess && check.isSuccess && status.isSuccess && !unsettled;
  const [tone, health]: [Tone | undefined, string] =
    problems.length > 0
      ? ["bad", count(problems.length, "problem")]
      : gaps.length + risks.length > 0
        ? ["warn", count(gaps.length + risks.length, "risk")]
        : checked
          ? ["good", "No problems"]
          : [undefined, "Unknown"];

  return (
    <>
      {summary?.instances === 0 && <FirstSteps subject="cluster" />}
      <dl className="stats">
        <Stat label="Health" tone={tone} value={health}>
          {up.size} of {count(hosts.length, "host")} up
        </Stat>
        <Quorum hosts={hosts} />
        <Resilience worst={check.isSuccess ? forecasts?.[0] : undefined} status={status.data?.status} />
        <Stat label="Servers" value={summary?.instances.toLocaleString("en") ?? "Unknown"}>
          {protectedServers.toLocaleString("en")} protected by HA
        </Stat>
      </dl>
      <Problems problems={[...problems, ...risks, ...gaps]} />
      <HostMap hosts={hosts} usage={usage.data} />
      <div className="columns overview-pair">
        <Section title="If a host fails">
          <Loaded query={check}>
            {() => (
              <ul className="panel findings forecasts" aria-label="If a host fails">
                {unsettled && (
                  <li>
                    <p>There is no forecast until the cluster knows which hosts are down.</p>
                  </li>
                )}
                {forecasts?.slice(0, mostForecasts).map((forecast) => (
                  <li key={forecast.node}>
                    <div>
                      <HostLink name={forecast.node} />
                    </div>
                    <div>
                      <p className="loss">{describeLoss(forecast)}</p>
                      <StrandedLink forecast={forecast} />
                    </div>
                  </li>
                ))}
                {forecasts && forecasts.length > mostForecasts && (
                  <li>
                    <Link to="/hosts">These are the worst cases. See all {hosts.length} hosts.</Link>
                  </li>
                )}
              </ul>
            )}
          </Loaded>
        </Section>
        <Capacity hosts={hosts} usage={usage} />
      </div>
    </>
  );
}

function Stat({
  label,
  tone,
  value,
  children,
}: {
  label: string;
  tone?: Tone;
  value: string;
  children?: ReactNode;
}) {
  return (
    <div className="panel stat">
      <dt className="eyebrow">{label}</dt>
      <dd className={`stat-value ${tone ?? ""}`}>{value}</dd>
      {children && <dd className="muted">{children}</dd>}
    </div>
  );
}

function Quorum({ hosts }: { hosts: Host[] }) {
  const voters = hosts.filter(isVoter);
  const up = voters.filter((host) => host.state === "up").length;
  const leader = hosts.find((host) => host.raft === "leader");
  const tone = up <= voters.length / 2 ? "bad" : up < voters.length || !leader ? "warn" : "good";
  return (
    <Stat label="Quorum" tone={tone} value={`${up} of ${count(voters.length, "voter")}`}>
      {leader ? `The leader is ${nameOf(leader)}` : "There is no leader"}
    </Stat>
  );
}

function Resilience({ worst, status }: { worst?: Forecast; status?: Schemas["Status"] }) {
  if (!worst) return <Stat label="Host failure" value="Unknown" />;
  const { rank } = verdictOf(worst);
  if (rank === 1 && status?.checks.some(({ name, level }) => name === "failover" && level !== "ok")) {
    // Disposable servers would wait too, but they are no gap.
    return (
      <Stat label="Host failure" tone="warn" value="Partly tolerated">
        <Link to="/protection">Servers without HA would wait</Link>
      </Stat>
    );
  }
  const [tone, value, detail]: [Tone, string, string] = !worst.quorum
    ? ["warn", "Not tolerated", "The quorum would be lost"]
    : rank === 2
      ? ["warn", "HA at risk", "Some HA servers would stay down"]
      : ["good", "Tolerated", rank === 1 ? "Servers without HA would wait" : "No server would stay down"];
  return (
    <Stat label="Host failure" tone={tone} value={value}>
      {detail}
    </Stat>
  );
}
