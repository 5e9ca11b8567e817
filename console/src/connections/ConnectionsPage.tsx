import { useEffect, useState } from "react";
import { endpoint, get } from "../api/client";
import { usePoll } from "../api/poll";
import { Connection } from "../api/types";
import { Column, DataTable } from "../components/DataTable";
import { formatBytes, formatCount, missing } from "../components/format";
import { Choice, Segmented, Select } from "../components/Inputs";
import { lastPageOffset, PageHeader, Pager, Panel } from "../components/Layout";
import { NodePicker } from "../components/NodePicker";
import { Badge, Empty, Loaded } from "../components/Status";
import { useSession } from "../shell/session";

const limit = 25;
const states: Choice<string>[] = [["open", "Open"], ["closed", "Closed"]];
const orders: Choice<string>[] = [
  ["pending", "Most pending data"],
  ["cid", "Oldest"],
  ["msgs_from", "Most published"],
  ["msgs_to", "Most delivered"],
  ["subs", "Most subscriptions"],
];

export function ConnectionsPage() {
  const { cluster, nodes, traffic } = useSession();
  const [view, setView] = useState({ node: "", state: "open", sort: "pending", offset: 0 });
  const select = (key: "node" | "state" | "sort") => (value: string) => setView({ ...view, [key]: value, offset: 0 });
  const setOffset = (offset: number) => setView({ ...view, offset });
  const { state, offset } = view;
  const node = view.node || cluster.data?.node;
  const isOpen = state === "open";
  const sort = isOpen ? view.sort : "stop";
  const url = node ? endpoint(["nodes", node, "connz"], { state, sort, limit, offset }) : "";
  const load = (signal: AbortSignal) => get<{ connections: Connection[]; total: number }>(url, signal);
  const page = usePoll(url || null, load, { intervalMs: 1000, keepPrevious: true });

  // Disconnecting clients can leave the current page empty.
  const lastOffset = page.data && !page.isOutdated ? lastPageOffset(page.data.total, limit) : offset;
  useEffect(() => {
    if (offset > lastOffset) setOffset(lastOffset);
  }, [offset, lastOffset]);

  const choices = nodes.map(({ id }): Choice<string> => {
    const count = traffic.latest.get(id)?.connections;
    return [id, count === undefined ? id : `${id} (${formatCount(count)})`];
  });
  return (
    <div className="page">
      <PageHeader
        title="Connections" description="The clients of each node. A slow consumer cannot keep up with its messages."
      />
      <Panel>
        <div className="flush-header">
          {node && <NodePicker choices={choices} value={node} onChange={select("node")} />}
          <div className="actions">
            {isOpen && <Select aria-label="Sort order" choices={orders} value={view.sort} onChange={select("sort")} />}
            <Segmented aria-label="State" choices={states} value={state} onChange={select("state")} />
          </div>
        </div>
        <Loaded polled={node ? page : { error: cluster.error }} noun="the connections">
          {({ connections, total }) => total === 0 ? (
            <Empty title={`No ${state} connections on ${node}`}>
              {isOpen
                ? <span>To connect a client, run <code>wiber sub orders</code>.</span>
                : "Recently closed connections appear here."}
            </Empty>
          ) : (
            <>
              <DataTable columns={columns} rows={connections} rowKey={(connection) => connection.cid} />
              <Pager offset={offset} limit={limit} total={total} onChange={setOffset} />
            </>
          )}
        </Loaded>
      </Panel>
    </div>
  );
}

const columns: Column<Connection>[] = [
  {
    title: "Client",
    sortKey: ({ name, mqtt_client, cid }) => mqtt_client || name || `Connection ${cid}`,
    cell: ({ name, mqtt_client, cid, ip, port }) => (
      <>
        <span className="clipped strong">{mqtt_client || name || `Connection ${cid}`}</span>
        <small>{ip}:{port}</small>
      </>
    ),
  },
  {
    title: "State",
    sortKey: ({ slow, reason }) => reason ?? (slow ? "Slow consumer" : "Open"),
    cell: (connection) => <ConnectionState connection={connection} />,
  },
  {
    title: "Protocol",
    sortKey: ({ type, lang }) => `${type} ${lang ?? ""}`,
    isSecondary: true,
    cell: ({ type, lang, version }) => (
      <>
        {type === "lines" ? "Text" : type === "mqtt" ? "MQTT" : "NATS"}
        <small className="clipped">{[lang, version].filter(Boolean).join(" ")}</small>
      </>
    ),
  },
  {
    title: "Subscriptions",
    sortKey: (row) => row.subscriptions,
    isNumeric: true,
    isSecondary: true,
    cell: (row) => formatCount(row.subscriptions),
  },
  {
    title: "Published",
    sortKey: (row) => row.in_msgs,
    isNumeric: true,
    isSecondary: true,
    cell: (row) => formatCount(row.in_msgs),
  },
  {
    title: "Delivered",
    sortKey: (row) => row.out_msgs,
    isNumeric: true,
    isSecondary: true,
    cell: (row) => formatCount(row.out_msgs),
  },
  {
    title: "Pending",
    sortKey: (row) => row.pending_bytes,
    isNumeric: true,
    cell: (row) => formatBytes(row.pending_bytes),
  },
  {
    title: "Duration",
    sortKey: (row) => -row.cid,
    isNumeric: true,
    isSecondary: true,
    cell: (row) => row.uptime || missing,
  },
];

function ConnectionState({ connection: { slow, reason } }: { connection: Connection }) {
  if (reason) return <Badge tone={slow || /slow consumer/i.test(reason) ? "bad" : "neutral"} label={reason} />;
  return slow ? <Badge tone="warn" label="Slow consumer" /> : <Badge tone="ok" label="Open" />;
}
