import { useEffect, useState } from "react";
import { endpoint, get } from "../api/client";
import { FrameworkTask, JobDocument, JobListDocument, QueueDocument } from "../api/generated";
import { usePoll } from "../api/poll";
import { Column, TablePage } from "../components/DataTable";
import { missing } from "../components/format";
import { TextInput, useDebounced } from "../components/Inputs";
import { Panel } from "../components/Layout";
import { useActions } from "../components/RowActions";
import { Empty, Loaded } from "../components/Status";
import { visible } from "../messages/payload";
import { useSession } from "../shell/session";
import { BulkActions } from "./BulkActions";
import { JobActions } from "./JobActions";
import { formatAttempts, isRunning, JobLink, jobTaskUrl, ListedState, StateBadge, When } from "./jobs";
import { useCursor } from "./useCursor";
import { useSelection } from "./useSelection";

const limit = 25;

/** An ID can be reused, so the time is a part of a row's identity. */
const rowKey = ({ id, key, created }: JobDocument) => JSON.stringify([id, key, created]);

/** One page of the jobs in a state, or the job whose ID the user has entered. */
export function JobTable({ queue, state }: { queue: QueueDocument; state: ListedState }) {
  const { canChange } = useSession();
  const [idText, setIdText] = useState("");
  const [keyText, setKeyText] = useState("");
  useEffect(() => setIdText(""), [state]);
  const id = useDebounced(idText.trim());
  const key = useDebounced(keyText.trim());
  const hasKeys = queue.key_token > 0;
  const needsKey = hasKeys && id !== "" && key === "";
  const filter = JSON.stringify([state.id, key, id]);
  const { position, pager } = useCursor<number>(filter);

  async function load(signal: AbortSignal): Promise<JobListDocument> {
    const query = { state: state.id, key, from: position, limit, task: "true" };
    if (!id) return get(endpoint(["queues", queue.name, "jobs"], query), signal);
    const job = await get<JobDocument>(jobTaskUrl(queue.name, { id, key }), signal);
    return { jobs: job.state === "unknown" ? [] : [job] };
  }
  const page = `${filter} ${position}`;
  const polled = usePoll(needsKey ? null : page, load, { intervalMs: 2000 });
  const rows = polled.data?.jobs ?? [];
  const selection = useSelection(page, rows, rowKey, (job) => job.id);
  const isSelectable = canChange && !id;
  const facts = factColumns.filter(({ title }) =>
    title === "Task" ? rows.some(({ task }) => task)
      : title === "Key" ? hasKeys : title !== "State" || id !== "" || state.id === "running");
  // On a phone, the job's page and the selection have the buttons.
  const columns = useActions(
    [...(isSelectable ? [selection.column] : []), idColumn(queue.name), ...facts],
    (job) => <JobActions queue={queue.name} job={job} />,
  ).map((column) => (column.title === "Actions" ? { ...column, isSecondary: true } : column));

  const search = (
    <>
      {hasKeys && <TextInput type="search" aria-label="Key" placeholder="Key" value={keyText} onChange={setKeyText} />}
      <TextInput type="search" aria-label="Job ID" placeholder="Find by ID" value={idText} onChange={setIdText} />
    </>
  );
  return (
    <Panel title={id ? "Search" : `${state.title} jobs`} actions={search}>
      {isSelectable && (
        <BulkActions
          key={filter} queue={queue} state={state.id} jobKey={key} selected={selection.selected}
          isEmpty={rows.length === 0 && !polled.data?.next} onClear={selection.clear}
        />
      )}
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

/** The last line that is not indented, which names the exception in a stack trace. */
function errorOf({ error_dropped: isDropped, last_error: error, source_error: sourceError }: JobDocument) {
  if (isDropped) return "Dropped to save memory";
  if (!error && sourceError) return visible(sourceError);
  return error && visible(error.split("\n").filter((line) => /^\S/.test(line)).pop() ?? error);
}

const idColumn = (queue: string): Column<JobDocument> => ({
  title: "ID",
  cell: (job) => (
    <>
      <JobLink queue={queue} job={job} />
      <small className="clipped" title={job.subject}>{job.subject}</small>
      {job.source && <small className="clipped">From {job.source}</small>}
      {job.moving_to && <small className="clipped">Moving to {job.moving_to}</small>}
      {job.task && <div className="phone-only"><TaskCell task={job.task} /></div>}
      <div className="phone-only"><small className="job-error">{errorOf(job)}</small></div>
    </>
  ),
});

function TaskCell({ task: { name, args, kwargs } }: { task: FrameworkTask }) {
  const given = visible([args, kwargs].filter(Boolean).join(" "));
  return (
    <>
      <span className="clipped mono" title={visible(name)}>{visible(name)}</span>
      <small className="clipped mono" title={given}>{given}</small>
    </>
  );
}

const factColumns: Column<JobDocument>[] = [
  { title: "Task", isSecondary: true, cell: ({ task }) => (task ? <TaskCell task={task} /> : missing) },
  { title: "Key", isSecondary: true, cell: ({ key }) => <span className="clipped mono" title={key}>{key}</span> },
  { title: "State", cell: ({ state }) => <StateBadge state={state} /> },
  { title: "Attempts", isNumeric: true, isSecondary: true, cell: (job) => formatAttempts(job) },
  {
    title: "Time",
    isSecondary: true,
    cell: ({ state, next, stored, finished }) => {
      if (next) return <>{isRunning(state) ? "Lease ends" : "Due"} <When time={next} /></>;
      if (finished) return <>Finished <When time={finished} /></>;
      return stored ? <>{state === "dead" ? "Died" : "Stored"} <When time={stored} /></> : missing;
    },
  },
  {
    title: "Last error",
    isSecondary: true,
    cell: (job) => <span className="job-error" title={job.last_error}>{errorOf(job) || missing}</span>,
  },
];
