import { useLayoutEffect } from "react";
import { Player } from "./player";
import { GuideEvent, lastAt } from "./timeline";

interface Props {
  player: Player;
  stops: GuideEvent[];
  end: number;
  isLive: boolean;
}

const marksMax = 150;

/** Step, play and scrub, by pointer and by keyboard. */
export function Transport({ player, stops, end, isLive }: Props) {
  useKeys(player);
  const { t, mode, speed } = player;
  const start = stops[0].t;
  const isPlaying = mode === "playing";
  const scrub = (time: number) => {
    const near = lastAt(stops, time + end / 200, (stop) => stop.t > time - end / 200);
    player.seek(Math.max(start, time > end - 1 ? end : (near?.t ?? time)));
  };
  return (
    <div className="card guide-transport">
      <div className="guide-buttons">
        <button className="button" onClick={player.back} disabled={t <= start} title="Left arrow">
          <Icon path="M10 3 5 8l5 5" />Back
        </button>
        <button className="button play" onClick={player.toggle} title="Space">
          <Icon path={isPlaying ? "M5.5 3v10M10.5 3v10" : "M5 3v10l8-5z"} />{isPlaying ? "Pause" : "Play"}
        </button>
        <button className={isLive ? "button" : "button primary"} onClick={player.next} disabled={!isLive && t >= end}
          title="Right arrow">
          Next<Icon path="m6 3 5 5-5 5" />
        </button>
      </div>
      <div className="guide-scrubber">
        <div aria-hidden="true">
          {stops.slice(-marksMax).map((stop) => (
            <i key={stop.t} className={stop.t <= t ? "passed" : ""} style={{ left: `${(100 * stop.t) / end}%` }} />
          ))}
        </div>
        <input type="range" aria-label="Timeline" aria-valuetext={`${Math.round(t)} ms`} min={0} max={end} step="any"
          value={t} onChange={(event) => scrub(event.target.valueAsNumber)} />
      </div>
      <span className="guide-time" title="Simulated time">{(t / 1000).toFixed(3)} s</span>
      <select aria-label="Speed" value={speed} onChange={(event) => player.setSpeed(Number(event.target.value))}>
        {[0.5, 1, 2, 4].map((factor) => <option key={factor} value={factor}>{factor}×</option>)}
      </select>
    </div>
  );
}

function Icon({ path }: { path: string }) {
  return <svg className="guide-icon" viewBox="0 0 16 16" aria-hidden="true"><path d={path} /></svg>;
}

function useKeys(player: Player) {
  // A layout effect handles a key that is pressed as soon as a step appears.
  useLayoutEffect(() => {
    const onKey = (event: KeyboardEvent) => {
      const target = event.target as Element;
      if (event.altKey || event.ctrlKey || event.metaKey) return;
      if (target.matches("select, textarea, input:not([aria-label=Timeline], [type=checkbox])")) return;
      if (event.key === "ArrowRight") (event.shiftKey ? player.nextEvent : player.next)();
      else if (event.key === "ArrowLeft") (event.shiftKey ? player.previousEvent : player.back)();
      else if (event.key === " " && !target.matches("button, summary, [type=checkbox]")) player.toggle();
      else return;
      event.preventDefault();
    };
    window.addEventListener("keydown", onKey);
    return () => window.removeEventListener("keydown", onKey);
  });
}
