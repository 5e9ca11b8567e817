import { useRef } from "react";
import { endpoint, get } from "../api/client";
import { usePoll } from "../api/poll";
import { Histogram, LatencyKind, Stats } from "../api/types";

const historyMs = 5 * 60_000;
/** Percentiles cover this long. A single second has too few observations for a 99th percentile. */
const latencyWindowMs = 5000;
/** A longer pause between two readings, as in a hidden tab, leaves a gap in the charts. */
const gapMs = 15_000;

const counters = ["published_messages", "delivered_messages", "received_bytes", "sent_bytes"] as const;
export type Counter = typeof counters[number];

/** The change of one node's counters between two readings. */
interface Interval {
  seconds: number;
  before: Stats;
  after: Stats;
}

/** The whole cluster at one time. `rates` is absent if nothing was measured. */
export interface Sample {
  time: number;
  rates?: Record<Counter, number>;
  /** The median and the 99th percentile, in milliseconds. */
  latency: Partial<Record<LatencyKind, [number, number]>>;
}

export interface Traffic {
  latest: Map<string, Stats>;
  samples: Sample[];
}

const noTraffic: Traffic = { latest: new Map(), samples: [] };

/** Polls the counters of the given nodes, and keeps five minutes of cluster-wide rates and percentiles. */
export function useTraffic(nodes: string[], intervalMs: number): Traffic {
  const recorder = useRef(new TrafficRecorder());
  const load = async (signal: AbortSignal) => {
    const replies = await Promise.all(nodes.map((node) => readStats(node, signal)));
    if (signal.aborted) return noTraffic;
    return recorder.current.record(Date.now(), replies.flat());
  };
  return usePoll(nodes.join(), load, { intervalMs, keepPrevious: true }).data ?? noTraffic;
}

interface Reading {
  /** When the reply arrived, by the monotonic clock. */
  receivedMs: number;
  stats: Stats;
}

async function readStats(node: string, signal: AbortSignal): Promise<Reading[]> {
  try {
    const stats = await get<Stats>(endpoint(["nodes", node, "stats"]), signal);
    return [{ stats, receivedMs: performance.now() }];
  } catch {
    // The cluster status reports a node that is down.
    return [];
  }
}

class TrafficRecorder {
  private previous = new Map<string, Reading>();
  private recent: { time: number; intervals: Interval[] }[] = [];
  private samples: Sample[] = [];

  record(time: number, readings: Reading[]): Traffic {
    const latest = new Map(readings.map(({ stats }) => [stats.node, stats]));
    // A change triggers an extra poll. The rate over so short an interval would be noise.
    const isTooSoon = this.previous.size > 0 && time - (this.recent[this.recent.length - 1]?.time ?? 0) < 500;
    if (isTooSoon) return { latest, samples: this.samples };

    const intervals = readings.flatMap((reading) => intervalSince(this.previous.get(reading.stats.node), reading));
    this.previous = new Map(readings.map((reading) => [reading.stats.node, reading]));
    this.recent = [...this.recent.filter((entry) => time - entry.time < latencyWindowMs), { time, intervals }];
    const window = this.recent.flatMap((entry) => entry.intervals);
    const sample: Sample = {
      time,
      rates: intervals.length ? sumRates(intervals) : undefined,
      latency: {
        publish: percentiles(window, "publish"),
        commit: percentiles(window, "commit"),
        fsync: percentiles(window, "fsync"),
      },
    };
    this.samples = [...this.samples.filter((old) => old.time < time && time - old.time < historyMs), sample];
    return { latest, samples: this.samples };
  }
}

/** Returns no interval after a gap or a restart, because a restart resets the counters. */
function intervalSince(previous: Reading | undefined, current: Reading): Interval[] {
  if (!previous) return [];
  const [before, after] = [previous.stats, current.stats];
  const elapsedMs = current.receivedMs - previous.receivedMs;
  const hasRestarted = after.uptime_seconds < before.uptime_seconds || counters.some((key) => after[key] < before[key]);
  return hasRestarted || elapsedMs > gapMs ? [] : [{ seconds: elapsedMs / 1000, before, after }];
}

function sumRates(intervals: Interval[]): Record<Counter, number> {
  const rates = { published_messages: 0, delivered_messages: 0, received_bytes: 0, sent_bytes: 0 };
  for (const { seconds, before, after } of intervals) {
    for (const key of counters) rates[key] += (after[key] - before[key]) / seconds;
  }
  return rates;
}

function percentiles(intervals: Interval[], kind: LatencyKind): [number, number] | undefined {
  if (!intervals.length) return undefined;
  const { bounds } = intervals[0].after.latency[kind];
  const counts = new Array<number>(bounds.length + 1).fill(0);
  for (const { before, after } of intervals) {
    // During an upgrade, nodes can have different buckets.
    if (after.latency[kind].bounds.join() !== bounds.join()) continue;
    after.latency[kind].counts.forEach((count, index) => {
      counts[index] += Math.max(0, count - (before.latency[kind].counts[index] ?? 0));
    });
  }
  if (!counts.some(Boolean)) return undefined;
  return [1000 * quantile({ bounds, counts }, 0.5), 1000 * quantile({ bounds, counts }, 0.99)];
}

/** Interpolates inside the bucket, like `histogram_quantile` in Prometheus. */
function quantile({ bounds, counts }: Histogram, fraction: number): number {
  let rank = fraction * counts.reduce((sum, count) => sum + count, 0);
  for (const [index, upper] of bounds.entries()) {
    const lower = bounds[index - 1] ?? 0;
    if (rank <= counts[index]) return lower + ((upper - lower) * rank) / counts[index];
    rank -= counts[index];
  }
  return bounds[bounds.length - 1];
}
