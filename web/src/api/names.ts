// The names of objects of which only the ID is known, and where each type of object has its page.

import { cluster, withQuery } from "./client";
import { poll, useList } from "./query";
import type { Schemas } from "./schemas";

export type Found = Schemas["Found"];

/** The most IDs that one request takes. */
const mostIds = 100;

/** Matches a UUID, or Keystone's form of one. A request's ID names no object. */
export const anyId = /(?<![\w-])(?:[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|[\da-f]{32})(?![\w-])/g;

/** Returns the objects that a text mentions by their IDs, as far as the user may see them. Their names are "…" at first. */
export function useMentioned(text: string): Found[] {
  const ids = [...new Set(text.match(anyId))].slice(0, mostIds);
  const path = ids.length > 0 && withQuery(`${cluster}/names`, { ids: ids.join(",") });
  const { data = [], isLoading } = useList<Found>(path, "results", { every: poll.never });
  return isLoading ? ids.map((id) => ({ id, type: "", name: "…" })) : data;
}

const areas: Record<string, string | undefined> = {
  server: "servers",
  volume: "volumes",
  image: "images",
  network: "networks",
  router: "routers",
  floating_ip: "floating-ips",
  security_group: "security-groups",
  load_balancer: "load-balancers",
};

/** Returns the path of an object's page, if it has one that the user may open. */
export function pageOf(
  { type = "", id, name }: { type?: string; id: string; name: string },
  isAdmin: boolean,
): string | undefined {
  if (!id) return undefined;
  if (areas[type]) return `/${areas[type]}/${encodeURIComponent(id)}`;
  if (!isAdmin) return undefined;
  if (type === "node") return `/hosts/${encodeURIComponent(name || id)}`;
  if (type === "storage_pool") return `/storage/pools/${encodeURIComponent(name || id)}`;
  if (type === "import") return "/servers/imports";
  if (type === "project") return `/projects/${encodeURIComponent(id)}`;
  return type === "user" ? "/users" : undefined;
}

/** Returns the UI's word for a type of the API. */
export function typeName(type = ""): string {
  return { node: "host", keypair: "SSH key", floating_ip: "floating IP" }[type] ?? type.replaceAll("_", " ");
}
