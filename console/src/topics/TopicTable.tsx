import { ReactNode, useEffect, useState } from "react";
import { getTopics } from "../api/client";
import { usePoll } from "../api/poll";
import { Topic } from "../api/types";
import { Column, DataTable } from "../components/DataTable";
import { TextInput, useDebounced } from "../components/Inputs";
import { lastPageOffset, Pager, Panel } from "../components/Layout";
import { Badge, Empty, Loaded } from "../components/Status";
import { href } from "../shell/route";
import { useSession } from "../shell/session";
import { replicaCondition } from "./Replicas";

interface Props {
  title: string;
  columns: Column<Topic>[];
  limit: number;
  /** Shown if the cluster has no topics. */
  children: ReactNode;
}

/** A searchable table that loads one page of topics at a time. */
export function TopicTable({ title, columns, limit, children }: Props) {
  const { cluster } = useSession();
  const [text, setText] = useState("");
  const search = useDebounced(text.trim());
  const [position, setPosition] = useState({ search, offset: 0 });
  const offset = position.search === search ? position.offset : 0;
  const setOffset = (offset: number) => setPosition({ search, offset });
  const load = (signal: AbortSignal) => getTopics({ limit, offset, search }, signal);
  const page = usePoll(`${offset} ${search}`, load, { intervalMs: 1000, keepPrevious: true });

  // Deleted topics can leave the current page empty.
  const lastOffset = page.data && !page.isOutdated ? lastPageOffset(page.data.total, limit) : offset;
  useEffect(() => setOffset(Math.min(offset, lastOffset)), [search, lastOffset]);

  const searchBox = (
    <TextInput type="search" aria-label="Search topics" placeholder="Search by name" value={text} onChange={setText} />
  );
  return (
    <Panel title={title} actions={searchBox}>
      <Loaded polled={page} noun="the topics">
        {({ topics, total }) => {
          if (total === 0 && search) return <Empty title="No matching topics">No name contains “{search}”.</Empty>;
          if (total === 0 && !cluster.data?.meta_leader) {
            return <Empty title="The topics are not known yet">They appear once a majority of the nodes is up.</Empty>;
          }
          if (total === 0) return children;
          return (
            <>
              <DataTable columns={columns} rows={topics} rowKey={(topic) => topic.name} />
              <Pager offset={offset} limit={limit} total={total} onChange={setOffset} />
            </>
          );
        }}
      </Loaded>
    </Panel>
  );
}

export const nameColumn: Column<Topic> = {
  title: "Topic",
  sortKey: ({ name }) => name,
  cell: ({ name }) => <a className="clipped strong" href={href("topics", name)} title={name}>{name}</a>,
};

export const leaderColumn: Column<Topic> = {
  title: "Leader",
  sortKey: (topic) => topic.leader ?? "",
  cell: (topic) => topic.leader ?? <Badge tone="bad" label="No leader" />,
};

export const replicasColumn: Column<Topic> = {
  title: "Replicas",
  sortKey: (topic) => topic.replicas.length,
  isSecondary: true,
  cell: (topic) => <ReplicaDots topic={topic} />,
};

function ReplicaDots({ topic }: { topic: Topic }) {
  const { nodes } = useSession();
  return (
    <span className="replica-dots">
      {topic.replicas.map((replica) => {
        const { tone, label } = replicaCondition(replica, topic, nodes);
        return (
          <span key={replica.node} className={`tone-${tone}`} title={label}>
            <span className="status-dot" />{replica.node}{tone !== "ok" && ` (${label.toLowerCase()})`}
          </span>
        );
      })}
    </span>
  );
}
