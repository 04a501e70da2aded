// The capacity of the cluster, a host, a project or a pool, and its trend in words.

import { queryOptions } from "@tanstack/react-query";
import { api, cluster, withQuery } from "../../api/client";
import { poll } from "../../api/query";
import type { Reply, Schemas } from "../../api/schemas";
import { units } from "../usage/UsageGraphs";

export type Resource = Schemas["CapacityResource"];

/** Without a key, it is the cluster. */
export type Subject = Partial<Record<"node" | "project" | "pool", string>>;

export const capacityPath = (subject: Subject) => withQuery("/capacity", subject);

export function capacityQuery(subject: Subject, range = "month") {
  const path = withQuery(`${cluster}/capacity`, { ...subject, range });
  return queryOptions({
    queryKey: ["get", path],
    queryFn: ({ signal }) => api.get<Reply<"getCapacity">>(path, { signal }),
    refetchInterval: poll.slow,
  });
}

const titles: Record<string, string | undefined> = {
  cpu: "CPU load",
  memory: "Memory used",
  disk: "Disk used",
  servers: "Servers",
  promised_vcpus: "vCPUs promised",
  promised_memory: "Memory promised",
  promised_disk: "Disk promised",
  volumes: "Volumes",
  volume_space: "Volume space",
  volume_snapshots: "Volume snapshots",
  floating_ips: "Floating IPs",
};

export const titleOf = ({ name }: Resource) => titles[name] ?? name;

export function describeTrend({ trend, unit }: Resource): string {
  const growth = `Grows by ${units[unit].format(30 * (trend.per_day ?? 0))} a month.`;
  const date = new Date(trend.full_on ?? 0).toLocaleDateString("en", {
    dateStyle: "medium",
    timeZone: "UTC",
  });
  return {
    full: "Full now.",
    too_little_history: `Too little history for a trend: ${trend.days} of 7 days.`,
    no_growth: "No steady growth in the last 30 days.",
    growing: growth,
    distant: `${growth} Not full within two years.`,
    filling: `${growth} Full around ${date}.`,
  }[trend.state];
}
