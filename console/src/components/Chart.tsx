import Dygraph from "dygraphs/dygraph.min.js";
import { useEffect, useRef, useState } from "react";
import { useTheme } from "../shell/theme";
import { formatBytes, formatClock } from "./format";

/** A time in milliseconds since 1970, then one value for each series. `null` leaves a gap. */
export type ChartRow = [number, ...(number | null)[]];

interface Props {
  title: string;
  hint: string;
  /** One or two names. */
  series: string[];
  rows: ChartRow[];
  format: (value: number | null) => string;
  /** Shown while no row has a value. */
  emptyText: string;
  /** The CSS variable with the color of each series. */
  colors?: string[];
}

// The built-in legend writes style attributes, which the content security policy forbids.
Dygraph.PLUGINS = Dygraph.PLUGINS.filter((plugin) => plugin !== Dygraph.Plugins.Legend);

const defaultColors = ["--accent", "--series-2"];
const spanMinMs = 60_000;

/** A live line chart. The legend shows the newest values, or those under the pointer. */
export function Chart({ title, hint, series, rows, format, emptyText, colors = defaultColors }: Props) {
  const element = useRef<HTMLDivElement>(null);
  const graph = useRef<Dygraph>();
  const [pointedTime, setPointedTime] = useState<number>();
  const theme = useTheme();

  useEffect(() => {
    if (!element.current) return;
    const options = chartOptions(series, colors, format, setPointedTime);
    const created = new Dygraph(element.current, [[0, ...series.map(() => null)]], options);
    graph.current = created;
    const observer = new ResizeObserver(() => created.resize());
    observer.observe(element.current);
    return () => {
      observer.disconnect();
      created.destroy();
    };
  }, [theme]);

  const peak = Math.max(-1, ...rows.flatMap(([, ...values]) => values.map((value) => value ?? -1)));
  useEffect(() => {
    const end = rows.length ? rows[rows.length - 1][0] : Date.now();
    const start = Math.min(rows[0]?.[0] ?? end, end - spanMinMs);
    const range = { dateWindow: [start, end], valueRange: [0, peak > 0 ? peak * 1.15 : 4.5] };
    graph.current?.updateOptions(rows.length ? { file: rows, ...range } : range);
  }, [rows, theme]);

  const pointed = rows.find(([time]) => time === pointedTime);
  const shown: ChartRow | undefined = pointed ?? rows[rows.length - 1];
  return (
    <section className="card chart" aria-label={title}>
      <div className="chart-header">
        <div><h2>{title}</h2><small>{pointed ? `At ${formatClock(new Date(pointed[0]))}` : hint}</small></div>
        <dl>
          {series.map((name, index) => (
            <div key={name}>
              <dt><span className="status-dot" style={{ background: `var(${colors[index]})` }} />{name}</dt>
              <dd>{format(shown?.[index + 1] ?? null)}</dd>
            </div>
          ))}
        </dl>
      </div>
      <div className="chart-plot">
        <div ref={element} style={{ width: "100%", height: "100%" }} aria-hidden="true" />
        {peak < 0 && <div className="chart-empty"><span>{emptyText}</span></div>}
      </div>
    </section>
  );
}

function chartOptions(series: string[], colors: string[], format: Props["format"], onPoint: (time?: number) => void) {
  const style = getComputedStyle(document.documentElement);
  const token = (name: string) => style.getPropertyValue(name).trim();
  return {
    labels: ["Time", ...series],
    colors: colors.map(token),
    strokeWidth: 1.75,
    pointSize: 2,
    fillGraph: true,
    fillAlpha: 0.07,
    gridLineColor: token("--border"),
    gridLineWidth: 1,
    axisLineColor: token("--border"),
    axisLabelFontSize: 11,
    interactionModel: {},
    highlightCallback: (_: Event, time: number) => onPoint(time),
    unhighlightCallback: () => onPoint(undefined),
    axes: {
      x: { drawGrid: false, ticker: timeTicks, axisLabelWidth: 60 },
      // `labelsKMG2` spaces the ticks by powers of two, which are round numbers in KiB and MiB.
      y: { axisLabelFormatter: format, axisLabelWidth: 58, pixelsPerLabel: 28, labelsKMG2: format === formatBytes },
    },
  };
}

const tickSeconds = [10, 15, 30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10_800, 21_600];

/** Ticks at round local times, except near the edges, where a label would be cut off. */
function timeTicks(start: number, end: number, pixels: number) {
  const msPerPixel = (end - start) / Math.max(1, pixels);
  const step = 1000 * (tickSeconds.find((seconds) => seconds * 1000 >= 64 * msPerPixel) ?? 43_200);
  const margin = 26 * msPerPixel;
  const zone = new Date(end).getTimezoneOffset() * 60_000;
  const ticks = [];
  for (let time = Math.ceil((start + margin - zone) / step) * step + zone; time < end - margin; time += step) {
    ticks.push({ v: time, label: formatClock(new Date(time)).slice(0, step < 60_000 ? 8 : 5) });
  }
  return ticks;
}
