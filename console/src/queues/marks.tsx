import { endpoint, get } from "../api/client";
import { QueueDocument } from "../api/generated";
import { usePoll } from "../api/poll";
import { formatTime, plural } from "../components/format";
import { Badge, Condition, Notice } from "../components/Status";
import { useSession } from "../shell/session";
import { formatAge } from "./jobs";

/** The reason why a queue starts no jobs, if the server has named one. */
export function queueMark(queue?: QueueDocument): (Condition & { sentence: string }) | undefined {
  if (!queue) return undefined;
  const { name, paused_until: until, no_worker_since: absent, silent_since: silent } = queue;
  if (queue.paused) {
    const end = until ? formatTime(until).replace(/\.\d+$/, "") : "it is resumed";
    return { tone: "warn", label: "Paused", sentence: `The queue ${name} is paused. It starts no jobs until ${end}.` };
  }
  // A dead-letter queue usually has no workers.
  if (absent && !queue.source_queues) {
    const sentence = `Jobs are waiting, and the queue ${name} has had no worker for ${formatAge(absent)}.`;
    return { tone: "bad", label: "No worker", sentence: `${sentence} Start one, for example with \`wiber work\`.` };
  }
  if (queue.blocked_since) {
    const sentence = `The workers of the queue ${name} have only handed jobs back for ${formatAge(queue.blocked_since)}.`;
    return { tone: "bad", label: "Workers blocked", sentence: `${sentence} The retrying jobs show the errors.` };
  }
  if (queue.failing_attempts) {
    const sentence = `The oldest job of the queue ${name} has had ${queue.failing_attempts} attempts without a success.`;
    return { tone: "warn", label: "Failing jobs", sentence };
  }
  if (!silent) return undefined;
  const sentence = `Jobs are waiting, and the workers of the queue ${name} have been silent for ${formatAge(silent)}.`;
  return { tone: "warn", label: "Workers silent", sentence: `${sentence} They may be busy, or they may have stopped.` };
}

/** Polls a queue for a page that is about something else. It returns nothing for `null`, or after an error. */
export function useQueue(name: string | null): QueueDocument | undefined {
  const url = useSession().info.monitoring_only || name === null ? null : endpoint(["queues", name]);
  const { data, error } = usePoll(url, (signal) => get<QueueDocument>(url ?? "", signal), { intervalMs: 5000 });
  return error ? undefined : data;
}

export function QueueBadge({ queue }: { queue?: QueueDocument }) {
  const mark = queueMark(queue);
  return (
    <>
      {mark && <Badge {...mark} />}
      {!!queue?.stuck_workflows && <Badge tone="bad" label={plural(queue.stuck_workflows, "stuck workflow")} />}
      {queue?.move_problem && <Badge tone="bad" label="Moves blocked" />}
      {queue?.source_queues && <Badge tone="neutral" label="Dead-letter queue" />}
    </>
  );
}

export function QueueNotice({ queue }: { queue?: QueueDocument }) {
  const mark = queueMark(queue);
  return mark ? <Notice tone={mark.tone}>{mark.sentence}</Notice> : null;
}

/** The badge for a row of a list whose data does not have the queue's state. */
export function PolledQueueBadge({ name }: { name: string }) {
  return <QueueBadge queue={useQueue(name)} />;
}
