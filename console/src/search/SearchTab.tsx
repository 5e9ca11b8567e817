import "./search.css";
import { endpoint, get } from "../api/client";
import { MessagePage, SearchMatch, TopicReport } from "../api/generated";
import { refreshAll, usePoll } from "../api/poll";
import { Column, DataTable } from "../components/DataTable";
import { formatBytes, formatTime, plural } from "../components/format";
import { Panel } from "../components/Layout";
import { Badge, Empty, Loaded, Notice } from "../components/Status";
import { MessageDetail } from "../messages/MessageList";
import { prepare, toText } from "../messages/payload";
import { href, useRoute } from "../shell/route";
import { SearchForm } from "./SearchForm";
import { Search, useSearch } from "./useSearch";

/** Searches a topic's messages. An address that ends in a sequence shows that message, and keeps the results. */
export function SearchTab({ topic: { name } }: { topic: TopicReport }) {
  const { search, start, stop, resume } = useSearch(name);
  const sequence = Number(useRoute()[3]) || undefined;
  return (
    <>
      {sequence && <FoundMessage topic={name} sequence={sequence} />}
      <div hidden={sequence !== undefined}>
        <Panel>
          <SearchForm onSearch={start} />
          {search ? (
            <>
              <Progress search={search} onStop={stop} onContinue={resume} />
              {search.error && <Notice tone="bad">{search.error}</Notice>}
              <Results key={search.id} topic={name} search={search} />
            </>
          ) : (
            <Empty title="Find messages by their content">
              The search reads every message in the range, including archived ones. You can stop it at any time.
            </Empty>
          )}
        </Panel>
      </div>
    </>
  );
}

const stateLabels: Record<Search["state"], string> = {
  running: "Searching…", stopped: "Stopped.", paused: "Paused.", failed: "Failed.", done: "Done.",
};

function Progress({ search, onStop, onContinue }: { search: Search; onStop: () => void; onContinue: () => void }) {
  const { state, matches, messages, scanned, remaining } = search;
  const percent = state === "done" ? 100 : Math.floor((100 * scanned) / Math.max(1, scanned + remaining));
  const isRunning = state === "running";
  return (
    <div className="flush-section search-progress">
      <span role="status" aria-busy={isRunning}>
        <span className="strong">{stateLabels[state]}</span>{" "}
        {plural(matches.length, "match", "matches")} in {plural(messages, "message")}
        {state !== "done" && <span className="muted"> ({percent}% of the range)</span>}
      </span>
      {state !== "done" && (
        <>
          <progress className="replica-progress" aria-label="Search progress" max={100} value={percent} />
          <button className="button small" onClick={isRunning ? onStop : onContinue}>
            {isRunning ? "Stop" : "Continue"}
          </button>
        </>
      )}
    </div>
  );
}

function Results({ topic, search: { matches, state, query } }: { topic: string; search: Search }) {
  if (matches.length === 0) {
    return state === "done" ? <Empty title="No matches">Try a shorter text, or a wider range.</Empty> : null;
  }
  const columns: Column<SearchMatch>[] = [
    {
      title: "Sequence",
      sortKey: (row) => row.sequence,
      cell: ({ sequence }) => (
        <a className="strong" href={href("topics", topic, "search", String(sequence))}>{sequence}</a>
      ),
    },
    {
      title: "Time",
      sortKey: (row) => row.sequence,
      isSecondary: true,
      cell: (row) => <span className="muted">{formatTime(row.time)}</span>,
    },
    {
      title: "Subject",
      sortKey: (row) => row.subject,
      isSecondary: true,
      cell: ({ subject }) => <span className="clipped mono" title={subject}>{subject}</span>,
    },
    { title: "Match", sortKey: (row) => row.before + row.match + row.after, cell: (row) => <Excerpt match={row} /> },
    {
      title: "Size",
      sortKey: (row) => row.size,
      isNumeric: true,
      isSecondary: true,
      cell: (row) => formatBytes(row.size),
    },
  ];
  const initialSort = { title: "Sequence", isDescending: query.order === "newest" };
  return <DataTable columns={columns} rows={matches} rowKey={(row) => row.sequence} initialSort={initialSort} />;
}

function Excerpt({ match: { found_in, before, match, after } }: { match: SearchMatch }) {
  const visible = (text: string) => toText(new TextEncoder().encode(text));
  return (
    <span className="excerpt mono">
      {found_in === "header" && <><Badge tone="neutral" label="Header" />{" "}</>}
      {visible(before)}{match && <mark>{visible(match)}</mark>}{visible(after)}
    </span>
  );
}

function FoundMessage({ topic, sequence }: { topic: string; sequence: number }) {
  const url = endpoint(["topics", topic, "history"], { from: sequence, limit: 1 });
  const load = async (signal: AbortSignal) =>
    (await get<MessagePage>(url, signal)).messages.filter((message) => message.sequence === sequence).map(prepare);
  const polled = usePoll(url, load, {});
  const back = <a className="button small" href={href("topics", topic, "search")}>Back to the search</a>;
  return (
    <Panel title={`Message ${sequence}`} actions={back}>
      <Loaded polled={polled} noun="the message">
        {([message]) => message
          ? <MessageDetail message={message} onDeleted={refreshAll} />
          : <Empty title="This message does not exist">It may have expired, or been deleted.</Empty>}
      </Loaded>
    </Panel>
  );
}
