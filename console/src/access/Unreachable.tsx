import { joinWithAnd } from "../components/format";
import { Notice } from "../components/Status";

export function Unreachable({ nodes }: { nodes: string[] }) {
  if (nodes.length === 0) return null;
  return <Notice tone="warn">No answer from {joinWithAnd(nodes)}, so the connections there are not counted.</Notice>;
}
