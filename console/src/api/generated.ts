// Generated from the table of routes in WiberManagementAPI. Do not edit.
// To update it, run: WIBER_REWRITE=1 ./dev test WiberManagementAPITests

/** The segments of a route's path after /api. */
export type Path =
  | ["account"]
  | ["accounts"]
  | ["backups", "holds"]
  | ["backups", "user-counts"]
  | ["backups", "users"]
  | ["backups"]
  | ["buckets"]
  | ["cluster", "accept-loss"]
  | ["cluster", "balance"]
  | ["cluster"]
  | ["config", "part", "reload"]
  | ["config", "part"]
  | ["config", "reload"]
  | ["connected"]
  | ["console"]
  | ["consumer-settings"]
  | ["consumers"]
  | ["doctor"]
  | ["guides", string | number]
  | ["guides"]
  | ["kv", string | number, string | number, "history"]
  | ["kv", string | number, string | number, "value"]
  | ["kv", string | number, string | number]
  | ["kv", string | number]
  | ["kv"]
  | ["login", "callback"]
  | ["login", "link"]
  | ["login", "nodes", string | number]
  | ["login", "start"]
  | ["login"]
  | ["logout"]
  | ["logs"]
  | ["mqtt", "sessions", string | number]
  | ["mqtt", "sessions"]
  | ["nodes", string | number, "connected"]
  | ["nodes", string | number, "connz"]
  | ["nodes", string | number, "drain"]
  | ["nodes", string | number, "leafz"]
  | ["nodes", string | number, "logs"]
  | ["nodes", string | number, "replace"]
  | ["nodes", string | number, "stats"]
  | ["nodes", string | number, "timez"]
  | ["nodes", string | number, "usage"]
  | ["nodes", string | number]
  | ["nodes"]
  | ["objects", string | number, string | number]
  | ["objects", string | number]
  | ["objects"]
  | ["openapi.json"]
  | ["plans", "check"]
  | ["processes", string | number, string | number]
  | ["processes"]
  | ["publish"]
  | ["queues", string | number, "cancel"]
  | ["queues", string | number, "jobs", string | number, "cancel"]
  | ["queues", string | number, "jobs", string | number, "erase"]
  | ["queues", string | number, "jobs", string | number, "message"]
  | ["queues", string | number, "jobs", string | number, "reschedule"]
  | ["queues", string | number, "jobs", string | number, "retry"]
  | ["queues", string | number, "jobs", string | number, "skip"]
  | ["queues", string | number, "jobs", string | number]
  | ["queues", string | number, "jobs"]
  | ["queues", string | number, "keys", string | number, "limit"]
  | ["queues", string | number, "keys", string | number, "pause"]
  | ["queues", string | number, "keys", string | number, "resume"]
  | ["queues", string | number, "keys", string | number]
  | ["queues", string | number, "keys"]
  | ["queues", string | number, "moves", string | number, "cancel"]
  | ["queues", string | number, "moves"]
  | ["queues", string | number, "pause"]
  | ["queues", string | number, "purge"]
  | ["queues", string | number, "resume"]
  | ["queues", string | number, "retry"]
  | ["queues", string | number, "schedules", string | number, "pause"]
  | ["queues", string | number, "schedules", string | number, "resume"]
  | ["queues", string | number, "schedules", string | number, "run"]
  | ["queues", string | number, "schedules", string | number]
  | ["queues", string | number, "schedules"]
  | ["queues", string | number, "series"]
  | ["queues", string | number, "settings"]
  | ["queues", string | number, "workers"]
  | ["queues", string | number, "workflows", string | number, "cancel"]
  | ["queues", string | number, "workflows", string | number, "results"]
  | ["queues", string | number, "workflows", string | number, "retry"]
  | ["queues", string | number, "workflows", string | number, "skip"]
  | ["queues", string | number, "workflows", string | number]
  | ["queues", string | number, "workflows"]
  | ["queues", string | number]
  | ["queues"]
  | ["remotes"]
  | ["request"]
  | ["routes"]
  | ["sandboxes", string | number]
  | ["sandboxes"]
  | ["series", "part"]
  | ["series"]
  | ["silences"]
  | ["standby", "links", "part"]
  | ["standby", "links"]
  | ["standby", "promote"]
  | ["standby", "role"]
  | ["standby"]
  | ["stats"]
  | ["subscribe"]
  | ["topic-settings"]
  | ["topics", string | number, "activate"]
  | ["topics", string | number, "backup"]
  | ["topics", string | number, "consumers", string | number, "keys"]
  | ["topics", string | number, "consumers", string | number, "pause"]
  | ["topics", string | number, "consumers", string | number, "redrive"]
  | ["topics", string | number, "consumers", string | number, "reset"]
  | ["topics", string | number, "consumers", string | number, "resume"]
  | ["topics", string | number, "consumers", string | number, "series"]
  | ["topics", string | number, "consumers", string | number, "unacked", string | number, "retry"]
  | ["topics", string | number, "consumers", string | number, "unacked", string | number, "terminate"]
  | ["topics", string | number, "consumers", string | number, "unacked"]
  | ["topics", string | number, "consumers", string | number]
  | ["topics", string | number, "consumers"]
  | ["topics", string | number, "delayed", string | number]
  | ["topics", string | number, "delayed"]
  | ["topics", string | number, "history"]
  | ["topics", string | number, "import"]
  | ["topics", string | number, "messages", string | number, "payload"]
  | ["topics", string | number, "messages", string | number]
  | ["topics", string | number, "messages"]
  | ["topics", string | number, "move"]
  | ["topics", string | number, "promote"]
  | ["topics", string | number, "purge"]
  | ["topics", string | number, "removed"]
  | ["topics", string | number, "replicas"]
  | ["topics", string | number, "restore"]
  | ["topics", string | number, "restored"]
  | ["topics", string | number, "search"]
  | ["topics", string | number, "series"]
  | ["topics", string | number, "sources", string | number]
  | ["topics", string | number, "sources"]
  | ["topics", string | number, "transfer"]
  | ["topics", string | number]
  | ["topics"]
  | ["usage"]
  | ["user-batches"]
  | ["user-removals"]
  | ["users", string | number]
  | ["users"];

export interface APIFailure {
  code: ErrorCode;
  error: string;
}

export interface AccountDetail {
  name: string;
  configured: boolean;
  system: boolean;
  jetstream: boolean;
  topics: number;
  messages: number;
  bytes: number;
  storage?: AccountStorage[];
  connections: number;
  unreachable: string[];
  limits: Record<string, number>;
  tiers: AccountDetailTier[];
  exports: AccountDetailExport[];
  imports: AccountDetailImport[];
}

export interface AccountDetailExport {
  type: AccountDetailKind;
  subject: string;
  accounts?: string[];
}

export interface AccountDetailImport {
  type: AccountDetailKind;
  subject: string;
  account: string;
  local_subject: string;
  invalid: boolean;
}

export type AccountDetailKind = "stream" | "service";

export interface AccountDetailTier {
  replicas: number;
  limits: Record<string, number>;
}

export interface AccountStorage {
  setting: string;
  replicas?: number;
  used_bytes: number;
  limit_bytes: number;
  percent: number;
}

