import { memo, useContext, useState } from "react";
import { endpoint } from "../api/client";
import { formatBytes, formatExactTime, formatTime } from "../components/format";
import { Fact, Facts } from "../components/Layout";
import { Badge } from "../components/Status";
import { useSession } from "../shell/session";
import { DeleteMessageButton, StoringTopic } from "./DeleteMessage";
import { ShownMessage } from "./payload";
import { PayloadView } from "./PayloadView";

interface Props {
  messages: ShownMessage[];
  /** Called when the user opens a message. */
  onOpen?: () => void;
}

export function MessageList({ messages, onOpen }: Props) {
  const first = useContext(StoringTopic) === undefined ? "Number" : "Sequence";
  return (
    <div>
      <div className="message-row message-heading" aria-hidden="true">
        <span>{first}</span><span>Time</span><span>Subject</span><span>Payload</span><span>Size</span>
      </div>
      <ul className="message-list" aria-label="Messages">
        {messages.map((message) => <MessageItem key={message.sequence} message={message} onOpen={onOpen} />)}
      </ul>
    </div>
  );
}

const MessageItem = memo(function MessageItem({ message, onOpen }: { message: ShownMessage; onOpen?: () => void }) {
  const [isOpen, setOpen] = useState(false);
  // The live tail does not load its messages again.
  const [isDeleted, setDeleted] = useState(false);
  if (isDeleted) return null;
  function toggle() {
    if (!isOpen) onOpen?.();
    setOpen(!isOpen);
  }
  return (
    <li>
      <button className="message-row" aria-expanded={isOpen} onClick={toggle}>
        <span className="strong">{message.sequence}</span>
        <span className="muted">{formatTime(message.time)}</span>
        <span className="mono">{message.subject}</span>
        <span className="mono muted"><DeathReason {...message} />{message.size ? message.preview : "(empty)"}</span>
        <span className="muted">{formatBytes(message.size)}</span>
      </button>
      {isOpen && <MessageDetail message={message} onDeleted={() => setDeleted(true)} />}
    </li>
  );
});

/** The reason why a message is a dead letter; nothing for any other message. */
function DeathReason({ headers }: Pick<ShownMessage, "headers">) {
  const [reason, detail] = ["Wiber-Dead-Reason", "Wiber-Dead-Detail"]
    .map((wanted) => headers.find(([name]) => name === wanted)?.[1]);
  if (!reason) return null;
  const label = (reason === "max_deliver" ? "no attempts left" : reason) + (detail ? `: ${detail}` : "");
  return <span title={label}><Badge tone="bad" label={label} />{" "}</span>;
}

export function MessageDetail({ message, onDeleted }: { message: ShownMessage; onDeleted?: () => void }) {
  const topic = useContext(StoringTopic);
  const { canChange } = useSession();
  const { sequence } = message;
  const facts: Fact[] = [
    ["Subject", message.subject],
    ["Reply to", message.replyTo],
    ["Time", formatExactTime(message.time)],
    ["Event time", message.event_time && formatExactTime(message.event_time)],
    ["Message ID", message.id],
    ["Lamport clock", message.lamport],
  ];

  return (
    <div className="message-detail">
      <PayloadView
        title="Payload" payload={message}
        downloadUrl={topic && endpoint(["topics", topic, "messages", sequence, "payload"])}
      />
      <div>
        <div className="action-row">
          <h3>Details</h3>
          {canChange && topic && onDeleted && <DeleteMessageButton {...{ topic, sequence, onDeleted }} />}
        </div>
        <Facts layout="rows" facts={facts.filter(([, value]) => value != null)} />
        <h3>Headers</h3>
        {message.headers.length ? <Facts layout="rows" facts={message.headers} /> : <small>None</small>}
      </div>
    </div>
  );
}
