import { useState, type ReactNode } from "react";
import { nameOf } from "../format";
import { Button } from "./Button";
import { Menu, type Actions } from "./Menu";
import { useSorting, type Order, type SortKey } from "./sorting";

export interface Column<T> {
  title: string;
  cell: (row: T) => ReactNode;
  /** Hides the column on a narrow screen. */
  optional?: boolean;
  numeric?: boolean;
  /** What to sort by, if not by the text, size or time that the cell shows. False turns sorting off. */
  sort?: ((row: T) => SortKey) | false;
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
  /** For a list that the API sorts: the table shows this order and reports changes, but moves no row. */
  order?: { value: Order | undefined; set: (order: Order) => void };
}

function cellClass({ optional, numeric }: Pick<Column<never>, "optional" | "numeric">): string | undefined {
  return [optional && "optional", numeric && "numeric"].filter(Boolean).join(" ") || undefined;
}

/** A column's heading. The first click sorts numbers from the largest, and everything else from A to Z. */
function Heading<T>({ column, order }: { column: Column<T>; order: NonNullable<TableProps<T>["order"]> }) {
  const { title, numeric = false, sort } = column;
  if (!title) return <td className="narrow" />;
  const current = order.value?.column === title ? order.value : undefined;
  const change = () => order.set({ column: title, descending: current ? !current.descending : numeric });
  return (
    <th
      scope="col"
      className={cellClass(column)}
      aria-sort={current && (current.descending ? "descending" : "ascending")}
    >
      {sort === false ? (
        title
      ) : (
        <button type="button" onClick={change}>
          {title}
        </button>
      )}
    </th>
  );
}

/** Drawing thousands of rows takes seconds, so a table that opens with more shows these first. */
const rowsAtFirst = 200;

export function Table<T extends Row>(props: TableProps<T>) {
  const { label, rows, columns, empty, actions, selection } = props;
  const shown = columns.filter((column) => !!column);
  const { body, sorted, ...own } = useSorting(rows, shown);
  const order = props.order ?? own;
  const [long, setLong] = useState(rows.length > rowsAtFirst && !selection && !props.order);
  // Sorting reads its keys from the page, and so needs every row there.
  const drawn = long && !own.value ? sorted.slice(0, rowsAtFirst) : sorted;
  if (rows.length === 0) return <div className="empty">{empty}</div>;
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
              <Heading key={column.title} column={column} order={order} />
            ))}
            {actions && <td className="narrow" />}
          </tr>
        </thead>
        <tbody ref={body}>
          {drawn.map((row) => (
            <tr key={row.id} data-row={row.id}>
              {selection && <td className="narrow">{checkbox(nameOf(row), [row])}</td>}
              {shown.map((column) => (
                <td key={column.title} data-column={column.title} className={cellClass(column)}>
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
      {drawn.length < rows.length && (
        <Button small onClick={() => setLong(false)}>
          Show all {rows.length.toLocaleString("en")} rows
        </Button>
      )}
    </div>
  );
}
