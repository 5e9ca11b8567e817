import { memo, useLayoutEffect, useRef, useState } from "react";
import { endpoint, get } from "../api/client";
import { LogPage } from "../api/generated";
import { usePoll } from "../api/poll";
import { formatTime, joinWithAnd } from "../components/format";
import { Choice, TextInput } from "../components/Inputs";
import { Panel } from "../components/Layout";
import { NodePicker } from "../components/NodePicker";
import { Empty, Loading, Notice, Tone } from "../components/Status";
import { useSession } from "../shell/session";

/** The console keeps this many lines of each node, and shows this many in total. */
const linesMax = 500;
const levelTones = new Map<string, Tone>([["warning", "warn"], ["error", "bad"], ["critical", "bad"]]);

interface Line {
  id: number;
  node: string;
  /** In RFC 3339 format. A line without a time, such as a crash report, has that of the line before it. */
  time: string;
  level: string;
  text: string;
}

/** The recent lines of one node's log. */
class NodeLog {
  private static lineCount = 0;
  private after = 0;
  lines: Line[] = [];
  hasFailed = false;

  constructor(readonly node: string) {}

  async update(signal: AbortSignal) {
    const url = endpoint(["nodes", this.node, "logs"], { after: this.after });
    const reply = await get<LogPage>(url, signal).catch(() => undefined);
    if (signal.aborted) return;
    this.hasFailed = !reply;
    if (!reply) return;
    this.after = reply.next;
    for (const text of reply.lines) this.lines.push(this.parse(text));
    this.lines = this.lines.slice(-linesMax);
  }

  private parse(line: string): Line {
    const previousTime = this.lines[this.lines.length - 1]?.time ?? "";
    const [, time = previousTime, level = "", text = line] = /^(\d{4}-\S+Z) (\w+) (.*)$/s.exec(line) ?? [];
    return { id: NodeLog.lineCount++, node: this.node, time, level, text };
  }
}

/** The live logs of all nodes, merged by time. */
export function Logs() {
  const { nodes } = useSession();
  const [chosen, setChosen] = useState("");
  const [filter, setFilter] = useState("");
  const logs = useRef(new Map<string, NodeLog>()).current;
  // The launcher also has the logs of the nodes that are down.
  const readable = nodes.filter((node) => node.isUp || node.process).map((node) => node.id);

  async function load(signal: AbortSignal) {
    for (const node of readable) if (!logs.has(node)) logs.set(node, new NodeLog(node));
    await Promise.all(readable.map((node) => logs.get(node)?.update(signal)));
    return [...logs.values()].flatMap((log) => log.lines).sort(byTime);
  }
  const { data } = usePoll(readable.join(), load, { intervalMs: 1000, keepPrevious: true });

  const wanted = filter.trim().toLowerCase();
  const isChosen = (node: string) => !chosen || node === chosen;
  const matches = ({ level, text }: Line) => `${level} ${text}`.toLowerCase().includes(wanted);
  const lines = data?.filter((line) => isChosen(line.node) && matches(line));
  const ids = nodes.map((node) => node.id);
  const silent = ids.filter((id) => isChosen(id) && (!readable.includes(id) || logs.get(id)?.hasFailed));
  const choices: Choice<string>[] = [["", "All"], ...ids.map((id): Choice<string> => [id, id])];
  const actions = (
    <>
      <NodePicker choices={choices} value={chosen} onChange={setChosen} />
      <TextInput type="search" aria-label="Filter the log" placeholder="Filter" value={filter} onChange={setFilter} />
    </>
  );
  return (
    <Panel title="Logs" actions={actions}>
      {silent.length > 0 && <Notice tone="warn">Cannot read new lines from {joinWithAnd(silent)}.</Notice>}
      <LogLines key={chosen} lines={lines?.slice(-linesMax)} />
    </Panel>
  );
}

function byTime(a: Line, b: Line): number {
  return a.time === b.time ? a.id - b.id : a.time < b.time ? -1 : 1;
}

/** Stays scrolled to the newest line, unless the user has scrolled up. */
function LogLines({ lines }: { lines?: Line[] }) {
  const pane = useRef<HTMLDivElement>(null);
  const isFollowing = useRef(true);
  useLayoutEffect(() => {
    if (isFollowing.current) pane.current?.scrollTo(0, pane.current.scrollHeight);
  }, [lines?.length, lines?.[lines.length - 1]]);

  return (
    <div
      ref={pane} className="node-log" role="log" aria-live="off" aria-label="Log lines" tabIndex={0}
      onScroll={({ currentTarget: { scrollHeight, scrollTop, clientHeight } }) => {
        isFollowing.current = scrollHeight - scrollTop - clientHeight < 24;
      }}
    >
      {lines ? lines.map((line) => <LogLine key={line.id} line={line} />) : <Loading />}
      {lines?.length === 0 && <Empty title="No log lines">New lines that match appear here.</Empty>}
    </div>
  );
}

const LogLine = memo(function LogLine({ line: { node, time, level, text } }: { line: Line }) {
  return (
    <p>
      <span className="muted">{time && formatTime(time)}</span> <span className="log-node">{node}</span>{" "}
      <span className={`log-level tone-${levelTones.get(level) ?? "neutral"}`}>{level.padEnd(7)}</span> {text}
    </p>
  );
});
