import { useMemo } from "react";
import { LatencyKind } from "../api/types";
import { Chart, ChartRow } from "../components/Chart";
import { formatBytes, formatCount, formatMs, formatRate, missing } from "../components/format";
import { Facts } from "../components/Layout";
import { Loading } from "../components/Status";
import { href } from "../shell/route";
import { useSession } from "../shell/session";
import { Attention } from "./Attention";
import { describeHealth } from "./health";
import { Sample } from "./traffic";

export function OverviewPage() {
  const session = useSession();
  const { nodes, stats, traffic } = session;
  const health = describeHealth(session);
  if (!health) return <Loading />;
  const connections = [...traffic.latest.values()].reduce((sum, node) => sum + node.connections, 0);
  const rates = traffic.samples[traffic.samples.length - 1]?.rates;
  const upCount = nodes.filter((node) => node.isUp).length;

  return (
    <div className="page">
      <h1 className="visually-hidden">Overview</h1>
      <div className={`card health tone-${health.tone}`}>
        <svg width="32" height="32" viewBox="0 0 32 32" aria-hidden="true">
          <circle cx="16" cy="16" r="16" />
          <path d={health.tone === "ok" ? "m10 16.5 4 4 8-9" : "M16 9.5v8M16 22.4v.1"} />
        </svg>
        <p role="status">{health.sentence}</p>
      </div>
      <Attention />
      <Facts layout="figures" facts={[
        ["Nodes up", <a href={href("cluster")}>{nodes.length ? `${upCount} of ${nodes.length}` : missing}</a>],
        ["Topics", <a href={href("topics")}>{formatCount(stats?.topics)}</a>],
        ["Stored messages", formatCount(stats?.messages)],
        ["Stored data", formatBytes(stats?.bytes)],
        ["Connections", <a href={href("connections")}>{stats ? formatCount(connections) : missing}</a>],
        ["Client traffic", rates ? formatBytes(Math.round(rates.received_bytes + rates.sent_bytes)) + "/s" : missing],
      ]} />
      <Charts samples={traffic.samples} />
    </div>
  );
}

const latencyCharts: { kind: LatencyKind; title: string; hint: string; emptyText: string }[] = [
  { kind: "publish", title: "Publish latency", hint: "Until the acknowledgement", emptyText: "No recent publishes" },
  { kind: "commit", title: "Commit latency", hint: "Until a majority has the entry", emptyText: "No recent commits" },
  { kind: "fsync", title: "Fsync latency", hint: "Until the disk confirms a write", emptyText: "No recent writes" },
];

function Charts({ samples }: { samples: Sample[] }) {
  const [messages, ...latencies] = useMemo(() => {
    const rows = (values: (sample: Sample) => (number | undefined)[]) =>
      samples.map((sample): ChartRow => [sample.time, ...values(sample).map((value) => value ?? null)]);
    return [
      rows(({ rates }) => [rates?.published_messages, rates?.delivered_messages]),
      ...latencyCharts.map(({ kind }) => rows(({ latency }) => [latency[kind]?.[0], latency[kind]?.[1]])),
    ];
  }, [samples]);

  return (
    <div className="charts">
      <Chart
        title="Messages" hint="Per second, on all nodes" emptyText="Waiting for data"
        series={["Published", "Delivered"]} rows={messages} format={formatRate}
      />
      {latencyCharts.map(({ kind, ...text }, index) => (
        <Chart key={kind} {...text} series={["p50", "p99"]} rows={latencies[index]} format={formatMs} />
      ))}
    </div>
  );
}