export interface AccountSummary {
  name: string;
  configured: boolean;
  system: boolean;
  jetstream: boolean;
  topics: number;
  messages: number;
  bytes: number;
  storage?: AccountStorage[];
}

export interface BackupHoldReply {
  id: string;
}

export interface BackupHoldRequest {
  id?: string;
  all?: boolean;
  end?: boolean;
}

export interface BackupRecord {
  all?: boolean;
}

export interface BalanceProgress {
  status: string;
  topics_moving?: number;
  topics_missing_replicas?: number;
}

export interface BalanceRequest {
  leaders_only?: boolean;
}

export interface BucketEdit {
  name?: string;
  description?: string;
  ttl?: string;
  marker_ttl?: string;
  max_bytes?: string;
  max_value_size?: string;
  history?: number;
  replicas?: number;
  compressed?: boolean;
  expected?: Record<string, unknown>;
}

export interface BucketList {
  buckets: BucketReport[];
}

export interface BucketReport {
  kind: BucketReportKind;
  name: string;
  topic: string;
  created: string;
  replicas: number;
  compressed: boolean;
  sealed: boolean;
  messages: number;
  bytes: number;
  disk_bytes?: number;
  last_revision: number;
  history?: number;
  max_bytes?: number;
  max_value_size?: number;
  ttl_ms?: number;
  marker_ttl_ms?: number;
  description?: string;
  leader?: string;
}

export type BucketReportKind = "kv" | "object";

export interface BucketRequest {
  name?: string;
  description?: string;
  ttl?: string;
  marker_ttl?: string;
  max_bytes?: string;
  max_value_size?: string;
  history?: number;
  replicas?: number;
  compressed?: boolean;
}

export interface ClusterReport {
  cluster: string;
  cluster_id: string;
  node: string;
  meta_leader: string | null;
  mqtt?: boolean;
  leafnodes?: boolean;
  account?: string;
  feature_level: number;
  feature_level_waits_for?: string;
  nodes: ClusterReportNode[];
}

export interface ClusterReportCertificate {
  not_after: string;
  state: ClusterReportCertificateState;
  kind: ClusterReportCertificateKind;
  ports: string[];
}

export type ClusterReportCertificateKind = "own" | "chain" | "authority";

export type ClusterReportCertificateState = "ok" | "expiring" | "expired";

export interface ClusterReportExhaustedBudget {
  name: string;
  effect: string;
  remedy: string;
}

export interface ClusterReportNode {
  id: string;
  host: string;
  port: number;
  http_port: number;
  advertise?: string;
  http_advertise?: string;
  state: ClusterReportNodeState;
  since?: string;
  drained: boolean;
  leaving: boolean;
  meta: string;
  tags: string[];
  replicas: number;
  leaders: number;
  clock: TimeReportState;
  clock_offset_ms: number | null;
  rtt_ms?: number;
  exhausted_budgets?: ClusterReportExhaustedBudget[];
  certificate?: ClusterReportCertificate;
  version?: string;
  feature_level_min?: number;
  feature_level_max?: number;
  wire_version_min?: number;
  wire_version_max?: number;
}

export type ClusterReportNodeState = "alive" | "suspect" | "dead";

export interface ConfigurationPart {
  version: string;
  status: ConfigurationStatus;
  proofs: ConfigurationPartProof[];
}

export interface ConfigurationPartProof {
  section: string;
  own: string;
  echoed: string;
}

export interface ConfigurationReport {
  nodes: ConfigurationStatus[];
  differences: ConfigurationReportDifference[];
  not_compared: NodeOutcome[];
}

export interface ConfigurationReportDifference {
  node: string;
  sections: string[];
  others: string[];
}

export interface ConfigurationStatus {
  node: string;
  refusal?: string;
  needs_restart: string[];
  is_edited: boolean;
}

export interface ConnectionPage {
  server_id: string;
  now: string;
  num_connections: number;
  total: number;
  offset: number;
  limit: number;
  connections: ConnectionPageEntry[];
}

export interface ConnectionPageEntry {
  cid: number;
  port: number;
  pending_bytes: number;
  subscriptions: number;
  in_msgs: number;
  out_msgs: number;
  in_bytes: number;
  out_bytes: number;
  kind: string;
  type: string;
  ip: string;
  start: string;
  last_activity: string;
  uptime: string;
  idle: string;
  stop?: string;
  reason?: string;
  rtt?: string;
  name?: string;
  lang?: string;
  version?: string;
  tls_version?: string;
  authorized_user?: string;
  account?: string;
  mqtt_client?: string;
  slow?: boolean;
  subscriptions_truncated?: boolean;
  subscriptions_list?: string[];
  subscriptions_list_detail?: ConnectionPageSubscription[];
}

export interface ConnectionPageSubscription {
  subject: string;
  account?: string;
  qgroup?: string;
  sid?: string;
  msgs?: number;
  max?: number;
  cid?: number;
}

export interface ConsoleInfo {
  version: string;
  mode: ConsoleInfoMode;
  read_only: boolean;
  monitoring_only: boolean;
  guides: boolean;
}

export type ConsoleInfoMode = "node" | "launcher" | "guides";

export interface ConsumerActivityDocument {
  last_pull_ms: number | null;
  last_delivery_ms: number | null;
  last_ack_ms: number | null;
  observed_ms: number;
  ack_rate: number;
  arrival_rate: number;
  trend: ConsumerActivityDocumentTrend;
  drain_ms: number | null;
  oldest_unacked?: UnackedEntry;
  is_stuck: boolean;
  done_rate: number;
  outcomes: ConsumerActivityDocumentOutcomes;
  given_up_kept: number;
  first_given_up?: number;
  last_given_up_ms: number | null;
  last_expired_ms: number | null;
  archive_problem?: string;
  held_by_pause?: number;
  held_by_rate?: number;
  held_by_retry?: number;
}

export interface ConsumerActivityDocumentOutcomes {
  acknowledged: number;
  terminated: number;
  given_up: number;
  deleted: number;
}

export type ConsumerActivityDocumentTrend = "growing" | "shrinking" | "steady" | "unknown";

export interface ConsumerConfig {
  name?: string;
  durable_name?: string;
  pause_until?: string;
  direct?: boolean;
  sourcing?: boolean;
  deliver_policy: string;
  opt_start_seq?: number;
  opt_start_time?: string;
  description?: string;
  filter_subject?: string;
  filter_subjects?: string[];
  ack_policy: string;
  ack_wait?: number;
  max_deliver?: number;
  backoff?: number[];
  max_ack_pending?: number;
  deliver_subject?: string;
  rate_limit_bps?: number;
  deliver_group?: string;
  mem_storage?: boolean;
  replay_policy?: string;
  idle_heartbeat?: number;
  flow_control?: boolean;
  max_waiting?: number;
  sample_freq?: string;
  headers_only?: boolean;
  max_batch?: number;
  max_expires?: number;
  max_bytes?: number;
  inactive_threshold?: number;
  num_replicas?: number;
  metadata?: Record<string, string>;
  priority_groups?: string[];
  priority_policy?: string;
  priority_timeout?: number;
}

