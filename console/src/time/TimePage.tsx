import { useState } from "react";
import { endpoint, get } from "../api/client";
import { TimeReport, TimeReportPeer } from "../api/generated";
import { usePoll } from "../api/poll";
import { Column, DataTable } from "../components/DataTable";
import { formatExactTime, formatMs, formatOffset, formatTime } from "../components/format";
import { Facts, PageHeader, Panel } from "../components/Layout";
import { NodePicker } from "../components/NodePicker";
import { Badge, Condition, Loaded, Notice } from "../components/Status";
import { useSession } from "../shell/session";
import { clockConditions, qualities } from "./conditions";

export function TimePage() {
  const { cluster, nodes } = useSession();
  const [chosen, setChosen] = useState<string>();
  const node = chosen ?? cluster.data?.node;
  const load = (signal: AbortSignal) => get<TimeReport>(endpoint(["nodes", node ?? "", "timez"]), signal);
  const polled = usePoll(node ?? null, load, { intervalMs: 1000, keepPrevious: true });

  return (
    <div className="page">
      <PageHeader title="Time" description="Messages are stamped with the time on which most nodes agree.">
        {node && (
          <>
            <span className="muted">Measured by</span>
            <NodePicker choices={nodes.map(({ id }) => [id, id])} value={node} onChange={setChosen} />
          </>
        )}
      </PageHeader>
      <Loaded polled={node ? polled : { error: cluster.error }} noun="the clocks">
        {(time) => <Clocks time={time} />}
      </Loaded>
    </div>
  );
}

function Clocks({ time }: { time: TimeReport }) {
  const quality = qualities[time.quality];
  const own: TimeReportPeer = { ...time, offset_ms: 0, bound_ms: null, rtt_ms: null };
  const clocks = [own, ...time.peers].sort((a, b) => a.node.localeCompare(b.node, "en", { numeric: true }));
  const { nodes } = useSession();
  const condition = ({ node, state }: TimeReportPeer): Condition =>
    nodes.some(({ id, isUp }) => id === node && !isUp) ? { tone: "bad", label: "Down" } : clockConditions[state];
  const scaleMs = plotScale(clocks);
  const columns: Column<TimeReportPeer>[] = [
    { title: "Node", sortKey: ({ node }) => node, cell: ({ node }) => <span className="strong">{node}</span> },
    {
      title: "State",
      sortKey: (clock) => condition(clock).label,
      cell: (clock) => <Badge {...condition(clock)} />,
    },
    {
      title: `Behind or ahead (±${formatMs(scaleMs)})`,
      isSecondary: true,
      cell: (clock) => <OffsetBar clock={clock} scaleMs={scaleMs} />,
    },
    {
      title: "Offset",
      sortKey: (clock) => clock.cluster_offset_ms,
      isNumeric: true,
      cell: (clock) => formatOffset(clock.cluster_offset_ms),
    },
    {
      title: "Bound",
      sortKey: (clock) => clock.bound_ms,
      isNumeric: true,
      cell: ({ bound_ms }) => (bound_ms === null ? "" : "±") + formatMs(bound_ms),
    },
    {
      title: "Round trip",
      sortKey: (clock) => clock.rtt_ms,
      isNumeric: true,
      isSecondary: true,
      cell: (clock) => formatMs(clock.rtt_ms),
    },
  ];

  return (
    <div className="page">
      {quality.tone !== "ok" && <Notice tone={quality.tone}>{quality.meaning}</Notice>}
      {time.topics_ahead.slice(0, 5).map(({ topic, ahead_ms }) => (
        <Notice key={topic} tone="bad">The timestamps of {topic} are {formatMs(ahead_ms)} in the future.</Notice>
      ))}
      <Facts layout="figures" facts={[
        ["Cluster time", formatTime(time.estimate)],
        ["Quality", <span title={quality.meaning}><Badge {...quality} /></span>],
        ["Uncertainty", "±" + formatMs((Date.parse(time.latest) - Date.parse(time.earliest)) / 2)],
        ["Spread of the clocks", formatMs(time.spread_ms)],
      ]} />
      <Panel title="Clocks">
        <DataTable columns={columns} rows={clocks} rowKey={(clock) => clock.node} />
        <div className="flush-footer">
          The offset is a node's clock minus cluster time. The bound is the maximum error of that measurement.
        </div>
      </Panel>
      <Panel title={`Details of ${time.node}`}>
        <div className="flush-section settings-columns">
          <Facts layout="rows" facts={[
            ["Earliest", formatExactTime(time.earliest)],
            ["Estimate", formatExactTime(time.estimate)],
            ["Latest", formatExactTime(time.latest)],
            ["Maximum clock error", `${formatMs(time.error_ms)} (${time.error_source})`],
          ]} />
          <Facts layout="rows" facts={[
            ["Hybrid logical clock", time.hlc],
            ["Lamport clock", time.lamport],
            ["Clock policy", time.policy],
          ]} />
        </div>
      </Panel>
    </div>
  );
}

/** A round half-width that fits every clock. Round values keep the plot from rescaling on each update. */
function plotScale(clocks: TimeReportPeer[]): number {
  const reach = Math.max(1, ...clocks.map((clock) => Math.abs(clock.cluster_offset_ms ?? 0) + (clock.bound_ms ?? 0)));
  const power = 10 ** Math.floor(Math.log10(reach));
  return power * ([1, 2, 5].find((factor) => factor * power >= reach) ?? 10);
}

function OffsetBar({ clock: { cluster_offset_ms, bound_ms, state }, scaleMs }: { clock: TimeReportPeer; scaleMs: number }) {
  const percent = (ms: number) => `${(50 * ms) / scaleMs}%`;
  const bound = bound_ms ?? 0;
  return (
    <div className={`offset-bar tone-${clockConditions[state].tone}`} aria-hidden="true">
      {cluster_offset_ms !== null && (
        <>
          <span
            className="offset-bound"
            style={{ left: percent(scaleMs + cluster_offset_ms - bound), width: percent(2 * bound) }}
          />
          <span className="status-dot" style={{ left: percent(scaleMs + cluster_offset_ms) }} />
        </>
      )}
    </div>
  );
}
