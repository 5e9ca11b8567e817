import { useState } from "react";
import { Command } from "./source";
import { formatMs, nodesAt, Timeline } from "./timeline";

const customers = ["ann", "bob", "eve"];
const delays = [0, 1_000, 3_000];
const nakDelayMs = 1_000;

interface Props {
  timeline: Timeline;
  act: (command: Command) => void;
  onReset: () => void;
}

/** The reader publishes, and answers for the workers. The controls show the end of the run, where commands apply. */
export function ConsumerControls({ timeline, act, onReset }: Props) {
  const [delay, setDelay] = useState(0);
  const { workers } = timeline.consumer[timeline.consumer.length - 1];
  const button = (label: string, command: Command, disabled = false) => (
    <button className="button small" disabled={disabled} onClick={() => act(command)}>{label}</button>
  );
  return (
    <>
      <div className="guide-row">
        <span>Publish</span>
        {customers.map((key) => (
          <button key={key} className="button small primary" onClick={() => act({ action: "publish", key, ms: delay })}>
            Order from {key}
          </button>
        ))}
        <select aria-label="Delay" value={delay} onChange={(event) => setDelay(Number(event.target.value))}>
          {delays.map((ms) => <option key={ms} value={ms}>{ms ? `Delay: ${formatMs(ms)}` : "No delay"}</option>)}
        </select>
      </div>
      {workers.map(({ name: worker, up, job }) => (
        <div key={worker} className="guide-row" role="group" aria-label={`Worker ${worker}`}>
          <span>{worker}</span>
          {button("Ack", { action: "ack", worker }, !job)}
          {button("Nak", { action: "nak", worker }, !job)}
          {button(`Nak for ${formatMs(nakDelayMs)}`, { action: "nak", worker, ms: nakDelayMs }, !job)}
          {button("Terminate", { action: "terminate", worker }, !job)}
          {button(up ? "Crash" : "Restart", { action: up ? "crash" : "restart", worker })}
        </div>
      ))}
      <div className="guide-row">
        <span>Nodes</span>
        {nodesAt(timeline, timeline.end).map(({ node, role }) => (
          <button key={node} className="button small"
            onClick={() => act({ action: role === "down" ? "restart" : "crash", node })}>
            {role === "down" ? "Restart" : "Crash"} {node}
          </button>
        ))}
        <button className="button small reset" onClick={onReset}>Start over</button>
      </div>
    </>
  );
}
