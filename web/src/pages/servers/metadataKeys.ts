// The metadata keys that Kilonova acts on. The API stores any key, so it does not catch a misspelled one.

import { printable } from "../../format";
import { haKey, hotAddKey, replicasKey } from "./server";

export const powerKeys = {
  order: "kilonova:start_order",
  delay: "kilonova:start_delay",
  timeout: "kilonova:shutdown_timeout",
  onTimeout: "kilonova:on_shutdown_timeout",
};

const known = [haKey, "kilonova:ha_priority", hotAddKey, replicasKey, ...Object.values(powerKeys)];

/** Returns a message if a key looks like one of Kilonova's own, but has no effect. */
export function misspelling(key: string): string | undefined {
  if (!/^\s*kilonova[:_.-]/i.test(key) || known.includes(key)) return undefined;
  const word = key.trim().toLowerCase().slice("kilonova:".length);
  const meant = word && known.find((candidate) => candidate.includes(`:${word}`));
  const advice = meant ? `Did you mean ${meant}?` : `The known keys are ${known.join(", ")}.`;
  return `The metadata key ${printable(key)} has no effect. ${advice}`;
}
