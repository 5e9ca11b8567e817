import { useState } from "react";
import { GuideListEntry } from "../api/generated";
import { ConsumerControls } from "./ConsumerControls";
import { Player } from "./player";
import { Command, isExported, useSandbox } from "./source";
import { Failure, Loading, Notice } from "./Status";
import { formatMs, isCut, lastAt, nodesAt, Timeline } from "./timeline";
import { Viewer } from "./Viewer";

const skews = [-60_000, -5_000, -200, 0, 200, 5_000, 60_000];
const ages = [0, 100, 250, 500, 1_500];

export function Sandbox({ guide }: { guide: GuideListEntry }) {
  const [attempt, setAttempt] = useState(0);
  if (isExported()) {
    return (
      <Notice title="The sandbox needs a running Wiber">
        <p>
          These pages contain only the stories. To crash nodes yourself,{" "}
          {window.wiberProject ? <a href={window.wiberProject}>install Wiber</a> : "install Wiber"}, run this command,
          and open the address that it prints:
        </p>
        <pre>wiber guide</pre>
      </Notice>
    );
  }
  return <Session key={attempt} guide={guide} onReset={() => setAttempt(attempt + 1)} />;
}

function Session({ guide, onReset }: { guide: GuideListEntry; onReset: () => void }) {
  const { timeline, failure, refusal, send } = useSandbox(guide.id);
  const [choice, setChoice] = useState<string>();
  if (failure) return <Failure title="The sandbox is not running" error={failure} onRetry={onReset} />;
  if (!timeline) return <Loading text="Starting a simulated cluster…" />;
  const node = choice ?? timeline.events[0].node ?? guide.nodes[0];
  const lead = (player: Player) => {
    const act = async (command: Command) => {
      const more = await send(command);
      if (more) player.resume(more.end);
    };
    return (
      <section className="card guide-controls" aria-label="Sandbox controls">
        {timeline.consumerSettings
          ? <ConsumerControls {...{ timeline, act, onReset }} />
          : <Controls {...{ timeline, node, act, onReset }} onSelect={setChoice} />}
        {refusal && <p className="guide-refusal" role="alert">{refusal}</p>}
        <div className="guide-row guide-ideas">
          <span>Try this</span>
          <ul>{guide.ideas.map((idea) => <li key={idea}>{idea}</li>)}</ul>
        </div>
      </section>
    );
  };
  return (
    <Viewer timeline={timeline} lead={lead} advance={(ms) => send({ action: "advance", ms })} selected={node}
      onSelect={setChoice} />
  );
}

interface ControlsProps {
  timeline: Timeline;
  node: string;
  onSelect: (node: string) => void;
  act: (command: Command) => void;
  onReset: () => void;
}

/** Commands apply at the end of the run, so the controls show that state and not the playhead's. */
function Controls({ timeline, node, onSelect, act, onReset }: ControlsProps) {
  const { guide, end } = timeline;
  const state = nodesAt(timeline, end).find((one) => one.node === node);
  const skew = state?.skew ?? 0;
  const button = (label: string, command: Command, disabled = false) => (
    <button className="button small" disabled={disabled} onClick={() => act(command)}>{label}</button>
  );
  const isDown = state?.role === "down";
  return (
    <>
      <div className="guide-row">
        <span>Node</span>
        <div className="guide-segments" role="group" aria-label="Node to act on">
          {guide.nodes.map((name) => (
            <button key={name} aria-pressed={name === node} onClick={() => onSelect(name)}>{name}</button>
          ))}
        </div>
        {button(isDown ? "Restart" : "Crash", { action: isDown ? "restart" : "crash", node })}
        {button("Cut power", { action: "power-cut", node }, isDown)}
        {guide.id === "storage" && button("Corrupt disk", { action: "corrupt", node })}
        <select aria-label={`Clock of ${node}`} value={skews.includes(skew) ? skew : 0}
          onChange={(event) => act({ action: "skew", node, ms: Number(event.target.value) })}>
          {skews.map((ms) => (
            <option key={ms} value={ms}>Clock {ms ? formatMs(ms, { signed: true }) : "correct"}</option>
          ))}
        </select>
      </div>
      <div className="guide-row">
        <span>Network</span>
        {guide.nodes.filter((peer) => peer !== node).map((peer) => {
          const action = isCut(timeline, end, node, peer) ? "heal" : "cut";
          const label = `${action === "cut" ? "Cut" : "Heal"} ${node}–${peer}`;
          const onClick = () => act({ action, node, peer });
          return <button key={peer} className="button small" onClick={onClick}>{label}</button>;
        })}
        {button(`Isolate ${node}`, { action: "cut", node })}
        {button("Heal all", { action: "heal" }, !lastAt(timeline.cuts, end)?.links.length)}
      </div>
      <Publish node={node} hasEventTime={timeline.windows !== undefined} act={act} onReset={onReset} />
    </>
  );
}

type PublishProps = Pick<ControlsProps, "node" | "act" | "onReset"> & { hasEventTime: boolean };

function Publish({ node, hasEventTime, act, onReset }: PublishProps) {
  const [id, setID] = useState("");
  const [age, setAge] = useState(0);
  return (
    <form className="guide-row" onSubmit={(event) => {
      event.preventDefault();
      act({ action: "publish", node, ...(hasEventTime ? { ms: age } : { id: id.trim() || undefined }) });
    }}>
      <span>Client</span>
      <button className="button small primary">Publish through {node}</button>
      {hasEventTime ? (
        <select aria-label="Event time" value={age} onChange={(event) => setAge(Number(event.target.value))}>
          {ages.map((ms) => <option key={ms} value={ms}>Event time: {ms ? `${formatMs(ms)} ago` : "now"}</option>)}
        </select>
      ) : (
        <input aria-label="Message ID" placeholder="Message ID (optional)" maxLength={16} value={id}
          onChange={(event) => setID(event.target.value)} />
      )}
      <button type="button" className="button small reset" onClick={onReset}>Start over</button>
    </form>
  );
}
