import { useEffect, useRef, useState } from "react";
import { countUntil, GuideEvent, lastAt } from "./timeline";

/** Simulated milliseconds per real millisecond. Playback slows down around events. */
const rates = { busy: 0.025, quiet: 0.2, idle: 1 };
const busyMs = 25;
const idleAfterMs = 1_500;
/** A sandbox pauses after this time without events. No timeout of a node is longer. */
const restAfterMs = 12_000;
/** The longest animation of a step in a story, in real milliseconds. */
const stepMaxMs = 4_000;
const readingMsPerCharacter = 45;

export const prefersReducedMotion = () => matchMedia("(prefers-reduced-motion: reduce)").matches;

function paceAt(events: GuideEvent[], t: number): keyof typeof rates {
  const count = countUntil(events, t);
  const since = t - (events[count - 1]?.t ?? 0);
  const until = (events[count]?.t ?? Infinity) - t;
  if (Math.min(since, until) < busyMs) return "busy";
  return since < idleAfterMs ? "quiet" : "idle";
}

function realDuration(events: GuideEvent[], from: number, to: number): number {
  let total = 0;
  for (let t = from; t < to; t++) total += 1 / rates[paceAt(events, t)];
  return total;
}

interface Script {
  events: GuideEvent[];
  /** The events at which a step ends. */
  stops: GuideEvent[];
  end: number;
  /** Asks a sandbox to simulate more time. A story has none. */
  advance?: (ms: number) => Promise<unknown>;
}

export type Player = ReturnType<typeof usePlayer>;

/** Moves the playhead along a timeline. */
export function usePlayer(script: Script) {
  const [t, setT] = useState(script.events[0]?.t ?? 0);
  const [mode, setMode] = useState<"paused" | "playing" | "stepping">(script.advance ? "playing" : "paused");
  const [speed, setSpeed] = useState(1);
  const now = useRef({ script, t, isAdvancing: false, readUntil: 0, hurry: 1 }).current;
  now.script = script;

  const move = (time: number) => setT((now.t = time));
  const nextOf = (events: GuideEvent[]): GuideEvent | undefined => events[countUntil(events, now.t)];
  const seek = (time: number) => {
    move(time);
    setMode("paused");
  };

  /** Plays `elapsed` real milliseconds, and returns whether to go on. */
  const play = (elapsed: number): boolean => {
    const { events, stops, end, advance } = now.script;
    const rate = rates[paceAt(events, now.t)] * speed * now.hurry;
    const stop = nextOf(stops);
    const wanted = !advance && prefersReducedMotion() ? Infinity : now.t + elapsed * rate;
    const isStopping = stop && wanted >= stop.t && (mode === "stepping" || !advance);
    move(isStopping ? stop.t : Math.max(now.t, Math.min(wanted, end)));
    if (isStopping) {
      now.readUntil = performance.now() + ((stop.caption?.length ?? 0) * readingMsPerCharacter) / speed;
      return mode === "playing" && now.t < end;
    }
    if (!advance) return now.t < end;
    // Stay only a little ahead, because the reader's next command applies at the end of the run.
    if (!now.isAdvancing && end - now.t < rate * 100) {
      now.isAdvancing = true;
      advance(Math.min(1000, Math.ceil(rate * 200))).then(() => (now.isAdvancing = false));
    }
    const rest = (lastAt(events, now.t)?.t ?? 0) + restAfterMs;
    return now.t < rest || wanted - elapsed * rate >= rest;
  };

  useEffect(() => {
    if (mode === "paused") return;
    let before = performance.now();
    let frame = requestAnimationFrame(function tick() {
      const time = performance.now();
      const goesOn = time < now.readUntil || play(Math.min(time - before, 200));
      before = time;
      if (goesOn) frame = requestAnimationFrame(tick);
      else setMode("paused");
    });
    return () => cancelAnimationFrame(frame);
  }, [mode, speed]);

  const start = (newMode: typeof mode, hurry = 1) => {
    Object.assign(now, { readUntil: 0, hurry });
    setMode(newMode);
  };

  return {
    t,
    mode,
    speed,
    setSpeed,
    seek,
    isFastForward: mode !== "paused" && paceAt(script.events, t) === "idle",
    /** Continues playing at a time. */
    resume(time: number) {
      move(time);
      start("playing");
    },
    toggle() {
      if (mode === "playing") return setMode("paused");
      if (!script.advance && now.t >= script.end) move(script.events[0].t);
      start("playing");
    },
    /** Animates to the next stop. A second call skips the animation. */
    next() {
      const stop = nextOf(script.stops);
      if (stop && (mode === "stepping" || prefersReducedMotion())) return seek(stop.t);
      if (stop) start("stepping", Math.max(1, realDuration(script.events, now.t, stop.t) / stepMaxMs));
      else if (script.advance) start("stepping");
    },
    back: () => seek((lastAt(script.stops, now.t, (stop) => stop.t < now.t) ?? script.events[0]).t),
    nextEvent: () => seek(nextOf(script.events)?.t ?? now.t),
    previousEvent: () => seek(lastAt(script.events, now.t, (event) => event.t < now.t)?.t ?? now.t),
  };
}
