// Writes histories in the format of node/usage, for tests that need a past.

import fs from "node:fs";
import zlib from "node:zlib";

/** The seconds of a step, and the steps, of each range. The hour stays empty. */
const spans = [
  [30, 0],
  [900, 96],
  [3600, 168],
  [10800, 240],
  [86400, 365],
];
const seriesCount = 7;

function pack(value) {
  if (value === undefined) return 0;
  if (value < 2 ** -13) return 1;
  const exponent = Math.floor(Math.log2(value));
  return (exponent + 14) * 1024 + Math.round((value / 2 ** exponent - 1) * 1024);
}

function timeline([step, steps], valuesAt) {
  const now = Date.now() / 1000;
  const first = Math.floor(now / step) - steps;
  const header = Buffer.alloc(10 + 8 * seriesCount);
  header.writeBigInt64LE(BigInt(first));
  header.writeUInt16LE(steps, 8);
  const points = Buffer.alloc(2 * seriesCount * steps);
  for (let i = 0; i < steps; i++) {
    const values = valuesAt((now - (first + i + 0.5) * step) / 86400);
    values.forEach((value, series) => points.writeUInt16LE(pack(value), 2 * (i * seriesCount + series)));
  }
  return [header, points];
}

/** Writes a year for each key. Its function returns the values of the series so many days ago. */
export function writeHistories(file, histories) {
  const body = Buffer.concat([
    Buffer.from("kilonova usage 2\n"),
    ...Object.entries(histories).flatMap(([key, valuesAt]) => [
      Buffer.from([key.length]),
      Buffer.from(key),
      ...spans.flatMap((span) => timeline(span, valuesAt)),
    ]),
  ]);
  const checksum = zlib.gzipSync(body).subarray(-8, -4); // The trailer of gzip begins with the CRC-32.
  fs.writeFileSync(file, Buffer.concat([body, checksum]));
}
