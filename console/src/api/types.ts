import { Activity } from "./activity";

// The documents of the HTTP API, as far as the console reads them. See docs/reference/http-api.md.

import { Origin } from "./settings";

export interface ConsoleInfo {
  version: string;
  mode: "node" | "launcher" | "guides";
  read_only: boolean;
  /** Whether the port refuses messages, buckets and logs, as it does in place of nats-server. */
  monitoring_only: boolean;
  guides: boolean;
}

export interface Login {
  auth_required: boolean;
  /** The identity providers with which a user can sign in. */
  providers?: { id: number; label: string }[];
  /** Absent unless a user is logged in. */
  user?: string;
  role?: "reader" | "operator" | "admin";
  /** False if the browser sends a certificate or a password with each request, so that it cannot log out. */
  has_session?: boolean;
  account?: string;
  /** Whether the user may see the nodes, and choose another account. */
  oversees_cluster?: boolean;
}

export interface Account {
  name: string;
  /** False if the account was removed from the configuration, and still has topics. */
  configured: boolean;
  system: boolean;
  topics: number;
}

export type ClockState = "ok" | "warn" | "outlier" | "unsynchronized";

/** A node's certificate that expires first. */
export interface Certificate {
  not_after: string;
  state: "ok" | "expiring" | "expired";
  kind: "own" | "chain" | "authority";
  ports: ("clients" | "http" | "peers")[];
}

export interface ClusterNode {
  id: string;
  host: string;
  port: number;
  advertise?: string;
  state: "alive" | "suspect" | "dead";
  drained: boolean;
  leaving: boolean;
  tags: string[];
  replicas: number;
  leaders: number;
  rtt_ms?: number | null;
  clock: ClockState;
  clock_offset_ms: number | null;
  certificate?: Certificate;
}

export interface Cluster {
  cluster: string;
  node: string;
  meta_leader: string | null;
  /** Whether the answering node has an MQTT port. */
  mqtt?: boolean;
  /** Whether the answering node is a hub or a leaf. Absent for a user who is confined to one account. */
  leafnodes?: boolean;
  nodes: ClusterNode[];
}

export interface NodeProcess {
  node: string;
  state: "running" | "paused" | "stopped";
  pid?: number | null;
}

export interface Stats {
  node: string;
  uptime_seconds: number;
  published_messages: number;
  delivered_messages: number;
  received_bytes: number;
  sent_bytes: number;
  connections: number;
  topics: number;
  messages: number;
  bytes: number;
  under_replicated_topics: number;
  leaderless_topics: number;
  stopped_copies: number;
  archives_behind: number;
  lag_entries: Record<string, number | undefined>;
}

export interface Replica {
  node: string;
  role: "leader" | "follower" | "learner" | "unknown";
  match_index: number | null;
  current: boolean;
}

export interface Topic {
  name: string;
  description: string;
  subjects: string[];
  leader: string | null;
  replicas: Replica[];
  term: number;
  commit_index: number | null;
  first_sequence: number;
  last_sequence: number;
  last_time: string | null;
  messages: number;
  bytes: number;
  publish_rate: number;
  retention: Record<"max_age_ms" | "max_bytes" | "max_messages" | "max_per_subject", number | null> & {
    policy: "limits" | "work-queue" | "interest";
    local_max_age_ms?: number | null;
    local_max_bytes?: number | null;
  };
  moving_to?: string[];
  internal?: boolean;
  part_of?: string;
  standby_of?: string;
  inert?: "standby" | "closed" | "parked" | "saved";
  inert_reason?: string;
  origins?: Origin[];
  tiering?: Tiering;
}

/** The state of a topic's archive, as the leader last reported it. */
export interface Tiering {
  state: "ok" | "behind" | "failing";
  local_bytes: number;
  archived_bytes: number;
  objects: number;
  restorable_sequence: number | null;
  backlog_messages: number;
  backlog_bytes: number;
  lag_ms: number;
  error: string | null;
}

/** The settings of a consumer, with the names of the JetStream API. Durations are in nanoseconds. */
export interface ConsumerConfig {
  durable_name?: string;
  description?: string;
  filter_subject?: string;
  filter_subjects?: string[];
  deliver_policy: string;
  opt_start_seq?: number;
  opt_start_time?: string;
  deliver_subject?: string;
  deliver_group?: string;
  ack_policy: "none" | "all" | "explicit";
  ack_wait?: number;
  backoff?: number[];
  max_deliver?: number;
  max_ack_pending?: number;
  inactive_threshold?: number;
  headers_only?: boolean;
  sample_freq?: string;
  rate_limit_bps?: number;
  max_batch?: number;
  max_bytes?: number;
  max_expires?: number;
  num_replicas?: number;
  priority_policy?: string;
  priority_groups?: string[];
  priority_timeout?: number;
  metadata?: Record<string, string | undefined>;
}

