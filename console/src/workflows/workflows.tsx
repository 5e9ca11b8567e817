import { endpoint, Query } from "../api/client";
import { WorkflowCountsDocument, WorkflowDocument, WorkflowDocumentState } from "../api/generated";
import { capitalize, formatCount } from "../components/format";
import { Badge, Tone } from "../components/Status";
import { visible } from "../messages/payload";
import { href } from "../shell/route";
import "./workflows.css";

export type WorkflowName = Pick<WorkflowDocument, "name" | "key">;

type Action = "results" | "retry" | "skip" | "cancel";

export function workflowUrl(queue: string, { name, key }: WorkflowName, action?: Action, query: Query = {}): string {
  // A browser resolves these segments, even if they are escaped, and would then ask another route.
  if (name === "." || name === "..") {
    throw new Error(`A browser cannot ask for the name “${name}”. Use \`wiber workflow\`.`);
  }
  const parameters = { key, ...query };
  if (action) return endpoint(["queues", queue, "workflows", name, action], parameters);
  return endpoint(["queues", queue, "workflows", name], parameters);
}

export function WorkflowLink({ queue, workflow: { name, key }, className }: {
  queue: string; workflow: WorkflowName; className?: string;
}) {
  const target = href("queues", queue, "workflows", name) + (key ? `?${new URLSearchParams({ key })}` : "");
  return <a className={className} href={target} title={name}>{visible(name)}</a>;
}

const tones: Record<WorkflowDocumentState, Tone> = {
  running: "accent", stuck: "bad", done: "ok", canceled: "neutral", unknown: "neutral",
};

export function WorkflowBadge({ state }: { state: WorkflowDocumentState }) {
  return <Badge tone={tones[state]} label={capitalize(state)} />;
}

/** The numbers of jobs by state. Only a whole workflow knows of missing jobs. */
export type Counts = WorkflowCountsDocument & { missing?: number };

/** The states in the order of a progress bar, from finished to not started. */
const states: (keyof Counts)[] = [
  "done", "skipped", "canceled", "dead", "missing", "running", "retrying", "waiting", "delayed", "blocked",
];

const present = (counts: Counts) => states.filter((state) => counts[state]);

export const countsOf = ({ jobs, missing }: WorkflowDocument): Counts => ({ ...jobs, missing });
export const totalOf = (counts: Counts) => states.reduce((sum, state) => sum + (counts[state] ?? 0), 0);
/** The number of jobs that let the later steps go on. */
export const passedOf = ({ done, skipped }: Counts) => done + skipped;
/** The number of jobs that have results or outcomes. */
export const finishedOf = (counts: Counts) => passedOf(counts) + counts.canceled;
export const progressText = (counts: Counts) => `${formatCount(passedOf(counts))} of ${formatCount(totalOf(counts))}`;

/** A bar with a part for each state. A single job stays visible among thousands. */
export function ProgressBar({ counts }: { counts: Counts }) {
  return (
    <div
      className="workflow-bar" role="progressbar" aria-label="Done or skipped jobs"
      aria-valuenow={passedOf(counts)} aria-valuemax={totalOf(counts)} aria-valuetext={progressText(counts)}
    >
      {present(counts).map((state) => (
        <span key={state} className={`jobs-${state}`} style={{ flexGrow: counts[state] }} />
      ))}
    </div>
  );
}

/** The legend of a progress bar. */
export function CountList({ counts }: { counts: Counts }) {
  return (
    <div className="workflow-counts">
      {present(counts).map((state) => (
        <span key={state} className={`jobs-${state}`}>{formatCount(counts[state])} {state}</span>
      ))}
    </div>
  );
}
