// Where each project with a second site runs, and the requests that change it.

import { api, cluster } from "../../api/client";
import { poll, useList } from "../../api/query";
import type { Schemas } from "../../api/schemas";

export type Site = Schemas["ProjectSite"];

export function useSites(every: number = poll.normal) {
  return useList<Site>(`${cluster}/project-sites`, "project_sites", { every });
}

/** Begins a handover, which the cluster carries through, or reclaims a project. */
export async function send(action: "hand-over" | "reclaim", project: string, request: Schemas["HandOver"]) {
  const path = `${cluster}/projects/${encodeURIComponent(project)}/${action}`;
  return (await api.post<{ hand_over: Schemas["HandedOver"] }>(path, { hand_over: request })).hand_over;
}
