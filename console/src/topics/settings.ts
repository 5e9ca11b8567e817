import { useEffect, useState } from "react";
import { endpoint, get } from "../api/client";
import { SettingDescription, TopicReport } from "../api/generated";
import { Choice } from "../components/Inputs";
import { millisecondsText, sizeText } from "../components/quantities";

const replicas: SettingDescription = {
  key: "replicas", label: "Replicas", help: "The default is 3, or 1 with fewer nodes.", group: "General", kind: "count",
  fixed: true, default: null,
};

let known: SettingDescription[] | undefined;

/** The table, which is loaded once. Until then, `settings` is missing. */
export function useSettings(): { settings?: SettingDescription[]; error?: Error } {
  const [state, setState] = useState<ReturnType<typeof useSettings>>({ settings: known });
  useEffect(() => {
    if (known) return;
    get<SettingDescription[]>(endpoint(["topic-settings"])).then(
      (table) => setState({ settings: (known = [...table, replicas]) }),
      (error) => setState({ error }),
    );
  }, []);
  return state;
}

export function choicesOf({ kind, choices }: SettingDescription): Choice<string>[] | undefined {
  return kind === "flag" ? [["false", "Off"], ["true", "On"]] : choices?.map(([value, label]) => [value, label]);
}

/** The meaning of an empty value. */
export function placeholderOf(setting: SettingDescription): string {
  if (setting === replicas) return "Default";
  const isLimit = ["count", "size", "duration"].includes(setting.kind) && /^(retention|quota)\.|max|count/.test(setting.key);
  return text(setting.default) || (isLimit ? "No limit" : "None");
}

/** The value as a form shows it, which is empty if there is none. */
export function valueOf(setting: SettingDescription, topic: TopicReport): string {
  if (setting === replicas) return String(topic.replicas.length);
  const path = (setting.kind === "duration" ? `${setting.key}_ms` : setting.key).split(".");
  const value = path.reduce<unknown>((object, key) => (object as Record<string, unknown> | undefined)?.[key], topic);
  if (typeof value !== "number" || setting.kind === "count") return text(value ?? setting.default);
  return setting.kind === "size" ? sizeText(value) : millisecondsText(value);
}

function text(value: unknown): string {
  if (Array.isArray(value)) return value.join(" ");
  if (value && typeof value === "object") return Object.keys(value).length ? JSON.stringify(value) : "";
  return String(value ?? "");
}

export type Values = Record<string, string>;

/** The form's initial values: those of the topic, or the defaults for a new topic. */
export function initialValues(settings: SettingDescription[], topic?: TopicReport): Values {
  const initial = (setting: SettingDescription) =>
    topic ? valueOf(setting, topic) : choicesOf(setting) ? text(setting.default) : "";
  return Object.fromEntries(settings.map((setting) => [setting.key, initial(setting)]));
}

/** Builds a request from the changed values only, so that it does not undo a concurrent edit of other settings. */
export function requestBody(settings: SettingDescription[], initial: Values, values: Values): Record<string, unknown> {
  const body: Record<string, unknown> = {};
  for (const setting of settings) {
    const entered = values[setting.key].trim();
    if (entered === initial[setting.key].trim()) continue;
    const [outer, inner] = setting.key.split(".");
    const value = entered ? encode(setting, entered) : setting.default;
    body[outer] = inner ? { ...(body[outer] as object), [inner]: value } : value;
  }
  return body;
}

function encode({ kind, label }: SettingDescription, entered: string): unknown {
  switch (kind) {
    case "list":
      return entered.split(/\s+/);
    case "flag":
      return entered === "true";
    case "count":
      if (!/^\d{1,15}$/.test(entered)) throw new Error(`${label} must be a whole number, such as 1000.`);
      return Number(entered);
    case "map":
      try {
        return JSON.parse(entered);
      } catch {
        throw new Error(`${label} must be a JSON object, such as {"team":"shop"}.`);
      }
    default:
      return entered;
  }
}
