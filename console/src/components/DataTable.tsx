import { ReactNode, useMemo, useState } from "react";
import { List } from "../api/list";
import { formatCount } from "./format";
import { lastPageOffset, Pager } from "./Layout";
import { Notice } from "./Status";

/** Text sorts in natural order, so `n2` comes before `n10`. Rows without a value come last in both directions. */
export type SortValue = string | number | boolean | null | undefined;

export interface Column<Row> {
  /** Unique in its table. */
  title: string;
  cell: (row: Row) => ReactNode;
  /** The value to sort by. Leave it out only for a column of buttons or pictures. */
  sortKey?: (row: Row) => SortValue;
  /** The API's name for the column's order, if the server sorts the list. */
  sortName?: string;
  /** Align to the right, and sort the largest values first. */
  isNumeric?: boolean;
  /** Hide the column on a phone. */
  isSecondary?: boolean;
  /** Show the title only to screen readers. */
  isUntitled?: boolean;
  /** A control to show instead of the title. */
  header?: ReactNode;
}

export interface Sort {
  /** The title of the column. */
  title: string;
  isDescending?: boolean;
}

interface Props<Row> {
  columns: Column<Row>[];
  /** All rows of the list. */
  rows: Row[];
  rowKey: (row: Row) => string | number;
  /** Without it, the rows keep their order until the user chooses a column. */
  initialSort?: Sort;
  pageSize?: number;
  /** The table returns to its first page when this changes. Pass the text of a filter. */
  resetKey?: string;
}

/** A table that sorts by any column, and renders one page of its rows. */
export function DataTable<Row>({ columns, rows, rowKey, initialSort, pageSize = 25, resetKey = "" }: Props<Row>) {
  const [sort, setSort] = useState(initialSort);
  const [wanted, setOffset] = useOffset(JSON.stringify([sort, resetKey]));
  const offset = Math.min(wanted, lastPageOffset(rows.length, pageSize));
  const sortKey = columns.find(({ title }) => title === sort?.title)?.sortKey;
  // Callers may create their columns on each render, so the functions are not dependencies.
  const sorted = useMemo(() => sortKey ? sortRows(rows, sortKey, rowKey, sort?.isDescending) : rows, [rows, sort]);
  return (
    <>
      <TablePage
        columns={columns} rows={sorted.slice(offset, offset + pageSize)} rowKey={rowKey} sort={sort} onSort={setSort}
      />
      <Pager offset={offset} limit={pageSize} total={rows.length} onChange={setOffset} />
    </>
  );
}

/** A `DataTable` for the result of `useList`. It says when rows are missing, or are updated slowly. */
export function ListTable<Row>({ list, ...table }: Omit<Props<Row>, "rows"> & { list: List<Row>; rows?: Row[] }) {
  const { rows, total, state, pauseMs } = list;
  const seconds = Math.round(pauseMs / 1000);
  const share = `${formatCount(rows.length)} of ${formatCount(total)} rows`;
  return (
    <>
      {state === "truncated" && <Notice tone="warn">The list is too long, so the table sorts only {share}.</Notice>}
      <DataTable rows={rows} {...table} />
      {(state === "loading" || seconds >= 5) && (
        <div className="flush-footer">
          {state === "loading" ? `Loaded ${share}…` : `This long list is updated every ${seconds} s.`}
        </div>
      )}
    </>
  );
}

/** The offset of a page, which returns to 0 whenever `key` changes. */
export function useOffset(key: string): [number, (offset: number) => void] {
  const [position, setPosition] = useState({ key, offset: 0 });
  if (position.key !== key) setPosition({ key, offset: 0 });
  return [position.key === key ? position.offset : 0, (offset) => setPosition({ key, offset })];
}

const collator = new Intl.Collator("en", { numeric: true });

function compare(a: SortValue, b: SortValue): number {
  if (a === b) return 0;
  return typeof a === "string" && typeof b === "string" ? collator.compare(a, b) : Number(a) - Number(b);
}

/** Rows with equal values are in the order of their keys, so that they keep their places from one poll to the next. */
function sortRows<Row>(
  rows: Row[], sortKey: (row: Row) => SortValue, rowKey: Props<Row>["rowKey"], isDescending = false,
): Row[] {
  const sign = isDescending ? -1 : 1;
  return rows
    .map((row) => ({ row, value: sortKey(row) ?? null, key: rowKey(row) }))
    .sort((a, b) =>
      Number(a.value === null) - Number(b.value === null) || sign * compare(a.value, b.value) || compare(a.key, b.key))
    .map(({ row }) => row);
}

interface PageProps<Row> extends Pick<Props<Row>, "columns" | "rows" | "rowKey"> {
  sort?: Sort;
  onSort?: (sort: Sort) => void;
}

/** Rows that are already sorted and cut to a page, under headers that ask for another order. */
export function TablePage<Row>({ columns, rows, rowKey, sort, onSort }: PageProps<Row>) {
  const classes = columns.map(({ isNumeric, isSecondary }) =>
    [isNumeric && "numeric", isSecondary && "secondary"].filter(Boolean).join(" "));
  return (
    <div className="table-scroll">
      <table className="data-table">
        <thead>
          <tr>
            {columns.map(({ title, sortKey, sortName, isNumeric, isUntitled, header }, index) => {
              const isSorted = sort?.title === title;
              const direction = isSorted ? (sort.isDescending ? "descending" : "ascending") : undefined;
              const choose = () => onSort?.({ title, isDescending: isSorted ? !sort.isDescending : isNumeric });
              return (
                <th key={title} scope="col" className={classes[index]} aria-sort={direction}>
                  {header ? header
                    : isUntitled ? <span className="visually-hidden">{title}</span>
                    : !sortKey && !sortName ? title
                    : <button type="button" className="sort-button" onClick={choose}>{title}</button>}
                </th>
              );
            })}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={rowKey(row)}>
              {columns.map(({ title, cell }, index) => <td key={title} className={classes[index]}>{cell(row)}</td>)}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
