import { FormEvent, useState } from "react";
import { endpoint, get, Query } from "../api/client";
import { MessagePage, TopicReport } from "../api/generated";
import { refreshAll, usePoll } from "../api/poll";
import { formatCount } from "../components/format";
import { Choice, Field, Select, TextInput } from "../components/Inputs";
import { Panel } from "../components/Layout";
import { Empty, Loaded } from "../components/Status";
import { MessageList } from "./MessageList";
import { prepare } from "./payload";

const pageSize = 25;

type Start = "newest" | "oldest" | "sequence" | "time";
const starts: Choice<Start>[] = [
  ["newest", "Newest"],
  ["oldest", "Oldest"],
  ["sequence", "Sequence"],
  ["time", "Time"],
];

interface Search {
  subject: string;
  /** At most one of `from`, `since` and `before`. With none, the server returns the newest messages. */
  position: Query;
  isNewestFirst: boolean;
}

export function MessageBrowser({ topic }: { topic: TopicReport }) {
  const [search, setSearch] = useState<Search>({ subject: "", position: {}, isNewestFirst: true });
  const query = { limit: pageSize, subject: search.subject, ...search.position };
  const url = endpoint(["topics", topic.name, "history"], query);
  const load = async (signal: AbortSignal) => {
    const history = await get<MessagePage>(url, signal);
    const messages = history.messages.map(prepare);
    return { ...history, messages: search.isNewestFirst ? messages.reverse() : messages };
  };
  // The list stays still while the user reads it, except that an empty topic shows its first messages.
  const page = usePoll(`${url} ${search.isNewestFirst} ${topic.messages > 0}`, load, { keepPrevious: true });

  function submit(next: Search) {
    if (JSON.stringify(next) === JSON.stringify(search)) refreshAll();
    else setSearch(next);
  }

  return (
    <Panel>
      <SearchForm onSearch={submit} />
      <Loaded polled={page} noun="the messages">
        {({ messages, scanned_from, scanned_to }) => {
          if (messages.length === 0 && topic.messages === 0) {
            return <Empty title="No messages">Messages appear here when they are published to this topic.</Empty>;
          }
          const button = (label: string, isEnabled: boolean, position: Query) => (
            <button
              key={label} className="button small" disabled={!isEnabled}
              onClick={() => setSearch({ ...search, position })}
            >
              {label}
            </button>
          );
          const older = button("Older", scanned_from > topic.first_sequence, { before: scanned_from });
          const newer = button("Newer", scanned_to < topic.last_sequence, { from: scanned_to + 1 });
          const range = `${formatCount(scanned_from)} to ${formatCount(scanned_to)}`;
          return (
            <>
              {messages.length > 0
                ? <MessageList messages={messages} />
                : <Empty title="No matches in this range">Change the search, or choose Older or Newer.</Empty>}
              <nav className="flush-footer" aria-label="Pages">
                <span>{scanned_from <= scanned_to && `${search.subject ? "Searched" : "Sequences"} ${range}`}</span>
                <div className="actions">{search.isNewestFirst ? [newer, older] : [older, newer]}</div>
              </nav>
            </>
          );
        }}
      </Loaded>
    </Panel>
  );
}

function SearchForm({ onSearch }: { onSearch: (search: Search) => void }) {
  const [start, setStart] = useState<Start>("newest");
  const [sequence, setSequence] = useState("");
  const [time, setTime] = useState("");
  const [subject, setSubject] = useState("");

  function position(): Query {
    switch (start) {
      case "newest":
        return {};
      case "oldest":
        return { from: 1 };
      case "sequence":
        return { from: Number(sequence) };
      case "time":
        return { since: new Date(time).toISOString() };
    }
  }

  function submit(event: FormEvent) {
    event.preventDefault();
    onSearch({ subject: subject.trim(), position: position(), isNewestFirst: start === "newest" });
  }

  return (
    <form className="flush-section search-form" onSubmit={submit}>
      <Field label="Start at"><Select choices={starts} value={start} onChange={setStart} /></Field>
      {start === "sequence" && (
        <Field label="From sequence">
          <TextInput type="number" min={1} required value={sequence} onChange={setSequence} />
        </Field>
      )}
      {start === "time" && (
        <Field label="From local time">
          <TextInput type="datetime-local" step={1} max="2261-12-31T23:59" required value={time} onChange={setTime} />
        </Field>
      )}
      <Field label="Subject filter" isWide>
        <TextInput placeholder="Wildcards: * and >" value={subject} onChange={setSubject} />
      </Field>
      <button className="button">Search</button>
    </form>
  );
}