export interface ConsumerCreation {
  name: string;
  durable_name?: string;
  pause_until?: string;
  direct?: boolean;
  sourcing?: boolean;
  deliver_policy?: string;
  opt_start_seq?: number | string;
  opt_start_time?: string;
  description?: string;
  filter?: string[] | string;
  filter_subject?: string;
  filter_subjects?: string[] | string;
  ack_policy?: string;
  ack_wait?: number | string;
  max_deliver?: number | string;
  backoff?: number[] | string | string[];
  max_ack_pending?: number | string;
  retry?: string;
  dead_letters?: string;
  order?: string;
  window?: number | string;
  key?: string;
  key_in_flight?: number | string;
  key_rate?: string;
  rate?: string;
  message_priorities?: boolean | string;
  deliver_subject?: string;
  rate_limit_bps?: number | string;
  deliver_group?: string;
  mem_storage?: boolean | string;
  replay_policy?: string;
  idle_heartbeat?: number | string;
  flow_control?: boolean | string;
  max_waiting?: number | string;
  sample_freq?: string;
  headers_only?: boolean | string;
  max_batch?: number | string;
  max_expires?: number | string;
  max_bytes?: number | string;
  inactive_threshold?: number | string;
  num_replicas?: number | string;
  metadata?: Record<string, string>;
  priority_groups?: string[] | string;
  priority_policy?: string;
  priority_timeout?: number | string;
}

export interface ConsumerDocument {
  type?: string;
  stream_name: string;
  name: string;
  created: string;
  ts: string;
  config: ConsumerConfig;
  delivered: ConsumerDocumentPosition;
  ack_floor: ConsumerDocumentPosition;
  num_ack_pending: number;
  num_redelivered: number;
  num_waiting: number;
  num_pending: number;
  push_bound?: boolean;
  paused?: boolean;
  pause_remaining?: number;
  priority_groups?: ConsumerDocumentPriorityGroup[];
  cluster: Record<string, unknown>;
  wiber_condition: string;
  wiber_explanation: string;
  wiber_activity: ConsumerActivityDocument;
  wiber_held?: number;
  wiber_dropped?: number;
  wiber_unscheduled?: number;
  wiber_keyless?: number;
  wiber_next_redelivery?: number;
  wiber_retrying?: number;
  wiber_retries_lack_memory?: boolean;
  wiber_dead_letters?: ConsumerDocumentDeadLetters;
}

export interface ConsumerDocumentDeadLetters {
  waiting: number;
  copied: number;
  lost: number;
  problem?: string;
}

export interface ConsumerDocumentPosition {
  consumer_seq: number;
  stream_seq: number;
  last_active?: string;
}

export interface ConsumerDocumentPriorityGroup {
  group: string;
  pinned_ts: string;
  pinned_client_id?: string;
}

export interface ConsumerList {
  consumers: ConsumerDocument[];
  total: number;
  unavailable: string[];
}

export interface ConsumerSettingRow {
  key: string;
  label: string;
  help: string;
  group: string;
  kind: string;
  list: boolean;
  default: string;
  effect?: string;
  choices: string[][];
  needs: ConsumerSettingRowSettingCondition[];
  fields: string[];
  metadata_key?: string;
}

export interface ConsumerSettingRowSettingCondition {
  key: string;
  values?: string[];
}

export interface ConsumerUpdate {
  name?: string | null;
  durable_name?: string | null;
  deliver_policy?: string | null;
  opt_start_seq?: number | string | null;
  opt_start_time?: string | null;
  description?: string | null;
  filter?: string[] | string | null;
  filter_subject?: string | null;
  filter_subjects?: string[] | string | null;
  ack_policy?: string | null;
  ack_wait?: number | string | null;
  max_deliver?: number | string | null;
  backoff?: number[] | string | string[] | null;
  max_ack_pending?: number | string | null;
  retry?: string | null;
  dead_letters?: string | null;
  order?: string | null;
  window?: number | string | null;
  key?: string | null;
  key_in_flight?: number | string | null;
  key_rate?: string | null;
  rate?: string | null;
  message_priorities?: boolean | string | null;
  deliver_subject?: string | null;
  rate_limit_bps?: number | string | null;
  deliver_group?: string | null;
  mem_storage?: boolean | string | null;
  replay_policy?: string | null;
  idle_heartbeat?: number | string | null;
  flow_control?: boolean | string | null;
  max_waiting?: number | string | null;
  sample_freq?: string | null;
  headers_only?: boolean | string | null;
  max_batch?: number | string | null;
  max_expires?: number | string | null;
  max_bytes?: number | string | null;
  inactive_threshold?: number | string | null;
  num_replicas?: number | string | null;
  metadata?: Record<string, string> | null;
  priority_groups?: string[] | string | null;
  priority_policy?: string | null;
  priority_timeout?: number | string | null;
  expected?: Record<string, unknown>;
}

export interface DelayChange {
  delay: string;
}

export interface DelayReceipt {
  id: number;
}

export interface DelayedEntry {
  id: number;
  subject: string;
  due: string;
  size: number;
  data?: string;
  data_base64?: string;
}

export interface DelayedPage {
  messages: DelayedEntry[];
  total: number;
  next?: number;
}

export interface DoctorReport {
  status: DoctorReportStatus;
  summary: string;
  node: string;
  time: string;
  nodes_up: number;
  consumers_age_ms: number | null;
  checking: boolean;
  findings: DoctorReportFinding[];
  omitted: number;
  silenced: DoctorReportFinding[];
  silences: DoctorReportSilence[];
  counts: Record<string, number>;
  time_zone_rules?: string[];
  checklist?: DoctorReportCheck[];
}

export interface DoctorReportCheck {
  item: string;
  title: string;
  result: DoctorReportCheckResult;
  problems: string[];
  unchecked: string[];
}

export type DoctorReportCheckResult = "failed" | "unchecked" | "partial" | "passed";

export interface DoctorReportFinding {
  severity: DoctorReportSeverity;
  kind: string;
  node?: string;
  account?: string;
  topic?: string;
  consumer?: string;
  title: string;
  cause: string;
  remedy: string;
}

export type DoctorReportSeverity = "critical" | "warning" | "notice";

export interface DoctorReportSilence {
  kind: string;
  until: string;
  node?: string;
  account?: string;
  topic?: string;
  consumer?: string;
  reason?: string;
}

export type DoctorReportStatus = "healthy" | "degraded" | "no_quorum";

export interface Done {
  status: string;
}

export interface DrainRequest {
  drained: boolean;
}

export interface EmptyRequest {
}

export type ErrorCode = "UNKNOWN_COMMAND" | "BAD_ARGUMENTS" | "BAD_NUMBER" | "BAD_NAME" | "BAD_TIME" | "BAD_WINDOW" | "CLOCK" | "TOO_LONG" | "LINE_TIMEOUT" | "NO_TOPIC" | "NO_LEADER" | "UNKNOWN" | "OVERLOADED" | "CONFLICT" | "ID_CONFLICT" | "TTL" | "BAD_TTL" | "KEPT" | "ROLLUP" | "REJECTED" | "COPY" | "WRONG_TOPIC" | "SEALED" | "MESSAGE_SIZE" | "RESTORING" | "LOST" | "QUOTA" | "DISK_FULL" | "STORAGE" | "UNSUPPORTED" | "LIMIT" | "NOT_SUBSCRIBED" | "NOT_HERE" | "UNAUTHORIZED" | "FORBIDDEN" | "NO_CONSUMER" | "NO_MESSAGE" | "NO_BUCKET" | "NO_KEY" | "NO_OBJECT" | "NO_NODE" | "NO_ACCOUNT" | "NO_ROUTE" | "NOT_FOUND" | "EXISTS" | "OVERLAP" | "PLACEMENT" | "BAD_STATE" | "NEEDS_CONFIRMATION" | "FULL" | "CORRUPT" | "TLS" | "UNREACHABLE" | "UNAVAILABLE" | "BAD_REPLY" | "FILE";

