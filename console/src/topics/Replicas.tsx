import { Replica, Topic } from "../api/types";
import { Column, DataTable } from "../components/DataTable";
import { capitalize, formatCount, joinWithAnd, missing } from "../components/format";
import { Facts, Panel } from "../components/Layout";
import { Badge, Condition, Notice } from "../components/Status";
import { NodeView, useSession } from "../shell/session";
import { ReplicaCountButton } from "./ReplicaCount";
import { TransferButton } from "./TransferButton";

export function replicaCondition(replica: Replica, topic: Topic, nodes: NodeView[]): Condition {
  if (nodes.some(({ id, isUp }) => id === replica.node && !isUp)) return { tone: "bad", label: "Down" };
  // Only a leader knows the progress of the replicas.
  if (!topic.leader || replica.match_index === null) return { tone: "neutral", label: "Unknown" };
  return replica.current ? { tone: "ok", label: "In sync" } : { tone: "warn", label: "Behind" };
}

export function Replicas({ topic }: { topic: Topic }) {
  const { nodes, canChange } = useSession();
  const commit = topic.commit_index;
  // The commit index can be newer than the leader's report, so progress is measured within the report.
  const end = Math.max(0, ...topic.replicas.map(({ match_index }) => match_index ?? 0));
  const inSync = topic.replicas.filter((replica) => replicaCondition(replica, topic, nodes).tone === "ok");
  const columns: Column<Replica>[] = [
    { title: "Node", sortKey: ({ node }) => node, cell: ({ node }) => <span className="strong">{node}</span> },
    { title: "Role", sortKey: ({ role }) => role, cell: ({ role }) => capitalize(role) },
    {
      title: "State",
      sortKey: (replica) => replicaCondition(replica, topic, nodes).label,
      cell: (replica) => <Badge {...replicaCondition(replica, topic, nodes)} />,
    },
    {
      title: "Progress",
      sortKey: (replica) => replica.match_index,
      isSecondary: true,
      cell: ({ node, match_index }) => (
        <progress className="replica-progress" aria-label={node} max={end || 1} value={match_index ?? 0} />
      ),
    },
    {
      title: "Match index",
      sortKey: (replica) => replica.match_index,
      isNumeric: true,
      isSecondary: true,
      cell: (replica) => formatCount(replica.match_index),
    },
    {
      title: "Lag",
      sortKey: ({ match_index }) => match_index === null ? null : -match_index,
      isNumeric: true,
      cell: ({ match_index }) => match_index === null || !topic.leader ? missing : formatCount(end - match_index),
    },
  ];

  const actions = canChange && (
    <>
      <ReplicaCountButton topic={topic.name} count={(topic.moving_to ?? topic.replicas).length} label="Change count" />
      <TransferButton topic={topic} label="Transfer leadership" />
    </>
  );
  return (
    <Panel title="Replicas" actions={actions}>
      {topic.moving_to && <Notice tone="accent">The topic is moving to {joinWithAnd(topic.moving_to)}.</Notice>}
      <div className="flush-section">
        <Facts layout="grid" facts={[
          ["Term", formatCount(topic.term)],
          ["Commit index", formatCount(commit)],
          ["In sync", `${inSync.length} of ${topic.replicas.length}`],
        ]} />
      </div>
      <DataTable columns={columns} rows={topic.replicas} rowKey={(replica) => replica.node} />
      <div className="flush-footer">
        The match index is the last log entry that a replica is known to have.
        An entry is committed once a majority has it.
      </div>
    </Panel>
  );
}
