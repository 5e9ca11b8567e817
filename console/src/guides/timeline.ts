import { GuideListEntry } from "../api/generated";

export interface Entry {
  index: number;
  term: number;
  text: string;
  sequence: number | null;
  state: "memory" | "durable" | "committed" | "expired" | "corrupt";
}

export interface NodeState {
  t: number;
  node: string;
  role: "follower" | "pre-candidate" | "candidate" | "leader" | "down" | "starting" | "repairing";
  term: number;
  leader: string | null;
  skew: number;
  silentSince: number | null;
  log: Entry[];
}

export interface Message {
  t: number;
  arrives: number;
  from: string;
  to: string;
  kind: "heartbeat" | "client" | "vote" | "append" | "commit" | "yes" | "no";
  label?: string;
}

/** An event on a node's line in the space-time diagram, with the node's Lamport value after it. */
export interface Point {
  t: number;
  kind: "stamp" | "send" | "receive";
  node: string;
  lamport: number;
  /** Heartbeats and the frames of other Raft groups have none. */
  label?: string;
  to?: string;
  /** The number that the sends of one write share with their receipt. */
  flight?: number;
}

export interface Rule {
  name: string;
  why: string;
}

/** A message in the consumer's topic, in its delay queue or in the dead-letter topic. */
export interface Job {
  sequence: number;
  text: string;
  key: string;
  state: "ready" | "blocked" | "in-flight" | "overdue" | "returned" | "failed" | "dead" | "done";
  deliveries: number;
  /** The end of the ack wait or of the delay. */
  deadline: number | null;
  reason: string | null;
}

export interface ConsumerState {
  t: number;
  node: string | null;
  messages: Job[];
  delayed: Job[];
  dead: Job[];
  workers: { name: string; up: boolean; job: string | null; attempt: number }[];
}

export interface ConsumerSettings {
  name: string;
  ackWait: number;
  maxDeliver: number;
  deadLetterTopic: string;
}

export interface GuideEvent {
  t: number;
  kind: string;
  node: string | null;
  text: string;
  window?: number;
  /** Replaces the rule of its kind. */
  rule?: Rule;
  heading?: string;
  caption?: string;
}

/** What one stretch of a run adds. Every list is sorted by `t`, in simulated milliseconds since the start. */
export interface Tracks {
  end: number;
  states: NodeState[];
  messages: Message[];
  events: GuideEvent[];
  /** The links that are cut from `t` on. */
  cuts: { t: number; links: string[][] }[];
  clocks: { t: number; node: string; outlier: boolean; clusterError: number; hlc: number | null; lamport: number }[];
  stamps: { t: number; text: string; timestamp: number; lamport: number }[];
  points: Point[];
  /** The committed messages. */
  stored: { t: number; sequence: number; text: string; eventTime: number | null }[];
  /** With `watermarks`, the progress of an event-time subscriber for each stop of the slider. */
  deliveries: { t: number; window: number; sequence: number; late: boolean }[];
  watermarks: { t: number; window: number; value: number }[];
  consumer: ConsumerState[];
}

export interface Timeline extends Tracks {
  guide: GuideListEntry;
  rules: Record<string, Rule>;
  consumerSettings?: ConsumerSettings;
  window?: number;
  windows?: { window: number }[];
  sandbox?: string;
}

/** A long sandbox run forgets the heartbeats, clock readings and points that are older than this. */
const routineKeptMs = 30_000;

export function extend(timeline: Timeline, more: Tracks): Timeline {
  const oldest = more.end - routineKeptMs;
  const join = <T>(old: T[], added: T[]) => (added.length > 0 ? old.concat(added) : old);
  return {
    ...timeline,
    end: more.end,
    states: join(timeline.states, more.states),
    messages: timeline.messages.filter(({ t, kind }) => t > oldest || kind !== "heartbeat").concat(more.messages),
    events: join(timeline.events, more.events),
    cuts: join(timeline.cuts, more.cuts),
    clocks: timeline.clocks.filter(({ t }) => t > oldest).concat(more.clocks),
    stamps: join(timeline.stamps, more.stamps),
    points: timeline.points.filter(({ t }) => t > oldest).concat(more.points),
    stored: join(timeline.stored, more.stored),
    deliveries: join(timeline.deliveries, more.deliveries),
    watermarks: join(timeline.watermarks, more.watermarks),
    consumer: join(timeline.consumer, more.consumer),
  };
}

/** The number of records up to and including time `t`. */
export function countUntil(records: { t: number }[], t: number): number {
  let [low, high] = [0, records.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (records[middle].t <= t) low = middle + 1;
    else high = middle;
  }
  return low;
}

export function lastAt<T extends { t: number }>(records: T[], t: number, matches?: (record: T) => boolean) {
  for (let place = countUntil(records, t) - 1; place >= 0; place--) {
    if (!matches || matches(records[place])) return records[place];
  }
  return undefined;
}

export function nodesAt(timeline: Timeline, t: number): NodeState[] {
  return timeline.guide.nodes.flatMap((name) => lastAt(timeline.states, t, ({ node }) => node === name) ?? []);
}

export function isCut(timeline: Timeline, t: number, one: string, other: string): boolean {
  return lastAt(timeline.cuts, t)?.links.some((link) => link.includes(one) && link.includes(other)) ?? false;
}

export function messagesAt(timeline: Timeline, t: number): Message[] {
  const flightMaxMs = 50;
  const { messages } = timeline;
  const recent = messages.slice(countUntil(messages, t - flightMaxMs), countUntil(messages, t));
  return recent.filter(({ arrives }) => arrives >= t);
}

export function formatMs(ms: number, { signed = false } = {}): string {
  const size = Math.abs(ms);
  const text = size >= 1000 ? `${Number((size / 1000).toFixed(1))} s` : `${Math.round(size)} ms`;
  if (size < 0.5) return text;
  return (ms < 0 ? "−" : signed ? "+" : "") + text;
}

/** A moment of the run, on a clock that shows 12:00:00 at its start. */
export function formatClock(ms: number): string {
  return new Date(12 * 3_600_000 + Math.floor(ms)).toISOString().slice(11, 23);
}
