import { formatMs, formatRate } from "../components/format";
import { ChartSpec, HistoryCharts } from "./HistoryCharts";
import { History } from "./series";

function latency(kind: string, title: string, hint: string, emptyText: string): ChartSpec {
  const lines = { [`${kind}_latency_p50_ms`]: "p50", [`${kind}_latency_p99_ms`]: "p99" };
  return { title, hint, lines, format: formatMs, emptyText };
}

const charts: ChartSpec[] = [
  {
    title: "Messages", hint: "Per second, on all nodes", format: formatRate,
    lines: { published_messages: "Published", delivered_messages: "Delivered" },
  },
  latency("publish", "Publish latency", "Until the acknowledgement", "No publishes in this range"),
  latency("commit", "Commit latency", "Until a majority has the entry", "No commits in this range"),
  latency("fsync", "Fsync latency", "Until the disk confirms a write", "No writes in this range"),
];

export function OverviewCharts({ history }: { history: History }) {
  return <HistoryCharts history={history} charts={charts} />;
}
