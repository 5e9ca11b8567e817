import { useState } from "react";
import { endpoint, get } from "../api/client";
import { SeriesHistory, SeriesHistoryRange } from "../api/generated";
import { Polled, usePoll } from "../api/poll";

export interface History {
  range: SeriesHistoryRange;
  setRange: (range: SeriesHistoryRange) => void;
  polled: Polled<SeriesHistory>;
}

type Resource = [] | ["topics", string] | ["queues", string] | ["topics", string, "consumers", string];

/** The last choice, which also applies to the charts of the next page. */
let lastRange: SeriesHistoryRange = "5m";

/** Polls the series of the resource at `path`, in the range that the user has chosen. */
export function useHistory(path: Resource): History {
  const [range, setState] = useState(lastRange);
  const url = endpoint([...path, "series"], { range });
  const options = { intervalMs: range === "5m" ? 2000 : 10_000, keepPrevious: true };
  const polled = usePoll(url, (signal) => get<SeriesHistory>(url, signal), options);
  return { range, setRange: (chosen) => setState((lastRange = chosen)), polled };
}

/** The bytes per second that clients send and receive now, whichever range the charts show. */
export function useClientTraffic({ range, polled }: History): number | undefined {
  const url = endpoint(["series"], { points: 1 });
  const newest = usePoll(range === "5m" ? null : url, (signal) => get<SeriesHistory>(url, signal), { intervalMs: 2000 });
  const { data, error } = newest.data ? newest : polled;
  if (data?.range !== "5m" || error) return undefined;
  const [received, sent] = [data.series.received_bytes, data.series.sent_bytes].map((values) => values.slice(-1)[0]);
  return received === null || sent === null ? undefined : Math.round(received + sent);
}
