import { ConsumerDocument } from "../api/generated";
import { Condition } from "../components/Status";
import { queueMark, useQueue } from "../queues/marks";

/** A warning means that a client wants messages, and that the consumer cannot deliver them. */
const conditions: Record<string, Condition | undefined> = {
  delivering: { tone: "ok", label: "Delivering" },
  worker_busy: { tone: "accent", label: "Workers busy" },
  caught_up: { tone: "ok", label: "Caught up" },
  paused: { tone: "neutral", label: "Paused" },
  scanning: { tone: "accent", label: "Scanning" },
  reordering: { tone: "accent", label: "Reordering" },
  keys_busy: { tone: "accent", label: "Waiting for keys" },
  keys_paused: { tone: "neutral", label: "Keys paused" },
  standing_by: { tone: "neutral", label: "Standing by" },
  throttled: { tone: "accent", label: "Throttled" },
  no_pull_request: { tone: "neutral", label: "No pull request" },
  no_subscriber: { tone: "neutral", label: "No subscriber" },
  ack_pending_full: { tone: "warn", label: "Waiting for acks" },
  flow_control_stalled: { tone: "warn", label: "Stalled" },
  congested: { tone: "warn", label: "Congested" },
  dead_letters_blocked: { tone: "bad", label: "Dead letters blocked" },
  archive_unreadable: { tone: "bad", label: "Archive unreadable" },
  memory_full: { tone: "bad", label: "Out of memory" },
};

/** The time for which a loss counts as going on, as on the server. */
const recentMs = 15 * 60_000;

export function consumerCondition({ wiber_condition: word, wiber_activity: activity, config }: ConsumerDocument): Condition {
  const condition = conditions[word] ?? { tone: "neutral", label: word };
  // A consumer that gives up on its messages has no backlog, and has not caught up either.
  const isGivingUp = (activity?.last_given_up_ms ?? recentMs) < recentMs && !config.metadata?.["wiber.dlq"];
  return isGivingUp && (condition.tone === "ok" || condition.tone === "accent")
    ? { tone: "warn", label: "Giving up" } : condition;
}

/** A job queue is its own dead-letter topic. */
export const isOfQueue = ({ config, stream_name }: ConsumerDocument) => config.metadata?.["wiber.dlq"] === stream_name;

/** A consumer's condition and its explanation. If its queue is paused or has no worker, that comes first. */
export function useCondition(consumer: ConsumerDocument): Condition & { sentence: string } {
  const mark = queueMark(useQueue(isOfQueue(consumer) ? consumer.stream_name : null));
  return mark ?? { ...consumerCondition(consumer), sentence: consumer.wiber_explanation };
}
