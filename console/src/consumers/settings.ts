import { ConsumerConfig } from "../api/types";
import { nanosecondsText, parseCount, parseDuration, parseList, parseTime, timeHint } from "../components/quantities";
import { FormSetting, offOn, Values } from "../components/SettingsForm";

type Fields = Record<string, unknown> & { metadata?: Record<string, string | null> };

/** One setting of a consumer, from which the form and the request are derived. */
export interface Setting extends FormSetting {
  group: "General" | "Acknowledgements" | "Advanced";
  /** The current value. A setting without it cannot be changed. */
  read?: (config: ConsumerConfig) => string;
  /** The fields of the request. `null` restores a default. */
  write: (text: string, values: Values, config?: ConsumerConfig) => Fields;
}

type Key = keyof ConsumerConfig;
type Kind = Pick<Setting, "key" | "label" | "read" | "write">;

function kind(key: string, label: string, show: (value: never) => string, parse: (text: string) => unknown): Kind {
  return {
    key, label,
    read: (config) => (config[key as Key] ? show(config[key as Key] as never) : ""),
    write: (value) => ({ [key]: value ? parse(value) : null }),
  };
}

const text = (key: string, label: string) => kind(key, label, String, String);
const duration = (key: string, label: string) =>
  kind(key, label, nanosecondsText, (value) => parseDuration(value, label));
const count = (key: string, label: string) =>
  kind(key, label, (value: number) => (value > 0 ? String(value) : ""), (value) => parseCount(value, label));
const choice = (key: string, label: string, standard: string): Kind =>
  ({ ...text(key, label), read: (config) => String(config[key as Key] ?? standard) });
const flag = (key: string, label: string) =>
  ({ ...choice(key, label, "false"), choices: offOn, write: (value: string) => ({ [key]: value === "true" }) });
const metadata = (key: string, name: string, label: string): Kind => ({
  key, label,
  read: (config) => config.metadata?.[name] ?? "",
  write: (value) => ({ metadata: { [name]: value || null } }),
});
const fixed = (setting: Kind): Kind => ({ ...setting, read: undefined });

const isPush = ({ mode }: Values) => mode === "push";
const isPull = ({ mode }: Values) => mode === "pull";
const hasAcks = ({ ack_policy }: Values) => ack_policy === "explicit" || ack_policy === "all";
const noLimit = "No limit";

function labels(config?: ConsumerConfig): [string, string | undefined][] {
  return Object.entries(config?.metadata ?? {}).filter(([key]) => !/^(wiber|_nats)\./.test(key));
}

function parseLabels(lines: string): [string, string][] {
  return lines.split("\n").filter((line) => line.trim()).map((line) => {
    const at = line.indexOf("=");
    if (at < 1) throw new Error(`Invalid label “${line}”: use the form KEY=VALUE.`);
    return [line.slice(0, at).trim(), line.slice(at + 1)];
  });
}

