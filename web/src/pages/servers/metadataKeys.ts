// The metadata keys that Kilonova acts on. The API refuses a misspelled one, but a server may still have one.

import { printable } from "../../format";
import { haKey, hotAddKey, replicasKey } from "./server";

export const powerKeys = {
  order: "kilonova:start_order",
  delay: "kilonova:start_delay",
  timeout: "kilonova:shutdown_timeout",
  onTimeout: "kilonova:on_shutdown_timeout",
};

const known = [
  haKey,
  "kilonova:disposable",
  "kilonova:ha_priority",
  "kilonova:rebalance",
  hotAddKey,
  replicasKey,
  ...Object.values(powerKeys),
];

/** Returns a message if a key looks like one of Kilonova's own, but has no effect. */
export function misspelling(key: string): string | undefined {
  if (!/^\s*kilonova[:_.-]/i.test(key) || known.includes(key)) return undefined;
  const word = key.trim().toLowerCase().slice("kilonova:".length);
  const meant = word && known.find((candidate) => candidate.includes(`:${word}`));
  const advice = meant ? `Did you mean ${meant}?` : `The known keys are ${known.join(", ")}.`;
  return `The metadata key ${printable(key)} has no effect. ${advice}`;
}

/** The query of a request that may remove one of these keys, the tag of a schedule, or a template. */
export const explicit = "?kilonova:explicit=true";
