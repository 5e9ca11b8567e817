import { useLayoutEffect, useMemo, useRef, useState } from "react";
import { CausalPoint, ConcurrentPair, newestConcurrent, trace } from "./causality";
import { countUntil, formatMs, Timeline } from "./timeline";

const lineGap = 64;
const margin = 28;
/** The diagram shows only this many of the newest events, which is enough for the whole story. */
const pointsMax = 500;
/** A pause of this length starts a new column on all lines, which keeps them roughly aligned in time. */
const pauseMs = 4;
/** A message that has not arrived after this time is lost. */
const flightMaxMs = 20;

interface Position {
  x: number;
  y: number;
}

interface Mark extends CausalPoint, Position {
  receipt?: Mark;
}

const isIn = (pair: ConcurrentPair | undefined, mark: Mark) => pair?.some(({ place }) => place === mark.place) ?? false;

const lineY = (nodes: string[], node: string) => margin + nodes.indexOf(node) * lineGap;

/** Spaces the events by their order. To scale, a stamp and its sends would be on the same pixel. */
function arrange(points: CausalPoint[], nodes: string[], spacing: number): Mark[] {
  const sends = new Map<number | undefined, Mark[]>();
  const free = new Map<string, number>();
  let start = margin;
  return points.map((point, place) => {
    if (place > 0 && point.t - points[place - 1].t >= pauseMs) start = Math.max(...free.values());
    const column = spacing + 7 * String(point.lamport).length;
    const flight = sends.get(point.flight) ?? [];
    const send = point.kind === "receive" ? flight[flight.length - 1] : undefined;
    const y = lineY(nodes, point.node);
    // An arrow across the middle line spans three columns, so that it passes between the dots there.
    const arrival = send ? send.x + (1 + Math.abs(y - send.y) / lineGap) * column : 0;
    const x = Math.max(start, free.get(point.node) ?? 0, arrival);
    const mark = { ...point, x, y };
    free.set(point.node, x + column);
    if (send) flight.forEach((one) => (one.receipt = mark));
    if (point.kind === "send") sends.set(point.flight, [...flight, mark]);
    return mark;
  });
}

/** A space-time diagram (Lamport, 1978) of the run up to the playhead. */
export function SpaceTime({ timeline, t }: { timeline: Timeline; t: number }) {
  const { points, messages, guide: { nodes } } = timeline;
  const [showsHeartbeats, setShowsHeartbeats] = useState(false);
  const traced = useMemo(() => trace(points, messages), [points, messages]);
  const count = countUntil(traced, t);
  const { marks, pair, drawing } = useMemo(() => {
    const past = traced.slice(0, count);
    const ofTopic = past.filter(({ label }) => label).slice(-pointsMax);
    const marks = showsHeartbeats ? arrange(past.slice(-pointsMax), nodes, 10) : arrange(ofTopic, nodes, 16);
    const pair = newestConcurrent(ofTopic);
    return { marks, pair, drawing: <Drawing marks={marks} nodes={nodes} pair={pair} t={past[count - 1]?.t ?? 0} /> };
  }, [traced, count, showsHeartbeats]);
  const scroller = useRef<HTMLDivElement>(null);
  // Hidden heartbeats must not undo the reader's scrolling.
  useLayoutEffect(() => {
    if (scroller.current) scrollToNewest(scroller.current, marks, pair);
  }, [marks[marks.length - 1]?.t, showsHeartbeats]);
  return (
    <section className="card guide-spacetime">
      <div className="guide-card-head">
        <h2>Lamport values over time →</h2>
        <ul className="guide-legend">
          <li>■ stamp</li><li>● send</li><li>○ receipt</li><li>dashed: in flight or lost</li>
        </ul>
        <label className="check-field">
          <input type="checkbox" checked={showsHeartbeats} onChange={() => setShowsHeartbeats(!showsHeartbeats)} />
          Show heartbeats
        </label>
      </div>
      <div className="lines">
        {nodes.map((node) => <b key={node} style={{ top: lineY(nodes, node) }}>{node}</b>)}
        <div className="guide-scroll" ref={scroller}>{drawing}</div>
        {marks.length === 0 && <p className="guide-none">Published messages appear here.</p>}
      </div>
      {pair && <Concurrency pair={pair} />}
    </section>
  );
}

/** Shows the newest event, and also the concurrent pair if both fit. */
function scrollToNewest(scroller: HTMLElement, marks: Mark[], pair?: ConcurrentPair) {
  const newest = Math.max(0, ...marks.map(({ x }) => x));
  const oldest = Math.min(newest, ...marks.filter((mark) => isIn(pair, mark)).map(({ x }) => x));
  scroller.scrollTo({ left: Math.max(oldest - margin, newest + margin - scroller.clientWidth) });
}

