import { ReactNode, useEffect, useRef } from "react";
import { ConsumerSettings, ConsumerState, formatMs, Job, lastAt, NodeState, Timeline } from "./timeline";

const stateNames: Record<Job["state"], string> = {
  ready: "ready",
  blocked: "waits for its key",
  "in-flight": "in flight",
  overdue: "ack overdue",
  returned: "returned",
  failed: "given up",
  dead: "dead letter",
  done: "✓ done",
};
const reasons: Record<string, string> = { max_deliver: "no attempts left", terminated: "terminated" };

interface Props {
  timeline: Timeline;
  settings: ConsumerSettings;
  t: number;
  nodes: NodeState[];
  feed: ReactNode;
}

/** The topic's messages as the consumer's leader sees them, the workers, and the two topics beside it. */
export function Consumer({ timeline, settings, t, nodes, feed }: Props) {
  const state = lastAt(timeline.consumer, t) ?? timeline.consumer[0];
  const scroller = useRef<HTMLDivElement>(null);
  useEffect(() => {
    scroller.current?.scrollTo({ top: scroller.current.scrollHeight });
  }, [state.messages.length]);
  const down = nodes.filter(({ role }) => role === "down").map(({ node }) => ` ${node} is down.`);
  return (
    <>
      <section className="card guide-jobs">
        <div className="guide-card-head">
          <h2>Topic <code>{timeline.guide.topic}</code>, for the consumer <code>{settings.name}</code></h2>
          <p className="guide-where">{state.node ? `Runs on ${state.node}.` : "Not running."}{down}</p>
        </div>
        <div className="guide-scroll" ref={scroller}>
          <table>
            <thead>
              <tr><th>Seq</th><th>Message</th><th>Key</th><th>Attempt</th><th>State</th><th>Time left</th></tr>
            </thead>
            <tbody>{state.messages.map((job) => <Row key={job.sequence} {...{ job, state, settings, t }} />)}</tbody>
          </table>
          {state.messages.length === 0 && <p className="guide-none">The topic has no messages yet.</p>}
        </div>
      </section>
      <div className="guide-side">
        <ul className="guide-workers" aria-label="Workers">
          {state.workers.map(({ name, up, job, attempt }) => (
            <li key={name} className={`card ${!up ? "down" : job ? "busy" : "idle"}`} data-worker={name}>
              <h2>Worker {name}</h2>
              <p>{!up ? "✕ crashed" : job ? <><Chip text={job} /> attempt {attempt}</> : "asks for a message"}</p>
            </li>
          ))}
        </ul>
        <div className="guide-shelves">
          <Shelf title="Delayed messages" jobs={state.delayed} none="Nothing is waiting."
            note={({ deadline }) => (deadline !== null && deadline > t ? `due in ${formatMs(deadline - t)}` : "due")} />
          <Shelf title={<>Topic <code>{settings.deadLetterTopic}</code></>} jobs={state.dead} none="No dead letters."
            note={({ reason }) => reasons[reason ?? ""]} />
        </div>
        {feed}
      </div>
    </>
  );
}

const Chip = ({ text }: { text: string }) => <b className="guide-chip">{text}</b>;

function Row({ job, state, settings, t }: { job: Job; state: ConsumerState; settings: ConsumerSettings; t: number }) {
  const { sequence, text, key, deliveries, deadline } = job;
  const left = deadline === null ? undefined : Math.max(0, deadline - t);
  const holder = state.workers.find((worker) => worker.job === text && worker.attempt === deliveries);
  return (
    <tr className={job.state} data-job={text}>
      <td>{sequence}</td>
      <td><Chip text={text} /></td>
      <td>{key}</td>
      <td>{deliveries > 0 ? `${deliveries} of ${settings.maxDeliver}` : "–"}</td>
      <td className="state">{stateNames[job.state]}{job.state === "in-flight" && holder && ` at ${holder.name}`}</td>
      <td>
        {left !== undefined && (
          <span className="guide-timer">
            <span><i style={{ width: `${Math.min(100, (100 * left) / settings.ackWait)}%` }} /></span>{formatMs(left)}
          </span>
        )}
      </td>
    </tr>
  );
}

interface ShelfProps {
  title: ReactNode;
  jobs: Job[];
  none: string;
  note: (job: Job) => string;
}

function Shelf({ title, jobs, none, note }: ShelfProps) {
  return (
    <section className="card guide-shelf">
      <h2>{title}</h2>
      {jobs.length === 0 && <p className="guide-none">{none}</p>}
      <ul>{jobs.map((job) => <li key={job.sequence}><Chip text={job.text} /> {job.key}, {note(job)}</li>)}</ul>
    </section>
  );
}
