import { Consumer } from "../api/types";
import { Condition } from "../components/Status";

/** A warning means that a client wants messages, and that the consumer cannot deliver them. */
const conditions: Record<string, Condition | undefined> = {
  delivering: { tone: "ok", label: "Delivering" },
  worker_busy: { tone: "accent", label: "Workers busy" },
  caught_up: { tone: "ok", label: "Caught up" },
  paused: { tone: "neutral", label: "Paused" },
  scanning: { tone: "accent", label: "Scanning" },
  reordering: { tone: "accent", label: "Reordering" },
  keys_busy: { tone: "accent", label: "Waiting for keys" },
  standing_by: { tone: "neutral", label: "Standing by" },
  throttled: { tone: "accent", label: "Throttled" },
  no_pull_request: { tone: "neutral", label: "No pull request" },
  no_subscriber: { tone: "neutral", label: "No subscriber" },
  ack_pending_full: { tone: "warn", label: "Waiting for acks" },
  flow_control_stalled: { tone: "warn", label: "Stalled" },
  congested: { tone: "warn", label: "Congested" },
  dead_letters_blocked: { tone: "bad", label: "Dead letters blocked" },
  memory_full: { tone: "bad", label: "Out of memory" },
};

export function consumerCondition({ wiber_condition: word }: Consumer): Condition {
  return conditions[word] ?? { tone: "neutral", label: word };
}