function Concurrency({ pair: [lower, higher] }: { pair: ConcurrentPair }) {
  const lag = lower.t - higher.t;
  return (
    <p className="guide-concurrency">
      <b>Concurrent events:</b> {action(lower)} <mark>{lower.lamport}</mark> and {action(higher)}{" "}
      <mark>{higher.lamport}</mark>. No chain of messages or heartbeats links them, so neither caused the other.
      Unless a node restarts, an effect never has a lower value than its cause. But a lower value does not prove that
      an event was a cause, or came first.
      {lag >= 1 && ` Here, the event with the lower value came ${formatMs(lag)} later.`}
    </p>
  );
}

interface DrawingProps {
  marks: Mark[];
  nodes: string[];
  pair?: ConcurrentPair;
  /** The time of the newest point, which may be hidden. */
  t: number;
}

function Drawing({ marks, nodes, pair, t }: DrawingProps) {
  const newest = Math.max(0, ...marks.map(({ x }) => x));
  const width = newest + 6 * margin;
  const height = 2 * margin + (nodes.length - 1) * lineGap;
  const endOf = (send: Mark, to: string): Position => {
    // A message in flight points beyond the newest event, so that it does not seem to have caused one.
    const isLost = t - send.t > flightMaxMs;
    const y = lineY(nodes, to);
    if (isLost) return send.receipt ?? { x: send.x + margin, y: send.y + Math.sign(y - send.y) * lineGap * 0.7 };
    return send.receipt ?? { x: Math.abs(y - send.y) > lineGap ? width : newest + 1.5 * margin, y };
  };
  const summary = `Space-time diagram. ${marks.slice(-6).map(describe).join(" ")}`;
  return (
    <svg width={width} height={height} role="img" aria-label={summary}>
      {nodes.map((node) => (
        <line key={node} className="axis" x2="100%" y1={lineY(nodes, node)} y2={lineY(nodes, node)} />
      ))}
      {marks.map((mark, place) => mark.to && <Arrow key={place} send={mark} end={endOf(mark, mark.to)} />)}
      {marks.map((mark, place) => (
        <Dot key={place} mark={mark} isOnLastLine={mark.y === height - margin} isConcurrent={isIn(pair, mark)} />
      ))}
    </svg>
  );
}

function action({ kind, node, label, to, send }: CausalPoint): string {
  const message = label ? `“${label}”` : "a message";
  if (kind === "stamp") return `${node} stamps ${label}`;
  if (kind === "send") return `${node} sends ${message} to ${to}`;
  return `${node} receives ${message}${send ? ` from ${send.node}` : ""}`;
}

const describe = (mark: Mark) => `${action(mark)}, and has ${mark.lamport}.`;

function Arrow({ send, end }: { send: Mark; end: Position }) {
  const length = Math.hypot(end.x - send.x, end.y - send.y) - (send.receipt ? 6 : 16);
  const degrees = (Math.atan2(end.y - send.y, end.x - send.x) * 180) / Math.PI;
  // Labels avoid the values above the middle line.
  const isDown = end.y > send.y;
  const part = Math.abs(end.y - send.y) > lineGap ? (isDown ? 0.78 : 0.25) : isDown ? 0.42 : 0.6;
  return (
    <g className={`guide-arrow${send.label ? " topic" : ""}${send.receipt ? "" : " open"}`}
      transform={`translate(${send.x} ${send.y}) rotate(${degrees})`}>
      <line x2={length - 6} />
      <path d={`M${length} 0l-8 -3.5v7z`} />
      {send.label && <text x={length * part} y="-4">{send.label}</text>}
    </g>
  );
}

function Dot({ mark, isOnLastLine, isConcurrent }: { mark: Mark; isOnLastLine: boolean; isConcurrent: boolean }) {
  const { kind, label, x, y } = mark;
  return (
    <g className={`guide-point ${kind}${label ? " topic" : ""}${isConcurrent ? " concurrent" : ""}`}
      transform={`translate(${x} ${y})`}>
      <title>{describe(mark)}</title>
      {isConcurrent && <rect className="frame" x="-17" y={isOnLastLine ? -11 : -26} width="34" height="37" rx="7" />}
      {kind === "stamp" ? <rect x="-9" y="-9" width="18" height="18" rx="3" /> : <circle r="3.5" />}
      {kind === "stamp" && <text className="name" y="4">{label}</text>}
      <text className="value" y={isOnLastLine ? 21 : -13}>{mark.lamport}</text>
    </g>
  );
}
