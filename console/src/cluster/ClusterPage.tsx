import { change, endpoint } from "../api/client";
import { PageHeader } from "../components/Layout";
import { Loaded, Notice } from "../components/Status";
import { showToast } from "../components/Toasts";
import { Attention } from "../overview/Attention";
import { describeHealth } from "../overview/health";
import { useSession } from "../shell/session";
import { Leadership } from "./Leadership";
import { Logs } from "./Logs";
import { NodeCard } from "./NodeCard";

export function ClusterPage() {
  const session = useSession();
  const { cluster, nodes, info, canAdminister } = session;
  const health = describeHealth(session);
  const description = info.mode === "launcher" && canAdminister
    ? "The nodes run on this machine. Kill a leader to watch the other nodes take over."
    : cluster.data && `The nodes, as ${cluster.data.node} sees them.`;

  return (
    <div className="page">
      <PageHeader title="Cluster" description={description}>
        {canAdminister && (
          <button className="button" disabled={!!cluster.error} onClick={balance}>Balance leadership</button>
        )}
      </PageHeader>
      {nodes.length === 0 ? <Loaded polled={cluster} noun="the nodes">{() => null}</Loaded> : (
        <>
          <div className="node-cards">{nodes.map((node) => <NodeCard key={node.id} node={node} />)}</div>
          {health && cluster.error
            ? <Notice tone={health.tone}>{health.sentence}</Notice>
            : <Attention only={({ topic }) => topic === undefined} />}
          <Leadership />
          {!info.monitoring_only && <Logs />}
        </>
      )}
    </div>
  );
}

function balance() {
  change("POST", endpoint(["cluster", "balance"]), { leaders_only: true }).then(
    () => showToast("Leadership is being spread evenly over the nodes."),
    (error: Error) => showToast(error.message, "bad"),
  );
}