export interface FrameworkTask {
  framework: string;
  name: string;
  id?: string;
  args?: string;
  kwargs?: string;
}

export interface GuideList {
  guides: GuideListEntry[];
}

export interface GuideListEntry {
  id: string;
  title: string;
  summary: string;
  topic: string;
  nodes: string[];
  ideas: string[];
}

export interface JobChangeCounts {
  changed: number;
  canceling: number;
  skipped?: number;
}

export interface JobCountsDocument {
  blocked?: number;
  delayed: number;
  waiting: number;
  running: number;
  retrying: number;
  dead: number;
}

export interface JobDocument {
  id: string;
  key?: string;
  state: JobDocumentState;
  subject?: string;
  attempts?: number;
  max_attempts?: number;
  releases?: number;
  created?: string;
  finished?: string;
  stored?: string;
  next?: string;
  last_error?: string;
  error_dropped?: boolean;
  progress?: unknown;
  result?: unknown;
  result_base64?: string;
  result_dropped?: boolean;
  removed?: boolean;
  queue_paused?: boolean;
  moving_to?: string;
  source?: string;
  source_error?: string;
  task?: FrameworkTask;
  workflow?: string;
  step?: number;
  always?: boolean;
  skipped?: boolean;
  blocked_by?: string;
  run_time?: number;
  warning?: string;
}

export type JobDocumentState = "blocked" | "delayed" | "waiting" | "running" | "retrying" | "canceling" | "dead" | "done" | "canceled" | "unknown";

export interface JobFilter {
  state?: JobFilterState;
  key?: string;
}

export type JobFilterState = "blocked" | "delayed" | "waiting" | "running" | "retrying" | "dead";

export interface JobListDocument {
  jobs: JobDocument[];
  next?: number;
  missing?: number;
  history?: number;
}

export interface JobPurgeRequest {
  key?: string;
}

export interface JobPurgeResult {
  removed: number;
  canceling: number;
  schedules: string[];
}

export interface JobReceipt {
  id: string;
  duplicate: boolean;
}

export interface KeyHistory {
  revisions: KeyRevision[];
}

export interface KeyList {
  keys: number;
  held_by_in_flight: number;
  held_by_rate: number;
  held_by_pause?: number;
  override_count?: number;
  overrides?: KeyListBacklog[];
  largest: KeyListBacklog[];
  oldest?: KeyListBacklog;
  unread: number;
  is_full: boolean;
  includes_deleted: boolean;
  type?: string;
}

export interface KeyListBacklog {
  key: string;
  waiting: number;
  in_flight: number;
  oldest_seq: number;
  oldest_age_s: number;
  limit: KeyListLimit;
  own_rate?: string;
  own_in_flight?: string;
  own_weight?: number;
}

export type KeyListLimit = "none" | "key_in_flight" | "key_rate" | "max_ack_pending" | "rate" | "paused";

export interface KeyPage {
  bucket: BucketReport;
  total: number;
  keys: KeyRevision[];
}

export interface KeyPut {
  data?: string;
  data_base64?: string;
  revision?: number;
}

export interface KeyReceipt {
  revision: number;
}

export interface KeyRevision {
  key: string;
  revision: number;
  time: string;
  operation: KeyRevisionOperation;
  size: number;
  data?: string;
  data_base64?: string;
}

export type KeyRevisionOperation = "put" | "delete" | "purge";

export interface LeafPage {
  server_id: string;
  now: string;
  leafnodes: number;
  leafs: LeafPageLink[];
}

export interface LeafPageLink {
  id: number;
  port: number;
  subscriptions: number;
  in_msgs: number;
  out_msgs: number;
  in_bytes: number;
  out_bytes: number;
  name: string;
  account: string;
  ip: string;
  compression: string;
  is_spoke: boolean;
  is_isolated?: boolean;
  is_standby?: boolean;
  subscriptions_truncated?: boolean;
  rtt?: string;
  subscriptions_list?: string[];
}

export interface LinkReport {
  nodes: NodeOutcome[];
  links: LinkReportLink[];
}

export interface LinkReportLink {
  node: string;
  remote: string;
  url: string;
  stored_users: LinkReportUsers;
  problem?: string;
  site?: number;
  users: number;
  may_export: boolean;
  may_close: boolean;
  may_copy_users: boolean;
}

export type LinkReportUsers = "undecided" | "ignored" | "copied";

export interface LiveMessage {
  subject: string;
  reply_to?: string;
  status?: number;
  headers?: Record<string, string[]>;
  size: number;
  data?: string;
  data_base64?: string;
}

export interface LogPage {
  lines: string[];
  next: number;
}

export interface LoginLink {
  link: string;
  expires_in: number;
}

export interface LoginRequest {
  user?: string;
  password?: string;
  token?: string;
  nkey?: string;
  jwt?: string;
  nonce?: string;
  sig?: string;
  link?: string;
}

export interface LoginSession {
  session?: string;
  user: string;
  role: RoleName;
}

export interface LoginStatus {
  auth_required: boolean;
  nonce?: string;
  providers?: LoginStatusProvider[];
  user?: string;
  account?: string;
  role?: RoleName;
  oversees_cluster?: boolean;
  has_session?: boolean;
}

export interface LoginStatusProvider {
  id: number;
  label: string | null;
}

export interface MQTTSession {
  id: string;
  client_id: string;
  user?: string;
  connected: boolean;
  persistent: boolean;
  will: boolean;
  node: string;
  subscriptions?: number;
  expiry_seconds?: number;
  disconnected_at?: string;
  expires_at?: string;
  consumer?: string;
  queued?: number;
  dropped?: number;
}

export interface MQTTSessionPage {
  sessions: MQTTSession[];
  total: number;
  next?: number;
}

export interface MessageDeletion {
  status: string;
  erasing?: boolean;
  warning?: string;
}

export interface MessagePage {
  messages: StoredMessage[];
  scanned_from: number;
  scanned_to: number;
}

export interface MirrorPromotion {
  subjects?: string[];
}

export interface MoveTaskDocument {
  id: string;
  state: MoveTaskDocumentState;
  destination?: string;
  rate?: number;
  started: string;
  before: number;
  total: number;
  moved: number;
  problem?: string;
}

export type MoveTaskDocumentState = "running" | "canceling" | "completed" | "canceled" | "failed";

export interface MoveTaskList {
  queue: string;
  tasks: MoveTaskDocument[];
}

export interface NewJob {
  key?: string;
  id?: string;
  delay?: string;
  unique_id?: string;
  subject?: string;
  data?: string;
  data_base64?: string;
  headers?: Record<string, string[]>;
}

