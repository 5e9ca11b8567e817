import { countUntil, formatMs, lastAt, Timeline } from "./timeline";

interface Props {
  timeline: Timeline;
  t: number;
  window: number;
  onWindow: (window: number) => void;
}

type Reading = Timeline["stored"][number] & { state: "held" | "delivered" | "late" };

const shownMax = 12;

/** The window slider, and what the simulator's subscriber with that window has received. */
export function EventOrder({ timeline, t, window, onWindow }: Props) {
  const windows = timeline.windows?.map((stop) => stop.window) ?? [];
  const deliveries = timeline.deliveries.filter((one) => one.window === window && one.t <= t);
  const stored = timeline.stored.slice(0, countUntil(timeline.stored, t)).map((message): Reading => {
    const delivery = deliveries.find(({ sequence }) => sequence === message.sequence);
    return { ...message, state: !delivery ? "held" : delivery.late ? "late" : "delivered" };
  });
  const delivered = deliveries.flatMap((delivery) => {
    const reading = stored.find(({ sequence }) => sequence === delivery.sequence);
    return reading ? { ...reading, wait: delivery.t - reading.t } : [];
  });
  const lateCount = deliveries.filter(({ late }) => late).length;
  const wait = delivered.reduce((sum, one) => sum + one.wait, 0) / Math.max(1, delivered.length);
  const watermark = lastAt(timeline.watermarks, t, (one) => one.window === window)?.value;

  return (
    <section className="card guide-order">
      <div className="guide-window">
        <label htmlFor="guide-window">Window</label>
        <input id="guide-window" type="range" min={0} max={windows.length - 1} value={windows.indexOf(window)}
          aria-valuetext={formatMs(window)} onChange={(event) => onWindow(windows[event.target.valueAsNumber])} />
        <b>{formatMs(window)}</b>
        <output>{lateCount} late · average wait {formatMs(wait)}</output>
      </div>
      {!timeline.sandbox && window !== timeline.window && (
        <p className="guide-hint">The captions describe a window of {timeline.window} ms.</p>
      )}
      <Axis readings={stored.slice(-shownMax)} watermark={watermark} />
      <dl>
        <Row name="In the log" readings={stored} isPlain />
        <Row name="Held" readings={stored.filter(({ state }) => state === "held")} />
        <Row name="Delivered" readings={delivered} />
      </dl>
    </section>
  );
}

function Row({ name, readings, isPlain }: { name: string; readings: Reading[]; isPlain?: boolean }) {
  return (
    <div>
      <dt>{name}</dt>
      <dd data-row={name}>
        {readings.slice(-shownMax).map(({ sequence, text, state }) => (
          <span key={sequence} className={`guide-reading ${isPlain ? "" : state}`}>
            {text}{!isPlain && state === "late" && <small> late</small>}
          </span>
        ))}
      </dd>
    </div>
  );
}

function Axis({ readings, watermark }: { readings: Reading[]; watermark?: number }) {
  const times = readings.flatMap(({ eventTime }) => eventTime ?? []);
  const start = (times.length > 0 ? Math.min(...times) : 0) - 300;
  const end = Math.max(start + 1150, ...times.map((time) => time + 100));
  const percent = (time: number) => Math.max(0, (100 * (time - start)) / (end - start));
  const mark = watermark === undefined ? undefined : percent(watermark);
  return (
    <svg className="guide-axis" role="img" aria-label="The messages and the watermark on the axis of event time">
      {mark !== undefined && <rect className="passed" width={`${mark}%`} y="18" height="36" />}
      <line className="axis" x2="100%" y1="54" y2="54" />
      <text x="100%" y="68" textAnchor="end">event time →</text>
      {mark !== undefined && (
        <g className="watermark">
          <line x1={`${mark}%`} x2={`${mark}%`} y1="15" y2="54" />
          <text x={`${mark}%`} y="11" textAnchor={mark < 12 ? "start" : mark > 85 ? "end" : "middle"}>watermark</text>
        </g>
      )}
      {readings.map(({ sequence, text, eventTime, state }) => eventTime !== null && (
        <g key={sequence} className={`reading ${state}`}>
          <circle cx={`${percent(eventTime)}%`} cy="36" r="11" />
          <text x={`${percent(eventTime)}%`} y="40" textAnchor="middle">{text}</text>
        </g>
      ))}
    </svg>
  );
}
