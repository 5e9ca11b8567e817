import { memo, useState } from "react";
import { formatBytes, formatExactTime, formatTime } from "../components/format";
import { Fact, Facts } from "../components/Layout";
import { ShownMessage } from "./payload";
import { PayloadView } from "./PayloadView";

interface Props {
  messages: ShownMessage[];
  /** Called when the user opens a message. */
  onOpen?: () => void;
}

export function MessageList({ messages, onOpen }: Props) {
  return (
    <div>
      <div className="message-row message-heading" aria-hidden="true">
        <span>Sequence</span><span>Time</span><span>Subject</span><span>Payload</span><span>Size</span>
      </div>
      <ul className="message-list" aria-label="Messages">
        {messages.map((message) => <MessageItem key={message.sequence} message={message} onOpen={onOpen} />)}
      </ul>
    </div>
  );
}

const MessageItem = memo(function MessageItem({ message, onOpen }: { message: ShownMessage; onOpen?: () => void }) {
  const [isOpen, setOpen] = useState(false);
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
        <span className="mono muted">{message.size ? message.preview : "(empty)"}</span>
        <span className="muted">{formatBytes(message.size)}</span>
      </button>
      {isOpen && <MessageDetail message={message} />}
    </li>
  );
});

export function MessageDetail({ message }: { message: ShownMessage }) {
  const facts: Fact[] = [
    ["Subject", message.subject],
    ["Time", formatExactTime(message.time)],
    ["Event time", message.event_time && formatExactTime(message.event_time)],
    ["Message ID", message.id],
    ["Lamport clock", message.lamport],
  ];

  return (
    <div className="message-detail">
      <PayloadView title="Payload" payload={message} />
      <div>
        <h3>Details</h3>
        <Facts layout="rows" facts={facts.filter(([, value]) => value != null)} />
        <h3>Headers</h3>
        {message.headers.length ? <Facts layout="rows" facts={message.headers} /> : <small>None</small>}
      </div>
    </div>
  );
}