export interface NewMoveTask {
  id?: string;
  destination?: string;
  rate?: number;
}

export interface NewOrigin {
  name?: string;
  remote?: string;
  domain?: string;
  api?: string;
  deliver?: string;
  filter?: string;
  start_time?: string;
  consume?: boolean;
  start_sequence?: number;
  transforms?: Record<string, string>[];
}

export interface NodeOutcome {
  node: string;
  problem?: string;
}

export interface NodeRequest {
  id?: string;
  host?: string;
  port?: number;
  rpc_port?: number;
  http_port?: number;
}

export interface NodeStats {
  node: string;
  uptime_seconds: number;
  published_messages: number;
  delivered_messages: number;
  received_bytes: number;
  sent_bytes: number;
  connections: number;
  slow_consumers: number;
  topics: number;
  messages: number;
  bytes: number;
  under_replicated_topics: number;
  leaderless_topics: number;
  stopped_copies: number;
  archives_behind: number;
  lag_entries: Record<string, number>;
  latency: NodeStatsLatency;
}

export interface NodeStatsHistogram {
  bounds: number[];
  counts: number[];
  sum: number;
}

export interface NodeStatsLatency {
  publish: NodeStatsHistogram;
  commit: NodeStatsHistogram;
  fsync: NodeStatsHistogram;
}

export interface ObjectPage {
  bucket: BucketReport;
  total: number;
  objects: ObjectSummary[];
}

export interface ObjectSummary {
  name: string;
  size: number;
  chunks: number;
  time: string;
  deleted: boolean;
  description?: string;
  sha256?: string;
  link?: ObjectSummaryLink;
}

export interface ObjectSummaryLink {
  bucket: string;
  name: string;
}

export interface OutgoingMessage {
  subject?: string;
  data?: string;
  data_base64?: string;
  headers?: Record<string, string[]>;
}

export interface PauseRequest {
  until?: string;
}

export interface PlanRequest {
  steps: PlanStep[];
}

export interface PlanStep {
  action: PlanStepAction;
  topic: string;
  consumer?: string;
  schedule?: string;
  body?: Record<string, unknown>;
}

export type PlanStepAction = "create_topic" | "update_topic" | "set_replicas" | "delete_topic" | "create_consumer" | "update_consumer" | "delete_consumer" | "set_schedule" | "delete_schedule";

export interface PlanVerdict {
  refusal: PlanVerdictRefusal | null;
}

export interface PlanVerdictRefusal {
  step: number;
  code: ErrorCode;
  error: string;
}

export interface ProbeResult {
  status: string;
  error?: string;
}

export interface ProcessReport {
  node: string;
  state: ProcessReportState;
  pid: number | null;
}

export type ProcessReportState = "running" | "paused" | "stopped";

export interface QueueCreation {
  name: string;
  key?: QueueValue;
  ordered?: QueueValue;
  fifo?: QueueValue;
  replicas?: QueueValue;
  subjects?: QueueValue;
  description?: QueueValue;
  ack_wait?: QueueValue;
  attempts?: QueueValue;
  retry?: QueueValue;
  max_running?: QueueValue;
  max_waiting?: QueueValue;
  key_in_flight?: QueueValue;
  key_rate?: QueueValue;
  rate?: QueueValue;
  message_priorities?: QueueValue;
  delay?: QueueValue;
  poll_wait?: QueueValue;
  expire_after?: QueueValue;
  dead_max_age?: QueueValue;
  dead_queue?: QueueValue;
  dead_sources?: QueueValue;
  history?: QueueValue;
  ids?: QueueValue;
  dedup_scope?: QueueValue;
  dedup_content?: QueueValue;
  throughput_limit?: QueueValue;
  dedup_window?: QueueValue;
  quota_messages?: QueueValue;
  quota_bytes?: QueueValue;
  max_message_size?: QueueValue;
  atomic_batches?: QueueValue;
  tags?: QueueValue;
  spread?: QueueValue;
}

export interface QueueDocument {
  name: string;
  key_token: number;
  jobs: JobCountsDocument;
  due_retries?: number;
  oldest?: string;
  failing_attempts?: number;
  failing_releases?: number;
  dead_deletion?: string;
  schedules: number;
  workers: number;
  paused: boolean;
  paused_until?: string;
  no_worker_since?: string;
  silent_since?: string;
  blocked_since?: string;
  moving?: number;
  move_problem?: string;
  stuck_workflows?: number;
  dead_queue?: string;
  source_queues?: string[];
}

export interface QueueEdit {
  key?: QueueValue;
  ordered?: QueueValue;
  fifo?: QueueValue;
  replicas?: QueueValue;
  subjects?: QueueValue;
  description?: QueueValue;
  ack_wait?: QueueValue;
  attempts?: QueueValue;
  retry?: QueueValue;
  max_running?: QueueValue;
  max_waiting?: QueueValue;
  key_in_flight?: QueueValue;
  key_rate?: QueueValue;
  rate?: QueueValue;
  message_priorities?: QueueValue;
  delay?: QueueValue;
  poll_wait?: QueueValue;
  expire_after?: QueueValue;
  dead_max_age?: QueueValue;
  dead_queue?: QueueValue;
  dead_sources?: QueueValue;
  history?: QueueValue;
  ids?: QueueValue;
  dedup_scope?: QueueValue;
  dedup_content?: QueueValue;
  throughput_limit?: QueueValue;
  dedup_window?: QueueValue;
  quota_messages?: QueueValue;
  quota_bytes?: QueueValue;
  max_message_size?: QueueValue;
  atomic_batches?: QueueValue;
  tags?: QueueValue;
  spread?: QueueValue;
  expected?: Record<string, unknown>;
}

export interface QueueEntry {
  name: string;
  state?: QueueDocument;
  error?: string;
  paused?: boolean;
  bytes?: number;
  disk_bytes?: number;
}

export interface QueueKeyDocument {
  key: string;
  paused: boolean;
  rate: string;
  in_flight: string;
  weight: number;
  own_limits: boolean;
  jobs?: JobCountsDocument;
}

export interface QueueKeyLimits {
  rate?: string;
  in_flight?: string;
  weight?: string;
}

export interface QueueList {
  queues: QueueEntry[];
  total: number;
}

export interface QueueSettingList {
  settings: QueueSettingRow[];
  sqs_url?: string;
}

export interface QueueSettingRow {
  name: string;
  help: string;
  value: string;
  flag: boolean;
}

export type QueueValue = string | number | boolean | string[];

export interface RedriveResult {
  redriven: number;
  skipped: number;
  next_seq?: number;
  before_seq?: number;
}

export interface RedriveSelection {
  count?: number;
  seq?: number;
  subject?: string;
  next_seq?: number;
  before_seq?: number;
}

export interface ReloadReport {
  complete: boolean;
  reloads: NodeOutcome[];
  configuration: ConfigurationReport;
}

export interface RemoteList {
  remotes: RemoteReport[];
}

export interface RemoteReport {
  name: string;
  urls: string[];
  login: string;
  tls: boolean;
  state: string;
  domain?: string;
  error?: string;
}

export interface RemovedPage {
  removed: number[][];
  next?: number;
}

export interface RequestResult {
  outcome: RequestResultOutcome;
  elapsed_ms: number;
  reply?: LiveMessage;
}

