import { countUntil, formatClock, lastAt, NodeState, Timeline } from "./timeline";

/** Each node's clocks, and the values that the newest messages were stamped with. */
export function Clocks({ timeline, t, nodes }: { timeline: Timeline; t: number; nodes: NodeState[] }) {
  const stamps = timeline.stamps.slice(0, countUntil(timeline.stamps, t)).slice(-4);
  return (
    <section className="card guide-clocks">
      <div className="guide-scroll">
        <table>
          <thead>
            <tr>
              <th>Clocks</th><th>System clock</th><th>Cluster time</th><th>Hybrid clock</th><th>Lamport</th>
            </tr>
          </thead>
          <tbody>
            {nodes.map(({ node, role, skew }) => {
              const clock = role === "down" ? undefined : lastAt(timeline.clocks, t, (one) => one.node === node);
              return (
                <tr key={node}>
                  <th scope="row">
                    {node} {(role === "leader" || role === "down") && <small>{role}</small>}{" "}
                    {clock?.outlier && <small className="wrong">outlier</small>}
                  </th>
                  <td className={Math.abs(skew) >= 50 ? "wrong" : ""}>{formatClock(t + skew)}</td>
                  <td>{clock ? formatClock(t + clock.clusterError) : "–"}</td>
                  <td>{clock?.hlc == null ? "–" : formatClock(clock.hlc)}</td>
                  <td>{clock?.lamport ?? "–"}</td>
                </tr>
              );
            })}
          </tbody>
          <tbody className="stamps">
            {stamps.map(({ text, timestamp, lamport }) => (
              <tr key={`${text} ${lamport}`}>
                <th scope="row" colSpan={3}>Message {text} is stamped</th>
                <td>{formatClock(timestamp)}</td>
                <td>{lamport}</td>
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      <p>
        The hybrid and Lamport clocks move only when the node sends, receives or stamps. Hidden heartbeats count too.
        On a receipt, textbooks take <code>max(own, sent) + 1</code>. Wiber takes <code>max(own, sent)</code>, so both
        ends of an arrow can have the same value.
      </p>
      <p className="guide-hint">The cluster and its logs are below ↓</p>
    </section>
  );
}
