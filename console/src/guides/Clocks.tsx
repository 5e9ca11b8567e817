import { countUntil, formatClock, formatMs, lastAt, NodeState, Timeline } from "./timeline";

/** Each node's three clocks, and the values that the newest messages were stamped with. */
export function Clocks({ timeline, t, nodes }: { timeline: Timeline; t: number; nodes: NodeState[] }) {
  const stored = timeline.stored.slice(0, countUntil(timeline.stored, t)).slice(-4);
  return (
    <section className="card guide-clocks">
      <div className="guide-scroll">
        <table>
          <thead>
            <tr>
              <th>Clocks</th><th>System clock</th><th>Hybrid clock</th><th>Lamport</th><th>Against cluster time</th>
            </tr>
          </thead>
          <tbody>
            {nodes.map(({ node, role, skew }) => {
              const clock = role === "down" ? undefined : lastAt(timeline.clocks, t, (one) => one.node === node);
              return (
                <tr key={node} className={clock?.state}>
                  <th scope="row">{node}</th>
                  <td className={Math.abs(skew) >= 50 ? "wrong" : ""}>{formatClock(t + skew)}</td>
                  <td>{clock?.hlc == null ? "–" : formatClock(clock.hlc)}</td>
                  <td>{clock?.lamport ?? "–"}</td>
                  <td>
                    {clock?.offset != null && `${formatMs(clock.offset, { signed: true })} `}
                    <span className="state">{clock?.state ?? "–"}</span>
                  </td>
                </tr>
              );
            })}
          </tbody>
          <tbody className="stamps">
            {stored.map(({ sequence, text, timestamp, lamport }) => (
              <tr key={sequence}>
                <th scope="row" colSpan={2}>Message {text} is stamped</th>
                <td>{formatClock(timestamp)}</td>
                <td colSpan={2}>{lamport}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </section>
  );
}