export type RequestResultOutcome = "reply" | "timeout" | "no_responders";

export interface ResetPlan {
  sequence: number;
  summary: string;
  skipped?: number[];
  repeated?: number[];
}

export interface ResetRequest {
  sequence?: number;
  time?: string;
  position?: string;
}

export interface RestoredUsers {
  restored: number;
  existing: number;
  refused: string[];
  unconfirmed: string[];
  warnings: string[];
}

export interface RoleChange {
  action: RoleChangeAction;
  force?: boolean;
  lossless?: boolean;
  identity?: number;
}

export type RoleChangeAction = "switch_over" | "undo" | "promote" | "replace" | "stop";

export type RoleName = "reader" | "operator" | "admin";

export type RouteAccessScope = "shared" | "account" | "cluster";

export interface RouteIndex {
  routes: RouteIndexEntry[];
}

export interface RouteIndexEntry {
  route: string;
  role: string | null;
  scope: RouteAccessScope;
}

export interface SandboxRequest {
  guide: string;
}

export interface SavedUsers {
  block: string;
  withheld: number;
  next?: string;
}

export interface ScheduleConfig {
  cron: string;
  zone?: string;
  subject: string;
  payload?: string;
  missed?: string;
  overlap?: string;
}

export interface ScheduleDocument {
  name: string;
  config: ScheduleConfig;
  paused: boolean;
  last_run?: string;
  next_run?: string;
  missed_runs: number;
  last_missed?: string;
  skipped_runs: number;
  last_skipped?: string;
  last_runs?: JobDocument[];
}

export interface ScheduleEdit {
  cron?: string;
  subject?: string;
  zone?: string;
  payload?: string;
  missed?: string;
  overlap?: string;
  expected?: Record<string, unknown>;
}

export interface ScheduleListDocument {
  schedules: ScheduleDocument[];
  next?: string;
}

export interface SearchMatch {
  sequence: number;
  time: string;
  subject: string;
  size: number;
  found_in: SearchMatchPart;
  before: string;
  match: string;
  after: string;
}

export type SearchMatchPart = "payload" | "header";

export interface SearchPage {
  matches: SearchMatch[];
  scanned_messages: number;
  scanned_from: number;
  scanned_to: number;
  remaining: number;
  cursor?: string;
}

export interface SeriesHistory {
  range: SeriesHistoryRange;
  start_ms: number;
  step_ms: number;
  incomplete: boolean;
  nodes: SeriesHistoryNode[];
  series: Record<string, (number | null)[]>;
}

export interface SeriesHistoryNode {
  id: string;
  answered: boolean;
  since_ms: number | null;
}

export type SeriesHistoryRange = "5m" | "1h" | "6h" | "24h";

export interface SettingDescription {
  key: string;
  label: string;
  help: string;
  group: string;
  kind: SettingDescriptionKind;
  fixed: boolean;
  default: unknown;
  choices?: string[][];
}

export type SettingDescriptionKind = "flag" | "count" | "size" | "duration" | "choice" | "text" | "list" | "map";

export interface SilenceEnd {
  until: string;
}

export interface SilenceRequest {
  kind: string;
  duration: string;
  account?: string;
  topic?: string;
  consumer?: string;
  node?: string;
  reason?: string;
}

export interface SourceRequest {
  name?: string;
  remote?: string;
  domain?: string;
  api?: string;
  deliver?: string;
  filter?: string;
  start_time?: string;
  consume?: boolean;
  start_sequence?: number;
}

export interface StandbyProgress {
  remote?: string;
  now?: string;
  complete_until?: string;
  primary?: string;
  primary_identity?: number;
  may_close?: boolean;
  last_contact?: string;
  last_write?: string;
  last_written?: string;
  problem?: string;
  topic_count?: number;
  behind_count?: number;
  behind?: StandbyProgressTopic[];
}

export interface StandbyProgressTopic {
  topic?: string;
  problem?: string;
}

export interface StandbyRole {
  type?: string;
  role: StandbyRoleState;
  started?: boolean;
  topics?: number;
  copies?: number;
  unsettled?: number;
  saved_messages?: number;
  saved?: StandbyRoleSavedTopic[];
}

export interface StandbyRoleSavedTopic {
  topic?: string;
  of?: string;
  messages?: number;
}

export interface StandbyRoleState {
  state: string;
  epoch: number;
  newest_epoch?: number;
  version?: number;
  site?: number;
  identity?: number;
  family?: number;
  followed?: number;
  peer?: number;
  ticket?: number;
  skipped?: number;
  remote?: string;
  note?: string;
  users?: string;
  users_owner?: string;
  superseded?: boolean;
  planned?: boolean;
  owes_notice?: boolean;
  has_standby?: boolean;
}

export interface StandbyStart {
  remote: string;
}

export interface StoreReceipt {
  sequence: number;
  duplicate: boolean;
}

export interface StoredMessage {
  sequence: number;
  time: string;
  lamport?: number;
  event_time?: string;
  late?: boolean;
  subject: string;
  subject_base64?: string;
  id?: string;
  headers?: Record<string, string[]>;
  headers_base64?: string;
  data?: string;
  data_base64?: string;
}

export interface StoredUserCount {
  account: string;
  count: number;
}

export interface StoredUserCounts {
  accounts: StoredUserCount[];
}

export interface TerminateRequest {
  reason?: string;
}

export interface TimeReport {
  node: string;
  estimate: string;
  earliest: string;
  latest: string;
  quality: TimeReportQuality;
  spread_ms: number | null;
  state: TimeReportState;
  cluster_offset_ms: number | null;
  error_ms: number;
  error_source: string;
  policy: string;
  hlc: string;
  lamport: string;
  peers: TimeReportPeer[];
  topics_ahead: TimeReportTopicAhead[];
}

export interface TimeReportPeer {
  node: string;
  state: TimeReportState;
  offset_ms: number | null;
  bound_ms: number | null;
  rtt_ms: number | null;
  cluster_offset_ms: number | null;
}

export type TimeReportQuality = "synchronized" | "disputed" | "holdover" | "unsynchronized";

export type TimeReportState = "ok" | "warn" | "outlier" | "unsynchronized";

export interface TimeReportTopicAhead {
  topic: string;
  ahead_ms: number;
}

export interface TopicActivation {
  status: string;
  activated: boolean;
}

