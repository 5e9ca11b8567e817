import { Polled, usePoll } from "./poll";

/** One response of a list that the server pages. */
export interface Part<Row> {
  rows: Row[];
  /** The number of rows in the whole list. */
  total: number;
  /** The position of the next part, if there is one. */
  next?: number;
  /** The names of the sources whose rows are missing. */
  unavailable?: string[];
}

export interface Source<Row> {
  /** Loads the part at a position. The first part has no position. */
  load: (position: number | undefined, signal: AbortSignal) => Promise<Part<Row>>;
  rowKey: (row: Row) => string | number;
  /** The pause between updates for each row: about ten times the server's work for it. */
  pausePerRowMs?: number;
  /** No further part is loaded after this many rows. */
  rowsMax?: number;
}

export interface List<Row> {
  rows: Row[];
  total: number;
  unavailable: string[];
  /** `truncated` means that the list has more than `rowsMax` rows. */
  state: "loading" | "complete" | "truncated";
  pauseMs: number;
}

const pauseMinMs = 1000;

/** Polls all parts of a list, so that a table can sort it. A longer list is updated less often. */
export function useList<Row>(key: string | null, source: Source<Row>): Polled<List<Row>> {
  const { load, rowKey, pausePerRowMs = 1, rowsMax = 50_000 } = source;

  async function loadAll(signal: AbortSignal, preview: (list: List<Row>) => void) {
    // A row that moves while the parts are loading can be in two of them.
    const rows = new Map<string | number, Row>();
    const unavailable = new Set<string>();
    for (let position: number | undefined; ;) {
      const part = await load(position, signal);
      signal.throwIfAborted();
      part.rows.forEach((row) => rows.set(rowKey(row), row));
      part.unavailable?.forEach((name) => unavailable.add(name));
      const list: List<Row> = {
        rows: [...rows.values()],
        total: part.total,
        unavailable: [...unavailable],
        state: part.next === undefined ? "complete" : rows.size < rowsMax ? "loading" : "truncated",
        pauseMs: Math.max(pauseMinMs, rows.size * pausePerRowMs),
      };
      if (list.state !== "loading") return list;
      preview(list);
      position = part.next;
    }
  }

  return usePoll(key, loadAll, { intervalMs: (list) => list.pauseMs, keepPrevious: true });
}

/** The position after a part of a list that the server pages by `offset` and `limit`. */
export function nextOffset(offset: number, limit: number, total: number): number | undefined {
  return offset + limit < total ? offset + limit : undefined;
}
