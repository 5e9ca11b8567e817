import { useEffect, useState } from "react";
import { endpoint, get } from "../api/client";
import { JobDocument, JobDocumentState, JobListDocument, QueueDocument } from "../api/generated";
import { usePoll } from "../api/poll";
import { Column, TablePage } from "../components/DataTable";
import { capitalize, formatCount, missing } from "../components/format";
import { TextInput, useDebounced } from "../components/Inputs";
import { Panel } from "../components/Layout";
import { useActions } from "../components/RowActions";
import { Badge, Empty, Loaded, Tone } from "../components/Status";
import { BulkActions, JobActions } from "./JobActions";
import { JobDetails } from "./JobDetails";
import { ListedState, When } from "./jobs";
import { useCursor } from "./useCursor";

const limit = 25;

/** An ID can be reused, so the time is a part of a row's identity. */
const rowKey = ({ id, key, stored }: JobDocument) => JSON.stringify([id, key, stored]);

/** One page of the jobs in a state, or the job whose ID the user has entered. */
export function JobTable({ queue, state }: { queue: QueueDocument; state: ListedState }) {
  const [idText, setIdText] = useState("");
  const [keyText, setKeyText] = useState("");
  const [opened, setOpened] = useState<JobDocument>();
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
    [idColumn(setOpened), ...factColumns.filter(({ title }) => hasKeys || title !== "Key")],
    (job) => <JobActions queue={queue.name} job={job} />,
  );

  const search = (
    <>
      {hasKeys && <TextInput type="search" aria-label="Key" placeholder="Key" value={keyText} onChange={setKeyText} />}
      <TextInput type="search" aria-label="Job ID" placeholder="Find a job by ID" value={idText} onChange={setIdText} />
      {!id && queue.jobs[state.id] > 0 && <BulkActions queue={queue.name} state={state.id} jobKey={key} />}
    </>
  );
  const table = (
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
  const close = () => setOpened(undefined);
  return <>{opened && <JobDetails key={rowKey(opened)} queue={queue.name} job={opened} onClose={close} />}{table}</>;
}

const tones: Partial<Record<JobDocumentState, Tone>> = {
  running: "accent", retrying: "warn", canceling: "warn", dead: "bad", done: "ok",
};

/** The last line that is not indented, which names the exception in a stack trace. */
function errorOf({ error_dropped: isDropped, last_error: error }: JobDocument) {
  if (isDropped) return "Dropped to save memory";
  return error?.split("\n").filter((line) => /^\S/.test(line)).pop() ?? error;
}

const idColumn = (open: (job: JobDocument) => void): Column<JobDocument> => ({
  title: "ID",
  cell: (job) => (
    <>
      <button className="job-id clipped mono strong" title={job.id} onClick={() => open(job)}>{job.id}</button>
      <small className="clipped" title={job.subject}>{job.subject}</small>
      <div className="phone-only"><small className="job-error">{errorOf(job)}</small></div>
    </>
  ),
});

const factColumns: Column<JobDocument>[] = [
  { title: "Key", isSecondary: true, cell: ({ key }) => <span className="clipped mono" title={key}>{key}</span> },
  { title: "State", cell: ({ state }) => <Badge tone={tones[state] ?? "neutral"} label={capitalize(state)} /> },
  {
    title: "Attempts",
    isNumeric: true,
    isSecondary: true,
    cell: (job) => formatCount(job.attempts) + (job.releases ? ` (+${formatCount(job.releases)} released)` : ""),
  },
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
