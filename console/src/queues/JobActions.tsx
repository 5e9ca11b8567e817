import { useState } from "react";
import { change } from "../api/client";
import { JobDocument } from "../api/generated";
import { DialogButton, FormDialog } from "../components/FormDialog";
import { Field, TextInput } from "../components/Inputs";
import { ActionButton, DangerButton } from "../components/RowActions";
import { changeJob } from "./changes";
import { canRetry, delayHint, isRunning, isStored, jobUrl } from "./jobs";

interface Props {
  queue: string;
  job: JobDocument;
}

/** The buttons that retry and cancel a job, as far as its state allows that. */
export function JobActions({ queue, job }: Props) {
  const { id, state } = job;
  async function cancel() {
    const status = await changeJob(queue, job, "cancel");
    return status.state === "canceling" ? `The job ${id} may finish, but is not retried.` : `Canceled the job ${id}.`;
  }
  return (
    <>
      <RetryButton queue={queue} job={job} />
      {isStored(state) && state !== "canceling" && (
        <DangerButton label="Cancel job" question={`Cancel the job ${id}?`} action={cancel}>
          The job is deleted, and gets no further attempt. A worker that has it may still finish it.
          {job.workflow && " The later steps of its workflow are canceled too, unless they run always."}
        </DangerButton>
      )}
    </>
  );
}

export function RetryButton({ queue, job }: Props) {
  async function retry() {
    await changeJob(queue, job, "retry");
    return `The job ${job.id} is due now.`;
  }
  if (!canRetry(job.state)) return null;
  return <ActionButton label={job.state === "delayed" ? "Run now" : "Retry"} action={retry} />;
}

export function SkipButton({ queue, job }: Props) {
  async function skip() {
    await changeJob(queue, job, "skip");
    return `Skipped the job ${job.id}.`;
  }
  if (!job.workflow || !isStored(job.state) || isRunning(job.state)) return null;
  return (
    <DangerButton label="Skip job" question={`Skip the job ${job.id}?`} action={skip}>
      The job counts as done, and the later steps of its workflow run without its work. You cannot undo it.
    </DangerButton>
  );
}

export function RescheduleButton({ queue, job }: Props) {
  if (!isStored(job.state) || isRunning(job.state) || job.state === "blocked") return null;
  return (
    <DialogButton label="Reschedule" className="small">
      {(close) => <RescheduleDialog queue={queue} job={job} onClose={close} />}
    </DialogButton>
  );
}

function RescheduleDialog({ queue, job, onClose }: Props & { onClose: () => void }) {
  const [delay, setDelay] = useState("");
  async function reschedule() {
    await changeJob(queue, job, "reschedule", { delay: delay.trim() });
    return `Rescheduled the job ${job.id}.`;
  }
  return (
    <FormDialog
      title={`Reschedule the job ${job.id}`} submitLabel="Reschedule" canSubmit={delay.trim() !== ""}
      onSubmit={reschedule} onClose={onClose}
    >
      <Field label="Delay" hint={delayHint} isWide><TextInput value={delay} onChange={setDelay} /></Field>
    </FormDialog>
  );
}

export function EraseButton({ queue, job: { id, key, state, removed } }: Props) {
  async function erase() {
    const { warning } = await change<JobDocument>("POST", jobUrl(queue, { id, key }, "erase"));
    return `Every replica erases the job ${id} in the background. ${warning ?? ""}`.trim();
  }
  if (state === "unknown" && !removed) return null;
  return (
    <DangerButton label="Erase job" question={`Erase every job with the ID ${id}?`} action={erase}>
      This deletes <strong>all jobs with this ID{key && " and key"}, including a newer or a running one</strong>. Their
      payloads, errors and results are erased from the disks. Backups keep their copies.
    </DangerButton>
  );
}
