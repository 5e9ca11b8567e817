import { Topic } from "../api/types";
import { formatBytes, formatCompact, formatRate } from "../components/format";
import { ChartSpec, HistoryCharts } from "./HistoryCharts";
import { useHistory } from "./series";

const charts: ChartSpec[] = [
  { title: "Stored messages", lines: { messages: "Count" }, format: formatCompact },
  { title: "Stored data", lines: { bytes: "Bytes" }, format: formatBytes },
  { title: "Publishes", hint: "Messages stored per second", lines: { publish_rate: "Rate" }, format: formatRate },
];

export function TopicCharts({ topic }: { topic: Topic }) {
  return <HistoryCharts history={useHistory(["topics", topic.name])} charts={charts} />;
}
