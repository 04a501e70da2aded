// Saves a table as the command line's "-o csv" prints it.

import { printable } from "./format";

export type Cell = string | number | undefined;

/** Puts an apostrophe before what a spreadsheet would run. In many locales a semicolon also begins a cell. */
function cell(value: Cell = ""): string {
  if (typeof value === "number") return String(value);
  const text = printable(value).replace(/(^|;)([\s"]*[-=+@＝＋－＠])/gu, "$1'$2");
  return /[",\s]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

/** Downloads a file with a line for each row, below the keys of the columns. */
export function downloadCsv<T>(name: string, columns: Record<string, (row: T) => Cell>, rows: T[]): void {
  const cells = rows.map((row) => Object.values(columns).map((of) => of(row)));
  const lines = [Object.keys(columns), ...cells].map((line) => `${line.map(cell).join(",")}\r\n`);
  const link = document.createElement("a");
  link.download = name;
  // Without the byte order mark, Excel does not read UTF-8.
  link.href = URL.createObjectURL(new Blob(["\ufeff", ...lines], { type: "text/csv" }));
  link.click();
  URL.revokeObjectURL(link.href);
}
