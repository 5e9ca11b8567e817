import { useEffect, useState } from "react";
import { endpoint, get } from "../api/client";
import { ConsumerConfig, ConsumerSettingRow } from "../api/generated";
import { Choice } from "../components/Inputs";
import { nanosecondsText, parseList, parseTime, sizeText, timeHint } from "../components/quantities";
import { FormSetting, offOn, Values } from "../components/SettingsForm";

export type Setting = FormSetting & { group: string; row?: ConsumerSettingRow };

let known: ConsumerSettingRow[] | undefined;

/** The table, which is loaded once. Until then, `rows` is missing. */
export function useSettings(): { rows?: ConsumerSettingRow[]; error?: Error } {
  const [state, setState] = useState<ReturnType<typeof useSettings>>({ rows: known });
  useEffect(() => {
    if (known) return;
    get<ConsumerSettingRow[]>(endpoint(["consumer-settings"])).then(
      (rows) => setState({ rows: (known = rows) }),
      (error) => setState({ error }),
    );
  }, []);
  return state;
}

function choicesOf({ kind, choices }: ConsumerSettingRow): Choice<string>[] | undefined {
  if (kind === "flag") return offOn;
  return choices.length > 0 ? choices.map(([name, label]) => [name, label]) : undefined;
}

function applies({ needs }: ConsumerSettingRow, given: Values): boolean {
  return needs.every(({ key, values }) => (values ? values.includes(given[key]) : given[key]));
}

export function formSetting(row: ConsumerSettingRow, topics?: string[]): Setting {
  const { key, label, group, kind } = row;
  const isSpaced = row.list && kind !== "durations";
  const form = kind === "labels" ? " One KEY=VALUE on each line." : isSpaced ? " Separate them with spaces." : "";
  return {
    row, key, label, group,
    hint: kind === "time" ? timeHint : row.help + (kind === "limit" ? " For no limit, enter none." : form),
    placeholder: row.default || (kind === "subjects" ? "All subjects" : "None"),
    choices: choicesOf(row),
    suggestions: kind === "topic" ? topics : undefined,
    isWide: ["text", "subjects", "labels"].includes(kind),
    isMultiline: kind === "labels",
    isShown: (values) => applies(row, values),
  };
}

function labels(config?: ConsumerConfig): [string, unknown][] {
  return Object.entries(config?.metadata ?? {}).filter(([key]) => !/^(wiber|_nats)\./.test(key));
}

function parseLabels(lines: string): [string, string][] {
  return lines.split("\n").filter((line) => line.trim()).map((line) => {
    const at = line.indexOf("=");
    if (at < 1) throw new Error(`Invalid label “${line}”: use the form KEY=VALUE.`);
    return [line.slice(0, at).trim(), line.slice(at + 1)];
  });
}

/** The value as a user types it, which is empty if there is none. */
function valueOf({ kind, fields, metadata_key }: ConsumerSettingRow, config: ConsumerConfig): string {
  if (kind === "labels") return labels(config).map(([key, value]) => `${key}=${value}`).join("\n");
  const stored: unknown[] =
    metadata_key ? [config.metadata?.[metadata_key]] : fields.map((field) => config[field as keyof ConsumerConfig]);
  return stored.flat().filter(Boolean).map((value) => {
    if (typeof value !== "number") return kind === "rate" && !String(value).includes("/") ? `${value}/s` : value;
    if (value < 0) return "none";
    return kind.startsWith("duration") ? nanosecondsText(value) : kind === "size" ? sizeText(value) : value;
  }).join(" ");
}

/** The values of an existing consumer, with the fixed ones that decide which fields are shown. */
export function currentValues(rows: ConsumerSettingRow[], config: ConsumerConfig): Values {
  const blank = (row: ConsumerSettingRow) => (choicesOf(row) ? row.default : "");
  const values: Values = Object.fromEntries(rows.map((row) => [row.key, valueOf(row, config) || blank(row)]));
  // A backoff sets the ack wait, which must not look like the user's choice once the backoff is removed.
  return Object.fromEntries(rows.map((row) => [row.key, applies(row, values) ? values[row.key] : blank(row)]));
}

/** The labels and values of the settings that differ from their defaults. */
export function unusualValues(rows: ConsumerSettingRow[], config: ConsumerConfig): [string, string][] {
  return rows.flatMap((row): [string, string][] => {
    const value = valueOf(row, config);
    const shown = choicesOf(row)?.find(([name]) => name === value)?.[1] ?? value.replace(/\n/g, ", ");
    return value && value !== row.default ? [[row.label, shown]] : [];
  });
}

/** The node parses the texts. `null` restores a default. */
export function requestBody(changed: Setting[], values: Values, config?: ConsumerConfig): Record<string, unknown> {
  function encode({ kind, list, label }: ConsumerSettingRow, text: string): unknown {
    if (kind === "labels") {
      return Object.fromEntries([...labels(config).map(([key]) => [key, null]), ...parseLabels(text)]);
    }
    if (!text) return null;
    if (list) return parseList(kind === "durations" ? text.replace(/,/g, " ") : text);
    return kind === "time" ? parseTime(text, label) : kind === "flag" ? text === "true" : text;
  }
  return Object.fromEntries(changed.flatMap(({ key, row }) => (row ? [[key, encode(row, values[key])]] : [])));
}
