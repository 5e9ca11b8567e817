import { ApiError, change, endpoint } from "../api/client";
import { JobChangeCounts, JobDocument } from "../api/generated";
import { plural } from "../components/format";
import { jobUrl, ListedState } from "./jobs";

export type Verb = "retry" | "cancel";

/** Changes only this job, even if others have its ID. Returns its new status, or throws if it had already ended. */
export async function changeJob(queue: string, job: JobDocument, action: Verb | "reschedule" | "skip", body = {}) {
  const status = await change<JobDocument>("POST", jobUrl(queue, job, action), body);
  if (status.state === "unknown") throw new Error("The queue no longer has the job.");
  // A retried job can finish before the response is sent.
  if (action === "cancel" && status.finished) throw new Error(`The job was already ${status.state}.`);
  if (action === "skip" && !status.skipped && status.finished) throw new Error(`The job was already ${status.state}.`);
  return status;
}

/** The outcome of a change to several jobs. */
export interface Report {
  summary: string;
  isComplete: boolean;
  /** The selected jobs whose change has failed, with the reasons. */
  failures: [JobDocument, string][];
}

export function summarize(verb: Verb, { changed, canceling }: JobChangeCounts): string[] {
  const done = `${verb === "retry" ? "Retried" : "Canceled"} ${plural(changed, "job")}.`;
  if (!canceling) return [done];
  return [...(changed ? [done] : []), `${plural(canceling, "running job")} may still finish, but will not be retried.`];
}

/** Changes jobs one after the other, which keeps their order. */
export async function changeSelected(queue: string, jobs: JobDocument[], verb: Verb): Promise<Report> {
  const counts = { changed: 0, canceling: 0 };
  const failures: Report["failures"] = [];
  let isUnavailable = false;
  for (const job of jobs) {
    if (isUnavailable) {
      failures.push([job, "Not tried, because an earlier request got no answer."]);
      continue;
    }
    try {
      const { state } = await changeJob(queue, job, verb);
      counts[verb === "cancel" && state === "canceling" ? "canceling" : "changed"] += 1;
    } catch (error) {
      failures.push([job, (error as Error).message]);
      isUnavailable = error instanceof ApiError && [0, 503, 504].includes(error.status);
    }
  }
  const sentences = summarize(verb, counts);
  if (failures.length) sentences.push(`The change failed for ${plural(failures.length, "job")}:`);
  return { summary: sentences.join(" "), isComplete: failures.length === 0, failures };
}

/** Changes all jobs in a state. `key` is empty for all keys. */
export async function changeAll(queue: string, state: ListedState["id"], key: string, verb: Verb): Promise<Report> {
  const url = endpoint(["queues", queue, verb]);
  const counts = await change<JobChangeCounts>("POST", url, { state, key: key || undefined });
  const sentences = summarize(verb, counts);
  if (counts.skipped) sentences.push(`Skipped ${plural(counts.skipped, "dead job")} whose ID an unfinished job has.`);
  return { summary: sentences.join(" "), isComplete: !counts.skipped, failures: [] };
}
