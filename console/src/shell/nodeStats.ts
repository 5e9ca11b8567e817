import { endpoint, get } from "../api/client";
import { NodeStats } from "../api/generated";
import { usePoll } from "../api/poll";

const none = new Map<string, NodeStats>();

/** Polls the current figures of the given nodes. A node that does not answer is left out. */
export function useNodeStats(nodes: string[], intervalMs: number): Map<string, NodeStats> {
  const load = async (signal: AbortSignal) => {
    const read = (node: string) => get<NodeStats>(endpoint(["nodes", node, "stats"]), signal).catch(() => []);
    const replies = await Promise.all(nodes.map(read));
    return new Map(replies.flat().map((stats) => [stats.node, stats]));
  };
  return usePoll(nodes.join(), load, { intervalMs, keepPrevious: true }).data ?? none;
}
