import { prefersReducedMotion } from "./player";
import { formatMs, isCut, Message, messagesAt, NodeState, Timeline } from "./timeline";

interface Point {
  x: number;
  y: number;
}

const nodeRadius = 29;
/** The arc around a follower is full after the longest election timeout. */
const timeoutMaxMs = 800;

/** The client is at the origin, and the nodes are on a circle around it. */
function layout(names: string[]): Record<string, Point> {
  const radius = names.length > 3 ? 156 : 176;
  const points = names.map((name, place) => {
    const angle = (2 * Math.PI * place) / names.length;
    return [name, { x: radius * Math.sin(angle), y: -radius * Math.cos(angle) }];
  });
  return { client: { x: 0, y: 0 }, ...Object.fromEntries(points) };
}

const between = (a: Point, b: Point, part: number) => ({ x: a.x + (b.x - a.x) * part, y: a.y + (b.y - a.y) * part });
const at = ({ x, y }: Point) => `translate(${x.toFixed(1)} ${y.toFixed(1)})`;

interface Props {
  timeline: Timeline;
  t: number;
  nodes: NodeState[];
  /** The node on which the last event happened. */
  active?: string | null;
  selected?: string;
  onSelect?: (node: string) => void;
  showsHeartbeats: boolean;
}

export function Ring({ timeline, t, nodes, active, selected, onSelect, showsHeartbeats }: Props) {
  const names = timeline.guide.nodes;
  const points = layout(names);
  const links = names.flatMap((one, place) => names.slice(place + 1).map((other) => [one, other]));
  const isStill = prefersReducedMotion();
  const messages = messagesAt(timeline, t).filter(({ kind }) => kind !== "heartbeat" || (showsHeartbeats && !isStill));
  const summary = nodes.map(({ node, role, term }) => `${node}: ${role}, term ${term}`).join(". ");
  const hasClient = timeline.sandbox !== undefined || timeline.stored.length > 0;
  const newestTerm = Math.max(...nodes.map(({ role, term }) => (role === "leader" ? term : 0)));
  const viewBox = names.length > 3 ? "-225 -232 450 438" : "-225 -252 450 420";
  return (
    <svg className="guide-ring" viewBox={viewBox} role="img" aria-label={summary}>
      {links.map(([one, other]) => (
        <Link key={one + other} from={points[one]} to={points[other]} isCut={isCut(timeline, t, one, other)} />
      ))}
      {hasClient && (
        <g className="guide-client">
          <rect x="-27" y="-13" width="54" height="26" rx="6" />
          <text dy="4.5">client</text>
        </g>
      )}
      {nodes.map((state) => (
        <Node key={state.node} state={state} point={points[state.node]} t={t} isActive={state.node === active}
          isSelected={state.node === selected} isOutdated={state.role === "leader" && state.term < newestTerm}
          onSelect={onSelect} />
      ))}
      {messages.map((message, place) => {
        const part = isStill ? 0.5 : (t - message.t) / (message.arrives - message.t);
        const isLost = isCut(timeline, t, message.from, message.to);
        return <Flight key={place} message={message} points={points} part={part} isLost={isLost} />;
      })}
    </svg>
  );
}

function Link({ from, to, isCut }: { from: Point; to: Point; isCut: boolean }) {
  return (
    <g className={isCut ? "guide-link cut" : "guide-link"}>
      <line x1={from.x} y1={from.y} x2={to.x} y2={to.y} />
      {isCut && <path transform={at(between(from, to, 0.5))} d="M-5-5 5 5M5-5-5 5" />}
    </g>
  );
}

interface NodeProps {
  state: NodeState;
  point: Point;
  t: number;
  isActive: boolean;
  isSelected: boolean;
  /** Whether it still calls itself the leader, although a newer term has one. */
  isOutdated: boolean;
  onSelect?: (node: string) => void;
}

function Node({ state, point, t, isActive, isSelected, isOutdated, onSelect }: NodeProps) {
  const { node, role, term, skew, silentSince } = state;
  const silence = silentSince === null ? 0 : Math.min(1, (t - silentSince) / timeoutMaxMs);
  const isAbove = point.y < 0;
  const note = Math.abs(skew) >= 50 ? `clock ${formatMs(skew, { signed: true })}`
    : silentSince !== null ? `waited ${formatMs(t - silentSince)}` : "";
  return (
    <g className={`guide-node ${role}${onSelect ? " selectable" : ""}`} transform={at(point)} data-node={node}
      data-role={role} onClick={() => onSelect?.(node)}>
      {isActive && <circle className="halo" r={nodeRadius + 11} />}
      {isSelected && <rect className="selection" x="-38" y="-38" width="76" height="76" rx="14" />}
      {silence > 0 && (
        <circle className="silence" r={nodeRadius + 5} pathLength={1} strokeDasharray={`${silence} 1`}
          transform="rotate(-90)" />
      )}
      <circle className="body" r={nodeRadius} />
      {role === "leader" && <path className="crown" d="M-7-15l-1.5-8 5 3.5L0-25l3.5 5.5 5-3.5L7-15z" />}
      {role === "down" && <path className="cross" d="M-4-23 4-15M4-23-4-15" />}
      <text className="name" y="2">{node}</text>
      <text className="term" y="16">term {term}</text>
      <text className="role" y={isAbove ? -45 : 55}>{isOutdated ? "outdated leader" : role}</text>
      {note && <text className="note" y={isAbove ? -61 : 71}>{note}</text>}
    </g>
  );
}

interface FlightProps {
  message: Message;
  points: Record<string, Point>;
  part: number;
  isLost: boolean;
}

function Flight({ message, points, part, isLost }: FlightProps) {
  if (isLost && part > 0.5) return null;
  const [from, to] = [points[message.from], points[message.to]];
  const length = Math.hypot(to.x - from.x, to.y - from.y);
  const margin = (nodeRadius + (message.label ? 14 : 2)) / length;
  const point = between(from, to, margin + (1 - 2 * margin) * Math.min(1, part));
  if (!message.label) return <circle className="guide-heartbeat" cx={point.x} cy={point.y} r="2.5" />;
  // Keep to the right of the link, so that requests and replies pass each other.
  const side = { x: (8 * (from.y - to.y)) / length, y: (8 * (to.x - from.x)) / length };
  const width = 14 + 6.6 * message.label.length;
  const tail = between(from, to, nodeRadius / length);
  return (
    <g className={`guide-flight ${message.kind}`} transform={at(side)}>
      <line x1={tail.x} y1={tail.y} x2={point.x} y2={point.y} />
      <g transform={at(point)}>
        <rect x={-width / 2} y="-10" width={width} height="20" rx="10" />
        <text dy="4">{message.label}</text>
      </g>
    </g>
  );
}
