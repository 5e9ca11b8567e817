import { capitalize, formatExactTime, missing } from "../components/format";
import { formatSpan } from "../consumers/Backlog";

/** The states that have a count and a list, in the order of a job's life. */
export const listedStates = (["delayed", "waiting", "running", "retrying", "dead"] as const)
  .map((id) => ({ id, title: capitalize(id) }));

export type ListedState = (typeof listedStates)[number];

export const delayHint = "A duration such as 90s or 7d, or a time such as 2030-11-23T08:00:00Z.";

export const formatAge = (time?: string) => (time ? formatSpan(Date.now() - Date.parse(time)) : missing);

/** A time as its distance from now. */
export function When({ time }: { time?: string }) {
  if (!time) return <>{missing}</>;
  const ms = Date.parse(time) - Date.now();
  return <span title={formatExactTime(time)}>{ms > 0 ? `in ${formatSpan(ms)}` : `${formatSpan(-ms)} ago`}</span>;
}
