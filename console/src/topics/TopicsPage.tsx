import { TopicReport } from "../api/generated";
import { Column } from "../components/DataTable";
import { formatBytes, formatCount, formatRate, missing } from "../components/format";
import { DialogButton } from "../components/FormDialog";
import { PageHeader } from "../components/Layout";
import { Badge, Empty } from "../components/Status";
import { MirrorDialog } from "../origins/Mirror";
import { OriginName } from "../origins/OriginStatus";
import { Remotes } from "../origins/Remotes";
import { useSession } from "../shell/session";
import { SingleReplicaBadge } from "./ReplicaCount";
import { TopicDialog } from "./TopicDialog";
import { leaderColumn, nameColumn, replicasColumn, TopicTable } from "./TopicTable";

const columns: Column<TopicReport>[] = [
  {
    ...nameColumn,
    cell: (topic) => (
      <>
        {nameColumn.cell(topic)}
        <div className="phone-only"><StoppedCopyBadge origins={topic.origins} /></div>
        <div className="phone-only"><SingleReplicaBadge count={topic.replicas.length} /></div>
      </>
    ),
  },
  {
    title: "Subjects",
    sortKey: (topic) => topic.subjects[0],
    isSecondary: true,
    cell: ({ subjects, origins = [] }) => (
      <>
        {origins[0]?.kind === "mirror"
          ? <span className="clipped muted">Mirror of <OriginName origin={origins[0]} /></span>
          : <span className="clipped mono muted">{subjects.join(", ") || missing}</span>}
        <StoppedCopyBadge origins={origins} />
      </>
    ),
  },
  leaderColumn,
  replicasColumn,
  {
    title: "Messages",
    sortKey: (topic) => topic.messages,
    isNumeric: true,
    cell: (topic) => formatCount(topic.messages),
  },
  {
    title: "Size",
    sortKey: (topic) => topic.bytes,
    isNumeric: true,
    isSecondary: true,
    cell: (topic) => formatBytes(topic.bytes),
  },
  {
    title: "On disk",
    sortKey: ({ disk }) => disk?.total_bytes ?? 0,
    isNumeric: true,
    isSecondary: true,
    cell: ({ disk }) => (disk ? formatBytes(disk.total_bytes) : missing),
  },
  {
    title: "Publish rate",
    sortKey: (topic) => topic.publish_rate,
    isNumeric: true,
    isSecondary: true,
    cell: (topic) => formatRate(topic.publish_rate),
  },
];

function StoppedCopyBadge({ origins }: Pick<TopicReport, "origins">) {
  return origins?.some(({ error }) => error) ? <Badge tone="bad" label="Copy stopped" /> : null;
}

export function TopicsPage() {
  const { canChange } = useSession();
  return (
    <div className="page">
      <PageHeader title="Topics" description="A topic stores messages in order, with a replica on several nodes.">
        {canChange && <DialogButton label="Create mirror">{(close) => <MirrorDialog onClose={close} />}</DialogButton>}
        {canChange && (
          <DialogButton label="Create topic" className="primary">
            {(close) => <TopicDialog onClose={close} />}
          </DialogButton>
        )}
      </PageHeader>
      <TopicTable title="All topics" columns={columns} pageSize={25}>
        <Empty title="No topics yet">
          <span>
            {canChange ? "Choose Create topic, or run" : "To create one, run"} <code>wiber topic create orders</code>.
          </span>
        </Empty>
      </TopicTable>
      <Remotes />
    </div>
  );
}
