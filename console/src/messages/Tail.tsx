import { useCallback, useRef, useState } from "react";
import { endpoint, get } from "../api/client";
import { MessagePage, TopicReport } from "../api/generated";
import { usePoll } from "../api/poll";
import { plural } from "../components/format";
import { TextInput, useDebounced } from "../components/Inputs";
import { Panel } from "../components/Layout";
import { Badge, Empty, Notice } from "../components/Status";
import { MessageList } from "./MessageList";
import { prepare, ShownMessage } from "./payload";

const messagesMax = 200;
/** A filter matches only some messages, so the tail can catch up from further behind. */
const filteredBacklogMax = 10_000;

interface TailState {
  /** Newest first. */
  messages: ShownMessage[];
  skipped: number;
}

/** A node that lags also reports a lower sequence, but then the last message is an older one. */
function wasRecreated(before: TopicReport, now: TopicReport): boolean {
  if (now.last_sequence >= before.last_sequence) return false;
  return !now.last_time || !before.last_time || now.last_time > before.last_time;
}

/** Shows messages as they are published. */
export function Tail({ topic }: { topic: TopicReport }) {
  const [filter, setFilter] = useState("");
  const subject = useDebounced(filter.trim());
  const [isPaused, setPaused] = useState(false);
  const [state, setState] = useState<TailState>({ messages: [], skipped: 0 });
  /** The first sequence that has not been read yet. */
  const next = useRef(topic.last_sequence + 1);
  const previous = useRef(topic);
  const pause = useCallback(() => setPaused(true), []);

  async function load(signal: AbortSignal) {
    if (wasRecreated(previous.current, topic)) next.current = 1;
    previous.current = topic;
    if (topic.last_sequence < next.current) return;
    const from = Math.max(next.current, topic.last_sequence + 1 - (subject ? filteredBacklogMax : messagesMax));
    const url = endpoint(["topics", topic.name, "history"], { from, subject, limit: messagesMax });
    const history = await get<MessagePage>(url, signal);
    if (signal.aborted) return;
    const skipped = from - next.current;
    const fresh = history.messages.map(prepare).reverse();
    next.current = Math.max(from, history.scanned_to + 1);
    setState((old) => ({
      messages: [...fresh, ...old.messages].slice(0, messagesMax),
      skipped: old.skipped + skipped,
    }));
  }
  const { error } = usePoll(isPaused ? null : subject, load, { intervalMs: 250 });

  const actions = (
    <>
      <TextInput aria-label="Subject filter" placeholder="Subject filter" value={filter} onChange={setFilter} />
      <button className="button" onClick={() => setPaused(!isPaused)}>{isPaused ? "Resume" : "Pause"}</button>
      <button className="button" onClick={() => setState({ messages: [], skipped: 0 })}>Clear</button>
    </>
  );
  return (
    <Panel>
      <div className="flush-header">
        {isPaused && <Badge tone="neutral" label="Paused" />}
        {!isPaused && (error ? <Badge tone="warn" label="Retrying" /> : <Badge tone="ok" label="Live" />)}
        <div className="actions">{actions}</div>
      </div>
      {error && <Notice tone="warn">Cannot read new messages. {error.message}</Notice>}
      {state.skipped > 0 && (
        <Notice tone="accent">
          The tail skipped {plural(state.skipped, "message")} to keep up. The Messages tab has all stored messages.
        </Notice>
      )}
      {state.messages.length > 0
        ? <MessageList messages={state.messages} onOpen={pause} />
        : <Empty title="Waiting for messages">New messages appear here, newest first.</Empty>}
    </Panel>
  );
}
