// What works now, but would not survive a failure or a month of growth.

import { useQueries } from "@tanstack/react-query";
import { Link } from "react-router";
import { count, nameOf } from "../../format";
import { useTargets } from "../backups/backup";
import {
  capacityPath,
  capacityQuery,
  describeTrend,
  isFullSoon,
  titleOf,
  type Subject,
} from "../capacity/trend";
import { stranded } from "../hosts/loss";
import type { Forecast } from "../hosts/nodes";
import { HostLink } from "../hosts/parts";
import { usePools } from "../pools/pool";
import { useBackupCoverage } from "./BackupCoverage";
import { problem, type Problem } from "./Problems";

function failureRisks(forecasts: Forecast[]): Problem[] {
  const risk = (label: string, [first, ...others]: Forecast[], effect: string) => {
    if (!first) return [];
    const link = others.length ? (
      <Link to="/hosts">Any of {others.length + 1} hosts</Link>
    ) : (
      <HostLink name={first.node} />
    );
    return [problem("", "warn", label, link, `would ${effect} if it failed.`)];
  };
  const [fatal, tolerated] = [forecasts.filter((f) => !f.quorum), forecasts.filter((f) => f.quorum)];
  return [
    ...risk("quorum risk", fatal, "cost the cluster its quorum"),
    ...risk("failover risk", tolerated.filter(stranded), "leave HA servers down"),
  ];
}

/** Returns the risks of a cluster with so many servers, and whether all could be checked. */
export function useRisks(forecasts: Forecast[], servers: number): { risks: Problem[]; known: boolean } {
  const targets = useTargets();
  const writable = targets.data?.some((target) => !target.read_only);
  const coverage = useBackupCoverage(!!writable);
  const pools = usePools();
  const subjects: Subject[] = [{}, ...(pools.data ?? []).map(({ name }) => ({ pool: name }))];
  const capacities = useQueries({ queries: subjects.map((subject) => capacityQuery(subject)) });
  const risks = failureRisks(forecasts);
  const add = (key: string, label: string, to: string, subject: string, text: string) =>
    risks.push(problem(key, "warn", label, <Link to={to}>{subject}</Link>, text));

  if (writable === false && servers > 0) {
    add("", "no backups", "/backups/targets", "No backup target", "is set up, so no server has a backup.");
  }
  for (const target of targets.data?.filter(({ status }) => status !== "available") ?? []) {
    const state = target.status === "degraded" ? "is degraded." : "cannot be used.";
    add(target.id, "backups", "/backups/targets", `Target ${nameOf(target)}`, state);
  }
  const { missing = 0, days = 0 } = coverage.data?.backup_coverage ?? {};
  if (missing > 0) {
    const text = `${missing === 1 ? "was" : "were"} not backed up in the last ${count(days, "day")}.`;
    add("", "no backups", "/backups/schedules", count(missing, "server"), text);
  }
  subjects.forEach((subject, i) => {
    for (const resource of capacities[i]?.data?.capacity.resources.filter(isFullSoon) ?? []) {
      const what = `${titleOf(resource)}${subject.pool ? ` in the pool ${subject.pool}` : ""}:`;
      add(what, "filling up", capacityPath(subject), what, describeTrend(resource));
    }
  });
  const queries = [targets, pools, ...capacities, ...(writable ? [coverage] : [])];
  return { risks, known: queries.every((query) => query.isSuccess) };
}
