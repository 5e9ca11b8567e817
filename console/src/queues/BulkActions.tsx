import { useState } from "react";
import { JobDocument, QueueDocument } from "../api/generated";
import { plural } from "../components/format";
import { FormDialog } from "../components/FormDialog";
import { Notice, withCode } from "../components/Status";
import { changeAll, changeSelected, Report, Verb } from "./changes";
import { canRetry, JobLink, ListedState } from "./jobs";

interface Props {
  queue: QueueDocument;
  state: ListedState["id"];
  /** The key that the list is limited to, or empty. */
  jobKey: string;
  /** Without a selection, the buttons change all jobs that match. */
  selected?: JobDocument[];
  isEmpty: boolean;
  onClear: () => void;
}

/** The buttons for the selected jobs, or else for all that match, and the report on the last change. */
export function BulkActions({ queue, state, jobKey, selected, isEmpty, onClear }: Props) {
  // The list changes while the dialog is open, so the dialog keeps the jobs for which it was opened.
  const [order, setOrder] = useState<{ verb: Verb; label: string; jobs?: JobDocument[] }>();
  const [report, setReport] = useState<Report>();
  const all = `all ${state} jobs${jobKey && ` of the key ${jobKey}`}`;

  async function perform(verb: Verb, jobs?: JobDocument[]) {
    setReport(undefined);
    const { name } = queue;
    setReport(await (jobs ? changeSelected(name, jobs, verb) : changeAll(name, state, jobKey, verb)));
    onClear();
    return undefined;
  }
  const scope = selected ? "selected" : "all";
  const button = (verb: Verb, label: string, className = "") => (
    <button
      className={`button small ${className}`} disabled={selected?.length === 0}
      onClick={() => setOrder({ verb, label, jobs: selected })}
    >
      {label}
    </button>
  );
  const count = jobKey ? `All ${state} jobs of this key` : plural(queue.jobs[state] ?? 0, `${state} job`);
  return (
    <>
      {report && <ReportNotice queue={queue.name} report={report} onClose={() => setReport(undefined)} />}
      {!isEmpty && (
        <div className="bulk-bar">
          <span className="muted">{selected ? `${selected.length} selected` : count}</span>
          <div className="actions">
            {selected && <button className="button small" onClick={onClear}>Clear</button>}
            {canRetry(state) && button("retry", state === "delayed" ? `Run ${scope} now` : `Retry ${scope}`)}
            {button("cancel", `Cancel ${scope}`, "danger")}
          </div>
        </div>
      )}
      {order && (
        <FormDialog
          title={ask(order.verb, order.jobs ? plural(order.jobs.length, "selected job") : all)}
          submitLabel={order.label} isDestructive={order.verb === "cancel"}
          onSubmit={() => perform(order.verb, order.jobs)} onClose={() => setOrder(undefined)}
        >
          <p className="wide">
            {!order.jobs && "This includes the jobs on all pages. "}
            {order.verb === "retry"
              ? "The jobs become due now. The order and the limits of their keys still apply."
              : "The jobs are deleted, and get no further attempt. So are the later steps of their workflows."
                + " You cannot undo it."}
          </p>
        </FormDialog>
      )}
    </>
  );
}

const ask = (verb: Verb, jobs: string) => (verb === "retry" ? `Run ${jobs} now?` : `Cancel ${jobs}?`);

function ReportNotice({ queue, report, onClose }: { queue: string; report: Report; onClose: () => void }) {
  return (
    <Notice tone={report.isComplete ? "ok" : "warn"}>
      <div className="job-report">
        <span>{report.summary}</span>
        <button className="button small" onClick={onClose}>Dismiss</button>
      </div>
      {report.failures.length > 0 && (
        <ul className="job-failures">
          {report.failures.map(([job, reason], index) => (
            <li key={index}><JobLink queue={queue} job={job} /><span>{withCode(reason)}</span></li>
          ))}
        </ul>
      )}
    </Notice>
  );
}
