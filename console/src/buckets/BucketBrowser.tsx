import { ReactNode, useEffect, useState } from "react";
import { endpoint, get, hasStatus } from "../api/client";
import { BucketReport, TopicReport } from "../api/generated";
import { refreshAll, usePoll } from "../api/poll";
import { Column, Sort, TablePage, useOffset } from "../components/DataTable";
import { capitalize, formatBytes, formatCount, formatMs } from "../components/format";
import { TextInput, useDebounced } from "../components/Inputs";
import { Fact, Facts, lastPageOffset, PageHeader, Pager, Panel } from "../components/Layout";
import { Empty, Loaded, Notice } from "../components/Status";
import { href } from "../shell/route";
import { topicName } from "../topics/kinds";
import { SingleReplicaNotice } from "../topics/ReplicaCount";
import { BucketActions } from "./BucketDialogs";

const limit = 25;

interface Props<Row> {
  name: string;
  /** The field of the response that has the rows. */
  noun: "keys" | "objects";
  columns: Column<Row>[];
  rowKey: (row: Row) => string;
  /** The placeholder of the filter. */
  filterHint: string;
  /** The command that adds the first row. */
  example: string;
  /** The buttons that write to the bucket. They are disabled while it has no leader. */
  actions: (isDisabled: boolean) => ReactNode;
}

type Listing<Row> = { bucket: BucketReport; total: number } & Record<Props<Row>["noun"], Row[]>;

/** A bucket's keys or objects, one page at a time. It is not polled, because the server sorts all of them for it. */
export function BucketBrowser<Row>({ name, noun, columns, rowKey, filterHint, example, actions }: Props<Row>) {
  const [text, setText] = useState("");
  const filter = useDebounced(text.trim());
  const [sort, setSort] = useState<Sort>({ title: columns[0].title });
  const [offset, setOffset] = useOffset(JSON.stringify([filter, sort]));
  const order = {
    sort: columns.find(({ title }) => title === sort.title)?.sortName,
    order: sort.isDescending ? "descending" : undefined,
  };
  const url = endpoint([noun === "keys" ? "kv" : "objects", name], { filter, offset, limit, ...order });
  const page = usePoll(url, (signal) => get<Listing<Row>>(url, signal), { keepPrevious: true });

  // Expired entries can leave the current page empty.
  const lastOffset = page.data && !page.isOutdated ? lastPageOffset(page.data.total, limit) : offset;
  useEffect(() => {
    if (offset > lastOffset) setOffset(lastOffset);
  }, [offset, lastOffset]);

  // An invalid filter must not take the bucket's figures away while the user types.
  const [bucket, setBucket] = useState<BucketReport>();
  useEffect(() => page.data && setBucket(page.data.bucket), [page.data]);

  const topic = topicName(noun === "keys" ? "kv" : "object", name);
  const status = usePoll(topic, (signal) => get<TopicReport>(endpoint(["topics", topic]), signal), { intervalMs: 1000 });
  const isLeaderless = status.data?.leader === null;

  if (hasStatus(page.error, 404)) {
    return <Empty title={`The bucket ${name} does not exist`}><a href={href("buckets")}>Show all buckets</a></Empty>;
  }
  const filterBox = (
    <TextInput type="search" aria-label={`Filter ${noun}`} placeholder={filterHint} value={text} onChange={setText} />
  );
  const leaderlessNotice = (
    <Notice tone="bad">
      The bucket has no leader. It is unavailable until a majority
      of <a href={href("topics", topic, "replicas")}>its replicas</a> is up.
    </Notice>
  );
  return (
    <div className="page">
      <PageHeader title={<><BucketsCrumb />{name}</>} description={bucket?.description}>
        <RefreshButton />{bucket && <BucketActions bucket={bucket} />}{actions(isLeaderless)}
      </PageHeader>
      {isLeaderless && leaderlessNotice}
      {bucket && <Facts layout="figures" facts={figures(bucket)} />}
      {bucket && <SingleReplicaNotice topic={bucket.topic} count={bucket.replicas} />}
      {(!isLeaderless || (page.data && !page.error)) && (
        <Panel title={capitalize(noun)} actions={filterBox}>
          <Loaded polled={page} noun={`the ${noun}`}>
            {(listing) => listing.total > 0 ? (
              <>
                <TablePage columns={columns} rows={listing[noun]} rowKey={rowKey} sort={sort} onSort={setSort} />
                <Pager offset={offset} limit={limit} total={listing.total} onChange={setOffset} />
              </>
            ) : filter ? <Empty title={`No matching ${noun}`}>Try another filter.</Empty> : (
              <Empty title={`No ${noun} yet`}><span>To add one, run <code>{example}</code>.</span></Empty>
            )}
          </Loaded>
        </Panel>
      )}
    </div>
  );
}

export function BucketsCrumb() {
  return <><a className="crumb" href={href("buckets")}>Buckets</a><span className="crumb"> / </span></>;
}

export function RefreshButton() {
  return <button className="button" onClick={refreshAll}>Refresh</button>;
}

function figures(bucket: BucketReport): Fact[] {
  return [
    ["Size", formatBytes(bucket.bytes)],
    ["On disk", formatBytes(bucket.disk_bytes)],
    ["Maximum size", bucket.max_bytes ? formatBytes(bucket.max_bytes) : "No limit"],
    bucket.kind === "kv" ? ["History", formatCount(bucket.history)] : ["Sealed", bucket.sealed ? "Yes" : "No"],
    ["TTL", bucket.ttl_ms ? formatMs(bucket.ttl_ms) : "None"],
    [bucket.kind === "kv" ? "Stored revisions" : "Chunks and metadata", formatCount(bucket.messages)],
    ["Replicas", <a href={href("topics", bucket.topic, "replicas")}>{bucket.replicas}</a>],
  ];
}
