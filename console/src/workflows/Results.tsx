import { getText } from "../api/client";
import { JobDocument, JobListDocument, WorkflowDocument } from "../api/generated";
import { usePoll } from "../api/poll";
import { Column, TablePage } from "../components/DataTable";
import { missing, plural } from "../components/format";
import { Panel } from "../components/Layout";
import { Empty, Loaded, Notice } from "../components/Status";
import { preparePayload, rawElements, rawFields } from "../messages/payload";
import { formatRunTime, JobLink, jobRowKey, StateBadge, When } from "../queues/jobs";
import { useCursor } from "../queues/useCursor";
import { workflowUrl } from "./workflows";

const limit = 25;

type Row = JobDocument & { preview: string };

interface Props {
  queue: string;
  workflow: WorkflowDocument;
  /** Without it, the list has the jobs of all steps. */
  step?: number;
  onAllSteps: () => void;
}

/** One page of a workflow's finished jobs, in the order of their ends. */
export function Results({ queue, workflow, step, onAllSteps }: Props) {
  const { position, pager } = useCursor<number>(String(step));
  const url = workflowUrl(queue, workflow, "results", { step, from: position, limit });
  const polled = usePoll(url, async (signal) => parse(await getText(url, signal)), {
    intervalMs: 2000, keepPrevious: true,
  });
  const all = step !== undefined && <button className="button small" onClick={onAllSteps}>Show all steps</button>;
  return (
    <Panel title={step === undefined ? "Finished jobs" : `Finished jobs of step ${step}`} actions={all}>
      <Loaded polled={polled} noun="the finished jobs">
        {({ rows, next, missing }) => (
          <>
            {!!missing && (
              <Notice tone="warn">The queue has no record of {plural(missing, "job")} of this workflow.</Notice>
            )}
            {rows.length > 0 ? <TablePage columns={columnsOf(queue)} rows={rows} rowKey={jobRowKey} />
              : <Empty title={`No finished jobs${next || position ? " on this page" : ""}`} />}
            {pager(next)}
          </>
        )}
      </Loaded>
    </Panel>
  );
}

/** Takes each result from the text, because `JSON.parse` rounds large numbers. */
function parse(text: string) {
  const { jobs, ...page } = JSON.parse(text) as JobListDocument;
  const texts = rawElements(rawFields(text).get("jobs") ?? "[]");
  const rows = jobs.map((job, index): Row => {
    const data = { data: rawFields(texts[index]).get("result"), data_base64: job.result_base64 };
    return { ...job, preview: preparePayload(data).preview };
  });
  return { ...page, rows };
}

const resultOf = ({ preview, result_dropped: isDropped }: Row) => (isDropped ? "Dropped or erased" : preview);

const columnsOf = (queue: string): Column<Row>[] => [
  {
    title: "ID",
    cell: (job) => (
      <>
        <JobLink queue={queue} job={job} />
        <small className="clipped" title={job.subject}>{job.subject}</small>
        <div className="phone-only"><span className="job-error mono">{resultOf(job)}</span></div>
      </>
    ),
  },
  { title: "Step", isNumeric: true, isSecondary: true, cell: ({ step }) => step },
  { title: "Outcome", cell: (job) => <StateBadge job={job} /> },
  { title: "Finished", isSecondary: true, cell: ({ finished }) => <When time={finished} /> },
  { title: "Run time", isNumeric: true, isSecondary: true, cell: formatRunTime },
  {
    title: "Result",
    isSecondary: true,
    cell: (job) => <span className="job-error mono">{resultOf(job) || missing}</span>,
  },
];
