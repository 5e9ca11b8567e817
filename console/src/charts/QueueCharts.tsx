import { formatCompact, formatMs, missing } from "../components/format";
import { ChartSpec, HistoryCharts } from "./HistoryCharts";
import { useHistory } from "./series";

/** Many queues have less than one job in a second. */
const perMinute = (perSecond: number | null) => (perSecond === null ? missing : formatCompact(perSecond * 60));

const charts: ChartSpec[] = [
  { title: "Finished jobs", hint: "Per minute", format: perMinute, lines: { done_rate: "Done" } },
  {
    title: "Failed jobs", hint: "Per minute", format: perMinute,
    lines: { failure_rate: "Failed attempts", death_rate: "Died" }, colors: ["--warn", "--bad"],
  },
  {
    title: "Waiting time", hint: "Until a job's first attempt", format: formatMs,
    lines: { wait_mean_ms: "Mean", wait_max_ms: "Longest" }, emptyText: "No job has started in this range",
  },
  { title: "Waiting jobs", format: formatCompact, lines: { waiting: "Count" } },
];

export function QueueCharts({ queue }: { queue: string }) {
  return <HistoryCharts history={useHistory(["queues", queue])} charts={charts} />;
}
