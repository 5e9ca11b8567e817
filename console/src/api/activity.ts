export interface UnackedMessage {
  sequence: number;
  /** Absent if the user may not read it, or if the server could not read it in time. */
  subject?: string;
  state: "in_flight" | "in_progress" | "delayed" | "due" | "dead";
  deliveries: number;
  age_ms: number;
  /** Whether an earlier leader made the first delivery, so that the message is older than `age_ms`. */
  is_age_minimum?: boolean;
  next_attempt_ms: number | null;
  is_blocking: boolean;
}

export interface UnackedPage {
  messages: UnackedMessage[];
  total: number;
  next?: number;
}

/** The recent activity of a consumer. Rates are in messages per second. */
export interface Activity {
  last_pull_ms: number | null;
  last_delivery_ms: number | null;
  last_ack_ms: number | null;
  observed_ms: number;
  ack_rate: number;
  arrival_rate: number;
  trend: "growing" | "shrinking" | "steady" | "unknown";
  drain_ms: number | null;
  oldest_unacked?: UnackedMessage;
  is_stuck: boolean;
  last_given_up_ms?: number | null;
  /** Absent while the leader runs release 0.1. */
  outcomes?: { acknowledged: number; terminated: number; given_up: number; deleted: number };
}