export interface TopicCreation {
  name: string;
  replicas?: number;
  mirror?: NewOrigin;
  sources?: NewOrigin[];
  queue?: { key?: string; ids?: string; fifo?: string; dead_max_age?: string; expire_after?: string; delay?: string; poll_wait?: string; dead_queue?: string; dead_sources?: string; history?: string; dedup_scope?: string; dedup_content?: string; throughput_limit?: string; };
  description?: string | null;
  subjects?: string[] | null;
  retention?: { policy?: "limits" | "work-queue" | "interest" | null; max_age?: number | string | null; max_bytes?: number | string | null; max_messages?: number | string | null; max_per_subject?: number | string | null; local_max_age?: number | string | null; local_max_bytes?: number | string | null; };
  default_ttl?: number | string | null;
  keep_from?: number | string | null;
  quota?: { bytes?: number | string | null; messages?: number | string | null; };
  delete_after_idle?: number | string | null;
  max_message_size?: number | string | null;
  consumer_limits?: { count?: number | string | null; max_ack_pending?: number | string | null; inactive_threshold?: number | string | null; };
  placement?: { tags?: string[] | null; spread?: string | null; };
  compression?: "none" | "zstd" | null;
  dedup?: { by?: "id" | "content" | "none" | null; window?: number | string | null; };
  start_sequence?: number | string | null;
  rollup?: boolean | null;
  message_ttl?: boolean | null;
  atomic_batches?: boolean | null;
  fast_ingest?: boolean | null;
  counter?: boolean | null;
  schedules?: boolean | null;
  direct_get?: boolean | null;
  deny_delete?: boolean | null;
  deny_purge?: boolean | null;
  delete_marker_ttl?: number | string | null;
  transform?: { source?: string | null; destination?: string | null; };
  republish?: { source?: string | null; destination?: string | null; headers_only?: boolean | null; };
  metadata?: Record<string, string> | null;
  jetstream?: { discard?: "old" | "new" | null; discard_new_per_subject?: boolean | null; storage?: "file" | "memory" | null; persist_mode?: "default" | "async" | null; no_ack?: boolean | null; mirror_direct?: boolean | null; };
}

export interface TopicEdit {
  queue?: { dead_max_age?: string; expire_after?: string; delay?: string; poll_wait?: string; dead_queue?: string; dead_sources?: string; history?: string; dedup_scope?: string; dedup_content?: string; throughput_limit?: string; };
  description?: string | null;
  subjects?: string[] | null;
  retention?: { policy?: "limits" | "work-queue" | "interest" | null; max_age?: number | string | null; max_bytes?: number | string | null; max_messages?: number | string | null; max_per_subject?: number | string | null; local_max_age?: number | string | null; local_max_bytes?: number | string | null; };
  default_ttl?: number | string | null;
  keep_from?: number | string | null;
  quota?: { bytes?: number | string | null; messages?: number | string | null; };
  delete_after_idle?: number | string | null;
  max_message_size?: number | string | null;
  consumer_limits?: { count?: number | string | null; max_ack_pending?: number | string | null; inactive_threshold?: number | string | null; };
  placement?: { tags?: string[] | null; spread?: string | null; };
  compression?: "none" | "zstd" | null;
  dedup?: { by?: "id" | "content" | "none" | null; window?: number | string | null; };
  start_sequence?: number | string | null;
  rollup?: boolean | null;
  message_ttl?: boolean | null;
  atomic_batches?: boolean | null;
  fast_ingest?: boolean | null;
  counter?: boolean | null;
  schedules?: boolean | null;
  direct_get?: boolean | null;
  deny_delete?: boolean | null;
  deny_purge?: boolean | null;
  delete_marker_ttl?: number | string | null;
  transform?: { source?: string | null; destination?: string | null; };
  republish?: { source?: string | null; destination?: string | null; headers_only?: boolean | null; };
  metadata?: Record<string, string> | null;
  jetstream?: { discard?: "old" | "new" | null; discard_new_per_subject?: boolean | null; storage?: "file" | "memory" | null; persist_mode?: "default" | "async" | null; no_ack?: boolean | null; mirror_direct?: boolean | null; };
  expected?: Record<string, unknown>;
}

export interface TopicMove {
  nodes: string[];
}

export interface TopicPurge {
  before?: number;
  keep?: number;
  subject?: string;
}

export interface TopicQueueSettings {
  key_token: number;
  dead_max_age_ms: number;
  expire_after_ms?: number;
  ids?: string;
  dedup_scope?: string;
  delay_ms?: number;
  poll_wait_ms?: number;
  dead_queue?: string;
  dead_sources?: string[];
  history?: number;
  fifo?: boolean;
  dedup_content?: boolean;
  throughput_limit?: string;
}

export interface TopicReplicaCount {
  replicas: number;
}

export interface TopicReport {
  name: string;
  kind: string;
  account?: string;
  subjects: string[];
  leader: string | null;
  preferred_leader?: string;
  replicas: TopicReportReplica[];
  wanted_replicas?: number;
  moving_to?: string[];
  restoring?: boolean;
  lost?: boolean;
  copying_stopped?: boolean;
  internal?: boolean;
  supervised?: boolean;
  sealed?: boolean;
  part_of?: string;
  queue?: TopicQueueSettings;
  may_move_jobs?: boolean;
  standby_of?: string;
  inert?: string;
  inert_reason?: string;
  on_activation?: string[];
  activation_deletes?: boolean;
  active_settings?: Record<string, unknown>;
  borrowed_before?: number;
  restored_from?: string;
  first_sequence: number;
  last_sequence: number;
  messages: number;
  bytes: number;
  disk?: TopicReportDisk;
  term: number;
  removed: number;
  subscribers: number;
  consumers: number;
  commit_index: number | null;
  first_time: string | null;
  last_time: string | null;
  refused?: number;
  erasures_pending?: number;
  subject_count?: number;
  publish_rate: number;
  tiering?: TopicReportTiering;
  origins?: TopicReportOrigin[];
  description: string;
  retention: { policy: "limits" | "work-queue" | "interest"; max_age_ms: number | null; max_bytes: number | null; max_messages: number | null; max_per_subject: number | null; local_max_age_ms?: number | null; local_max_bytes?: number | null; };
  default_ttl_ms?: number | null;
  keep_from?: number | null;
  quota?: { bytes?: number | null; messages?: number | null; };
  delete_after_idle_ms?: number | null;
  max_message_size?: number | null;
  consumer_limits?: { count?: number | null; max_ack_pending?: number | null; inactive_threshold_ms?: number | null; };
  placement?: { tags?: string[]; spread?: string | null; };
  compression: "none" | "zstd";
  dedup: { by: "id" | "content" | "none"; window_ms: number | null; };
  start_sequence?: number | null;
  rollup: boolean;
  message_ttl: boolean;
  atomic_batches?: boolean;
  fast_ingest?: boolean;
  counter?: boolean;
  schedules?: boolean;
  direct_get?: boolean;
  deny_delete?: boolean;
  deny_purge?: boolean;
  delete_marker_ttl_ms?: number | null;
  transform?: { source?: string; destination?: string; };
  republish?: { source?: string; destination?: string; headers_only?: boolean; };
  metadata?: Record<string, string>;
  jetstream?: { discard?: "old" | "new"; discard_new_per_subject?: boolean; storage?: "file" | "memory"; persist_mode?: "default" | "async"; no_ack?: boolean; mirror_direct?: boolean; };
}

export interface TopicReportDisk {
  total_bytes: number;
  message_bytes: number;
  id_bytes: number;
  consumer_bytes: number;
  index_bytes: number;
  reclaimable_bytes: number;
}

export interface TopicReportOrigin {
  kind: string;
  name: string;
  remote?: string;
  api?: string;
  deliver?: string;
  start_time?: string;
  consumer?: string;
  consume?: boolean;
  start_sequence?: number;
  rules: TopicReportRule[];
  sequence: number;
  lag: number;
  last_contact: string | null;
  error: string | null;
}

export interface TopicReportReplica {
  node: string;
  role: string;
  match_index: number | null;
  current: boolean;
}

