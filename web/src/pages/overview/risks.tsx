// What works now, but would not survive a failure or a month of growth.

import { useQueries } from "@tanstack/react-query";
import { Link } from "react-router";
import {
  capacityPath,
  capacityQuery,
  describeTrend,
  isFullSoon,
  titleOf,
  type Subject,
} from "../capacity/trend";
import type { Forecast } from "../hosts/nodes";
import { HostLink } from "../hosts/parts";
import { usePools } from "../pools/pool";
import { problem, type Problem } from "./Problems";

function quorumRisk(forecasts: Forecast[]): Problem[] {
  const [first, ...others] = forecasts.filter((f) => !f.quorum);
  if (!first) return [];
  const link = others.length ? (
    <Link to="/hosts">Any of {others.length + 1} hosts</Link>
  ) : (
    <HostLink name={first.node} />
  );
  return [problem("", "warn", "quorum risk", link, "would cost the cluster its quorum if it failed.")];
}

/** Returns what the forecasts of the check and of the capacity warn of, and whether all could be read. */
export function useRisks(forecasts: Forecast[]): { risks: Problem[]; known: boolean } {
  const pools = usePools();
  const subjects: Subject[] = [{}, ...(pools.data ?? []).map(({ name }) => ({ pool: name }))];
  const capacities = useQueries({ queries: subjects.map((subject) => capacityQuery(subject)) });
  const risks = quorumRisk(forecasts);
  subjects.forEach((subject, i) => {
    for (const resource of capacities[i]?.data?.capacity.resources.filter(isFullSoon) ?? []) {
      const what = `${titleOf(resource)}${subject.pool ? ` in the pool ${subject.pool}` : ""}:`;
      const link = <Link to={capacityPath(subject)}>{what}</Link>;
      risks.push(problem(what, "warn", "filling up", link, describeTrend(resource)));
    }
  });
  return { risks, known: [pools, ...capacities].every((query) => query.isSuccess) };
}
