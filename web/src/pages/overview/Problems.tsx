// What is wrong now.

import { useState, type ReactNode } from "react";
import { Link } from "react-router";
import { compute, withQuery } from "../../api/client";
import { useGet } from "../../api/query";
import type { Schemas } from "../../api/schemas";
import { Badge, Button, Message, Section } from "../../components";
import { count, nameOf, printable } from "../../format";
import { drainStuck, hostPath, isSuspected, warningsOf, type Check, type Host } from "../hosts/nodes";
import { HostLink, ServerLink } from "../hosts/parts";
import { poolPath } from "../pools/pool";
import type { ServerSummary } from "./squares";

export interface Problem {
  key: string;
  tone: "bad" | "warn";
  label: string;
  text: ReactNode;
}

const shownAtFirst = 6;
const mostErrors = 20;
const mostWithoutReplica = 20;

/** Reads the newest servers in error, with one more than is shown. */
export function useFailedServers(allProjects: boolean) {
  const params = { status: "ERROR", limit: mostErrors + 1, all_tenants: allProjects || undefined };
  return useGet<{ servers: ServerSummary[] }>(withQuery(`${compute}/servers/detail`, params));
}

export function problem(
  key: string,
  tone: Problem["tone"],
  label: string,
  link: ReactNode,
  text: string,
): Problem {
  return {
    key: `${label} ${key}`,
    tone,
    label,
    text: (
      <>
        {link} <Message text={printable(text)} />
      </>
    ),
  };
}

export function serverProblems(failed: ServerSummary[]): Problem[] {
  const found = failed.slice(0, mostErrors).map((server) => {
    const link = <Link to={`/servers/${server.id}`}>{nameOf(server)}</Link>;
    return problem(
      server.id,
      "bad",
      "server error",
      link,
      server.fault ? `failed: ${server.fault.message}` : "is in error.",
    );
  });
  if (failed.length > mostErrors) {
    found.push(
      problem(
        "more",
        "bad",
        "server error",
        <Link to="/servers?status=ERROR&all_projects=1">More servers</Link>,
        "are in error.",
      ),
    );
  }
  return found;
}

function problemsOf(host: Host): Problem[] {
  if (host.rebooting) return [];
  const found: Problem[] = [];
  const add = (tone: Problem["tone"], label: string, text: string) =>
    found.push(problem(host.id, tone, label, <HostLink name={host.name} />, text));
  if (host.state === "down" || host.lost) {
    const dead = host.lost && `was ${host.lost.confirmed ? "confirmed" : "declared"} dead`;
    const left = host.instances > 0 ? `, and still has ${count(host.instances, "server")}` : "";
    add("bad", host.state === "down" ? "host down" : "host dead", `${dead ?? "does not answer"}${left}.`);
  } else if (host.status === "not ready") {
    add("warn", "not ready", `cannot run servers${host.why ? `: ${host.why}` : "."}`);
  }
  if (host.awaiting_fencing) {
    add("bad", "waiting", "has servers that cannot start elsewhere until it returns or is confirmed dead.");
  }
  if (host.drain && drainStuck(host.drain) > 0) {
    add("warn", "drain stuck", `is being drained, but ${count(drainStuck(host.drain), "item")} cannot move.`);
  }
  return found;
}

/** Hosts tend to be set up alike, so each warning is listed once. */
function warningProblems(hosts: Host[]): Problem[] {
  const affected = new Map<string, Host[]>();
  for (const host of hosts) {
    for (const warning of warningsOf(host)) affected.set(warning, [...(affected.get(warning) ?? []), host]);
  }
  return [...affected].map(([warning, [first, ...others]]) => {
    const alone = others.length === 0 && first;
    const link = (
      <Link to={alone ? hostPath(alone.name) : "/hosts"}>
        {alone ? nameOf(alone) : `${others.length + 1} hosts`}
      </Link>
    );
    return problem(warning, "warn", "warning", link, `${alone ? "reports" : "report"}: ${warning}`);
  });
}

