import { useEffect, useMemo, useState } from "react";
import { get, getText, hasStatus } from "../api/client";
import { FrameworkTask, JobDocument, JobDocumentState, StoredMessage } from "../api/generated";
import { usePoll } from "../api/poll";
import { capitalize, formatTime } from "../components/format";
import { Fact, Facts, PageHeader, Panel } from "../components/Layout";
import { Empty, Loaded, Notice } from "../components/Status";
import { bytesOf, prepare, preparePayload, rawFields, visible } from "../messages/payload";
import { PayloadView } from "../messages/PayloadView";
import { href } from "../shell/route";
import { useSession } from "../shell/session";
import { WorkflowLink } from "../workflows/workflows";
import { EraseButton, JobActions, RescheduleButton, SkipButton } from "./JobActions";
import {
  formatAttempts, formatRunTime, isRunning, isStored, jobHref, JobName, jobTaskUrl, jobUrl, QueueLink, StateBadge, When,
} from "./jobs";
import { QueueNotice, useQueue } from "./marks";
import { useQueueSettings } from "./QueueSettings";

interface Props {
  queue: string;
  job: JobDocument;
}

/** One job in any state, with all that its queue knows about it. */
export function JobPage({ queue, name }: { queue: string; name: JobName }) {
  const { canChange } = useSession();
  async function load(signal: AbortSignal) {
    const text = await getText(jobUrl(queue, name), signal);
    return { job: JSON.parse(text) as JobDocument, raw: rawFields(text) };
  }
  const polled = usePoll(jobHref(queue, name), load, { intervalMs: 1000 });
  const queueState = useQueue(queue);
  useEffect(() => { window.scrollTo({ top: 0 }); }, []);
  const job = polled.data?.job;
  const separator = <span className="crumb"> / </span>;
  const title = (
    <>
      <a className="crumb" href={href("queues")}>Queues</a>{separator}
      <a className="crumb" href={href("queues", queue)}>{queue}</a>{separator}{visible(name.id)}
    </>
  );
  return (
    <div className="page queue-page">
      <PageHeader title={title}>
        {canChange && job && (
          <>
            <RescheduleButton queue={queue} job={job} />
            <JobActions queue={queue} job={job} />
            <SkipButton queue={queue} job={job} />
            <EraseButton queue={queue} job={job} />
          </>
        )}
      </PageHeader>
      <QueueNotice queue={queueState} />
      <Loaded polled={polled} noun="the job">
        {({ job, raw }) => (
          <div className="page">
            {name.created && <Successor queue={queue} name={name} />}
            <Summary queue={queue} job={job} />
            <ValuePanel title="Progress" json={raw.get("progress")} />
            <ValuePanel title="Result" json={raw.get("result")} base64={job.result_base64} />
            {job.result_dropped && (
              <Notice tone="warn">The job's result was too large, was erased, or has found no space.</Notice>
            )}
            {job.error_dropped && <Notice tone="warn">The job's last error was dropped to save memory.</Notice>}
            {job.last_error && (
              <Panel title="Last error">
                <pre className="flush-section job-trace" tabIndex={0}>{visible(job.last_error)}</pre>
              </Panel>
            )}
            {job.source_error && (
              <Panel title="Error in its source">
                <pre className="flush-section job-trace" tabIndex={0}>{visible(job.source_error)}</pre>
              </Panel>
            )}
            {isStored(job.state) && <Panel title="Message"><Message queue={queue} job={job} /></Panel>}
          </div>
        )}
      </Loaded>
    </div>
  );
}

/** Points to the unfinished job that has taken this job's ID, if there is one. */
function Successor({ queue, name: { id, key, created } }: { queue: string; name: JobName }) {
  const load = async (signal: AbortSignal) => get<JobDocument>(jobUrl(queue, { id, key }), signal);
  const other = usePoll(jobHref(queue, { id, key }), load, { intervalMs: 5000 }).data;
  if (!other || other.created === created || !isStored(other.state) || other.state === "dead") return null;
  return <Notice tone="accent"><a href={jobHref(queue, other)}>Another job with this ID</a> is {other.state}.</Notice>;
}

const explanations: Record<JobDocumentState, string> = {
  blocked: "The job waits for other jobs.",
  delayed: "The job is not due yet.",
  waiting: "The job is due, and waits for a worker.",
  running: "A worker has the job.",
  retrying: "An attempt has ended without success, and the job waits for the next one.",
  canceling: "The job was canceled while it ran, and its worker has not answered.",
  dead: "The job gets no further attempt, unless it is retried.",
  done: "A worker has finished the job. Its payload is deleted.",
  canceled: "The job was canceled. Its payload is deleted.",
  unknown: "The queue never had this job, or no longer remembers it.",
};

function Summary({ queue, job }: Props) {
  const { state, key, subject, created, stored, next, finished, workflow } = job;
  const limit = useQueueSettings(queue).data?.settings.find(({ name }) => name === "attempts")?.value;
  const code = (text?: string) => text && <span className="mono">{visible(text)}</span>;
  const time = (value?: string) => value && <>{formatTime(value)} <small><When time={value} /></small></>;
  const known = (facts: Fact[]) => facts.filter(([, value]) => value);
  return (
    <Panel>
      <p className="flush-section consumer-state">
        <StateBadge job={job} />
        {job.removed ? "The job was removed, and the queue does not know its outcome."
          : job.moving_to ? "The job is on its way to another queue."
          : job.skipped ? "An operator has skipped the job, so it counts as done. Its payload is deleted."
          : explanations[state]}
      </p>
      <div className="flush-section settings-columns job-facts">
        <Facts layout="rows" facts={known([
          ["ID", code(job.id)],
          ["Key", code(key)],
          ["Subject", code(subject)],
          ["Workflow", workflow && <WorkflowLink queue={queue} workflow={{ name: workflow, key }} className="mono" />],
          ["Step", job.step && `${job.step}${job.always ? " (runs always)" : ""}`],
          ["Blocked", job.blocked_by && visible(job.blocked_by)],
          ["Source", job.source && <QueueLink name={job.source} />],
          ["Moving to", job.moving_to && <QueueLink name={job.moving_to} />],
          ["Attempts", job.attempts !== undefined && formatAttempts(job, limit === "none" ? undefined : limit)],
        ])} />
        <Facts layout="rows" facts={known([
          ["Created", time(created)],
          [storedLabels[state] ?? "Due since", stored !== created && time(stored)],
          [isRunning(state) ? "Lease ends" : state === "retrying" ? "Next attempt" : "Due", time(next)],
          ["Finished", time(finished)],
          ["Run time", job.run_time && formatRunTime(job)],
        ])} />
      </div>
    </Panel>
  );
}

const storedLabels: Partial<Record<JobDocumentState, string>> = {
  dead: "Died", delayed: "Rescheduled", blocked: "Stored",
};

function ValuePanel({ title, json, base64 }: { title: string; json?: string; base64?: string }) {
  const payload = useMemo(() => preparePayload({ data: json, data_base64: base64 }), [json, base64]);
  if (json === undefined && base64 === undefined) return null;
  return <Panel><div className="flush-section"><PayloadView title={title} payload={payload} /></div></Panel>;
}

const attributeStart = "Wiber-Attribute-";

/** Decodes a header such as `Wiber-Attribute-color: String dark%25`. A binary value stays in base64. */
function attributeOf([name, header]: [string, string]): Fact {
  const [type, ...words] = header.split(" ").map(unescaped);
  return [`${visible(name.slice(attributeStart.length))} (${visible(type)})`, visible(words.join(" "))];
}

function unescaped(text: string): string {
  return text.replace(/%[0-7][0-9A-F]/g, (escape) => String.fromCharCode(parseInt(escape.slice(1), 16)));
}

function Message({ queue, job }: Props) {
  async function load(signal: AbortSignal) {
    const [message, { task }] = await Promise.all([
      get<StoredMessage>(jobUrl(queue, job, "message"), signal), get<JobDocument>(jobTaskUrl(queue, job), signal),
    ]);
    return { ...prepare(message), task, file: new Blob([bytesOf(message)], { type: "application/octet-stream" }) };
  }
  // The headers change whenever the job is stored again.
  const polled = usePoll(`${job.created} ${job.stored}`, load, { intervalMs: 60_000 });
  const downloadUrl = useObjectUrl(polled.data?.file);
  if (hasStatus(polled.error, 404)) return <Empty title="The job has ended">Its payload is deleted.</Empty>;
  return (
    <Loaded polled={polled} noun="the payload">
      {(message) => {
        // The page already has the error, with its line breaks.
        const headers = message.headers.filter(([name]) => name !== "Wiber-Dead-Detail" || job.state !== "dead")
          .filter(([name]) => !name.startsWith(attributeStart))
          .map(([name, value]): Fact => [visible(name), visible(value)]);
        const attributes = message.headers.filter(([name]) => name.startsWith(attributeStart)).map(attributeOf);
        const payload = <PayloadView title="Payload" payload={message} downloadUrl={downloadUrl} />;
        return (
          <div className="message-detail">
            {message.task ? (
              <div className="job-task">
                <Task task={message.task} />
                <details><summary>Encoded payload</summary>{payload}</details>
              </div>
            ) : payload}
            <div>
              <div className="action-row"><h3>Headers</h3></div>
              {headers.length ? <Facts layout="rows" facts={headers} /> : <small>None</small>}
              {attributes.length > 0 && (
                <>
                  <div className="action-row"><h3>SQS attributes</h3></div>
                  <Facts layout="rows" facts={attributes} />
                </>
              )}
            </div>
          </div>
        );
      }}
    </Loaded>
  );
}

function Task({ task: { framework, name, args, kwargs, id } }: { task: FrameworkTask }) {
  const facts = Object.entries({ Name: name, Arguments: args, Keywords: kwargs, "Task ID": id })
    .flatMap(([label, text]): Fact[] => (text ? [[label, <span className="mono">{visible(text)}</span>]] : []));
  return (
    <>
      <div className="action-row"><h3>{capitalize(framework)} task</h3></div>
      <Facts layout="rows" facts={facts} />
    </>
  );
}

function useObjectUrl(file?: Blob): string | undefined {
  const [url, setUrl] = useState<string>();
  useEffect(() => {
    if (!file) return;
    const created = URL.createObjectURL(file);
    setUrl(created);
    return () => URL.revokeObjectURL(created);
  }, [file]);
  return url;
}
