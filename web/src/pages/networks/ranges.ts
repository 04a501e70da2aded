// Ranges of ports and of IPv4 addresses.

/** Reads one port or a range of them, and returns the first and the last. */
export function portsIn(text: string): [number, number] {
  const [, from, to] = /^(\d+)(?:\s*[-–:]\s*(\d+))?$/.exec(text) ?? [];
  if (!from) throw new Error("Give one port, such as 8080, or one range, such as 8000-8099.");
  const [first, last] = [Number(from), Number(to ?? from)];
  if (first > last) throw new Error(`Give the lower port first, as in ${last}-${first}.`);
  if (first < 1 || last > 65535) throw new Error("Ports are numbers from 1 to 65535.");
  return [first, last];
}

/** Returns the first address and the one after the last, or undefined if the text is not an IPv4 range. */
function span(cidr: string): [number, number] | undefined {
  const [, address, bits] = /^(\d+\.\d+\.\d+\.\d+)\/(\d+)$/.exec(cidr.trim()) ?? [];
  if (!address) return undefined;
  const size = 2 ** (32 - Number(bits));
  const value = address.split(".").reduce((sum, octet) => sum * 256 + Number(octet), 0);
  const first = value - (value % size);
  return [first, first + size];
}

export function overlaps(one: string, other: string): boolean {
  const [a, b] = [span(one), span(other)];
  return !!a && !!b && a[0] < b[1] && b[0] < a[1];
}

/** Returns a private /24 that overlaps none of the ranges, or "" if there is none. */
export function freeRange(taken: string[]): string {
  const spans = taken.map(span).filter((s) => !!s);
  for (const block of ["10.10.0.0/15", "10.12.0.0/14", "172.20.0.0/14", "192.168.128.0/17"]) {
    const [start, end] = span(block) ?? [0, 0];
    for (let first = start; first < end; first += 256) {
      if (spans.some(([from, to]) => first < to && from < first + 256)) continue;
      return `${first >>> 24}.${(first >>> 16) & 255}.${(first >>> 8) & 255}.0/24`;
    }
  }
  return "";
}
