import { useEffect, useState } from "react";
import { change, endpoint, get } from "../api/client";
import { JobDocument, JobDocumentState, JobListDocument, QueueDocument } from "../api/generated";
import { usePoll } from "../api/poll";
import { Column, TablePage } from "../components/DataTable";
import { capitalize, formatCount, missing } from "../components/format";
import { TextInput, useDebounced } from "../components/Inputs";
import { Panel } from "../components/Layout";
import { ActionButton, DangerButton, useActions } from "../components/RowActions";
import { Badge, Empty, Loaded, Tone } from "../components/Status";
import { ListedState, When } from "./jobs";
import { useCursor } from "./useCursor";

const limit = 25;

/** An ID can be reused, so the time is a part of a row's identity. */
const rowKey = ({ id, key, stored }: JobDocument) => JSON.stringify([id, key, stored]);

/** One page of the jobs in a state, or the job whose ID the user has entered. */
export function JobTable({ queue, state }: { queue: QueueDocument; state: ListedState }) {
  const [idText, setIdText] = useState("");
  const [keyText, setKeyText] = useState("");
  useEffect(() => setIdText(""), [state]);
  const id = useDebounced(idText.trim());
  const key = useDebounced(keyText.trim());
  const hasKeys = queue.key_token > 0;
  const needsKey = hasKeys && id !== "" && key === "";
  const { position, pager } = useCursor<number>(JSON.stringify([state.id, key, id]));

  const url = id
    ? endpoint(["queues", queue.name, "jobs", id], { key })
    : endpoint(["queues", queue.name, "jobs"], { state: state.id, key, from: position, limit });
  async function load(signal: AbortSignal): Promise<JobListDocument> {
    if (!id) return get(url, signal);
    return { jobs: [await get<JobDocument>(url, signal)].filter((job) => job.state !== "unknown") };
  }
  const polled = usePoll(needsKey ? null : url, load, { intervalMs: 2000 });
  const columns = useActions(
    factColumns.filter(({ title }) => hasKeys || title !== "Key"),
    (job) => <JobActions queue={queue.name} job={job} />,
  );

  const search = (
    <>
      {hasKeys && <TextInput type="search" aria-label="Key" placeholder="Key" value={keyText} onChange={setKeyText} />}
      <TextInput type="search" aria-label="Job ID" placeholder="Find a job by ID" value={idText} onChange={setIdText} />
    </>
  );
  return (
    <Panel title={id ? "Search" : `${state.title} jobs`} actions={search}>
      {needsKey ? <Empty title="Enter the job's key too">Each key has its own IDs.</Empty> : (
        <Loaded polled={polled} noun="the jobs">
          {({ jobs, next }) => (
            <>
              {jobs.length > 0 ? <TablePage columns={columns} rows={jobs} rowKey={rowKey} />
                : id ? <Empty title="Unknown job">The queue never had this job, or no longer remembers it.</Empty>
                : <Empty title={`No ${state.id} jobs${next || position ? " on this page" : ""}`} />}
              {pager(next)}
            </>
          )}
        </Loaded>
      )}
    </Panel>
  );
}

const tones: Partial<Record<JobDocumentState, Tone>> = {
  running: "accent", retrying: "warn", canceling: "warn", dead: "bad", done: "ok",
};

const errorOf = (job: JobDocument) => (job.error_dropped ? "Dropped to save memory" : job.last_error);

const factColumns: Column<JobDocument>[] = [
  {
    title: "ID",
    cell: (job) => (
      <>
        <span className="clipped mono strong" title={job.id}>{job.id}</span>
        <small className="clipped" title={job.subject}>{job.subject}</small>
        <div className="phone-only"><small className="job-error">{errorOf(job)}</small></div>
      </>
    ),
  },
  { title: "Key", isSecondary: true, cell: ({ key }) => <span className="clipped mono" title={key}>{key}</span> },
  { title: "State", cell: ({ state }) => <Badge tone={tones[state] ?? "neutral"} label={capitalize(state)} /> },
  { title: "Attempts", isNumeric: true, isSecondary: true, cell: (job) => formatCount(job.attempts) },
  {
    title: "Time",
    isSecondary: true,
    cell: ({ state, next, stored }) => {
      if (next) return <>{state === "running" || state === "canceling" ? "Lease ends" : "Due"} <When time={next} /></>;
      return stored ? <>{state === "dead" ? "Died" : "Stored"} <When time={stored} /></> : missing;
    },
  },
  {
    title: "Last error",
    isSecondary: true,
    cell: (job) => <span className="job-error" title={job.last_error}>{errorOf(job) ?? missing}</span>,
  },
];

function JobActions({ queue, job: { id, key, state } }: { queue: string; job: JobDocument }) {
  async function send(action: "retry" | "cancel") {
    const job = await change<JobDocument>("POST", endpoint(["queues", queue, "jobs", id, action], { key }));
    if (job.state === "unknown") throw new Error(`The queue no longer has the job ${id}.`);
    if (action === "retry") return `The job ${id} is due now.`;
    if (job.state === "done") throw new Error(`The job ${id} is already done.`);
    return job.state === "canceling" ? `The job ${id} may finish, but is not retried.` : `Canceled the job ${id}.`;
  }
  if (["canceling", "done", "canceled"].includes(state)) return null;
  return (
    <>
      {state !== "running" && state !== "waiting" && (
        <ActionButton label={state === "delayed" ? "Run now" : "Retry"} action={() => send("retry")} />
      )}
      <DangerButton label="Cancel job" question={`Cancel the job ${id}?`} action={() => send("cancel")}>
        The job is deleted, and gets no further attempt. A worker that already has it is not interrupted.
      </DangerButton>
    </>
  );
}