function replicaProblems(
  hosts: Host[],
  { replicas, third_copies: thirds, volumes, reserve, damaged, lost_volumes: lost }: Check,
): Problem[] {
  const named = hosts.flatMap((host) => host.without_replica ?? []).slice(0, mostWithoutReplica);
  const found = named.map((id) =>
    problem(
      id,
      "warn",
      "no replica",
      <ServerLink id={id} />,
      "should have a replica, but it is missing, stale or still being built.",
    ),
  );
  for (const [id = ""] of damaged.first.map((entry) => entry.split(":"))) {
    found.push(problem(id, "bad", "damaged disk", <ServerLink id={id} />, "has a damaged disk."));
  }
  for (const [id = ""] of lost.first.map((entry) => entry.split(":"))) {
    const link = <Link to={`/volumes/${encodeURIComponent(id)}`}>A volume</Link>;
    found.push(problem(id, "bad", "lost volume", link, "has lost data, and waits for its recovery."));
  }
  const missing = replicas.asked - replicas.current - named.length;
  if (missing > 0) {
    const link = (
      <Link to="/servers?all_projects=1">{count(missing, named.length > 0 ? "more server" : "server")}</Link>
    );
    found.push(
      problem(
        "",
        "warn",
        "no replica",
        link,
        `should have a replica, but ${missing === 1 ? "has" : "have"} no current one.`,
      ),
    );
  }
  const withoutThird = thirds ? thirds.asked - thirds.current : 0;
  if (withoutThird > 0) {
    const link = <Link to="/servers?all_projects=1">{count(withoutThird, "server")}</Link>;
    found.push(problem("", "warn", "no third copy", link, "should have a current third copy."));
  }
  for (const line of volumes.failed.first) {
    const [id = "", ...reason] = line.split(": ");
    const link = <Link to={`/volumes/${id}`}>Volume {nameOf({ id })}</Link>;
    found.push(problem(id, "warn", "no replica", link, `could not be copied: ${reason.join(": ")}`));
  }
  if (reserve.nodes > 0 && !reserve.kept) {
    const link = <Link to="/settings">The reserve</Link>;
    found.push(
      problem("", "warn", "capacity", link, `for the loss of ${count(reserve.nodes, "host")} is not free.`),
    );
  }
  return found;
}

function failoverProblems({ paused, reason, awaited, wait_ends, stranded }: Check["failover"]): Problem[] {
  const confirm = "If it is powered off, confirm that it is dead to fail its servers over.";
  const until = new Date(wait_ends ?? 0).toLocaleTimeString();
  const ofHosts = (names: string[], tone: Problem["tone"], text: string) =>
    names.map((name) => problem(name, tone, "no failover", <HostLink name={name} />, `${text} ${confirm}`));
  const pause = `is paused${reason ? ` (${reason})` : ""}, so no server is protected by HA.`;
  return [
    ...(paused ? [problem("", "warn", "no failover", <Link to="/hosts">Failover</Link>, pause)] : []),
    ...ofHosts(awaited, "warn", `is awaited after a cold start until ${until}.`),
    ...ofHosts(stranded, "bad", "may still run its unprotected HA servers."),
  ];
}

const storageLabels: Record<string, string | undefined> = {
  space: "pool filling",
  unavailable: "pool down",
  disk: "disk health",
  mirror: "degraded",
  unproved: "copy kept",
};

function storageProblem({ kind, node, subject, critical, message }: Check["storage"][number]): Problem {
  const link = <Link to={node ? `${hostPath(node)}/disks` : poolPath(subject)}>{node || "Storage"}</Link>;
  const label = storageLabels[kind] ?? kind;
  return problem(`${node} ${subject}`, critical ? "bad" : "warn", label, link, `reports: ${message}`);
}

export function hostProblems(hosts: Host[], check?: Check): Problem[] {
  return [
    ...hosts.flatMap(problemsOf),
    ...(check?.storage ?? []).map(storageProblem),
    ...(check?.failover ? failoverProblems(check.failover) : []),
    // Replicas go stale as soon as their host fails. The host is the news then.
    ...(check && !hosts.some(isSuspected) ? replicaProblems(hosts, check) : []),
    ...warningProblems(hosts),
  ];
}

/** The labels of the status's findings that the overview has from no other source. */
const protectionLabels: Record<string, string | undefined> = {
  backups: "backup failed",
  schedule: "run failed",
  tests: "test failed",
  state: "cluster state",
  mail: "no alerts",
};

/** The state of a cluster without servers needs no backup yet. */
export function protectionProblems(status?: Schemas["Status"]): Problem[] {
  const link = <Link to="/protection">Protection:</Link>;
  return (status?.checks ?? []).flatMap(({ name, level, text }) => {
    const label = name === "state" && !status?.total ? undefined : protectionLabels[name];
    return label && level === "problem" ? [problem(text, "bad", label, link, text)] : [];
  });
}

/** Lists problems, the serious ones first. Without any, it shows nothing. */
export function Problems({ problems }: { problems: Problem[] }) {
  const [all, setAll] = useState(false);
  if (problems.length === 0) return null;
  const ordered = problems.toSorted((a, b) => Number(b.tone === "bad") - Number(a.tone === "bad"));
  return (
    <Section
      title="Needs attention"
      actions={
        problems.length > shownAtFirst && (
          <Button small onClick={() => setAll(!all)}>
            {all ? "Show fewer" : `Show all ${problems.length}`}
          </Button>
        )
      }
    >
      <ul className="panel findings problems" aria-label="Problems">
        {ordered.slice(0, all ? undefined : shownAtFirst).map(({ key, tone, label, text }) => (
          <li key={key}>
            <Badge tone={tone}>{label}</Badge>
            <p>{text}</p>
          </li>
        ))}
      </ul>
    </Section>
  );
}
