import { ReactNode, useState } from "react";
import { getTopics } from "../api/client";
import { TopicReport } from "../api/generated";
import { nextOffset, useList } from "../api/list";
import { Column, ListTable } from "../components/DataTable";
import { formatBytes } from "../components/format";
import { TextInput, useDebounced } from "../components/Inputs";
import { Kinds, useKindFilter } from "../components/KindFilter";
import { Panel } from "../components/Layout";
import { Badge, Empty, Loaded } from "../components/Status";
import { PolledQueueBadge } from "../queues/marks";
import { href } from "../shell/route";
import { useSession } from "../shell/session";
import { SingleReplicaBadge } from "./ReplicaCount";
import { replicaCondition } from "./Replicas";

interface Props {
  title: string;
  columns: Column<TopicReport>[];
  pageSize: number;
  /** Shown if the cluster has no topics. */
  children: ReactNode;
}

const limit = 1000;
const rowKey = (topic: TopicReport) => topic.name;

const kinds: Kinds<TopicReport> = {
  noun: "topic",
  choices: [
    ["plain", "Plain topics"], ["queue", "Job queues"], ["kv", "Key-value buckets"], ["object", "Object buckets"],
    ["internal", "Internal"],
  ],
  kindOf: (topic) => (topic.internal ? "internal" : topic.kind),
  isHidden: (topic) => !!topic.internal && !!topic.leader && !topic.lost && !topic.copying_stopped,
};

/** Polls the topics whose names contain `search`. */
export function useTopics(search: string) {
  return useList(search, {
    rowKey,
    load: async (offset = 0, signal) => {
      const { topics, total } = await getTopics({ limit, offset, search }, signal);
      return { rows: topics, total, next: nextOffset(offset, limit, total) };
    },
  });
}

/** A searchable table of all topics. */
export function TopicTable({ title, columns, pageSize, children }: Props) {
  const { cluster } = useSession();
  const [text, setText] = useState("");
  const search = useDebounced(text.trim());
  const polled = useTopics(search);
  const filter = useKindFilter(polled.data, kinds);

  const searchBox = (
    <TextInput type="search" aria-label="Search topics" placeholder="Search by name" value={text} onChange={setText} />
  );
  return (
    <Panel title={title} actions={<>{filter.menu}{searchBox}</>}>
      <Loaded polled={polled} noun="the topics">
        {(list) => {
          const { total } = list;
          if (total === 0 && search) return <Empty title="No matching topics">No name contains “{search}”.</Empty>;
          if (total === 0 && !cluster.data?.meta_leader) {
            return <Empty title="The topics are not known yet">They appear once a majority of the nodes is up.</Empty>;
          }
          if (total === 0) return children;
          return (
            <ListTable
              columns={columns} list={list} rows={filter.rows} rowKey={rowKey} initialSort={{ title: nameColumn.title }}
              pageSize={pageSize} resetKey={search + filter.kind}
            />
          );
        }}
      </Loaded>
      {filter.note}
    </Panel>
  );
}

const inertLabels: Record<string, string> = {
  closed: "Closed: takes no writes",
  parked: "Inert until it is activated",
  saved: "Saved: only this cluster had these messages",
};

export const nameColumn: Column<TopicReport> = {
  title: "Topic",
  sortKey: ({ name }) => name,
  cell: ({ name, kind, tiering, internal, part_of, standby_of, inert, inert_reason }) => (
    <>
      <a className="clipped strong" href={href("topics", name)} title={name}>{name}</a>
      {kind === "queue" && !inert && <PolledQueueBadge name={name} />}
      {internal && <small>{part_of ? `Internal: a part of ${part_of}` : "Internal"}</small>}
      {standby_of && <small>Standby of {standby_of}</small>}
      {inert && inert !== "standby" && <small title={inert_reason}>{inertLabels[inert]}</small>}
      {tiering && <small>Tiered, {formatBytes(tiering.archived_bytes)} in the archive</small>}
    </>
  ),
};

export const leaderColumn: Column<TopicReport> = {
  title: "Leader",
  sortKey: (topic) => topic.leader ?? "",
  cell: (topic) => topic.leader ?? <Badge tone="bad" label="No leader" />,
};

export const replicasColumn: Column<TopicReport> = {
  title: "Replicas",
  sortKey: (topic) => topic.replicas.length,
  isSecondary: true,
  cell: (topic) => <ReplicaDots topic={topic} />,
};

function ReplicaDots({ topic }: { topic: TopicReport }) {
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
      <SingleReplicaBadge count={topic.replicas.length} />
    </span>
  );
}
