import { TopicReport } from "../api/generated";
import { Column } from "../components/DataTable";
import { formatCount } from "../components/format";
import { Empty } from "../components/Status";
import { href } from "../shell/route";
import { useSession } from "../shell/session";
import { reportedCommitIndex } from "../topics/Replicas";
import { leaderColumn, nameColumn, replicasColumn, TopicTable } from "../topics/TopicTable";
import { TransferButton } from "../topics/TransferButton";

const columns: Column<TopicReport>[] = [
  nameColumn,
  leaderColumn,
  replicasColumn,
  {
    title: "Term",
    sortKey: (topic) => topic.term,
    isNumeric: true,
    isSecondary: true,
    cell: (topic) => formatCount(topic.term),
  },
  {
    title: "Commit index",
    sortKey: reportedCommitIndex,
    isNumeric: true,
    isSecondary: true,
    cell: (topic) => formatCount(reportedCommitIndex(topic)),
  },
];

const transferColumn: Column<TopicReport> = {
  title: "Actions",
  isNumeric: true,
  isUntitled: true,
  cell: (topic) => <TransferButton topic={topic} label="Transfer" />,
};

/** The leader of each topic, with a button to move the leadership. */
export function Leadership() {
  const { canChange } = useSession();
  return (
    <TopicTable title="Leadership" pageSize={5} columns={canChange ? [...columns, transferColumn] : columns}>
      <Empty title="No topics yet">
        <span>Each topic elects its own leader. Create one under <a href={href("topics")}>Topics</a>.</span>
      </Empty>
    </TopicTable>
  );
}
