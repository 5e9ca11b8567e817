import { useState } from "react";
import { Column } from "../components/DataTable";

/** A column of checkboxes. Only rows that are still shown count as selected, and a new `page` clears the selection. */
export function useSelection<Row>(
  page: string, rows: Row[], rowKey: (row: Row) => string, label: (row: Row) => string,
) {
  const [state, setState] = useState({ page, keys: [] as string[] });
  if (state.page !== page) setState({ page, keys: [] });
  const selected = rows.filter((row) => state.page === page && state.keys.includes(rowKey(row)));
  const select = (chosen: Row[]) => setState({ page, keys: chosen.map(rowKey) });
  const isAll = selected.length === rows.length;
  const column: Column<Row> = {
    title: "Selection",
    header: (
      <label className="row-check">
        <input
          type="checkbox" aria-label="Select this page" checked={isAll} onChange={() => select(isAll ? [] : rows)}
          ref={(input) => input && (input.indeterminate = selected.length > 0 && !isAll)}
        />
      </label>
    ),
    cell: (row) => (
      <label className="row-check">
        <input
          type="checkbox" aria-label={`Select ${label(row)}`} checked={selected.includes(row)}
          onChange={({ target }) => select(target.checked ? [...selected, row] : selected.filter((one) => one !== row))}
        />
      </label>
    ),
  };
  // A selection whose rows have all left is empty, and must not turn into no selection, which stands for all rows.
  return { column, selected: state.keys.length > 0 ? selected : undefined, clear: () => select([]) };
}
