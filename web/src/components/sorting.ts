// The order of a table's rows.

import { useLayoutEffect, useRef, useState } from "react";

/** Rows without a key come last in both directions. */
export type SortKey = string | number | null | undefined;

export interface Order {
  /** The column's title. */
  column: string;
  descending: boolean;
}

/** Compares the numbers within text by their value, so that web-2 comes before web-10. */
export const natural = new Intl.Collator("en", { numeric: true });

const quantity = /^(\d[\d,]*(?:\.\d+)?)(?:$| (?:([KMGTP])iB)?)/;

/** Reads a cell's key from the page, because only there has a cell that is a component become text. */
function shownKey(cell: HTMLElement): SortKey {
  const text = cell.textContent.trim();
  const time = cell.querySelector("time");
  if (time && text.startsWith(time.textContent)) return Date.parse(time.dateTime);
  const [, digits, prefix] = quantity.exec(text) ?? [];
  if (digits) return Number(digits.replaceAll(",", "")) * 1024 ** " KMGTP".indexOf(prefix ?? " ");
  return text === "–" ? undefined : text;
}

function compare(a: SortKey, b: SortKey, descending: boolean): number {
  const missing = (key: SortKey) => Number(key === undefined || key === null || key === "");
  if (missing(a) || missing(b)) return missing(a) - missing(b);
  const [x, y] = descending ? [b, a] : [a, b];
  if (typeof x === "number") return typeof y === "number" ? x - y : -1;
  return typeof y === "number" ? 1 : natural.compare(x ?? "", y ?? "");
}

/** Sorts rows by the column that the user chose. The table must attach `body` to its tbody. */
export function useSorting<T extends { id: string }>(
  rows: T[],
  columns: { title: string; sort?: ((row: T) => SortKey) | false }[],
) {
  const [value, set] = useState<Order>();
  const [shown, setShown] = useState(new Map<string | undefined, SortKey>());
  const body = useRef<HTMLTableSectionElement>(null);
  const column = columns.find(({ title }) => title === value?.column);
  useLayoutEffect(() => {
    if (!column || column.sort) return;
    const keys = new Map<string | undefined, SortKey>();
    for (const row of body.current?.rows ?? []) {
      const cell = [...row.cells].find(({ dataset }) => dataset.column === column.title);
      keys.set(row.dataset.row, cell && shownKey(cell));
    }
    setShown((old) => ([...keys].every(([id, key]) => old.get(id) === key) ? old : keys));
  }, [rows, column]);
  const keyOf = column?.sort || ((row: T) => shown.get(row.id));
  const sorted =
    value && column ? rows.toSorted((a, b) => compare(keyOf(a), keyOf(b), value.descending)) : rows;
  return { body, sorted, value, set };
}
