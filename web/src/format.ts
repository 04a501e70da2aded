// Turns values into text for people.

const byteUnits = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

export const MiB = 1024 ** 2;
export const GiB = 1024 ** 3;

export function bytes(n: number): string {
  let unit = 0;
  while (Math.abs(n) >= 1024 && unit < byteUnits.length - 1) {
    n /= 1024;
    unit++;
  }
  return `${Number(n.toFixed(n < 100 ? 1 : 0))} ${byteUnits[unit]}`;
}

export function percent(share: number): string {
  return `${Math.round(share * 100)} %`;
}

/** Returns "1 server" or "1,200 servers". */
export function count(n: number, singular: string, plural = `${singular}s`): string {
  return `${n.toLocaleString("en")} ${n === 1 ? singular : plural}`;
}

/** Returns a length of time in its largest one or two units, such as "42 s", "5 min" or "3 d 4 h". */
export function duration(seconds: number): string {
  const [minutes, hours, days] = [60, 3600, 86400].map((unit) => Math.floor(seconds / unit));
  if (days && hours) return `${days} d ${hours % 24} h`;
  if (hours && minutes) return `${hours} h ${minutes % 60} min`;
  return minutes ? `${minutes} min` : `${Math.floor(seconds)} s`;
}

/** Shows a duration that Go has written, such as "1m30s". */
export function goDuration(text: string): string {
  const [, hours = 0, minutes = 0, seconds = 0] = /^(?:(\d+)h)?(?:(\d+)m)?([\d.]+)s$/.exec(text) ?? [];
  const parts = [
    Number(hours) && `${hours} h`,
    Number(minutes) && `${minutes} min`,
    Number(seconds) && `${seconds} s`,
  ];
  return parts.filter(Boolean).join(" ") || text;
}

/** Reads a time from the API. Nova and Cinder leave out the zone, which is UTC. */
export function parseTime(text: string): Date {
  return new Date(/(Z|[+-]\d\d:\d\d)$/.test(text) ? text : `${text}Z`);
}

const periods: [Intl.RelativeTimeFormatUnit, number][] = [
  ["year", 365 * 86400],
  ["month", 30 * 86400],
  ["day", 86400],
  ["hour", 3600],
  ["minute", 60],
];
const relative = new Intl.RelativeTimeFormat("en");

/** Returns "5 minutes ago" or "in 2 hours". */
export function relativeTime(time: Date): string {
  const seconds = (time.getTime() - Date.now()) / 1000;
  const period = periods.find(([, length]) => Math.abs(seconds) >= length);
  return period ? relative.format(Math.trunc(seconds / period[1]), period[0]) : "just now";
}

/** The API gives these names to the private network that it creates for a project, and to its parts. */
const automaticNames = new Map([
  ["auto_allocated_network", "Private network"],
  ["auto_allocated_router", "Private router"],
  ["auto_allocated_subnet_v4", "Private IPv4 subnet"],
  ["auto_allocated_subnet_v6", "Private IPv6 subnet"],
]);

/** Returns an object's name, or the start of its ID if it has none. */
export function nameOf(object: { id: string; name?: string | null }): string {
  return object.name?.trim()
    ? (automaticNames.get(object.name) ?? printable(object.name))
    : object.id.slice(0, 8);
}

/** Replaces control characters and direction overrides, with which one name could pass for another. */
export function printable(text: string): string {
  return text.replace(/[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu, "\ufffd");
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Replaces the control characters that a terminal acts on when they are pasted, even inside quotes. */
export function pasteable(text: string): string {
  return text.replace(/(?![\n\t])\p{Cc}/gu, "\ufffd");
}

/** Quotes one word of a POSIX shell command. It replaces control characters, which no quoting disarms. */
export function shellWord(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${printable(word).replaceAll("'", `'\\''`)}'`;
}

/** Shows a latency in milliseconds. */
export function microseconds(n: number): string {
  return `${(n / 1000).toLocaleString("en", { maximumSignificantDigits: 3 })} ms`;
}
