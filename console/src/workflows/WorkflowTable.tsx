import { useState } from "react";
import { endpoint, get } from "../api/client";
import { QueueDocument, WorkflowDocument, WorkflowDocumentState, WorkflowListDocument } from "../api/generated";
import { usePoll } from "../api/poll";
import { Column, TablePage } from "../components/DataTable";
import { capitalize, formatCount, missing, plural } from "../components/format";
import { Choice, Select, TextInput, useDebounced } from "../components/Inputs";
import { Panel } from "../components/Layout";
import { Empty, Loaded } from "../components/Status";
import { errorOf, JobLink, When } from "../queues/jobs";
import { useCursor } from "../queues/useCursor";
import { countsOf, ProgressBar, progressText, WorkflowBadge, WorkflowLink } from "./workflows";

type Filter = "all" | Exclude<WorkflowDocumentState, "unknown">;

const limit = 25;
const choices = (["all", "stuck", "running", "done", "canceled"] as const)
  .map((state): Choice<Filter> => [state, state === "all" ? "All states" : capitalize(state)]);

/** The workflows of a queue. The stuck ones come first, because the full list can have them on any page. */
export function Workflows({ queue }: { queue: QueueDocument }) {
  const [state, setState] = useState<Filter>("all");
  const [keyText, setKeyText] = useState("");
  const key = useDebounced(keyText.trim());
  return (
    <>
      {!!queue.stuck_workflows && state === "all" && !key && (
        <Panel title="Stuck workflows"><WorkflowTable queue={queue} state="stuck" limit={5} /></Panel>
      )}
      <Panel title="Workflows" actions={
        <>
          {queue.key_token > 0 && (
            <TextInput type="search" aria-label="Key" placeholder="Key" value={keyText} onChange={setKeyText} />
          )}
          <Select aria-label="Filter by state" choices={choices} value={state} onChange={setState} />
        </>
      }>
        <WorkflowTable queue={queue} state={state} jobKey={key} limit={limit} />
      </Panel>
    </>
  );
}

interface Props {
  queue: QueueDocument;
  state: Filter;
  jobKey?: string;
  limit: number;
}

function WorkflowTable({ queue, state, jobKey: key, limit }: Props) {
  const { position, pager } = useCursor<number>(JSON.stringify([state, key]));
  const url = endpoint(["queues", queue.name, "workflows"], { state, key, from: position, limit });
  const polled = usePoll(url, (signal) => get<WorkflowListDocument>(url, signal), { intervalMs: 2000 });
  const columns = columnsOf(queue.name).filter(({ title }) => title !== "Key" || queue.key_token > 0);
  const noun = state === "all" ? "workflows" : `${state} workflows`;
  return (
    <Loaded polled={polled} noun="the workflows">
      {({ workflows, next }) => (
        <>
          {workflows.length > 0
            ? <TablePage columns={columns} rows={workflows} rowKey={({ name, key }) => JSON.stringify([name, key])} />
            : next || position ? <Empty title={`No ${noun} on this page`} />
            : <Empty title={`No ${noun}`}>A workflow is a set of jobs that run in steps.</Empty>}
          {pager(next)}
        </>
      )}
    </Loaded>
  );
}

const columnsOf = (queue: string): Column<WorkflowDocument>[] => [
  {
    title: "Workflow",
    cell: (workflow) => (
      <div className="workflow-name">
        <WorkflowLink queue={queue} workflow={workflow} className="clipped mono strong" />
        {workflow.key && <div className="phone-only"><small className="clipped">{workflow.key}</small></div>}
      </div>
    ),
  },
  { title: "Key", isSecondary: true, cell: ({ key }) => <span className="clipped mono" title={key}>{key}</span> },
  { title: "State", cell: ({ state }) => <WorkflowBadge state={state} /> },
  { title: "Step", isNumeric: true, isSecondary: true, cell: ({ step }) => formatCount(step) },
  {
    title: "Jobs done",
    cell: (workflow) => (
      <div className="workflow-progress">
        {progressText(countsOf(workflow))}
        <ProgressBar counts={countsOf(workflow)} />
      </div>
    ),
  },
  {
    title: "Time",
    isSecondary: true,
    cell: ({ created, finished }) => <>{finished ? "Finished" : "Created"} <When time={finished ?? created} /></>,
  },
  {
    title: "Failed job",
    isSecondary: true,
    cell: ({ failed: [job] = [], missing: count }) =>
      job ? <><JobLink queue={queue} job={job} /><span className="job-error muted">{errorOf(job)}</span></>
        : count ? plural(count, "missing job") : missing,
  },
];
