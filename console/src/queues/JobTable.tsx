import { useEffect, useState } from "react";
import { endpoint, get } from "../api/client";
import { FrameworkTask, JobDocument, JobListDocument, QueueDocument } from "../api/generated";
import { usePoll } from "../api/poll";
import { Column, TablePage } from "../components/DataTable";
import { missing } from "../components/format";
import { Choice, Select, TextInput, useDebounced } from "../components/Inputs";
import { Panel } from "../components/Layout";
import { useActions } from "../components/RowActions";
import { Empty, Loaded, Notice } from "../components/Status";
import { visible } from "../messages/payload";
import { navigate } from "../shell/route";
import { useSession } from "../shell/session";
import { WorkflowLink } from "../workflows/workflows";
import { BulkActions } from "./BulkActions";
import { JobActions } from "./JobActions";
import {
  errorOf, FinishedState, finishedStates, formatAttempts, formatRunTime, isRunning, JobLink, jobRowKey, jobTaskUrl,
  ListedState, listedStates, StateBadge, When,
} from "./jobs";
import { useCursor } from "./useCursor";
import { useSelection } from "./useSelection";

const limit = 25;
const stateChoices = [...listedStates, ...finishedStates].map(({ id, title }): Choice<string> => [id, title]);

const isFinished = (state: ListedState | FinishedState): state is FinishedState =>
  finishedStates.some(({ id }) => id === state.id);

/** One page of the jobs in a state, or the job whose ID the user has entered. */
export function JobTable({ queue, state }: { queue: QueueDocument; state: ListedState | FinishedState }) {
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
  const selection = useSelection(page, rows, jobRowKey, (job) => job.id);
  const isSelectable = canChange && !id && !isFinished(state);
  const isShown: Record<string, boolean | undefined> = {
    Task: rows.some(({ task }) => task),
    Key: hasKeys,
    Workflow: rows.some(({ workflow }) => workflow),
    State: id !== "" || state.id === "running" || rows.some(({ skipped }) => skipped),
    "Run time": rows.some(({ finished }) => finished),
    Reason: state.id === "blocked",
    "Last error": id !== "" || state.id !== "blocked",
  };
  const facts = factColumns(queue.name).filter(({ title }) => isShown[title] ?? true);
  // On a phone, the job's page and the selection have the buttons.
  const columns = useActions(
    [...(isSelectable ? [selection.column] : []), idColumn(queue.name), ...facts],
    (job) => <JobActions queue={queue.name} job={job} />,
  ).map((column) => (column.title === "Actions" ? { ...column, isSecondary: true } : column));

  const search = (
    <>
      <Select
        aria-label="Filter by state" choices={stateChoices} value={state.id}
        onChange={(state) => navigate("queues", queue.name, state)}
      />
      {hasKeys && <TextInput type="search" aria-label="Key" placeholder="Key" value={keyText} onChange={setKeyText} />}
      <TextInput type="search" aria-label="Job ID" placeholder="Find by ID" value={idText} onChange={setIdText} />
    </>
  );
  return (
    <Panel title={id ? "Search" : `${state.title} jobs`} actions={search}>
      {isSelectable && !isFinished(state) && (
        <BulkActions
          key={filter} queue={queue} state={state.id} jobKey={key} selected={selection.selected}
          isEmpty={rows.length === 0 && !polled.data?.next} onClear={selection.clear}
        />
      )}
      {isFinished(state) && !id && polled.data && !polled.data.history && <HistoryNotice queue={queue.name} />}
      {needsKey ? <Empty title="Enter the job's key too">Each key has its own IDs.</Empty> : (
        <Loaded polled={polled} noun="the jobs">
          {({ jobs, next }) => (
            <>
              {jobs.length > 0 ? <TablePage columns={columns} rows={jobs} rowKey={jobRowKey} />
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

function HistoryNotice({ queue }: { queue: string }) {
  return (
    <Notice tone="accent">
      This queue lists only the finished jobs of workflows. To list others too, set <strong>History</strong> under
      {" "}<strong>Edit queue</strong>, or run <code>wiber queue edit {queue} --history 1000</code>.
    </Notice>
  );
}

const idColumn = (queue: string): Column<JobDocument> => ({
  title: "ID",
  cell: (job) => (
    <>
      <JobLink queue={queue} job={job} />
      <small className="clipped" title={job.subject}>{job.subject}</small>
      {job.source && <small className="clipped">From {job.source}</small>}
      {job.moving_to && <small className="clipped">Moving to {job.moving_to}</small>}
      {job.finished && (
        <div className="phone-only"><small><When time={job.finished} />, run time {formatRunTime(job)}</small></div>
      )}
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

const factColumns = (queue: string): Column<JobDocument>[] => [
  { title: "Task", isSecondary: true, cell: ({ task }) => (task ? <TaskCell task={task} /> : missing) },
  { title: "Key", isSecondary: true, cell: ({ key }) => <span className="clipped mono" title={key}>{key}</span> },
  {
    title: "Workflow",
    isSecondary: true,
    cell: ({ workflow: name, key, step }) => (name
      ? <><WorkflowLink queue={queue} workflow={{ name, key }} className="clipped mono" /><small>Step {step}</small></>
      : missing),
  },
  { title: "State", cell: (job) => <StateBadge job={job} /> },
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
  { title: "Run time", isNumeric: true, isSecondary: true, cell: formatRunTime },
  {
    title: "Reason",
    isSecondary: true,
    cell: (job) => <span className="job-error" title={job.blocked_by}>{visible(job.blocked_by ?? missing)}</span>,
  },
  {
    title: "Last error",
    isSecondary: true,
    cell: (job) => <span className="job-error" title={job.last_error}>{errorOf(job) || missing}</span>,
  },
];
