import { useEffect, useState } from "react";
import { endpoint, get } from "../api/client";
import { usePoll } from "../api/poll";
import { Consumer, ConsumerList, Topic } from "../api/types";
import { Column, DataTable } from "../components/DataTable";
import { formatCount, joinWithAnd, missing } from "../components/format";
import { TextInput, useDebounced } from "../components/Inputs";
import { lastPageOffset, Pager, Panel } from "../components/Layout";
import { Badge, Empty, Loaded, Notice } from "../components/Status";
import { href } from "../shell/route";
import { consumerCondition } from "./conditions";

const limit = 25;

/** The consumers of one topic, or of all topics, one page at a time. */
export function ConsumerTable({ topic }: { topic?: Topic }) {
  const [text, setText] = useState("");
  const search = useDebounced(text.trim());
  const [position, setPosition] = useState({ search, offset: 0 });
  const offset = position.search === search ? position.offset : 0;
  const setOffset = (offset: number) => setPosition({ search, offset });
  const url = endpoint(topic ? ["topics", topic.name, "consumers"] : ["consumers"], { limit, offset, search });
  const page = usePoll(url, (signal) => get<ConsumerList>(url, signal), { intervalMs: 1000, keepPrevious: true });

  // Deleted consumers can leave the current page empty.
  const lastOffset = page.data && !page.isOutdated ? lastPageOffset(page.data.total, limit) : offset;
  useEffect(() => setOffset(Math.min(offset, lastOffset)), [search, lastOffset]);

  const searchBox = !topic && (
    <TextInput type="search" aria-label="Search topics" placeholder="Search by topic" value={text} onChange={setText} />
  );
  return (
    <Panel title={topic ? "Consumers" : "All consumers"} actions={searchBox}>
      <Loaded polled={page} noun="the consumers">
        {({ consumers, total, unavailable }) => total === 0 ? <NoConsumers topic={topic} search={search} /> : (
          <>
            {unavailable.length > 0 && (
              <Notice tone="warn">The consumers of {joinWithAnd(unavailable)} are missing: no leader answered.</Notice>
            )}
            <DataTable columns={columns} rows={consumers} rowKey={(row) => `${row.stream_name} ${row.name}`} />
            <Pager offset={offset} limit={limit} total={total} onChange={setOffset} />
          </>
        )}
      </Loaded>
    </Panel>
  );
}

function NoConsumers({ topic, search }: { topic?: Topic; search: string }) {
  if (search) return <Empty title="No matching consumers">Try another topic name.</Empty>;
  return (
    <Empty title="No consumers yet">
      <span>To create one, run <code>wiber consumer add {topic?.name ?? "orders"} worker</code>.</span>
    </Empty>
  );
}

const columns: Column<Consumer>[] = [
  {
    title: "Consumer",
    sortKey: (row) => row.name,
    cell: (row) => (
      <>
        <a className="clipped strong" href={href("consumers", row.stream_name, row.name)} title={row.name}>
          {row.name}
        </a>
        <small className="clipped">{row.stream_name} · {row.config.deliver_subject ? "push" : "pull"}</small>
        <div className="phone-only"><Badge {...consumerCondition(row)} /></div>
      </>
    ),
  },
  { title: "Pending", sortKey: (row) => row.num_pending, isNumeric: true, cell: (row) => formatCount(row.num_pending) },
  {
    title: "Ack pending",
    sortKey: (row) => row.num_ack_pending,
    isNumeric: true,
    cell: (row) => formatCount(row.num_ack_pending),
  },
  {
    title: "Redelivered",
    sortKey: (row) => row.num_redelivered,
    isNumeric: true,
    isSecondary: true,
    cell: (row) => formatCount(row.num_redelivered),
  },
  {
    title: "Waiting pulls",
    sortKey: (row) => row.config.deliver_subject ? null : row.num_waiting,
    isNumeric: true,
    isSecondary: true,
    cell: (row) => row.config.deliver_subject ? missing : formatCount(row.num_waiting),
  },
  {
    title: "State",
    sortKey: (row) => consumerCondition(row).label,
    isSecondary: true,
    cell: (row) => (
      <><Badge {...consumerCondition(row)} /><small className="explanation">{row.wiber_explanation}</small></>
    ),
  },
];
