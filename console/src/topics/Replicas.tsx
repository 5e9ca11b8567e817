import { TopicReport, TopicReportReplica } from "../api/generated";
import { Column, DataTable } from "../components/DataTable";
import { capitalize, formatCount, joinWithAnd, missing } from "../components/format";
import { Facts, Panel } from "../components/Layout";
import { Badge, Condition, Notice } from "../components/Status";
import { NodeView, useSession } from "../shell/session";
import { ReplicaCountButton } from "./ReplicaCount";
import { TransferButton } from "./TransferButton";

const countOrUnknown = (count: number | null) => (count === null ? "Unknown" : formatCount(count));

export function replicaCondition(replica: TopicReportReplica, topic: TopicReport, nodes: NodeView[]): Condition {
  if (nodes.some(({ id, isUp }) => id === replica.node && !isUp)) return { tone: "bad", label: "Down" };
  // Only a leader knows the progress of the replicas.
  if (!topic.leader || !replica.match_index) return { tone: "neutral", label: "Unknown" };
  return replica.current ? { tone: "ok", label: "In sync" } : { tone: "warn", label: "Behind" };
}

/** The last entry that a majority has in the leader's report. Unlike `commit_index`, every node knows it. */
export function reportedCommitIndex({ leader, replicas }: TopicReport): number | null {
  const matches = replicas.filter(({ role }) => role !== "learner").map(({ match_index }) => match_index ?? 0);
  return (leader && matches.sort((a, b) => b - a)[Math.floor(matches.length / 2)]) || null;
}

export function Replicas({ topic }: { topic: TopicReport }) {
  const { nodes, canChange } = useSession();
  // A leader reports 0 for a replica that it has not heard from since its election.
  const matchOf = ({ node, match_index }: TopicReportReplica) =>
    topic.leader && match_index && !nodes.some(({ id, isUp }) => id === node && !isUp) ? match_index : null;
  const end = Math.max(0, ...topic.replicas.map(({ match_index }) => match_index ?? 0));
  const lagOf = (replica: TopicReportReplica) => {
    const match = matchOf(replica);
    return match === null ? null : end - match;
  };
  const inSync = topic.replicas.filter((replica) => replicaCondition(replica, topic, nodes).tone === "ok");
  const columns: Column<TopicReportReplica>[] = [
    { title: "Node", sortKey: ({ node }) => node, cell: ({ node }) => <span className="strong">{node}</span> },
    { title: "Role", sortKey: ({ role }) => role, cell: ({ role }) => capitalize(role) },
    {
      title: "State",
      sortKey: (replica) => replicaCondition(replica, topic, nodes).label,
      cell: (replica) => <Badge {...replicaCondition(replica, topic, nodes)} />,
    },
    {
      title: "Progress",
      sortKey: matchOf,
      isSecondary: true,
      cell: (replica) => matchOf(replica) === null ? missing : (
        <progress className="replica-progress" aria-label={replica.node} max={end} value={replica.match_index ?? 0} />
      ),
    },
    {
      title: "Match index",
      sortKey: matchOf,
      isNumeric: true,
      isSecondary: true,
      cell: (replica) => countOrUnknown(matchOf(replica)),
    },
    {
      title: "Lag",
      sortKey: lagOf,
      isNumeric: true,
      cell: (replica) => countOrUnknown(lagOf(replica)),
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
          ["Commit index", countOrUnknown(reportedCommitIndex(topic))],
          ["In sync", `${inSync.length} of ${topic.replicas.length}`],
        ]} />
      </div>
      <DataTable columns={columns} rows={topic.replicas} rowKey={(replica) => replica.node} />
      <div className="flush-footer">
        The match index is the last log entry that a replica is known to have.
        An entry is committed once a majority has it. These figures are from the leader's last report.
      </div>
    </Panel>
  );
}