export interface TopicReportRule {
  source: string;
  destination: string;
}

export interface TopicReportTiering {
  state: string;
  local_bytes: number;
  archived_bytes: number;
  objects: number;
  backlog_messages: number;
  backlog_bytes: number;
  lag_ms: number;
  archived_sequence: number;
  restorable_sequence: number | null;
  error: string | null;
}

export interface TopicTransfer {
  node: string;
}

export interface UnackedEntry {
  sequence: number;
  subject?: string;
  state: UnackedEntryState;
  deliveries: number;
  age_ms: number;
  is_age_minimum?: boolean;
  last_error?: string;
  next_attempt_ms: number | null;
  is_blocking: boolean;
}

export type UnackedEntryState = "in_flight" | "in_progress" | "delayed" | "due" | "dead";

export interface UnackedList {
  type?: string;
  messages: UnackedEntry[];
  total: number;
  next?: number;
}

export interface UploadReceipt {
  name: string;
  size: number;
  sha256: string;
}

export interface UsageReport {
  node: string;
  setup: UsageReportSetup;
  disk: UsageReportDisk;
  budgets: UsageReportBudget[];
  memory?: UsageReportMemory;
  corruption: UsageReportCorruption;
  rollback?: UsageReportRollback;
  loop_busy_percent: number;
  topics_ahead: number;
  hubs_disconnected: number;
  left_open?: boolean;
  leaf_oversized?: number;
  mqtt_dropped?: UsageReportDroppedPublish[];
  mqtt_queues?: UsageReportMQTTQueue[];
  unusable_remotes?: UsageReportUnusableRemote[];
  time_zone_rules?: string;
  unreachable_providers?: UsageReportProvider[];
  users_revision?: number;
}

export interface UsageReportBudget {
  name: string;
  unit: UsageReportUnit;
  used: number;
  limit: number;
  cached: number;
  exhausted: boolean;
}

export interface UsageReportCorruption {
  found: number;
  repairing: number;
  impaired_replicas: number;
  diverged_replicas: number;
}

export interface UsageReportDisk {
  total_bytes: number | null;
  free_bytes: number | null;
  data_bytes: number;
  sync_ms?: number;
  wal_bytes?: number;
  other_bytes?: number;
  parts?: UsageReportDiskPart[];
}

export interface UsageReportDiskHolder {
  topic: string;
  account?: string;
  kind: string;
  bytes: number;
}

export interface UsageReportDiskPart {
  name: string;
  bytes: number;
  largest: UsageReportDiskHolder[];
}

export interface UsageReportDroppedPublish {
  account: string;
  subject: string;
  age_ms: number;
}

export interface UsageReportMQTTQueue {
  account: string;
  consumer: string;
  owner: string;
  messages: number;
  bytes: number;
  free_bytes: number;
  full: boolean;
}

export interface UsageReportMemory {
  total_bytes: number;
  needed_bytes: number;
}

export interface UsageReportProvider {
  issuer: string;
  reason: string;
  has_keys: boolean;
}

export interface UsageReportRollback {
  catching_up: boolean;
  awaited_nodes: string[];
  lone_topic_count: number;
  lone_topics: string[];
}

export interface UsageReportSetup {
  kernel: string;
  clock_synchronized: boolean;
  requires_login: boolean;
  unrestricted_users: number;
  tls_ports: string[];
  has_authority_key: boolean;
}

export type UsageReportUnit = "bytes" | "count";

export interface UsageReportUnusableRemote {
  name: string;
  reason: string;
}

export interface UserBatch {
  users: UserCreation[];
}

export interface UserChangeResult {
  account: string;
  users: UserChangeResultEntry[];
  changed: boolean;
  unconfirmed: string[];
  warnings: string[];
}

export interface UserChangeResultEntry {
  name: string;
  password?: string;
  access_key_id?: string;
  secret_access_key?: string;
  removed?: boolean;
}

export interface UserCreation {
  name: string;
  password?: string;
  password_hash?: string;
  nkey?: string;
  access_key?: boolean;
  role?: RoleName;
  presets?: string[];
  permissions?: UserPermissions;
}

export interface UserEdit {
  revision?: number;
  password?: string;
  password_hash?: string;
  generate_password?: boolean;
  nkey?: string;
  keep_old_password?: boolean;
  drop_old_password?: boolean;
  drop_new_password?: boolean;
  add_access_key?: boolean;
  drop_access_key?: string;
  role?: UserEditRole;
  presets?: string[];
  permissions?: UserPermissions;
}

export type UserEditRole = "reader" | "operator" | "admin" | "none";

export interface UserEntry {
  name: string;
  label?: string;
  account: string;
  credential: UserEntryCredential;
  role?: RoleName;
  permissions?: UserEntryGrants;
  connections: number;
  source?: UserEntrySource;
  revision?: number;
  rotating?: boolean;
  access_keys?: string[];
}

export type UserEntryCredential = "password" | "token" | "nkey" | "certificate" | "jwt" | "callout" | "oidc" | "none" | "access_key";

export interface UserEntryGrants {
  publish: UserEntryRules;
  subscribe: UserEntryRules;
  responses: boolean;
}

export interface UserEntryRules {
  allow?: string[];
  deny: string[];
}

export type UserEntrySource = "file" | "stored" | "shadowed";

export interface UserListing {
  authentication: UserListingAuthentication;
  callout: boolean;
  users: UserEntry[];
  unreachable: string[];
  stale?: boolean;
}

export type UserListingAuthentication = "none" | "users" | "operator";

export interface UserPermissions {
  publish?: UserPermissionsRules;
  subscribe?: UserPermissionsRules;
  responses?: boolean;
}

export interface UserPermissionsRules {
  allow?: string[];
  deny?: string[];
}

export interface UserRemoval {
  names: string[];
  dry_run?: boolean;
}

export interface UserRestore {
  block: string;
  admins?: boolean;
  other_account?: boolean;
}

export interface WorkerDocument {
  name?: string;
  address?: string;
  state: WorkerDocumentState;
  last_seen: string;
  running: number;
  jobs: WorkerJobDocument[];
}

export type WorkerDocumentState = "connected" | "disconnected" | "unknown";

export interface WorkerJobDocument {
  id: string;
  key?: string;
}

export interface WorkerListDocument {
  workers: WorkerDocument[];
  total: number;
  unassigned: number;
  incomplete?: boolean;
}

export interface WorkflowCountsDocument {
  blocked: number;
  delayed: number;
  waiting: number;
  running: number;
  retrying: number;
  dead: number;
  done: number;
  skipped: number;
  canceled: number;
}

export interface WorkflowDocument {
  name: string;
  key?: string;
  state: WorkflowDocumentState;
  created?: string;
  finished?: string;
  step?: number;
  jobs: WorkflowCountsDocument;
  missing?: number;
  failed?: JobDocument[];
  steps?: WorkflowStepDocument[];
  next?: number;
}

export type WorkflowDocumentState = "running" | "stuck" | "done" | "canceled" | "unknown";

export interface WorkflowListDocument {
  workflows: WorkflowDocument[];
  next?: number;
}

export interface WorkflowStepDocument {
  step: number;
  subject?: string;
  always?: boolean;
  jobs: WorkflowCountsDocument;
}
