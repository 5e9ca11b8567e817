import { Message, Point } from "./timeline";

/** A point with its place in the happens-before order (Lamport, 1978). */
export interface CausalPoint extends Point {
  /** The last send of the write that a receipt received, unless the timeline has forgotten it. */
  send?: CausalPoint;
  /** Its index in the list of all points. */
  place: number;
  /** A vector clock: for each node, the place of its newest point that happened before this one, or is this one. */
  seen: Seen;
}

type Seen = Record<string, number>;

function merge(own: Seen = {}, other: Seen = {}): Seen {
  const merged = { ...own };
  for (const node in other) merged[node] = Math.max(merged[node] ?? 0, other[node]);
  return merged;
}

/**
 * Follows every message of the run, and gives each receipt the label of its send.
 *
 * The client has no line in the diagram, but a chain of messages can lead through it.
 */
export function trace(points: Point[], messages: Message[]): CausalPoint[] {
  const traced: CausalPoint[] = [];
  const seenBy: Record<string, Seen> = {};
  const flights = new Map<number | undefined, { send: CausalPoint; label?: string }>();
  const visit = (point: Point) => {
    const flight = flights.get(point.flight);
    const received = point.kind === "receive" ? flight : undefined;
    const place = traced.length;
    const seen = (seenBy[point.node] = { ...merge(seenBy[point.node], received?.send.seen), [point.node]: place });
    traced.push({ ...point, label: point.label ?? received?.label, send: received?.send, place, seen });
    if (point.kind === "send") flights.set(point.flight, { send: traced[place], label: flight?.label ?? point.label });
  };
  const ofClient = messages.filter(({ from, to }) => from === "client" || to === "client");
  const carried = new Map<Message, Seen>();
  const arrive = (one: Message) => (seenBy[one.to] = merge(seenBy[one.to], carried.get(one)));
  // The sort is stable, so within one instant a node receives from the client, acts, and then replies.
  const steps = [
    ...ofClient.map((one) => ({ t: one.arrives, run: () => arrive(one) })),
    ...points.map((point) => ({ t: point.t, run: () => visit(point) })),
    ...ofClient.map((one) => ({ t: one.t, run: () => carried.set(one, seenBy[one.from]) })),
  ];
  steps.sort((one, other) => one.t - other.t).forEach(({ run }) => run());
  return traced;
}

/** Two points of which neither happened before the other. */
export type ConcurrentPair = [lower: CausalPoint, higher: CausalPoint];

/** Finds the newest concurrent points whose Lamport values differ, and so suggest an order that does not exist. */
export function newestConcurrent(points: CausalPoint[]): ConcurrentPair | undefined {
  for (let end = points.length - 1; end > 0; end--) {
    const later = points[end];
    for (let start = end - 1; start >= 0; start--) {
      const earlier = points[start];
      if ((later.seen[earlier.node] ?? -1) >= earlier.place || earlier.lamport === later.lamport) continue;
      return earlier.lamport < later.lamport ? [earlier, later] : [later, earlier];
    }
  }
  return undefined;
}
