import { OverviewCharts } from "../charts/OverviewCharts";
import { useClientTraffic, useHistory } from "../charts/series";
import { formatBytes, formatCount, missing } from "../components/format";
import { Facts } from "../components/Layout";
import { Loading } from "../components/Status";
import { href } from "../shell/route";
import { useSession } from "../shell/session";
import { Attention } from "./Attention";
import { describeHealth } from "./health";

export function OverviewPage() {
  const session = useSession();
  const { nodes, stats, nodeStats } = session;
  const history = useHistory([]);
  const traffic = useClientTraffic(history);
  const health = describeHealth(session);
  if (!health) return <Loading />;
  const connections = [...nodeStats.values()].reduce((sum, node) => sum + node.connections, 0);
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
        ["Client traffic", traffic === undefined ? missing : formatBytes(traffic) + "/s"],
      ]} />
      <OverviewCharts history={history} />
    </div>
  );
}
