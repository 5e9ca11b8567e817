import { change } from "../api/client";
import { JobChangeCounts, WorkflowDocument } from "../api/generated";
import { plural } from "../components/format";
import { ActionButton, DangerButton } from "../components/RowActions";
import { summarize } from "../queues/changes";
import { finishedOf, totalOf, workflowUrl } from "./workflows";

/** The buttons that retry, skip and cancel, as far as the workflow has jobs for that. */
export function WorkflowActions({ queue, workflow }: { queue: string; workflow: WorkflowDocument }) {
  const { name, jobs, missing = 0 } = workflow;
  const post = (action: "retry" | "skip" | "cancel") =>
    change<JobChangeCounts>("POST", workflowUrl(queue, workflow, action));
  async function retry() {
    const counts = await post("retry");
    const summary = summarize("retry", counts).join(" ");
    if (!counts.skipped) return summary;
    throw new Error(`${summary} Cannot retry ${plural(counts.skipped, "dead job")} whose ID an unfinished job has.`);
  }
  const skip = async () => `Skipped ${plural((await post("skip")).changed, "job")}.`;
  const cancel = async () => summarize("cancel", await post("cancel")).join(" ");
  return (
    <>
      {jobs.dead > 0 && <ActionButton label="Retry failed jobs" action={retry} />}
      {jobs.dead + missing > 0 && (
        <DangerButton label="Skip failed jobs" question={`Skip the failed jobs of ${name}?`} action={skip}>
          All dead and missing jobs count as done, and the later steps run without their work. You cannot undo it.
        </DangerButton>
      )}
      {totalOf(jobs) > finishedOf(jobs) && (
        <DangerButton label="Cancel workflow" question={`Cancel the workflow ${name}?`} action={cancel}>
          Its unfinished jobs are deleted, apart from those that run always and are not dead. A worker that has a job
          may still finish it. You cannot undo it.
        </DangerButton>
      )}
    </>
  );
}
