// Rewrites the API's messages, which have OpenStack's wording, for people.

import { inUiTerms } from "./advice";
import { bytes, count, MiB, nameOf } from "../format";
import { anyId, type Found } from "./names";
import { networkErrors } from "./networkErrors";

const amounts: Record<string, ((n: number) => string) | undefined> = {
  cores: (n) => count(n, "vCPU"),
  instances: (n) => count(n, "server"),
  ram: (n) => `${bytes(n * MiB)} of memory`,
};

const neutronNames: Record<string, string | undefined> = {
  floatingip: "floating IPs",
  rbac_policy: "RBAC policies",
};

const list = new Intl.ListFormat("en");

/** Nova lists each figure of all exceeded quotas together: "Requested 48, 12, but already used 13, 10 of …". */
function computeQuotas(...figures: string[]): string {
  const [names = [], asked = [], used = [], limits = []] = figures.map((text) => text.split(", "));
  const phrases = (figure: (i: number) => number) =>
    list.format(names.map((name, i) => amounts[name]?.(figure(i)) ?? `${figure(i)} ${name}`));
  const left = (i: number) => Math.max(0, Number(limits[i]) - Number(used[i]));
  return `This needs ${phrases((i) => Number(asked[i]))}, but the project's quota has ${phrases(left)} left.`;
}

const usedUp = (things: string) => `The project has used up its quota of ${things}.`;

const quotaErrors: [RegExp, (...groups: string[]) => string][] = [
  [
    /Quota exceeded for ([a-z, ]+): Requested ([\d, ]+), but already used ([\d, ]+) of ([\d, ]+) \1\.?/,
    computeQuotas,
  ],
  [
    /Quota exceeded for devices_([\w-]+): Requested (\d+), but already used (\d+) of (\d+) devices_\1\.?/,
    (alias, asked, used, limit) =>
      `This needs ${count(Number(asked), "device")} with the alias ${alias}, but the project's quota has ${Math.max(0, Number(limit) - Number(used))} left.`,
  ],
  [
    /Quota exceeded for resources: \['(\w+)'\]\.?/,
    (name = "") => usedUp(neutronNames[name] ?? `${name.replaceAll("_", " ")}s`),
  ],
  [/Quota exceeded, too many (key pairs|server groups)\.?/, usedUp],
  [/Maximum number of (ports) exceeded\.?/, usedUp],
  [
    /\w+LimitExceeded: Maximum number of (\w+) allowed \((\d+)\) exceeded(?: for quota '[^']*')?\.?/,
    (things, limit) => usedUp(`${limit} ${things}`),
  ],
  [
    /\w+ExceedsAvailableQuota: .*? Requested (\d+)G, quota is (\d+)G and (\d+)G has been consumed\.?/,
    (asked, limit, used) =>
      `This needs ${asked} GiB, but the project's quota has ${Math.max(0, Number(limit) - Number(used))} GiB left.`,
  ],
];

const otherErrors: [RegExp, string][] = [
  ...networkErrors,
  [
    /Unable to complete operation on network (\S+)\. There are .* id for these ports is: /,
    "The network $1 still has these ports: ",
  ],
  [/Hosts already in availability zone\(s\): \['([^']*)'\]\.?/, "It is already in the zone “$1”."],
  [
    /A total_\* limit cannot be combined with read_\* or write_\* limits/,
    "Limit either the total, or reads and writes.",
  ],
  [/No valid host was found\.(?: There are not enough hosts available\.)?/, "No host can take the server."],
  [
    /Volume Type \S+ deletion is not allowed with volumes present with the type\./,
    "Volumes still have this type.",
  ],
  [/No more IP addresses available on network (\S+?)\.?$/, "The network $1 has no free address."],
  [
    /Cannot '[^']*' instance (\S+) while it is in vm_state \w+\.?/,
    "The server $1 cannot do this in its present state.",
  ],
  [/Cannot '[^']*' instance (\S+) while it is in task_state \w+/, "The server $1 is busy"],
  [
    /^Invalid input for field\/attribute (name|description|email|password|tags)\. (?:Value: .*?\. )?/,
    "Check the $1: ",
  ],
];

/** The events of backups and their targets give sizes in bytes. */
const backupSizes = /: read \d+ bytes and uploaded \d+\.$|^Freed \d+ bytes;.*/;

const withUnits = (text: string) => text.replace(/(\d+)(?: bytes)?/g, (_, n: string) => bytes(Number(n)));

/** Returns a message with names in place of IDs, and whether it is about a quota. */
export function plainWords(message: string, mentioned: Found[]): { text: string; overQuota: boolean } {
  const quota = quotaErrors.find(([pattern]) => pattern.test(message));
  let text = inUiTerms(message);
  if (quota) text = text.replace(quota[0], (_, ...groups: string[]) => quota[1](...groups.slice(0, -2)));
  for (const [pattern, plain] of otherErrors) text = text.replace(pattern, plain);
  // Nova calls a server an instance. Names go in last, so that they are not rewritten themselves.
  text = text
    .replace(backupSizes, withUnits)
    .replace(/(?<=")auto_allocated_\w+(?=")/g, (name) => nameOf({ id: name, name }))
    .replace(/\b\d{4,} bytes\b/g, withUnits)
    .replace(/\b([Ii])nstance(?= [\da-f]{8}-)/g, (_, first) => (first === "I" ? "Server" : "server"))
    .replace(anyId, (id) => {
      const object = mentioned.find((found) => found.id === id);
      return object?.name ? `“${nameOf(object)}”` : id;
    });
  return { text, overQuota: !!quota };
}
