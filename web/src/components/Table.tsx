import type { ReactNode } from "react";
import { nameOf } from "../format";
import { Menu, type Actions } from "./Menu";

export interface Column<T> {
  title: string;
  cell: (row: T) => ReactNode;
  /** Hides the column on a narrow screen. */
  optional?: boolean;
  numeric?: boolean;
}

interface Row {
  id: string;
  name?: string | null;
}

interface TableProps<T> {
  label: string;
  rows: T[];
  columns: (Column<T> | false)[];
  /** What to show in place of a table without rows. */
  empty: ReactNode;
  actions?: (row: T) => Actions;
  /** Adds a checkbox to each row. The set holds the IDs of the selected rows. */
  selection?: { ids: ReadonlySet<string>; set: (ids: Set<string>) => void };
}

function cellClass({ optional, numeric }: Pick<Column<never>, "optional" | "numeric">): string | undefined {
  return [optional && "optional", numeric && "numeric"].filter(Boolean).join(" ") || undefined;
}

export function Table<T extends Row>({ label, rows, columns, empty, actions, selection }: TableProps<T>) {
  if (rows.length === 0) return <div className="empty">{empty}</div>;
  const shown = columns.filter((column) => !!column);
  const select = (changed: T[], on: boolean) => {
    const ids = new Set(selection?.ids);
    for (const { id } of changed) ids[on ? "add" : "delete"](id);
    selection?.set(ids);
  };
  const checkbox = (name: string, covered: T[]) => (
    <input
      type="checkbox"
      aria-label={`Select ${name}`}
      checked={covered.every((row) => selection?.ids.has(row.id))}
      onChange={(event) => select(covered, event.target.checked)}
    />
  );
  return (
    // The region takes the focus so that a table that is wider than the screen scrolls by keyboard.
    <div className="table" role="group" aria-label={label} tabIndex={0}>
      <table aria-label={label}>
        <thead>
          <tr>
            {selection && <td className="narrow">{checkbox("all", rows)}</td>}
            {shown.map((column) => (
              <th key={column.title} scope="col" className={cellClass(column)}>
                {column.title}
              </th>
            ))}
            {actions && <td className="narrow" />}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={row.id}>
              {selection && <td className="narrow">{checkbox(nameOf(row), [row])}</td>}
              {shown.map((column) => (
                <td key={column.title} className={cellClass(column)}>
                  {column.cell(row)}
                </td>
              ))}
              {actions && (
                <td className="narrow">
                  <Menu label={`Actions for ${nameOf(row)}`} actions={actions(row)} />
                </td>
              )}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
