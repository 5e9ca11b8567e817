import { Topic } from "../api/types";
import { Choice } from "../components/Inputs";
import { millisecondsText as duration, sizeText as size } from "../components/quantities";

/** One setting of a topic. The form, the request and the Settings tab are all derived from this description. */
export interface Setting {
  /** The key in the request. A dot separates an object from its key. */
  key: string;
  label: string;
  group: "General" | "Retention" | "Tiering" | "Advanced";
  kind: "text" | "list" | "count" | "choice" | "switch";
  /** The current value as the form shows it. An empty string means that the setting has no value. */
  read: (topic: Topic) => string;
  /** The meaning of an empty value. */
  placeholder?: string;
  hint?: string;
  choices?: Choice<string>[];
  /** The server cannot change the setting with `PATCH`. */
  isFixed?: boolean;
}

const offOn: Choice<string>[] = [["false", "Off"], ["true", "On"]];
const noLimit = "No limit";

export const settings: Setting[] = [
  {
    key: "description", label: "Description", group: "General", kind: "text", placeholder: "None",
    read: (topic) => topic.description,
  },
  {
    key: "subjects", label: "Subjects", group: "General", kind: "list", placeholder: "None",
    hint: "Separate them with spaces.", read: (topic) => topic.subjects.join(" "),
  },
  {
    key: "replicas", label: "Replicas", group: "General", kind: "count", placeholder: "Default", isFixed: true,
    hint: "The default is 3, or 1 with fewer nodes.", read: (topic) => String(topic.replicas.length),
  },
  {
    key: "retention.policy", label: "Delete a message", group: "Retention", kind: "choice",
    choices: [["limits", "Only at a limit"], ["work-queue", "Once acknowledged (work queue)"],
      ["interest", "Once no consumer needs it (interest)"]],
    hint: "Limits always apply. An existing topic cannot change to or from a work queue.",
    read: (topic) => topic.retention.policy,
  },
  {
    key: "retention.max_age", label: "Maximum age", group: "Retention", kind: "text", placeholder: noLimit,
    hint: "For example, 12h or 7d.", read: (topic) => duration(topic.retention.max_age_ms),
  },
  {
    key: "retention.max_bytes", label: "Maximum size", group: "Retention", kind: "text", placeholder: noLimit,
    hint: "For example, 512MiB or 10GiB.", read: (topic) => size(topic.retention.max_bytes),
  },
  {
    key: "retention.max_messages", label: "Maximum messages", group: "Retention", kind: "count", placeholder: noLimit,
    read: (topic) => String(topic.retention.max_messages ?? ""),
  },
  {
    key: "retention.max_per_subject", label: "Maximum per subject", group: "Retention", kind: "count",
    placeholder: noLimit, read: (topic) => String(topic.retention.max_per_subject ?? ""),
  },
  {
    key: "retention.local_max_age", label: "Local maximum age", group: "Tiering", kind: "text", placeholder: noLimit,
    read: (topic) => duration(topic.retention.local_max_age_ms),
  },
  {
    key: "retention.local_max_bytes", label: "Local maximum size", group: "Tiering", kind: "text", placeholder: noLimit,
    read: (topic) => size(topic.retention.local_max_bytes),
  },
  {
    key: "dedup.by", label: "Detect duplicates", group: "Advanced", kind: "choice", isFixed: true,
    choices: [["id", "By message ID"], ["content", "By content"], ["none", "Off"]], read: (topic) => topic.dedup.by,
  },
  {
    key: "dedup.window", label: "Deduplication window", group: "Advanced", kind: "text", placeholder: "2m",
    read: (topic) => duration(topic.dedup.window_ms),
  },
  {
    key: "quota.bytes", label: "Size quota", group: "Advanced", kind: "text", placeholder: noLimit,
    hint: "Publishes beyond a quota are refused.", read: (topic) => size(topic.quota?.bytes),
  },
  {
    key: "quota.messages", label: "Message quota", group: "Advanced", kind: "count", placeholder: noLimit,
    read: (topic) => String(topic.quota?.messages ?? ""),
  },
  {
    key: "default_ttl", label: "Default TTL", group: "Advanced", kind: "text", placeholder: "None",
    read: (topic) => duration(topic.default_ttl_ms),
  },
  {
    key: "delete_after_idle", label: "Delete the topic when idle for", group: "Advanced", kind: "text",
    placeholder: "Never", read: (topic) => duration(topic.delete_after_idle_ms),
  },
  {
    key: "keep_from", label: "Protect from sequence", group: "Advanced", kind: "count", placeholder: "None",
    read: (topic) => String(topic.keep_from ?? ""),
  },
  {
    key: "compression", label: "Compression", group: "Advanced", kind: "choice",
    choices: [["none", "Off"], ["zstd", "zstd"]], read: (topic) => topic.compression,
  },
  {
    key: "message_ttl", label: "Allow the Nats-TTL header", group: "Advanced", kind: "switch", choices: offOn,
    read: (topic) => String(topic.message_ttl),
  },
  {
    key: "rollup", label: "Allow the Nats-Rollup header", group: "Advanced", kind: "switch", choices: offOn,
    read: (topic) => String(topic.rollup),
  },
];

export type Values = Record<string, string>;

/** The form's initial values: those of the topic, or the defaults for a new topic. */
export function initialValues(topic?: Topic): Values {
  const initial = ({ read, choices }: Setting) => (topic ? read(topic) : choices?.[0][0] ?? "");
  return Object.fromEntries(settings.map((setting) => [setting.key, initial(setting)]));
}

/** Builds a request from the changed values only, so that it does not undo a concurrent edit of other settings. */
export function requestBody(initial: Values, values: Values): Record<string, unknown> {
  const body: Record<string, unknown> = {};
  for (const setting of settings) {
    const text = values[setting.key].trim();
    if (text === initial[setting.key].trim()) continue;
    const [outer, inner] = setting.key.split(".");
    const value = encode(setting, text);
    body[outer] = inner ? { ...(body[outer] as object), [inner]: value } : value;
  }
  return body;
}

function encode({ key, kind, label, placeholder }: Setting, text: string): unknown {
  switch (kind) {
    case "list":
      return text.split(/\s+/).filter(Boolean);
    case "switch":
      return text === "true";
    case "count":
      if (!/^\d{0,15}$/.test(text)) throw new Error(`${label} must be a whole number, such as 1000.`);
      return text ? Number(text) : null;
    case "choice":
    case "text":
      // The server does not accept `null` for these two keys.
      if (key === "description") return text;
      if (key === "dedup.window") return text || placeholder;
      return text || null;
  }
}
