import { endpoint } from "../api/client";
import { JobCountsDocument, JobDocument, JobDocumentState } from "../api/generated";
import { capitalize, formatCount, formatExactTime, formatMs, missing } from "../components/format";
import { Badge, Tone } from "../components/Status";
import { formatSpan } from "../consumers/Backlog";
import { visible } from "../messages/payload";
import { href } from "../shell/route";

/** The states that have a count and a list, in the order of a job's life. */
export const listedStates = (["blocked", "delayed", "waiting", "running", "retrying", "dead"] as const)
  .map((id) => ({ id, title: capitalize(id) }));

export type ListedState = (typeof listedStates)[number];

/** The states that have a list but no count. */
export const finishedStates = (["done", "canceled"] as const).map((id) => ({ id, title: capitalize(id) }));

export type FinishedState = (typeof finishedStates)[number];

/** The server leaves out the count of blocked jobs if it is 0. */
export const countOf = (jobs: JobCountsDocument | undefined, state: ListedState["id"]) => jobs && (jobs[state] ?? 0);

/** An ID can be reused, so the time is a part of a row's identity. */
export const jobRowKey = ({ id, key, created }: JobDocument) => JSON.stringify([id, key, created]);

/** An ID can be reused. With `created`, this names one job, and otherwise the newest with that ID. */
export type JobName = Pick<JobDocument, "id" | "key" | "created">;

export const isStored = (state: JobDocumentState) => !["done", "canceled", "unknown"].includes(state);
export const isRunning = (state: JobDocumentState) => state === "running" || state === "canceling";
export const canRetry = (state: JobDocumentState) => ["delayed", "retrying", "dead"].includes(state);

type Action = "message" | "retry" | "cancel" | "skip" | "reschedule" | "erase";

export function jobUrl(queue: string, { id, key, created }: JobName, action?: Action): string {
  // A browser resolves these segments, even if they are escaped, and would then ask another route.
  if (id === "." || id === "..") throw new Error(`A browser cannot ask for the ID “${id}”. Use \`wiber job\`.`);
  return endpoint(action ? ["queues", queue, "jobs", id, action] : ["queues", queue, "jobs", id], { key, created });
}

/** The address of a job's status with its task, for which the node reads the payload. */
export function jobTaskUrl(queue: string, name: JobName): string {
  const url = jobUrl(queue, name);
  return `${url}${url.includes("?") ? "&" : "?"}task=true`;
}

export function jobHref(queue: string, { id, key, created }: JobName): string {
  const query = new URLSearchParams({ ...(key && { key }), ...(created && { created }) }).toString();
  return href("queues", queue, "jobs", id) + (query && `?${query}`);
}

export function JobLink({ queue, job }: { queue: string; job: JobName }) {
  return <a className="clipped mono strong" href={jobHref(queue, job)} title={job.id}>{visible(job.id)}</a>;
}

export function QueueLink({ name }: { name: string }) {
  return <a href={href("queues", name)}>{name}</a>;
}

const tones: Partial<Record<JobDocumentState, Tone>> = {
  running: "accent", retrying: "warn", canceling: "warn", dead: "bad", done: "ok",
};

export const toneOf = (state: JobDocumentState) => tones[state] ?? "neutral";

export function StateBadge({ job: { state, skipped } }: { job: JobDocument }) {
  if (skipped) return <Badge tone="warn" label="Skipped" />;
  return <Badge tone={toneOf(state)} label={capitalize(state)} />;
}

/** The last line that is not indented, which names the exception in a stack trace. */
export function errorOf({ error_dropped: isDropped, last_error: error, source_error: sourceError }: JobDocument) {
  if (isDropped) return "Dropped to save memory";
  if (!error && sourceError) return visible(sourceError);
  return error && visible(error.split("\n").filter((line) => /^\S/.test(line)).pop() ?? error);
}

export const formatRunTime = ({ run_time: nanoseconds }: JobDocument) =>
  (nanoseconds ? formatMs(nanoseconds / 1e6) : missing);

export function formatAttempts({ attempts, releases }: JobDocument, limit?: string): string {
  const count = formatCount(attempts) + (limit && attempts !== undefined ? ` of ${limit}` : "");
  return count + (releases ? ` (+${formatCount(releases)} released)` : "");
}

export const delayHint = "A duration such as 90s or 7d, or a time such as 2030-11-23T08:00:00Z.";

export const formatAge = (time?: string) => (time ? formatSpan(Date.now() - Date.parse(time)) : missing);

/** A time as its distance from now. */
export function When({ time }: { time?: string }) {
  if (!time) return <>{missing}</>;
  const ms = Date.parse(time) - Date.now();
  return <span title={formatExactTime(time)}>{ms > 0 ? `in ${formatSpan(ms)}` : `${formatSpan(-ms)} ago`}</span>;
}
