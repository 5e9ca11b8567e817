import { ReactNode, useMemo, useState } from "react";
import { Clocks } from "./Clocks";
import { Consumer } from "./Consumer";
import { EventOrder } from "./EventOrder";
import { Logs } from "./Logs";
import { Player, usePlayer } from "./player";
import { Ring } from "./Ring";
import { SpaceTime } from "./SpaceTime";
import { countUntil, GuideEvent, nodesAt, Timeline } from "./timeline";
import { Transport } from "./Transport";

interface Props {
  timeline: Timeline;
  /** The story's caption, or the sandbox's controls. */
  lead: (player: Player, stops: GuideEvent[]) => ReactNode;
  advance?: (ms: number) => Promise<unknown>;
  selected?: string;
  onSelect?: (node: string) => void;
}

/** Draws a timeline at the playhead. It knows no rule of Raft: the simulator has decided everything. */
export function Viewer({ timeline, lead, advance, selected, onSelect }: Props) {
  const [window, setWindow] = useState(timeline.window);
  const isLive = timeline.sandbox !== undefined;
  const isClocks = timeline.guide.id === "clocks";
  const events = useMemo(
    () => timeline.events.filter((event) => event.window === undefined || event.window === window),
    [timeline.events, window],
  );
  const stops = useMemo(() => (isLive ? events : timeline.events.filter(({ caption }) => caption)), [events]);
  const end = isLive ? timeline.end : stops[stops.length - 1].t;
  const player = usePlayer({ events, stops, end, advance });
  const { t } = player;
  const nodes = nodesAt(timeline, t);
  const past = events.slice(0, countUntil(events, t));
  const event = past[past.length - 1];
  const feed = <Feed events={past} onSeek={player.seek} />;

  return (
    <div className={`guide-viewer ${timeline.guide.id}`}>
      {lead(player, stops)}
      <Rule event={event} timeline={timeline} />
      <div className="guide-picture">
        {isClocks && <SpaceTime timeline={timeline} t={t} />}
        {isClocks && <Clocks timeline={timeline} t={t} nodes={nodes} />}
        {timeline.consumerSettings ? (
          <Consumer timeline={timeline} settings={timeline.consumerSettings} t={t} nodes={nodes} feed={feed} />
        ) : (
          <>
            <section className="card guide-stage">
              <Ring timeline={timeline} t={t} nodes={nodes} active={event.node} selected={selected} onSelect={onSelect}
                showsHeartbeats={!player.isFastForward} />
              {player.isFastForward && <p className="guide-stage-note">Only heartbeats. Fast-forwarding…</p>}
            </section>
            <div className="guide-side">
              {window !== undefined && <EventOrder timeline={timeline} t={t} window={window} onWindow={setWindow} />}
              <Logs nodes={nodes} topic={timeline.guide.topic} showsSequences={timeline.guide.id === "topics"} />
              {window === undefined && !isClocks && feed}
            </div>
          </>
        )}
      </div>
      <Transport player={player} stops={stops} end={end} isLive={isLive} />
    </div>
  );
}

function Rule({ event, timeline }: { event: GuideEvent; timeline: Timeline }) {
  const rule = event.rule ?? timeline.rules[event.kind];
  return (
    <section className="card guide-rule" aria-label="The rule that just applied">
      <p className="guide-eyebrow">Just now: {event.text}</p>
      <h2><span>Rule</span> {rule.name}</h2>
      <p>{rule.why}</p>
    </section>
  );
}

function Feed({ events, onSeek }: { events: GuideEvent[]; onSeek: (t: number) => void }) {
  return (
    <section className="card guide-feed">
      <div className="guide-card-head"><h2>Events</h2><span className="guide-hint">Shift + ← → steps by event</span></div>
      <ol>
        {events.slice(-40).reverse().map(({ t, text }) => (
          <li key={t}>
            <button tabIndex={-1} onClick={() => onSeek(t)}><time>{(t / 1000).toFixed(3)} s</time>{text}</button>
          </li>
        ))}
      </ol>
    </section>
  );
}
