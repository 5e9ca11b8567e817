import { endpoint, get } from "../api/client";
import { LeafPage, LeafPageLink } from "../api/generated";
import { usePoll } from "../api/poll";
import { Column, DataTable } from "../components/DataTable";
import { formatCount, joinWithAnd, missing } from "../components/format";
import { Panel } from "../components/Layout";
import { Badge, Empty, Loaded, Notice } from "../components/Status";
import { useSession } from "../shell/session";

type Row = LeafPageLink & { node: string };

async function loadLinks(nodes: string[], signal: AbortSignal) {
  const pages = await Promise.all(nodes.map((node) =>
    get<LeafPage>(endpoint(["nodes", node, "leafz"]), signal).catch(() => undefined)));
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
              : <DataTable columns={columns} rows={rows} rowKey={({ node, id }) => `${node} ${id}`} />}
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

function roundTripMs(duration?: string): number | undefined {
  if (!duration) return undefined;
  const factors: Record<string, number | undefined> = { ns: 1e-6, µs: 1e-3, ms: 1 };
  return parseFloat(duration) * (factors[duration.slice(-2)] ?? 1000);
}

const columns: Column<Row>[] = [
  {
    title: "Remote server",
    sortKey: (row) => row.name,
    cell: ({ name, ip, port }) => <><span className="clipped strong">{name}</span><small>{ip}:{port}</small></>,
  },
  {
    title: "Role",
    sortKey: (row) => `${row.is_spoke ? "Hub" : "Leaf"} ${row.is_standby ?? false}`,
    cell: ({ is_spoke, is_standby }) => (
      <Badge
        tone={is_standby ? "neutral" : "ok"} label={(is_spoke ? "Hub" : "Leaf") + (is_standby ? ", standby" : "")}
      />
    ),
  },
  { title: "Node", sortKey: (row) => row.node, cell: (row) => row.node },
  { title: "Account", sortKey: (row) => row.account, isSecondary: true, cell: (row) => row.account },
  {
    title: "Subscriptions",
    sortKey: (row) => row.subscriptions,
    isNumeric: true,
    isSecondary: true,
    cell: (row) => formatCount(row.subscriptions),
  },
  {
    title: "Received",
    sortKey: (row) => row.in_msgs,
    isNumeric: true,
    isSecondary: true,
    cell: (row) => formatCount(row.in_msgs),
  },
  {
    title: "Sent",
    sortKey: (row) => row.out_msgs,
    isNumeric: true,
    isSecondary: true,
    cell: (row) => formatCount(row.out_msgs),
  },
  {
    title: "Round trip",
    sortKey: (row) => roundTripMs(row.rtt),
    isNumeric: true,
    isSecondary: true,
    cell: (row) => formatRoundTrip(row.rtt),
  },
];