const general: Omit<Setting, "group">[] = [
  { ...text("description", "Description"), placeholder: "None", isWide: true },
  {
    key: "filters", label: "Filters", placeholder: "All subjects", isWide: true,
    hint: "Subjects or patterns such as orders.*.paid, separated by spaces.",
    read: (config) => config.filter_subject ?? config.filter_subjects?.join(" ") ?? "",
    write: (value, { deliver_policy }) => {
      const filters = parseList(value);
      if (filters.length > 1) return { filter_subjects: filters };
      return { filter_subject: filters[0] ?? (deliver_policy === "last_per_subject" ? ">" : null) };
    },
  },
  {
    key: "deliver_policy", label: "Start at",
    choices: [
      ["all", "The oldest message"], ["new", "New messages only"], ["last", "The newest message"],
      ["last_per_subject", "The newest of each subject"], ["by_start_sequence", "A sequence"],
      ["by_start_time", "A time"],
    ],
    // The API accepts last_per_subject only with a filter.
    write: (value, { filters }) =>
      ({ deliver_policy: value, ...(value === "last_per_subject" && !filters && { filter_subject: ">" }) }),
  },
  {
    ...fixed(count("opt_start_seq", "Start sequence")), isRequired: true,
    isShown: ({ deliver_policy }) => deliver_policy === "by_start_sequence",
  },
  {
    key: "opt_start_time", label: "Start time", hint: timeHint, isRequired: true,
    isShown: ({ deliver_policy }) => deliver_policy === "by_start_time",
    write: (value) => ({ opt_start_time: parseTime(value, "Start time") }),
  },
  {
    key: "order", label: "Order", write: () => ({}),
    choices: [["sequence", "By sequence"], ["key", "Keys take turns"], ["event-time", "By event time"]],
  },
  {
    key: "key", label: "Key", hint: "subject, subject:2 for the second token, or header:Name.", isRequired: true,
    isShown: ({ order }) => order === "key", write: (value) => ({ metadata: { "wiber.key": value } }),
  },
  {
    ...metadata("key_in_flight", "wiber.key.in_flight", "In flight for each key"), placeholder: "1",
    hint: "Only 1 keeps the order of a key. For no limit, enter unlimited.", isShown: ({ order }) => order === "key",
  },
  {
    ...metadata("key_rate", "wiber.key.rate", "Rate for each key"), placeholder: noLimit,
    hint: "Such as 10/s or 100/m.", isShown: ({ order }) => order === "key",
  },
  {
    key: "window", label: "Reorder window", hint: "From 1ms to 1h, such as 250ms.", isRequired: true,
    isShown: ({ order }) => order === "event-time",
    write: (value) => ({ metadata: { "wiber.order": "event-time", "wiber.order.window": value } }),
  },
  { ...metadata("rate", "wiber.rate", "Rate"), placeholder: noLimit, hint: "Messages in total, such as 500/s." },
  {
    key: "priorities", label: "Message priorities", choices: offOn,
    hint: "By the Wiber-Priority header: high, normal or low.", isShown: ({ order }) => order !== "event-time",
    read: (config) => config.metadata?.["wiber.priorities"] ?? "false",
    write: (value, _, config) =>
      (value === "true" || config ? { metadata: { "wiber.priorities": value === "true" ? value : null } } : {}),
  },
  {
    key: "mode", label: "Delivery", write: () => ({}),
    choices: [["pull", "Workers pull"], ["push", "Push to a subject"]],
  },
  { ...text("deliver_subject", "Push subject"), isRequired: true, isShown: isPush },
  { ...text("deliver_group", "Queue group"), placeholder: "None", isShown: isPush },
];

const acknowledgements: Omit<Setting, "group">[] = [
  {
    ...fixed(text("ack_policy", "Ack policy")),
    choices: [["explicit", "Each message"], ["all", "One for all earlier messages"], ["none", "None"]],
  },
  {
    ...duration("ack_wait", "Ack wait"), placeholder: "30s", hint: "After this time, a message is delivered again.",
    read: (config) => (config.backoff?.length ? "" : nanosecondsText(config.ack_wait)),
    isShown: (values) => hasAcks(values) && !values.backoff,
  },
  {
    ...kind(
      "backoff", "Backoff", (waits: number[]) => waits.map(nanosecondsText).join(" "),
      (value) => parseList(value.replace(/,/g, " ")).map((wait) => parseDuration(wait, "Each backoff value")),
    ),
    placeholder: "None", hint: "An ack wait for each delivery, such as 1s 30s 5m.", isShown: hasAcks,
  },
  { ...count("max_deliver", "Maximum deliveries"), placeholder: noLimit, isShown: hasAcks },
  {
    ...kind(
      "max_ack_pending", "Maximum ack pending", (limit: number) => (limit > 0 ? String(limit) : "none"),
      (value) => (value === "none" ? -1 : parseCount(value, "Maximum ack pending")),
    ),
    placeholder: "1000", hint: "For no limit, enter none.", isShown: ({ ack_policy }) => ack_policy !== "none",
  },
  {
    ...metadata("dead_letters", "wiber.dlq", "Dead-letter topic"), placeholder: "None",
    hint: "It gets the terminated and exhausted messages.", isShown: ({ ack_policy }) => ack_policy === "explicit",
  },
];

