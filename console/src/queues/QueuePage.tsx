import { change, endpoint, get, hasStatus } from "../api/client";
import { QueueDocument, TopicReport } from "../api/generated";
import { usePoll } from "../api/poll";
import { QueueCharts } from "../charts/QueueCharts";
import { formatBytes, formatCount, plural } from "../components/format";
import { ConfirmDialog, DialogButton } from "../components/FormDialog";
import { Fact, Facts, PageHeader } from "../components/Layout";
import { Empty, Loaded, Notice } from "../components/Status";
import { href, navigate } from "../shell/route";
import { useSession } from "../shell/session";
import { Workflows } from "../workflows/WorkflowTable";
import { countOf, finishedStates, formatAge, ListedState, listedStates } from "./jobs";
import { JobTable } from "./JobTable";
import { QueueBadge, QueueNotice } from "./marks";
import { MoveTasks, QueueLinks } from "./Moves";
import { QueueActions } from "./QueueActions";
import { QueueKeys } from "./QueueKeys";
import { QueueSettings } from "./QueueSettings";
import { Schedules } from "./Schedules";
import { Workers } from "./Workers";
import "./queues.css";

/** `tab` is a state of jobs, `workflows`, `keys`, `schedules` or `settings`. Without it, the page is the overview. */
export function QueuePage({ name, tab }: { name: string; tab?: string }) {
  const { canChange } = useSession();
  const url = endpoint(["queues", name]);
  const polled = usePoll(url, (signal) => get<QueueDocument>(url, signal), { intervalMs: 1000 });
  if (hasStatus(polled.error, 404)) {
    return (
      <Empty title={`The queue ${name} does not exist, or is incomplete`}>
        <a href={href("queues")}>Show all queues</a>
      </Empty>
    );
  }
  async function remove() {
    await change("DELETE", url);
    navigate("queues");
    return `Deleted the queue ${name}.`;
  }
  const title = (
    <>
      <a className="crumb" href={href("queues")}>Queues</a> <span className="crumb">/</span> {name}
      {" "}<QueueBadge queue={polled.data} />
    </>
  );
  return (
    <div className="page queue-page">
      <PageHeader title={title}>
        {canChange && polled.data && <QueueActions queue={polled.data} />}
        {canChange && (
          <DialogButton label="Delete queue" className="danger">
            {(close) => (
              <ConfirmDialog verb="Delete" name={name} onSubmit={remove} onClose={close}>
                <p className="wide">This deletes the queue with all of its jobs and schedules. You cannot undo it.</p>
                {polled.data?.source_queues && (
                  <p className="wide">It is a dead-letter queue. The dead jobs of its sources then cannot move.</p>
                )}
              </ConfirmDialog>
            )}
          </DialogButton>
        )}
      </PageHeader>
      <Loaded polled={polled} noun="the queue">{(queue) => <Contents queue={queue} tab={tab} />}</Loaded>
    </div>
  );
}

const defaultState: ListedState = { id: "waiting", title: "Waiting" };

function Contents({ queue, tab }: { queue: QueueDocument; tab?: string }) {
  const { name } = queue;
  const url = endpoint(["topics", name]);
  const topic = usePoll(url, (signal) => get<TopicReport>(url, signal), { intervalMs: 3000 }).data;
  const state = [...listedStates, ...finishedStates].find(({ id }) => id === tab) ?? defaultState;
  const tabs = [
    ["overview", "Overview"], [state.id, "Jobs"], ["workflows", "Workflows"],
    ...(queue.key_token ? [["keys", "Keys"]] : []), ["schedules", "Schedules"], ["settings", "Settings"],
  ];
  const [current] = tabs.find(([id]) => id === tab) ?? tabs[0];
  const link = (id: string) =>
    ({ href: href("queues", name, id), "aria-current": id === current ? "page" as const : undefined });
  const counts = listedStates.map(({ id, title }): Fact => {
    const count = formatCount(countOf(queue.jobs, id));
    return [title, <a className="job-count" aria-label={`${count} ${id}`} {...link(id)}>{count}</a>];
  });
  return (
    <div className="page">
      <QueueNotice queue={queue} />
      {!!queue.stuck_workflows && current !== "workflows" && (
        <Notice tone="bad">
          <a {...link("workflows")}>{plural(queue.stuck_workflows, "workflow is", "workflows are")} stuck</a> at a dead
          or missing job.
        </Notice>
      )}
      <QueueLinks queue={queue} />
      <Facts layout="figures" facts={[
        ...counts,
        ["Oldest job", formatAge(queue.oldest)],
        ["Workers", formatCount(queue.workers)],
        ["On disk", formatBytes(topic?.disk?.total_bytes)],
      ]} />
      <nav className="nav-tabs underlined" aria-label="Queue">
        {tabs.map(([id, title]) => <a key={title} {...link(id)}>{title}</a>)}
      </nav>
      {current === "overview" && (queue.source_queues || queue.moving) && <MoveTasks queue={queue} />}
      {current === "overview" ? <><QueueCharts queue={name} /><Workers queue={name} /></>
        : current === "settings" ? <QueueSettings queue={name} />
        : current === "workflows" ? <Workflows queue={queue} />
        : current === "keys" ? <QueueKeys queue={name} />
        : current === "schedules" ? <Schedules queue={name} />
        : <JobTable queue={queue} state={state} />}
    </div>
  );
}