export interface Consumer {
  stream_name: string;
  name: string;
  created: string;
  config: ConsumerConfig;
  delivered: { stream_seq: number; last_active?: string };
  ack_floor: { stream_seq: number; last_active?: string };
  num_pending: number;
  num_ack_pending: number;
  num_redelivered: number;
  num_waiting: number;
  paused?: boolean;
  wiber_condition: string;
  wiber_explanation: string;
  wiber_activity: Activity;
  wiber_dead_letters?: { waiting: number; copied: number; lost: number; problem?: string };
}

export interface RedriveResult {
  redriven: number;
  skipped: number;
  /** Present if letters remain, which another request with both sequences sends back. */
  next_seq?: number;
  before_seq?: number;
}

export interface ConsumerList {
  consumers: Consumer[];
  total: number;
  /** The topics on this page whose leader did not answer. */
  unavailable: string[];
}

export interface Message {
  sequence: number;
  time: string;
  subject: string;
  lamport?: number;
  event_time?: string;
  id?: string;
  headers?: Record<string, string[]>;
  headers_base64?: string;
  data?: string;
  data_base64?: string;
}

export interface History {
  messages: Message[];
  scanned_from: number;
  scanned_to: number;
}

export interface Connection {
  cid: number;
  type: string;
  ip: string;
  port: number;
  name?: string;
  lang?: string;
  version?: string;
  uptime: string;
  pending_bytes: number;
  in_msgs: number;
  out_msgs: number;
  subscriptions: number;
  slow?: boolean;
  reason?: string;
  mqtt_client?: string;
}

export interface MqttSession {
  id: string;
  client_id: string;
  user?: string;
  connected: boolean;
  node: string;
  persistent: boolean;
  subscriptions?: number;
  /** Absent if the session never expires. */
  expiry_seconds?: number;
  disconnected_at?: string;
  expires_at?: string;
  will: boolean;
  consumer?: string;
  /** Both are absent without a consumer, or if its leader has not answered. */
  queued?: number;
  dropped?: number;
}

export interface MqttSessionPage {
  sessions: MqttSession[];
  total: number;
  next?: number;
}

export interface LeafLink {
  id: number;
  name: string;
  /** Whether the remote server is the hub. */
  is_spoke: boolean;
  is_standby?: boolean;
  account: string;
  ip: string;
  port: number;
  rtt?: string;
  in_msgs: number;
  out_msgs: number;
  subscriptions: number;
}

export interface PeerClock {
  node: string;
  offset_ms: number | null;
  bound_ms: number | null;
  rtt_ms: number | null;
  cluster_offset_ms: number | null;
  state: ClockState;
}

export interface ClusterTime {
  node: string;
  estimate: string;
  earliest: string;
  latest: string;
  quality: "synchronized" | "disputed" | "holdover" | "unsynchronized";
  spread_ms: number | null;
  state: ClockState;
  cluster_offset_ms: number | null;
  error_ms: number;
  error_source: string;
  policy: string;
  hlc: string;
  lamport: string;
  peers: PeerClock[];
  topics_ahead: { topic: string; ahead_ms: number }[];
}

export interface Bucket {
  kind: "kv" | "object";
  name: string;
  topic: string;
  description?: string;
  replicas: number;
  sealed: boolean;
  messages: number;
  bytes: number;
  last_revision: number;
  history?: number;
  ttl_ms?: number;
  marker_ttl_ms?: number;
  max_bytes?: number;
  max_value_size?: number;
  compressed: boolean;
}

/** One revision of a key. `data` may be only the start of the value, whose full length is `size`. */
export interface Revision {
  key: string;
  revision: number;
  time: string;
  operation: "put" | "delete" | "purge";
  size: number;
  data?: string;
  data_base64?: string;
}

export interface StoredObject {
  name: string;
  description?: string;
  size: number;
  chunks: number;
  time: string;
  deleted: boolean;
  sha256?: string;
  link?: { bucket: string; name: string };
}

export interface DelayedMessage {
  id: number;
  subject: string;
  due: string;
  size: number;
}

export interface DelayedPage {
  messages: DelayedMessage[];
  total: number;
  /** The first ID of the next page, if there is one. */
  next?: number;
}
