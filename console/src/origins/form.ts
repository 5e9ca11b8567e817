import { TopicReportOrigin } from "../api/generated";
import { parseCount, parseTime, timeHint } from "../components/quantities";
import { FormSetting, Values } from "../components/SettingsForm";
import { useTopicNames } from "../topics/names";
import { useRemotes } from "./Remotes";

/** The fields that describe a mirror's origin or a source. */
export function useOriginSettings(): FormSetting[] {
  const remotes = useRemotes()?.map(({ name }) => name) ?? [];
  return [
    { key: "origin", label: "Topic to copy", isRequired: true, suggestions: useTopicNames() },
    {
      key: "remote", label: "Remote or domain", placeholder: "This cluster", suggestions: remotes,
      hint: "A configured remote, or a JetStream domain.",
    },
    { key: "filter", label: "Filter", placeholder: "All subjects", hint: "For example, orders.eu.>", isWide: true },
    {
      key: "start", label: "Start at",
      choices: [["first", "The oldest message"], ["sequence", "A sequence"], ["time", "A time"]],
    },
    { key: "sequence", label: "Start sequence", isRequired: true, isShown: ({ start }) => start === "sequence" },
    { key: "time", label: "Start time", hint: timeHint, isRequired: true, isShown: ({ start }) => start === "time" },
  ];
}

export function startFields({ start, sequence, time }: Values): object {
  if (start === "sequence") return { start_sequence: parseCount(sequence, "Start sequence") };
  return start === "time" ? { start_time: parseTime(time, "Start time") } : {};
}

export function originBody(values: Values): object {
  const { origin, remote, filter } = values;
  return { name: origin, remote: remote || undefined, filter: filter || undefined, ...startFields(values) };
}

export function filterOf({ rules }: TopicReportOrigin): string {
  return rules[0]?.source ?? "";
}
