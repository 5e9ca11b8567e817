import { endpoint, get } from "../api/client";
import { usePoll } from "../api/poll";
import { Stats } from "../api/types";

const none = new Map<string, Stats>();

/** Polls the current figures of the given nodes. A node that does not answer is left out. */
export function useNodeStats(nodes: string[], intervalMs: number): Map<string, Stats> {
  const load = async (signal: AbortSignal) => {
    const read = (node: string) => get<Stats>(endpoint(["nodes", node, "stats"]), signal).catch(() => []);
    const replies = await Promise.all(nodes.map(read));
    return new Map(replies.flat().map((stats) => [stats.node, stats]));
  };
  return usePoll(nodes.join(), load, { intervalMs, keepPrevious: true }).data ?? none;
}
