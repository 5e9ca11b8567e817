import { ReactNode, useMemo } from "react";
import { SeriesHistory, SeriesHistoryRange } from "../api/generated";
import { Chart, ChartRow } from "../components/Chart";
import { formatClock, formatMs, joinWithAnd } from "../components/format";
import { Choice, Segmented } from "../components/Inputs";
import { Loaded, Notice } from "../components/Status";
import "./charts.css";
import { History } from "./series";

export interface ChartSpec {
  title: string;
  /** Without a hint, the chart says that it shows peaks. */
  hint?: string;
  /** The label of each line, by the name of its series. */
  lines: Record<string, string>;
  format: (value: number | null) => string;
  emptyText?: string;
  colors?: string[];
}

const ranges: Choice<SeriesHistoryRange>[] = [["5m", "5 min"], ["1h", "1 h"], ["6h", "6 h"], ["24h", "24 h"]];

interface Props {
  history: History;
  charts: ChartSpec[];
  /** A sentence beside the heading. */
  summary?: ReactNode;
}

/** Charts with a common range, and a note on each part of the history that is missing. */
export function HistoryCharts({ history: { range, setRange, polled }, charts, summary }: Props) {
  return (
    <section className="history" aria-label="History">
      <div className="history-header">
        <h2>History</h2>
        {summary && <p className="muted">{summary}</p>}
        <Segmented aria-label="Time range" choices={ranges} value={range} onChange={setRange} />
      </div>
      <Loaded polled={polled} noun="the history">
        {(report) => (
          <div className="history">
            <Warnings report={report} />
            <div className="charts">
              {charts.map((spec) => <SeriesChart key={spec.title} spec={spec} report={report} />)}
            </div>
            <small className="muted">{describeCoverage(report)}</small>
          </div>
        )}
      </Loaded>
    </section>
  );
}

function SeriesChart({ spec, report }: { spec: ChartSpec; report: SeriesHistory }) {
  const { title, lines, format, hint = `Peak in each ${formatMs(report.step_ms)}` } = spec;
  const rows = useMemo(() => {
    const columns = Object.keys(lines).map((name) => report.series[name]);
    const all = columns[0].map((_, index): ChartRow =>
      [report.start_ms + index * report.step_ms, ...columns.map((values) => values[index])]);
    // In its first minutes, a new cluster or topic gets the whole width.
    return report.range === "5m" ? all.slice(firstSample(report)) : all;
  }, [report]);
  return (
    <Chart
      title={title} hint={hint} series={Object.values(lines)} rows={rows} format={format} colors={spec.colors}
      emptyText={firstSample(report) < 0 ? "No history yet" : spec.emptyText ?? "No history yet"}
    />
  );
}

/** The index of the first point at which any series has a value, or -1. */
function firstSample({ series }: SeriesHistory): number {
  const columns = Object.values(series);
  return columns[0].findIndex((_, index) => columns.some((values) => values[index] !== null));
}

function Warnings({ report: { nodes, incomplete } }: { report: SeriesHistory }) {
  const silent = nodes.filter(({ answered }) => !answered).map(({ id }) => id);
  return (
    <>
      {silent.length > 0 && (
        <Notice tone="warn">
          {joinWithAnd(silent)} did not answer, so the charts lack what {silent.length > 1 ? "they" : "it"} recorded.
        </Notice>
      )}
      {incomplete && (
        <Notice tone="warn">
          Some of this history was not kept, because the node leads too many busy topics and consumers.
        </Notice>
      )}
    </>
  );
}

/** Names the nodes that started within the range, because their earlier samples are gone. */
function describeCoverage({ nodes, start_ms, step_ms }: SeriesHistory): string {
  const step = `Each point covers ${formatMs(step_ms)}.`;
  const started = nodes.flatMap(({ id, since_ms }) => (since_ms && since_ms > start_ms ? [{ id, since_ms }] : []));
  if (!started.length) return step;
  const starts = started.map(({ id, since_ms }) => `${id} at ${formatClock(new Date(since_ms))}`);
  return `${step} A node's history begins when it starts: ${joinWithAnd(starts)}.`;
}
