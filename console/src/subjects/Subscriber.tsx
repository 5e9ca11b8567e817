import { FormEvent, useCallback, useEffect, useRef, useState } from "react";
import { ApiError, endpoint } from "../api/client";
import { LiveMessage } from "../api/generated";
import { FeedLine, readFeed } from "../api/streams";
import { formatCount, plural } from "../components/format";
import { TextInput } from "../components/Inputs";
import { Panel } from "../components/Layout";
import { Badge, Empty, Notice } from "../components/Status";
import { MessageList } from "../messages/MessageList";
import { ShownMessage } from "../messages/payload";
import { prepareLive } from "./live";

const messagesMax = 200;

interface Feed {
  /** Newest first. */
  messages: ShownMessage[];
  received: number;
  /** The messages that the server dropped. Absent until it has confirmed the subscription. */
  dropped?: number;
  error?: string;
}

const emptyFeed: Feed = { messages: [], received: 0 };

function append(feed: Feed, lines: FeedLine[]): Feed {
  const next = { ...feed };
  const fresh: LiveMessage[] = [];
  for (const line of lines) {
    if ("dropped" in line) next.dropped = line.dropped;
    else if ("error" in line) next.error = line.error;
    else fresh.push(line);
  }
  next.received += fresh.length;
  const shown = fresh.reverse().slice(0, messagesMax).map((line, age) => prepareLive(line, next.received - age));
  if (shown.length) next.messages = [...shown, ...feed.messages].slice(0, messagesMax);
  return next;
}

/** A subscription that lasts until the user stops it or leaves the page. */
export function Subscriber() {
  const [text, setText] = useState("");
  const [subject, setSubject] = useState<string>();
  const [feed, setFeed] = useState(emptyFeed);
  /** The list at the moment of a pause. The subscription continues behind it. */
  const [paused, setPaused] = useState<Feed>();
  const latest = useRef(feed);
  latest.current = feed;
  const pause = useCallback(() => setPaused((old) => old ?? latest.current), []);

  useEffect(() => {
    if (subject === undefined) return;
    const controller = new AbortController();
    const lost = "The connection to the server has ended. Subscribe again.";
    const end = (error: string) => {
      if (controller.signal.aborted) return;
      setFeed((old) => ({ ...old, error: old.error ?? error }));
      setSubject(undefined);
    };
    readFeed(endpoint(["subscribe"], { subject }), controller.signal, (lines) => setFeed((old) => append(old, lines)))
      .then(() => end(lost), (error) => end(error instanceof ApiError ? error.message : lost));
    return () => controller.abort();
  }, [subject]);

  const isActive = subject !== undefined;
  function toggle(event: FormEvent) {
    event.preventDefault();
    setPaused(undefined);
    if (!isActive) setFeed(emptyFeed);
    setSubject(isActive ? undefined : text.trim());
  }
  function clear() {
    setFeed({ ...feed, messages: [] });
    setPaused(paused && { ...feed, messages: [] });
  }

  const { messages } = (isActive && paused) || feed;
  const form = (
    <form className="actions subscribe-form" onSubmit={toggle}>
      <TextInput
        aria-label="Subject to subscribe to" placeholder="Such as orders.>" value={text} onChange={setText}
        disabled={isActive}
      />
      <button className={isActive ? "button" : "button primary"} disabled={!text.trim()}>
        {isActive ? "Stop" : "Subscribe"}
      </button>
      {isActive && (
        <button type="button" className="button" onClick={() => setPaused(paused ? undefined : feed)}>
          {paused ? "Resume" : "Pause"}
        </button>
      )}
      {messages.length > 0 && <button type="button" className="button" onClick={clear}>Clear</button>}
    </form>
  );
  return (
    <Panel title="Subscribe" actions={form}>
      {feed.error && <Notice tone="bad">{feed.error}</Notice>}
      {!!feed.dropped && (
        <Notice tone="warn">
          The server dropped {plural(feed.dropped, "message")} that arrived too fast. Choose a narrower subject, or
          use <code>wiber sub</code>.
        </Notice>
      )}
      {messages.length > 0 ? <MessageList messages={messages} onOpen={pause} />
        : isActive ? <Empty title="Waiting for messages">New messages appear here, newest first.</Empty>
        : (
          <Empty title="Not subscribed">
            <span>Enter a subject. <code>*</code> matches one word, and <code>&gt;</code> matches the rest.</span>
          </Empty>
        )}
      {(isActive || feed.received > 0) && (
        <div className="flush-footer">
          <span>
            {formatCount(feed.received)} received
            {isActive && paused && `, ${formatCount(feed.received - paused.received)} since the pause`}
            {feed.received > messagesMax && `. The list keeps the newest ${messagesMax}.`}
          </span>
          {!isActive ? <Badge tone="neutral" label="Stopped" />
            : feed.dropped === undefined ? <Badge tone="neutral" label="Connecting" />
            : paused ? <Badge tone="neutral" label="Paused" /> : <Badge tone="ok" label="Live" />}
        </div>
      )}
    </Panel>
  );
}
