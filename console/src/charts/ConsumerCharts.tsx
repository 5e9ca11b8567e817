import { ConsumerDocument } from "../api/generated";
import { formatCompact, formatMs, formatRate } from "../components/format";
import { ChartSpec, HistoryCharts } from "./HistoryCharts";
import { useHistory } from "./series";

const charts: ChartSpec[] = [
  { title: "Backlog", lines: { pending: "Pending", ack_pending: "Ack pending" }, format: formatCompact },
  {
    title: "Ack rate", format: formatRate,
    hint: "Messages per second",
    lines: { ack_rate: "Acknowledged", unprocessed_rate: "Unprocessed" },
  },
];

export function ConsumerCharts({ consumer }: { consumer: ConsumerDocument }) {
  const history = useHistory(["topics", consumer.stream_name, "consumers", consumer.name]);
  return <HistoryCharts history={history} charts={charts} summary={describeDrain(consumer)} />;
}

function describeDrain({ wiber_activity: activity, num_pending, num_ack_pending }: ConsumerDocument): string | undefined {
  if (num_pending + num_ack_pending === 0) return "No backlog.";
  if (activity?.drain_ms != null) return `At this rate, the backlog drains in about ${formatMs(activity.drain_ms)}.`;
  return activity && activity.trend !== "unknown" ? "At this rate, the backlog does not drain." : undefined;
}