const advanced: Omit<Setting, "group">[] = [
  { ...duration("inactive_threshold", "Delete when inactive for"), placeholder: "Never" },
  flag("headers_only", "Deliver only headers"),
  {
    ...choice("priority_policy", "Priority policy", "none"), isShown: isPull,
    choices: [["none", "None"], ["overflow", "Overflow"], ["pinned_client", "Pinned"], ["prioritized", "Prioritized"]],
  },
  {
    ...kind("priority_groups", "Priority groups", (groups: string[]) => groups.join(" "), parseList),
    isShown: (values) => isPull(values) && values.priority_policy !== "none",
  },
  {
    ...duration("priority_timeout", "Pin timeout"), placeholder: "2m",
    isShown: (values) => isPull(values) && values.priority_policy === "pinned_client",
  },
  { ...count("max_batch", "Maximum messages per pull"), placeholder: noLimit, isShown: isPull },
  { ...count("max_bytes", "Maximum bytes per pull"), placeholder: noLimit, isShown: isPull },
  { ...duration("max_expires", "Maximum wait per pull"), placeholder: noLimit, isShown: isPull },
  { ...fixed(count("max_waiting", "Maximum waiting pulls")), placeholder: "512", isShown: isPull },
  { ...count("rate_limit_bps", "Maximum bits per second"), placeholder: noLimit, isShown: isPush },
  { ...fixed(duration("idle_heartbeat", "Heartbeat")), placeholder: "None", isShown: isPush },
  { ...fixed(flag("flow_control", "Flow control")), hint: "It needs a heartbeat.", isShown: isPush },
  {
    ...fixed(text("replay_policy", "Pace")),
    choices: [["instant", "As fast as possible"], ["original", "With the original intervals"]],
  },
  { ...text("sample_freq", "Sampled acknowledgements"), placeholder: "None", hint: "For example, 10%." },
  { ...count("num_replicas", "Replicas"), placeholder: "As the topic" },
  {
    key: "labels", label: "Labels", hint: "One KEY=VALUE on each line.", isWide: true, isMultiline: true,
    read: (config) => labels(config).map(([key, value]) => `${key}=${value}`).join("\n"),
    write: (value, _, config) =>
      ({ metadata: Object.fromEntries([...labels(config).map(([key]) => [key, null]), ...parseLabels(value)]) }),
  },
];

export const settings: Setting[] = [
  ...general.map((setting): Setting => ({ ...setting, group: "General" })),
  ...acknowledgements.map((setting): Setting => ({ ...setting, group: "Acknowledgements" })),
  ...advanced.map((setting): Setting => ({ ...setting, group: "Advanced" })),
];

/** The values of an existing consumer, with the fixed ones that decide which fields are shown. */
export function currentValues(config: ConsumerConfig): Values {
  const { ack_policy, deliver_policy } = config;
  const changeable = settings.flatMap(({ key, read }) => (read ? [[key, read(config)]] : []));
  const mode = config.deliver_subject ? "push" : "pull";
  const order = config.metadata?.["wiber.key"] ? "key" : config.metadata?.["wiber.order"] ?? "sequence";
  return { ...Object.fromEntries(changeable), ack_policy, deliver_policy, mode, order };
}

export function requestBody(changed: Setting[], values: Values, config?: ConsumerConfig): Fields {
  return changed.reduce<Fields>((body, { key, write }) => {
    const { metadata, ...fields } = write(values[key], values, config);
    return { ...body, ...fields, ...(metadata && { metadata: { ...body.metadata, ...metadata } }) };
  }, {});
}
