import { endpoint, get, hasStatus } from "../api/client";
import { usePoll } from "../api/poll";
import { Consumer } from "../api/types";
import { Column, DataTable } from "../components/DataTable";
import { formatCount, missing } from "../components/format";
import { Panel } from "../components/Layout";
import { Loaded, Notice } from "../components/Status";
import { useSession } from "../shell/session";
import { formatSpan } from "./Backlog";

interface KeyBacklog {
  key: string;
  waiting: number;
  in_flight: number;
  oldest_seq: number;
  oldest_age_s: number;
  limit: keyof typeof limits;
}

interface KeyReport {
  keys: number;
  largest: KeyBacklog[];
  oldest?: KeyBacklog;
  unread: number;
  is_full: boolean;
  includes_deleted: boolean;
}

const limits = {
  none: "Nothing",
  key_in_flight: "In flight for each key",
  key_rate: "Rate for each key",
  max_ack_pending: "Maximum ack pending",
  rate: "The consumer's rate",
};

const keyName = ({ key }: KeyBacklog) =>
  (key ? <span className="clipped mono" title={key}>{key}</span> : <span className="muted">No key</span>);
const age = (row: KeyBacklog) => formatSpan(Math.max(1000, row.oldest_age_s * 1000));

const columns: Column<KeyBacklog>[] = [
  { title: "Key", sortKey: (row) => row.key, cell: keyName },
  { title: "Waiting", sortKey: (row) => row.waiting, isNumeric: true, cell: (row) => formatCount(row.waiting) },
  {
    title: "In flight", sortKey: (row) => row.in_flight, isNumeric: true, isSecondary: true,
    cell: (row) => formatCount(row.in_flight),
  },
  {
    title: "Oldest", sortKey: (row) => row.oldest_age_s, isNumeric: true, isSecondary: true,
    cell: (row) => (row.oldest_seq ? age(row) : missing),
  },
  { title: "Held by", sortKey: (row) => limits[row.limit], cell: (row) => limits[row.limit] },
];

/** The keys with the most waiting messages, for a consumer whose keys take turns. */
export function WaitingKeys({ consumer }: { consumer: Consumer }) {
  const { info } = useSession();
  const isShown = consumer.config.metadata?.["wiber.key"] && !info.monitoring_only;
  return isShown ? <KeysPanel consumer={consumer} /> : null;
}

function KeysPanel({ consumer }: { consumer: Consumer }) {
  const url = endpoint(["topics", consumer.stream_name, "consumers", consumer.name, "keys"]);
  const polled = usePoll(url, (signal) => get<KeyReport>(url, signal), { intervalMs: 2000 });
  return (
    <Panel title="Keys">
      {hasStatus(polled.error, 403)
        ? <div className="flush-section muted">To see the keys, you must be allowed to read the whole topic.</div>
        : <Loaded polled={polled} noun="the keys">{(report) => <Keys report={report} />}</Loaded>}
    </Panel>
  );
}

function Keys({ report }: { report: KeyReport }) {
  const { keys, largest, oldest, unread } = report;
  return (
    <>
      {report.is_full && (
        <Notice tone="warn">
          The consumer has no space for further keys. Newer messages ({formatCount(unread)}) get no turns until others
          are done.
        </Notice>
      )}
      {keys > 0 && <DataTable columns={columns} rows={largest} rowKey={(row) => row.key} />}
      <div className="flush-section muted">
        {keys === 0 && unread === 0 && "No message is waiting."}
        {keys > largest.length && `These are the largest of ${formatCount(keys)} backlogs. `}
        {oldest && <>The oldest waiting message has sequence {oldest.oldest_seq}, and is {age(oldest)} old. </>}
        {oldest?.key && <>Its key is <code>{oldest.key}</code>. </>}
        {report.includes_deleted && "The backlogs still include some messages that have been deleted. "}
        {unread > 0 && !report.is_full && `The keys of newer messages (${formatCount(unread)}) are still being read.`}
      </div>
    </>
  );
}
