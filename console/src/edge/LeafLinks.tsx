import { endpoint, get } from "../api/client";
import { usePoll } from "../api/poll";
import { LeafLink } from "../api/types";
import { formatCount, joinWithAnd, missing } from "../components/format";
import { Column, Panel, Table } from "../components/Layout";
import { Badge, Empty, Loaded, Notice } from "../components/Status";
import { useSession } from "../shell/session";

type Row = LeafLink & { node: string };

async function loadLinks(nodes: string[], signal: AbortSignal) {
  const pages = await Promise.all(nodes.map((node) =>
    get<{ leafs: LeafLink[] }>(endpoint(["nodes", node, "leafz"]), signal).catch(() => undefined)));
  return {
    rows: nodes.flatMap((node, index) => (pages[index]?.leafs ?? []).map((link): Row => ({ ...link, node }))),
    silent: nodes.filter((_, index) => !pages[index]),
  };
}

/** The connections of all nodes to leaf nodes and to hubs. */
export function LeafLinks() {
  const nodes = useSession().nodes.filter(({ isUp }) => isUp).map(({ id }) => id);
  const load = (signal: AbortSignal) => loadLinks(nodes, signal);
  const links = usePoll(nodes.length ? nodes.join(" ") : null, load, { intervalMs: 2000, keepPrevious: true });
  return (
    <Panel title="Leaf nodes and hubs">
      <Loaded polled={links} noun="the leaf node connections">
        {({ rows, silent }) => (
          <>
            {silent.length > 0 && (
              <Notice tone="warn">The connections of {joinWithAnd(silent)} are missing: the request failed.</Notice>
            )}
            {rows.length === 0
              ? <Empty title="No leaf node or hub is connected">The log gives the reason for a failed attempt.</Empty>
              : <Table columns={columns} rows={rows} rowKey={({ node, id }) => `${node} ${id}`} />}
          </>
        )}
      </Loaded>
    </Panel>
  );
}

/** Shortens a duration such as `5.107134ms`. */
function formatRoundTrip(duration?: string): string {
  return duration?.replace(/(\.\d)\d+/, "$1").replace(/(\d)(\D+)$/, "$1 $2") ?? missing;
}

const columns: Column<Row>[] = [
  {
    title: "Remote server",
    cell: ({ name, ip, port }) => <><span className="clipped strong">{name}</span><small>{ip}:{port}</small></>,
  },
  {
    title: "Role",
    cell: ({ is_spoke, is_standby }) => (
      <Badge
        tone={is_standby ? "neutral" : "ok"} label={(is_spoke ? "Hub" : "Leaf") + (is_standby ? ", standby" : "")}
      />
    ),
  },
  { title: "Node", cell: (row) => row.node },
  { title: "Account", isSecondary: true, cell: (row) => row.account },
  { title: "Subscriptions", isNumeric: true, isSecondary: true, cell: (row) => formatCount(row.subscriptions) },
  { title: "Received", isNumeric: true, isSecondary: true, cell: (row) => formatCount(row.in_msgs) },
  { title: "Sent", isNumeric: true, isSecondary: true, cell: (row) => formatCount(row.out_msgs) },
  { title: "Round trip", isNumeric: true, isSecondary: true, cell: (row) => formatRoundTrip(row.rtt) },
];
