import { createContext, useContext } from "react";
import { endpoint, get } from "../api/client";
import { ClusterReport, ClusterReportNode, ConsoleInfo, DoctorReport, LoginStatus, NodeStats, ProcessReport } from "../api/generated";
import { Polled, usePoll } from "../api/poll";
import { useNodeStats } from "./nodeStats";

/** One node, as the cluster and the launcher see it. */
export interface NodeView {
  id: string;
  /** Absent while no node answers. */
  member?: ClusterReportNode;
  /** Present only under `wiber cluster up`. */
  process?: ProcessReport;
  /** Whether a request to the node is likely to get an answer. */
  isUp: boolean;
}

/** The data that all pages share. It is polled once for the whole console. */
export interface Session {
  info: ConsoleInfo;
  login?: LoginStatus;
  /** Whether the user may publish, and manage topics and consumers. */
  canChange: boolean;
  /** Whether the user may manage nodes and the cluster. */
  canAdminister: boolean;
  /** Whether the user may see the nodes and all accounts. Absent until the server has named the user. */
  overseesCluster?: boolean;
  cluster: Polled<ClusterReport>;
  /** What needs attention, and the verdict. */
  doctor: Polled<DoctorReport>;
  nodes: NodeView[];
  /** The current figures of each node that answers. */
  nodeStats: Map<string, NodeStats>;
  /** The cluster-wide figures, as the answering node sees them. */
  stats?: NodeStats;
}

export const SessionContext = createContext<Session | null>(null);

export function useSession(): Session {
  const session = useContext(SessionContext);
  if (!session) throw new Error("useSession needs a SessionContext provider.");
  return session;
}

export function useSessionPolling(info: ConsoleInfo, statsIntervalMs: number): Session {
  const cluster = usePoll("cluster", (signal) => get<ClusterReport>(endpoint(["cluster"]), signal), { intervalMs: 1000 });
  const doctor = usePoll("doctor", (signal) => get<DoctorReport>(endpoint(["doctor"]), signal), { intervalMs: 1000 });
  const processes = usePoll(
    info.mode === "launcher" ? "processes" : null,
    (signal) => get<ProcessReport[]>(endpoint(["processes"]), signal),
    { intervalMs: 1000 },
  );
  // A reload of the configuration can change the role.
  const login = usePoll(
    info.mode === "node" ? "login" : null,
    (signal) => get<LoginStatus>(endpoint(["login"]), signal),
    { intervalMs: 5000 },
  ).data;
  const isOpen = info.mode !== "node" || login?.auth_required === false;
  const overseesCluster = isOpen || login?.oversees_cluster;
  const canAdminister = !info.read_only && (isOpen || (overseesCluster === true && login?.role === "admin"));
  const canChange = !info.read_only && (isOpen || login?.role === "admin" || login?.role === "operator");
  const nodes = mergeNodes(cluster, processes.error ? [] : processes.data ?? []);
  const watched = nodes.filter((node) => overseesCluster && node.isUp).map((node) => node.id);
  const nodeStats = useNodeStats(watched, statsIntervalMs);
  const latest = cluster.data && !cluster.error ? nodeStats.get(cluster.data.node) : undefined;
  // A node that starts without a majority does not know its topics yet, and would report zeros.
  const stats = latest?.topics === 0 && !cluster.data?.meta_leader ? undefined : latest;
  return { info, login, canChange, canAdminister, overseesCluster, cluster, doctor, nodes, nodeStats, stats };
}

function mergeNodes(cluster: Polled<ClusterReport>, processes: ProcessReport[]): NodeView[] {
  const members = cluster.data?.nodes ?? [];
  const ids = new Set([...processes.map((process) => process.node), ...members.map((member) => member.id)]);
  return [...ids].map((id) => {
    const member = cluster.error ? undefined : members.find((candidate) => candidate.id === id);
    const process = processes.find((candidate) => candidate.node === id);
    return { id, member, process, isUp: member?.state === "alive" && (process?.state ?? "running") === "running" };
  });
}
