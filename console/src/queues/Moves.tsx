import { Fragment, useState } from "react";
import { change, endpoint, get } from "../api/client";
import { MoveTaskDocument, MoveTaskList, QueueDocument } from "../api/generated";
import { usePoll } from "../api/poll";
import { Column, TablePage } from "../components/DataTable";
import { capitalize, formatCount, missing, plural } from "../components/format";
import { DialogButton, FormDialog } from "../components/FormDialog";
import { Panel } from "../components/Layout";
import { ActionButton, useActions } from "../components/RowActions";
import { FormSetting, useSettingsForm } from "../components/SettingsForm";
import { Badge, Empty, Loaded, Notice, Tone, withCode } from "../components/Status";
import { visible } from "../messages/payload";
import { href } from "../shell/route";
import { useSession } from "../shell/session";
import { QueueLink, When } from "./jobs";

/** The links to the queue's dead-letter queue and to its sources, and the jobs that are leaving it. */
export function QueueLinks({ queue }: { queue: QueueDocument }) {
  const { name, dead_queue: target, source_queues: sources, moving, move_problem: problem } = queue;
  const jobs = <a href={href("queues", name, "dead")}>{plural(moving ?? 0, "job")}</a>;
  return (
    <>
      {problem && <Notice tone="bad">The queue cannot move {jobs}. {problem}</Notice>}
      {(target || sources || moving) && (
        <p className="queue-links">
          {sources && <>This is the dead-letter queue of <QueueList names={sources} />. </>}
          {target && <>Dead jobs move to <QueueLink name={target} />. </>}
          {moving && !problem && <>The dead jobs include {jobs} on the way to another queue.</>}
        </p>
      )}
    </>
  );
}

function QueueList({ names }: { names: string[] }) {
  if (names.length === 0) return <>queues that you may not see</>;
  const item = (name: string, index: number) => (
    <Fragment key={name}>{index > 0 && ", "}<QueueLink name={name} /></Fragment>
  );
  return <>{names.map(item)}</>;
}

const tones: Record<MoveTaskDocument["state"], Tone> = {
  running: "accent", canceling: "warn", completed: "ok", canceled: "neutral", failed: "bad",
};

const TaskBadge = ({ state }: MoveTaskDocument) => <Badge tone={tones[state]} label={capitalize(state)} />;

const progressOf = ({ moved, total }: MoveTaskDocument) => `${formatCount(moved)} of ${formatCount(total)}`;

const factColumns: Column<MoveTaskDocument>[] = [
  {
    title: "Task",
    cell: (task) => (
      <>
        <span className="clipped mono strong" title={task.id}>{visible(task.id)}</span>
        <div className="phone-only"><TaskBadge {...task} /> {progressOf(task)}</div>
        {task.problem && <small className="explanation">{withCode(task.problem)}</small>}
      </>
    ),
  },
  { title: "State", isSecondary: true, cell: (task) => <TaskBadge {...task} /> },
  {
    title: "Destination", isSecondary: true,
    cell: ({ destination }) => destination ? <QueueLink name={destination} /> : "Each job's source",
  },
  { title: "Started", isSecondary: true, cell: ({ started }) => <When time={started} /> },
  { title: "Rate", isNumeric: true, isSecondary: true, cell: ({ rate }) => rate ? `${rate}/s` : missing },
  { title: "Moved", isNumeric: true, isSecondary: true, cell: progressOf },
];

export function MoveTasks({ queue }: { queue: QueueDocument }) {
  const { canChange } = useSession();
  const { name } = queue;
  const url = endpoint(["queues", name, "moves"]);
  const polled = usePoll(url, (signal) => get<MoveTaskList>(url, signal), { intervalMs: 1000 });
  async function cancel({ id }: MoveTaskDocument) {
    const { state } = await change<MoveTaskDocument>("POST", endpoint(["queues", name, "moves", id, "cancel"]));
    if (state !== "canceling" && state !== "canceled") throw new Error(`The task had already ${state}.`);
    return "Canceled the task. The jobs that have moved stay in their destinations.";
  }
  const columns = useActions(
    factColumns,
    (task) => task.state === "running" && <ActionButton label="Cancel task" action={() => cancel(task)} />,
  );
  // A task outlives the last source of its queue.
  if (!queue.source_queues && !polled.data?.tasks.length) return null;
  const start = canChange && queue.source_queues && (
    <DialogButton label="Move jobs" className="small">
      {(close) => <MoveDialog queue={queue} onClose={close} />}
    </DialogButton>
  );
  return (
    <Panel title="Move tasks" actions={start}>
      <Loaded polled={polled} noun="the move tasks">
        {({ tasks }) => tasks.length > 0
          ? <TablePage columns={columns} rows={tasks} rowKey={({ id }) => id} />
          : <Empty title="No move tasks">A task sends the jobs back to the queues in which they have died.</Empty>}
      </Loaded>
    </Panel>
  );
}

function MoveDialog({ queue, onClose }: { queue: QueueDocument; onClose: () => void }) {
  const settings: FormSetting[] = [
    { key: "destination", label: "Destination", placeholder: "Each job's source", suggestions: queue.source_queues },
    { key: "rate", label: "Jobs a second", placeholder: "No limit", hint: "From 1 to 500." },
  ];
  const { values: { destination, rate }, fields } = useSettingsForm(settings);
  // With an ID, a second attempt after a lost response starts no second task.
  const [id] = useState(() => Math.random().toString(36).slice(2, 12));
  async function start() {
    if (!/^\d*$/.test(rate)) throw new Error("Invalid rate: use a whole number from 1 to 500.");
    const body = { id, destination: destination || undefined, rate: rate ? Number(rate) : undefined };
    const task = await change<MoveTaskDocument>("POST", endpoint(["queues", queue.name, "moves"]), body);
    return `Started to move ${plural(task.total, "job")} to ${task.destination ?? "their sources"}.`;
  }
  return (
    <FormDialog title={`Move the jobs of ${queue.name}`} submitLabel="Move" onSubmit={start} onClose={onClose}>
      <p className="wide">
        Each job keeps its ID, and gets all its attempts again. Delayed and dead jobs stay, and so do later ones.
      </p>
      {fields()}
    </FormDialog>
  );
}
