import { addressIn } from "../api/account";
import { endpoint, get } from "../api/client";
import {
  AccountDetail, AccountDetailExport, AccountDetailImport, AccountStorage, AccountSummary,
} from "../api/generated";
import { usePoll } from "../api/poll";
import { Column, DataTable } from "../components/DataTable";
import { capitalize, formatBytes, formatCount, plural } from "../components/format";
import { Fact, Facts, Panel } from "../components/Layout";
import { Badge, Condition, Loaded } from "../components/Status";
import { href } from "../shell/route";
import { useSession } from "../shell/session";
import { Unreachable } from "./Unreachable";

const limitLabels: [key: string, label: string, format: (value: number) => string][] = [
  ["max_connections", "Connections", formatCount],
  ["max_subscriptions", "Subscriptions of a connection", formatCount],
  ["max_payload", "Message size", formatBytes],
  ["max_messages_per_second", "Messages per second on a node", formatCount],
  ["max_bytes_per_second", "Bytes per second on a node", formatBytes],
  ["max_users", "Stored users", formatCount],
  ["max_user_bytes", "Size of the stored users", formatBytes],
  ["max_topics", "Topics", formatCount],
  ["max_disk_bytes", "Disk storage", formatBytes],
  ["max_memory_bytes", "Memory storage", formatBytes],
  ["max_disk_topic_bytes", "Size of a disk topic", formatBytes],
  ["max_memory_topic_bytes", "Size of a memory topic", formatBytes],
  ["max_consumers", "Consumers of a topic", formatCount],
  ["max_ack_pending", "Unacknowledged messages", formatCount],
];

function condition({ configured, system, jetstream }: AccountSummary): Condition {
  if (!configured) return { tone: "warn", label: "Not configured" };
  return { tone: "neutral", label: system ? "System" : jetstream ? "JetStream" : "No JetStream" };
}

const formatUse = (use: AccountStorage) => `${formatBytes(use.used_bytes)} of ${formatBytes(use.limit_bytes)}`;

function storageFact(use: AccountStorage): Fact {
  const scope = use.replicas === undefined ? "all replicas" : `topics with ${plural(use.replicas, "replica")}`;
  return [`${use.setting === "max_memory" ? "Memory" : "Disk"} storage, ${scope}`, formatUse(use)];
}

const fullest = ({ storage = [] }: AccountSummary): AccountStorage | undefined =>
  [...storage].sort((one, other) => other.percent - one.percent)[0];

const accountColumns: Column<AccountSummary>[] = [
  {
    title: "Account",
    sortKey: (row) => row.name,
    cell: ({ name }) => (
      <a className="clipped strong" href={addressIn(name, href("access", "accounts"))} title={name}>{name}</a>
    ),
  },
  { title: "Kind", sortKey: (row) => condition(row).label, cell: (row) => <Badge {...condition(row)} /> },
  { title: "Topics", isNumeric: true, sortKey: (row) => row.topics, cell: (row) => formatCount(row.topics) },
  {
    title: "Messages",
    isNumeric: true,
    isSecondary: true,
    sortKey: (row) => row.messages,
    cell: (row) => formatCount(row.messages),
  },
  { title: "Size", isNumeric: true, sortKey: (row) => row.bytes, cell: (row) => formatBytes(row.bytes) },
  {
    title: "Limit used",
    isNumeric: true,
    isSecondary: true,
    sortKey: (row) => fullest(row)?.percent,
    cell: (row) => {
      const use = fullest(row);
      return use ? formatUse(use) : "No limit";
    },
  },
];

function textColumn<Row>(title: string, text: (row: Row) => string, className = ""): Column<Row> {
  const cell = (row: Row) => <span className={`clipped ${className}`} title={text(row)}>{text(row)}</span>;
  return { title, sortKey: text, cell };
}

const exportColumns = [
  textColumn<AccountDetailExport>("Subject", (row) => row.subject, "mono"),
  textColumn<AccountDetailExport>("Type", (row) => capitalize(row.type)),
  textColumn<AccountDetailExport>("Open to", ({ accounts }) => accounts ? accounts.join(", ") || "By activation" : "All accounts"),
];

const importColumns: Column<AccountDetailImport>[] = [
  textColumn("Subject", (row) => row.subject, "mono"),
  textColumn("Type", (row) => capitalize(row.type)),
  textColumn("From", (row) => row.account),
  textColumn("Local subject", (row) => row.local_subject, "mono"),
  {
    title: "State",
    sortKey: (row) => row.invalid,
    cell: (row) => row.invalid ? <Badge tone="bad" label="Invalid" /> : <Badge tone="ok" label="Active" />,
  },
];

/** The details of the current account. An overseer also gets the list of all accounts. */
export function Accounts() {
  const { overseesCluster } = useSession();
  const options = { intervalMs: 3000 };
  const loadAll = (signal: AbortSignal) => get<AccountSummary[]>(endpoint(["accounts"]), signal);
  const all = usePoll(overseesCluster ? "accounts" : null, loadAll, options);
  const current = usePoll("account", (signal) => get<AccountDetail>(endpoint(["account"]), signal), options);
  return (
    <>
      {overseesCluster && (
        <Panel title="All accounts">
          <Loaded polled={all} noun="the accounts">
            {(rows) => <DataTable columns={accountColumns} rows={rows} rowKey={(row) => row.name} pageSize={10} />}
          </Loaded>
        </Panel>
      )}
      <Loaded polled={current} noun="the account">{(account) => <Details account={account} />}</Loaded>
    </>
  );
}

function Details({ account }: { account: AccountDetail }) {
  const { limits, exports, imports } = account;
  const share = (used: number, limit?: number) =>
    formatCount(used) + (limit === undefined ? "" : ` of ${formatCount(limit)}`);
  return (
    <div className="page">
      <h2 className="account-title">Usage of {account.name}</h2>
      <Unreachable nodes={account.unreachable} />
      <Facts layout="figures" facts={[
        ["Connections", share(account.connections, limits.max_connections)],
        ["Topics", share(account.topics, limits.max_topics)],
        ["Messages", formatCount(account.messages)],
        ["Size", formatBytes(account.bytes)],
        ...(account.storage ?? []).map(storageFact),
      ]} />
      <LimitsPanel title="Limits" limits={limits} />
      {account.tiers.map((tier) => (
        <LimitsPanel
          key={tier.replicas} title={`Limits of topics with ${plural(tier.replicas, "replica")}`} limits={tier.limits}
        />
      ))}
      <Panel title="Exports">
        {exports.length > 0
          ? <DataTable columns={exportColumns} rows={exports} rowKey={(row) => exports.indexOf(row)} />
          : <div className="flush-section muted">This account shares no subjects with others.</div>}
      </Panel>
      <Panel title="Imports">
        {imports.length > 0
          ? <DataTable columns={importColumns} rows={imports} rowKey={(row) => imports.indexOf(row)} />
          : <div className="flush-section muted">This account takes no subjects from others.</div>}
        {imports.some((row) => row.invalid) && (
          <div className="flush-footer">An invalid import has no effect. Check that an export permits it.</div>
        )}
      </Panel>
    </div>
  );
}

function LimitsPanel({ title, limits }: { title: string; limits: AccountDetail["limits"] }) {
  const facts = limitLabels.flatMap(([key, label, format]): Fact[] => {
    const value = limits[key];
    return value === undefined ? [] : [[label, format(value)]];
  });
  return (
    <Panel title={title}>
      <div className="flush-section account-limits">
        {facts.length > 0 ? <Facts layout="grid" facts={facts} /> : <span className="muted">No limits are set.</span>}
      </div>
    </Panel>
  );
}
