import { useMemo } from "react";
import { endpoint, get, hasStatus } from "../api/client";
import { ConsumerDocument, KeyList, KeyListBacklog } from "../api/generated";
import { usePoll } from "../api/poll";
import { Column, DataTable } from "../components/DataTable";
import { formatCount, missing } from "../components/format";
import { Panel } from "../components/Layout";
import { Loaded, Notice } from "../components/Status";
import { useSession } from "../shell/session";
import { formatSpan } from "./Backlog";

const limits = {
  none: "Nothing",
  paused: "Paused",
  key_in_flight: "In flight for each key",
  key_rate: "Rate for each key",
  max_ack_pending: "Maximum ack pending",
  rate: "The consumer's rate",
};

const keyName = ({ key }: KeyListBacklog) =>
  (key ? <span className="clipped mono" title={key}>{key}</span> : <span className="muted">No key</span>);
const age = (row: KeyListBacklog) => formatSpan(Math.max(1000, row.oldest_age_s * 1000));
const ownLimits = ({ own_rate: rate, own_in_flight: inFlight, own_weight: weight }: KeyListBacklog) =>
  [rate && `rate ${rate}`, inFlight && `${inFlight} in flight`, weight && `weight ${weight}`].filter(Boolean).join(", ");

export const keyColumns: Column<KeyListBacklog>[] = [
  { title: "Key", sortKey: (row) => row.key, cell: (row) => <>{keyName(row)}<small>{ownLimits(row)}</small></> },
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
export function WaitingKeys({ consumer }: { consumer: ConsumerDocument }) {
  const { info } = useSession();
  const isShown = consumer.config.metadata?.["wiber.key"] && !info.monitoring_only;
  return isShown ? <KeysPanel topic={consumer.stream_name} consumer={consumer.name} columns={keyColumns} /> : null;
}

interface PanelProps {
  topic: string;
  consumer: string;
  columns: Column<KeyListBacklog>[];
}

/** The keys with the largest backlogs, and those that are paused or have limits of their own. */
export function KeysPanel({ topic, consumer, columns }: PanelProps) {
  const url = endpoint(["topics", topic, "consumers", consumer, "keys"]);
  const polled = usePoll(url, (signal) => get<KeyList>(url, signal), { intervalMs: 2000 });
  return (
    <Panel title="Keys">
      {hasStatus(polled.error, 403)
        ? <div className="flush-section muted">To see the keys, you must be allowed to read the whole topic.</div>
        : <Loaded polled={polled} noun="the keys">{(report) => <Keys report={report} columns={columns} />}</Loaded>}
    </Panel>
  );
}

function Keys({ report, columns }: { report: KeyList } & Pick<PanelProps, "columns">) {
  const { keys, largest, oldest, unread, overrides = [], override_count: special = 0 } = report;
  const rows = useMemo(() => [...new Map([...largest, ...overrides].map((row) => [row.key, row])).values()], [report]);
  return (
    <>
      {report.is_full && (
        <Notice tone="warn">
          The consumer has no space for further keys. Newer messages ({formatCount(unread)}) get no turns until others
          are done.
        </Notice>
      )}
      {rows.length > 0 && <DataTable columns={columns} rows={rows} rowKey={(row) => row.key} />}
      <div className="flush-section muted">
        {keys === 0 && unread === 0 && "No message is waiting. "}
        {keys > largest.length && `These are the largest of ${formatCount(keys)} backlogs. `}
        {special > overrides.length && `Only some of the ${formatCount(special)} paused or limited keys are shown. `}
        {oldest && <>The oldest waiting message has sequence {oldest.oldest_seq}, and is {age(oldest)} old. </>}
        {oldest?.key && <>Its key is <code>{oldest.key}</code>. </>}
        {report.includes_deleted && "The backlogs still include some messages that have been deleted. "}
        {unread > 0 && !report.is_full && `The keys of newer messages (${formatCount(unread)}) are still being read.`}
      </div>
    </>
  );
}
