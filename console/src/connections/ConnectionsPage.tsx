import { useState } from "react";
import { endpoint, get } from "../api/client";
import { ConnectionPage, ConnectionPageEntry } from "../api/generated";
import { nextOffset, useList } from "../api/list";
import { Column, ListTable } from "../components/DataTable";
import { formatBytes, formatCount, missing } from "../components/format";
import { Choice, Segmented } from "../components/Inputs";
import { PageHeader, Panel } from "../components/Layout";
import { NodePicker } from "../components/NodePicker";
import { Badge, Empty, Loaded } from "../components/Status";
import { useSession } from "../shell/session";

const limit = 1024;
const rowKey = (connection: ConnectionPageEntry) => connection.cid;
const states: Choice<string>[] = [["open", "Open"], ["closed", "Closed"]];

/** Loads the connections that matter most first. If there are more, it loads all in an order that does not change. */
async function loadPart(node: string, state: string, position: number | undefined, signal: AbortSignal) {
  const sort = position !== undefined ? "cid" : state === "open" ? "pending" : "stop";
  const url = endpoint(["nodes", node, "connz"], { state, sort, limit, offset: position });
  const { connections, total } = await get<ConnectionPage>(url, signal);
  const next = position !== undefined ? nextOffset(position, limit, total) : total > limit ? 0 : undefined;
  return { rows: connections, total, next };
}

export function ConnectionsPage() {
  const { cluster, nodes, nodeStats } = useSession();
  const [chosen, setChosen] = useState("");
  const [state, setState] = useState("open");
  const node = chosen || cluster.data?.node;
  const isOpen = state === "open";
  const polled = useList(node ? `${node} ${state}` : null, {
    rowKey,
    load: (position, signal) => loadPart(node ?? "", state, position, signal),
  });

  const choices = nodes.map(({ id }): Choice<string> => {
    const count = nodeStats.get(id)?.connections;
    return [id, count === undefined ? id : `${id} (${formatCount(count)})`];
  });
  return (
    <div className="page">
      <PageHeader
        title="Connections"
        description="The clients of each node. A slow connection does not read its messages fast enough."
      />
      <Panel>
        <div className="flush-header">
          {node && <NodePicker choices={choices} value={node} onChange={setChosen} />}
          <Segmented aria-label="State" choices={states} value={state} onChange={setState} />
        </div>
        <Loaded polled={node ? polled : { error: cluster.error }} noun="the connections">
          {(list) => list.total === 0 ? (
            <Empty title={`No ${state} connections on ${node}`}>
              {isOpen
                ? <span>To connect a client, run <code>wiber sub orders</code>.</span>
                : "Recently closed connections appear here."}
            </Empty>
          ) : (
            <ListTable
              key={state} columns={columns} list={list} rowKey={rowKey} resetKey={node}
              initialSort={isOpen ? { title: "Pending", isDescending: true } : undefined}
            />
          )}
        </Loaded>
      </Panel>
    </div>
  );
}

const columns: Column<ConnectionPageEntry>[] = [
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
    sortKey: ({ slow, reason }) => reason ?? (slow ? "Slow connection" : "Open"),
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
    sortKey: (row) => durationSeconds(row.uptime),
    isNumeric: true,
    isSecondary: true,
    cell: (row) => row.uptime || missing,
  },
];

const unitSeconds: Record<string, number> = { y: 31_536_000, d: 86_400, h: 3600, m: 60, s: 1 };

/** Reads a duration such as `1d2h3m4s`. */
function durationSeconds(duration = ""): number {
  const parts = [...duration.matchAll(/(\d+)([ydhms])/g)];
  return parts.reduce((sum, [, count, unit]) => sum + +count * unitSeconds[unit], 0);
}

function ConnectionState({ connection: { slow, reason } }: { connection: ConnectionPageEntry }) {
  if (reason) return <Badge tone={slow || /slow consumer/i.test(reason) ? "bad" : "neutral"} label={reason} />;
  return slow ? <Badge tone="warn" label="Slow connection" /> : <Badge tone="ok" label="Open" />;
}
