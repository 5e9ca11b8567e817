import { useEffect, useRef } from "react";
import { Entry, NodeState } from "./timeline";

const stateNames: Record<Entry["state"], string> = {
  memory: "in memory",
  durable: "on disk",
  committed: "committed",
  expired: "expired",
  corrupt: "corrupt",
};
const marks: Partial<Record<Entry["state"], string>> = { committed: "✓", corrupt: "!" };
const termColors = 4;
const columnsMin = 6;

interface Props {
  nodes: NodeState[];
  topic: string;
  /** Whether a message is labeled with its sequence instead of its term. */
  showsSequences: boolean;
}

/** Each node's log, with equal indexes in one column. */
export function Logs({ nodes, topic, showsSequences }: Props) {
  const entries = nodes.flatMap(({ log }) => log);
  const last = Math.max(1, ...entries.map(({ index }) => index));
  const first = Math.min(last, ...entries.map(({ index }) => index));
  const indexes = Array.from({ length: Math.max(columnsMin, last - first + 1) }, (_, place) => first + place);
  const scroller = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (last > columnsMin) scroller.current?.scrollTo({ left: scroller.current.scrollWidth });
  }, [last]);
  const states = (Object.keys(stateNames) as Entry["state"][])
    .filter((state, place) => place < 3 || entries.some((entry) => entry.state === state));

  return (
    <section className="card guide-logs">
      <div className="guide-card-head">
        <h2>Logs of <code>{topic}</code></h2>
        <ul className="guide-legend">
          {states.map((state) => (
            <li key={state}><span className={`guide-entry sample ${state}`}>{marks[state]}</span>{stateNames[state]}</li>
          ))}
          <li><b>–</b>no message</li>
        </ul>
      </div>
      <div className="guide-scroll" ref={scroller}>
        <table>
          <thead>
            <tr><th scope="col">Entry</th>{indexes.map((index) => <th key={index} scope="col">{index}</th>)}</tr>
          </thead>
          <tbody>
            {nodes.map(({ node, role, log }) => (
              <tr key={node} className={role}>
                <th scope="row">{node} <small>{role}</small></th>
                {indexes.map((index) => (
                  <td key={index}>
                    <Cell entry={log.find((one) => one.index === index)} showsSequence={showsSequences} />
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}

function Cell({ entry, showsSequence }: { entry?: Entry; showsSequence: boolean }) {
  if (!entry) return <span className="guide-entry empty" />;
  const { text, term, state, sequence } = entry;
  const content = text ? `Message ${text}, sequence ${sequence}` : "An entry without a message";
  const title = `${content}, from term ${term}: ${stateNames[state]}`;
  return (
    <span className={`guide-entry ${state} term-${term % termColors}`} role="img" title={title} aria-label={title}>
      <b>{text || "–"}</b>
      <small>{showsSequence && text ? `seq ${sequence}` : `term ${term}`}</small>
      {marks[state] && <i>{marks[state]}</i>}
    </span>
  );
}
