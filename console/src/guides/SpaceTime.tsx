import { useLayoutEffect, useMemo, useRef } from "react";
import { countUntil, Point, Timeline } from "./timeline";

const lineGap = 68;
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

interface Mark extends Point, Position {
  send?: Mark;
  receipt?: Mark;
}

const lineY = (nodes: string[], node: string) => margin + nodes.indexOf(node) * lineGap;

/** Spaces the events by their order. To scale, a stamp and its sends would be on the same pixel. */
function arrange(points: Point[], nodes: string[]): Mark[] {
  const sends = new Map<number | undefined, Mark[]>();
  const free = new Map<string, number>();
  let start = margin;
  return points.map((point, place) => {
    if (place > 0 && point.t - points[place - 1].t >= pauseMs) start = Math.max(...free.values());
    const column = 10 + 7 * String(point.lamport).length;
    const flight = sends.get(point.flight) ?? [];
    const send = point.kind === "receive" ? flight[flight.length - 1] : undefined;
    const y = lineY(nodes, point.node);
    // An arrow across the middle line spans three columns, so that it passes between the dots there.
    const arrival = send ? send.x + (1 + Math.abs(y - send.y) / lineGap) * column : 0;
    const x = Math.max(start, free.get(point.node) ?? 0, arrival);
    const label = send ? flight.find((one) => one.label)?.label : point.label;
    const mark = { ...point, label, x, y, send };
    free.set(point.node, x + column);
    if (send) flight.forEach((one) => (one.receipt = mark));
    if (point.kind === "send") sends.set(point.flight, [...flight, mark]);
    return mark;
  });
}

/** A space-time diagram (Lamport, 1978) of the run up to the playhead. */
export function SpaceTime({ timeline, t }: { timeline: Timeline; t: number }) {
  const { points, guide: { nodes } } = timeline;
  const count = countUntil(points, t);
  const scroller = useRef<HTMLDivElement>(null);
  const drawing = useMemo(
    () => <Drawing marks={arrange(points.slice(Math.max(0, count - pointsMax), count), nodes)} nodes={nodes} />,
    [points[count - 1]],
  );
  useLayoutEffect(() => {
    scroller.current?.scrollTo({ left: scroller.current.scrollWidth });
  }, [drawing]);
  return (
    <section className="card guide-spacetime">
      <div className="guide-card-head">
        <h2>Lamport values over time →</h2>
        <ul className="guide-legend">
          <li>■ stamp</li><li>● send</li><li>○ receipt</li>
          <li>thin: heartbeats and other traffic</li><li>dashed: in flight or lost</li>
        </ul>
      </div>
      <div className="lines">
        {nodes.map((node) => <b key={node} style={{ top: lineY(nodes, node) }}>{node}</b>)}
        <div className="guide-scroll" ref={scroller}>{drawing}</div>
      </div>
      <p>
        On a receipt, textbooks take <code>max(own, sent) + 1</code>. Wiber takes <code>max(own, sent)</code>, so both
        ends of an arrow can have the same value.
      </p>
    </section>
  );
}

function Drawing({ marks, nodes }: { marks: Mark[]; nodes: string[] }) {
  const width = Math.max(0, ...marks.map(({ x }) => x)) + 3 * margin;
  const height = 2 * margin + (nodes.length - 1) * lineGap;
  const endOf = (send: Mark, to: string): Position => {
    // A message in flight points beyond the newest event, so that it does not seem to have caused one.
    const isLost = marks[marks.length - 1].t - send.t > flightMaxMs;
    const y = lineY(nodes, to);
    if (isLost) return send.receipt ?? { x: send.x + margin, y: send.y + Math.sign(y - send.y) * lineGap * 0.7 };
    return send.receipt ?? { x: Math.abs(y - send.y) > lineGap ? width : width - 2 * margin, y };
  };
  const summary = `Space-time diagram. ${marks.slice(-6).map(describe).join(" ")}`;
  return (
    <svg width={width} height={height} role="img" aria-label={summary}>
      {nodes.map((node) => (
        <line key={node} className="axis" x2="100%" y1={lineY(nodes, node)} y2={lineY(nodes, node)} />
      ))}
      {marks.map((mark, place) => mark.to && <Arrow key={place} send={mark} end={endOf(mark, mark.to)} />)}
      {marks.map((mark, place) => <Dot key={place} mark={mark} isOnLastLine={mark.y === height - margin} />)}
    </svg>
  );
}

function describe({ kind, node, label, to, send, lamport }: Mark): string {
  if (kind === "stamp") return `${node} stamps ${label} with ${lamport}.`;
  if (kind === "send") return `${node} sends ${label ?? "a message"} to ${to} with ${lamport}.`;
  return `${node} receives ${send ? `${send.lamport} from ${send.node}` : "a message"}, and has ${lamport}.`;
}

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

function Dot({ mark, isOnLastLine }: { mark: Mark; isOnLastLine: boolean }) {
  const { kind, label, x, y } = mark;
  return (
    <g className={`guide-point ${kind}${label ? " topic" : ""}`} transform={`translate(${x} ${y})`}>
      <title>{describe(mark)}</title>
      {kind === "stamp" ? <rect x="-9" y="-9" width="18" height="18" rx="3" /> : <circle r="3.5" />}
      {kind === "stamp" && <text className="name" y="4">{label}</text>}
      <text className="value" y={isOnLastLine ? 21 : -13}>{mark.lamport}</text>
    </g>
  );
}
