import { cluster, withQuery } from "../../api/client";
import { useGet } from "../../api/query";
import type { Reply, Schemas } from "../../api/schemas";
import type { Tone } from "../../components";

export type Check = Schemas["StatusCheck"];
export type ServerStatus = Schemas["ServerStatus"];

/** Reads the protection of the cluster, or of a member's project, with up to so many servers. */
export function useStatus(limit: number, every?: number | false) {
  return useGet<Reply<"getStatus">>(withQuery(`${cluster}/status`, { limit, probe: true }), { every });
}

export function toneOf(level: string): Tone {
  return level === "problem" ? "bad" : level === "gap" ? "warn" : "good";
}
