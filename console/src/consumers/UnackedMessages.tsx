import { endpoint, get } from "../api/client";
import { ConsumerDocument, Path, UnackedEntry, UnackedList } from "../api/generated";
import { useList } from "../api/list";
import { Column, ListTable } from "../components/DataTable";
import { formatCount, missing } from "../components/format";
import { Panel } from "../components/Layout";
import { useActions } from "../components/RowActions";
import { Badge, Loaded, Notice } from "../components/Status";
import { href } from "../shell/route";
import { useSession } from "../shell/session";
import { formatSpan } from "./Backlog";
import { UnackedActions } from "./UnackedActions";
import "./unacked.css";

const rowKey = ({ sequence }: UnackedEntry) => sequence;

const states: Record<UnackedEntry["state"], string> = {
  in_flight: "With a worker",
  in_progress: "In progress",
  delayed: "Delayed",
  due: "Waiting for a worker",
  dead: "Waiting for the dead-letter topic",
};

/** The messages that a consumer has delivered, and that wait for an acknowledgement. */
export function UnackedMessages({ consumer }: { consumer: ConsumerDocument }) {
  const { info } = useSession();
  const path: Path = ["topics", consumer.stream_name, "consumers", consumer.name, "unacked"];
  const isShown = consumer.config.ack_policy !== "none" && !info.monitoring_only;
  const polled = useList(isShown ? endpoint(path) : null, {
    rowKey,
    rowsMax: 1000,
    pausePerRowMs: 10,
    load: async (from, signal) => {
      const { messages, ...part } = await get<UnackedList>(endpoint(path, { from, limit: 250 }), signal);
      return { ...part, rows: messages };
    },
  });
  const columns = useActions(factColumns(consumer), (row) => <UnackedActions consumer={consumer} message={row} />);
  if (!isShown) return null;
  return (
    <Panel title="Unacknowledged messages">
      <Culprit consumer={consumer} />
      <Loaded polled={polled} noun="the ack-pending messages">
        {(list) => list.rows.length === 0
          ? <div className="flush-section muted">No message waits for an acknowledgement.</div>
          : <ListTable columns={columns} list={list} rowKey={rowKey} pageSize={10} />}
      </Loaded>
    </Panel>
  );
}

const messageHref = ({ stream_name: topic, name }: ConsumerDocument, sequence: number) =>
  href("consumers", topic, name, String(sequence));

/** Points out the message at which a consumer is stuck. */
function Culprit({ consumer }: { consumer: ConsumerDocument }) {
  const { canChange } = useSession();
  const { is_stuck: isStuck, oldest_unacked: message } = consumer.wiber_activity;
  if (!isStuck || !message || message.state === "dead") return null;
  const hasWorker = !["no_pull_request", "no_subscriber"].includes(consumer.wiber_condition);
  if (!hasWorker && !message.is_blocking) return null;
  const advice = hasWorker
    ? "Retry it if the cause is fixed. Terminate it if it can never succeed."
    : "Start a worker. If this message makes workers fail, terminate it first.";
  return (
    <Notice tone="warn">
      <div className="culprit">
        <span>
          <strong>
            <a href={messageHref(consumer, message.sequence)}>Message {message.sequence}</a>
            {message.is_blocking ? " blocks the messages behind it." : " is the oldest without an acknowledgement."}
          </strong>
          {" " + advice}
        </span>
        {canChange && <UnackedActions key={message.sequence} consumer={consumer} message={message} />}
      </div>
    </Notice>
  );
}

function factColumns(consumer: ConsumerDocument): Column<UnackedEntry>[] {
  return [
    {
      title: "Message",
      sortKey: rowKey,
      cell: ({ sequence }) => <a className="strong" href={messageHref(consumer, sequence)}>{sequence}</a>,
    },
    {
      title: "Subject",
      sortKey: ({ subject }) => subject,
      isSecondary: true,
      cell: ({ subject }) => <span className="clipped mono" title={subject}>{subject ?? missing}</span>,
    },
    {
      title: "Age",
      sortKey: (row) => row.age_ms,
      isNumeric: true,
      isSecondary: true,
      cell: (row) => (row.is_age_minimum ? "Over " + formatSpan(Math.max(1000, row.age_ms)) : formatSpan(row.age_ms)),
    },
    {
      title: "Deliveries",
      sortKey: (row) => row.deliveries,
      isNumeric: true,
      cell: (row) => formatCount(row.deliveries),
    },
    {
      title: "Next attempt",
      sortKey: (row) => row.next_attempt_ms,
      isSecondary: true,
      cell: ({ next_attempt_ms: ms }) => (ms === null ? "None" : ms === 0 ? "Now" : `In ${formatSpan(ms)}`),
    },
    {
      title: "State",
      sortKey: (row) => states[row.state],
      isSecondary: true,
      cell: (row) => (
        <>
          {states[row.state]}
          {row.is_blocking && consumer.wiber_activity.is_stuck && <> <Badge tone="warn" label="Blocking" /></>}
        </>
      ),
    },
  ];
}
