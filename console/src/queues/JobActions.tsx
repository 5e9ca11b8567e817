import { useState } from "react";
import { change, endpoint } from "../api/client";
import { JobChangeCounts, JobDocument } from "../api/generated";
import { plural } from "../components/format";
import { DialogButton, FormDialog } from "../components/FormDialog";
import { Field, TextInput } from "../components/Inputs";
import { ActionButton, DangerButton } from "../components/RowActions";
import { useSession } from "../shell/session";
import { delayHint, ListedState } from "./jobs";

interface Props {
  queue: string;
  job: JobDocument;
}

async function send({ queue, job: { id, key } }: Props, action: "retry" | "cancel" | "reschedule", body = {}) {
  const job = await change<JobDocument>("POST", endpoint(["queues", queue, "jobs", id, action], { key }), body);
  if (job.state === "unknown") throw new Error(`The queue no longer has the job ${id}.`);
  return job;
}

/** The buttons in a job's row. */
export function JobActions(props: Props) {
  const { id, state } = props.job;
  async function retry() {
    await send(props, "retry");
    return `The job ${id} is due now.`;
  }
  async function cancel() {
    const job = await send(props, "cancel");
    if (job.state === "done") throw new Error(`The job ${id} is already done.`);
    return job.state === "canceling" ? `The job ${id} may finish, but is not retried.` : `Canceled the job ${id}.`;
  }
  if (["canceling", "done", "canceled"].includes(state)) return null;
  return (
    <>
      {state !== "running" && state !== "waiting" && (
        <ActionButton label={state === "delayed" ? "Run now" : "Retry"} action={retry} />
      )}
      {state !== "running" && (
        <DialogButton label="Reschedule" className="small">
          {(close) => <RescheduleDialog {...props} onClose={close} />}
        </DialogButton>
      )}
      <DangerButton label="Cancel job" question={`Cancel the job ${id}?`} action={cancel}>
        The job is deleted, and gets no further attempt. A worker that already has it is not interrupted.
      </DangerButton>
    </>
  );
}

function RescheduleDialog({ onClose, ...props }: Props & { onClose: () => void }) {
  const [delay, setDelay] = useState("");
  async function reschedule() {
    await send(props, "reschedule", { delay: delay.trim() });
    return `Rescheduled the job ${props.job.id}.`;
  }
  return (
    <FormDialog
      title={`Reschedule the job ${props.job.id}`} submitLabel="Reschedule" canSubmit={delay.trim() !== ""}
      onSubmit={reschedule} onClose={onClose}
    >
      <Field label="Delay" hint={delayHint} isWide><TextInput value={delay} onChange={setDelay} /></Field>
    </FormDialog>
  );
}

/** The buttons for all jobs in a state. `jobKey` is empty for all keys. */
export function BulkActions({ queue, state, jobKey }: { queue: string; state: ListedState["id"]; jobKey: string }) {
  if (!useSession().canChange) return null;
  const which = `all ${state} jobs${jobKey && ` of the key ${jobKey}`}`;
  const changeAll = (action: "retry" | "cancel") =>
    change<JobChangeCounts>("POST", endpoint(["queues", queue, action]), { state, key: jobKey || undefined });
  const retry = async () => `Retried ${plural((await changeAll("retry")).changed, "job")}.`;
  async function cancel() {
    const { changed, canceling } = await changeAll("cancel");
    return canceling ? `${plural(canceling, "running job")} may still finish.` : `Canceled ${plural(changed, "job")}.`;
  }
  const label = state === "delayed" ? "Run all now" : "Retry all";
  return (
    <>
      {state !== "running" && state !== "waiting" && (
        <DialogButton label={label} className="small">
          {(close) => (
            <FormDialog title={`Run ${which} now?`} submitLabel={label} onSubmit={retry} onClose={close}>
              <p className="wide">The jobs become due now. The order and the limits of their keys still apply.</p>
            </FormDialog>
          )}
        </DialogButton>
      )}
      <DangerButton label="Cancel all" question={`Cancel ${which}?`} action={cancel}>
        The jobs are deleted, and get no further attempt. You cannot undo it.
      </DangerButton>
    </>
  );
}
