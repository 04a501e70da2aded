// The servers as /cluster/v1/instances lists them. The filters and the order live in the page's address.

import { api, cluster, withQuery } from "../../api/client";
import type { Schemas } from "../../api/schemas";

export type Listed = Schemas["ListedInstance"];
export type ListFilters = Partial<
  Record<"q" | "status" | "tag" | "cd" | "host" | "protected" | "elsewhere" | "all_projects", string | null>
>;

export const listUrl = `${cluster}/instances`;

/** The status of a server in the recycle bin. */
export const deletedStatus = "SOFT_DELETED";

/** The largest page of the API. */
const mostPerPage = 1000;

/** Converts the URL's filters to the API's. */
export function filtersOf(params: URLSearchParams, isAdmin: boolean): ListFilters {
  return {
    q: params.get("name")?.trim(),
    status: params.get("status"),
    tag: params.get("tag")?.trim(),
    protected: params.get("protected"),
    host: isAdmin ? params.get("host") : undefined,
    all_projects: isAdmin && params.has("all_projects") ? "true" : undefined,
  };
}

/** Reads every server that passes the filters. */
export async function loadAll(filters: ListFilters): Promise<Listed[]> {
  const servers: Listed[] = [];
  for (;;) {
    const path = withQuery(listUrl, { ...filters, limit: mostPerPage, offset: servers.length });
    const { instances } = await api.get<Schemas["Instances"]>(path);
    servers.push(...instances);
    if (instances.length < mostPerPage) return servers;
  }
}
