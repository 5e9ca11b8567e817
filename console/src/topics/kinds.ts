// A topic's report has its `kind`. These functions are for topics without a report, such as a remote origin.

const prefixes = { kv: "KV_", object: "OBJ_", mqtt: "$MQTT_" };

/** The name of a topic of a kind, such as the one that stores the bucket `name`. */
export const topicName = (kind: keyof typeof prefixes, name: string) => prefixes[kind] + name;

/** The kind of bucket that a topic's name implies, if any. */
export const bucketKind = (topic: string) =>
  (["kv", "object"] as const).find((kind) => topic.startsWith(prefixes[kind]));
