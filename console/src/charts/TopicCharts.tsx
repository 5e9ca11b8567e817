import { TopicReport } from "../api/generated";
import { formatBytes, formatCompact, formatRate } from "../components/format";
import { ChartSpec, HistoryCharts } from "./HistoryCharts";
import { useHistory } from "./series";

const charts: ChartSpec[] = [
  { title: "Stored messages", lines: { messages: "Count" }, format: formatCompact },
  { title: "Stored data", lines: { bytes: "Bytes" }, format: formatBytes },
  {
    title: "Publishes", hint: "Messages per second", format: formatRate,
    lines: { publish_rate: "Stored", refusal_rate: "Refused" },
  },
];

export function TopicCharts({ topic }: { topic: TopicReport }) {
  return <HistoryCharts history={useHistory(["topics", topic.name])} charts={charts} />;
}
