import { useMemo, useState } from "react";
import { List } from "../api/list";
import { plural } from "./format";
import { Choice, Select } from "./Inputs";

export interface Kinds<Row> {
  noun: string;
  choices: Choice<string>[];
  kindOf: (row: Row) => string;
  /** Whether the list leaves the row out until the user asks for it. */
  isHidden: (row: Row) => boolean;
}

/** Filters a list by a menu of kinds. `note` says what the result leaves out. */
export function useKindFilter<Row>(list: List<Row> | undefined, { noun, choices, kindOf, isHidden }: Kinds<Row>) {
  const [kind, setKind] = useState("");
  const rows = useMemo(
    () => list?.rows.filter((row) => kind === "all" || (kind ? kindOf(row) === kind : !isHidden(row))) ?? [],
    [list, kind],
  );
  const omitted = (list?.rows.length ?? 0) - rows.length;
  const all: Choice<string>[] = [["", "Without internal"], ["all", "All kinds"], ...choices];
  return {
    kind,
    rows,
    menu: <Select aria-label="Filter by kind" choices={all} value={kind} onChange={setKind} />,
    note: omitted > 0 && (
      <div className="flush-footer">
        <span>{plural(omitted, `${kind ? "other" : "internal"} ${noun}`)} {omitted === 1 ? "is" : "are"} hidden.</span>
        <button className="button small" onClick={() => setKind("all")}>Show all</button>
      </div>
    ),
  };
}
