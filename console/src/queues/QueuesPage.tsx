import { endpoint, get } from "../api/client";
import { QueueEntry, QueueList } from "../api/generated";
import { nextOffset, useList } from "../api/list";
import { Column, ListTable } from "../components/DataTable";
import { formatBytes, formatCount } from "../components/format";
import { DialogButton } from "../components/FormDialog";
import { PageHeader, Panel } from "../components/Layout";
import { Empty, Loaded, withCode } from "../components/Status";
import { href } from "../shell/route";
import { useSession } from "../shell/session";
import { countOf, formatAge, listedStates } from "./jobs";
import { QueueBadge } from "./marks";
import { QueueDialog } from "./QueueDialog";

const limit = 100;
const rowKey = ({ name }: QueueEntry) => name;

const columns: Column<QueueEntry>[] = [
  {
    title: "Queue",
    sortKey: rowKey,
    cell: ({ name, error, state }) => (
      <>
        <a className="clipped strong" href={href("queues", name)} title={name}>{name}</a>
        <QueueBadge queue={state} />
        {error && <small className="explanation">{withCode(error)}</small>}
      </>
    ),
  },
  ...listedStates.map(({ id, title }): Column<QueueEntry> => ({
    title,
    sortKey: ({ state }) => countOf(state?.jobs, id),
    isNumeric: true,
    isSecondary: ["blocked", "delayed", "running"].includes(id),
    cell: ({ name, state }) => {
      const count = formatCount(countOf(state?.jobs, id));
      return state?.jobs[id] ? <a href={href("queues", name, id)}>{count}</a> : count;
    },
  })),
  {
    title: "Workers", sortKey: ({ state }) => state?.workers, isNumeric: true, isSecondary: true,
    cell: ({ state }) => formatCount(state?.workers),
  },
  {
    title: "Oldest job", sortKey: ({ state }) => state?.oldest && -Date.parse(state.oldest), isNumeric: true,
    isSecondary: true, cell: ({ state }) => formatAge(state?.oldest),
  },
  {
    title: "Schedules", sortKey: ({ state }) => state?.schedules, isNumeric: true, isSecondary: true,
    cell: ({ state }) => formatCount(state?.schedules),
  },
  {
    title: "Size", sortKey: (queue) => queue.bytes, isNumeric: true, isSecondary: true,
    cell: (queue) => formatBytes(queue.bytes),
  },
  {
    title: "On disk", sortKey: (queue) => queue.disk_bytes, isNumeric: true, isSecondary: true,
    cell: (queue) => formatBytes(queue.disk_bytes),
  },
];

export function QueuesPage() {
  const { canChange } = useSession();
  const polled = useList("queues", {
    rowKey,
    pausePerRowMs: 20,
    load: async (offset = 0, signal) => {
      const { queues, total } = await get<QueueList>(endpoint(["queues"], { offset, limit }), signal);
      return { rows: queues, total, next: nextOffset(offset, limit, total) };
    },
  });
  return (
    <div className="page">
      <PageHeader title="Queues" description="A queue gives each job to one worker, and retries the jobs that fail.">
        {canChange && (
          <DialogButton label="Create queue" className="primary">
            {(close) => <QueueDialog onClose={close} />}
          </DialogButton>
        )}
      </PageHeader>
      <Panel title="All queues">
        <Loaded polled={polled} noun="the queues">
          {(list) => list.total > 0 ? <ListTable columns={columns} list={list} rowKey={rowKey} /> : (
            <Empty title="No queues yet">
              <span>
                {canChange ? "Choose Create queue, or run" : "To create one, run"} <code>wiber queue add mail</code>.
              </span>
            </Empty>
          )}
        </Loaded>
      </Panel>
    </div>
  );
}
