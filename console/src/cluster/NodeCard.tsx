import { useState } from "react";
import { change, endpoint } from "../api/client";
import { ProcessReport } from "../api/generated";
import { formatCount, formatMs, formatOffset, missing, plural } from "../components/format";
import { Facts } from "../components/Layout";
import { Badge, Condition } from "../components/Status";
import { showToast } from "../components/Toasts";
import { NodeView, useSession } from "../shell/session";
import { clockConditions } from "../time/conditions";
import { certificateConditions, describeCertificate } from "./certificates";
import { NodeUsage } from "./NodeUsage";

export function NodeCard({ node }: { node: NodeView }) {
  const { cluster, stats, nodeStats, canAdminister } = useSession();
  const { id, member, process, isUp } = node;
  const live = isUp ? member : undefined;
  const lag = isUp ? stats?.lag_entries[id] : undefined;
  const uptime = isUp ? nodeStats.get(id)?.uptime_seconds : undefined;
  const address = member && (member.advertise ?? `${member.host}:${member.port}`);
  const details = [address, process?.pid && `PID ${process.pid}`, ...member?.tags ?? []];
  const certificate = member?.certificate;
  const warning = certificate && certificateConditions[certificate.state];

  return (
    <section className="card node-card" aria-label={`Node ${id}`}>
      <div className="node-title">
        <h2>{id}</h2>
        {live && cluster.data?.meta_leader === id && <Badge tone="accent" label="Meta leader" />}
        {member?.drained && <Badge tone="neutral" label="Drained" />}
        {member?.leaving && <Badge tone="neutral" label="Leaving" />}
        {live && live.clock !== "ok" && <Badge {...clockConditions[live.clock]} />}
        <Badge {...nodeCondition(node)} />
      </div>
      <p className="muted">{details.filter(Boolean).join(" · ") || "No details available"}</p>
      <Facts layout="grid" facts={[
        ["Leads", member ? plural(member.leaders, "topic") : missing],
        ["Replicas", formatCount(member?.replicas)],
        ["Lag", lag === undefined ? missing : plural(lag, "entry", "entries")],
        ["Round trip", live && cluster.data?.node === id ? "Local" : formatMs(live?.rtt_ms)],
        ["Clock offset", formatOffset(live?.clock_offset_ms)],
        ["Uptime", uptime === undefined ? missing : uptime < 1 ? "0 s" : formatMs(Math.floor(uptime) * 1000)],
      ]} />
      <NodeUsage node={id} isUp={isUp} />
      {certificate && (
        <p className="muted node-certificate">{warning && <Badge {...warning} />} {describeCertificate(certificate)}</p>
      )}
      {process && canAdminister && <ProcessControls process={process} />}
    </section>
  );
}

function nodeCondition({ member, process }: NodeView): Condition {
  if (process?.state === "stopped") return { tone: "bad", label: "Stopped" };
  if (process?.state === "paused") return { tone: "warn", label: "Paused" };
  switch (member?.state) {
    case "alive":
      return { tone: "ok", label: "Alive" };
    case "suspect":
      return { tone: "warn", label: "Suspect" };
    case "dead":
      return { tone: "bad", label: process ? "Unreachable" : "Dead" };
    case undefined:
      return { tone: "neutral", label: "Unknown" };
  }
}

const actions = {
  start: { label: "Start", hint: "Start the node with its existing data" },
  stop: { label: "Stop", hint: "Shut the node down cleanly" },
  pause: { label: "Pause", hint: "Freeze the process, as if the machine hung" },
  resume: { label: "Resume", hint: "Let the frozen process continue" },
  restart: { label: "Restart", hint: "Stop the node, then start it" },
  kill: { label: "Kill", hint: "End the process at once, as in a crash" },
};

function ProcessControls({ process: { node, state } }: { process: ProcessReport }) {
  const [pending, setPending] = useState<keyof typeof actions>();
  const isStopped = state === "stopped";
  // Each button keeps its position and its focus when the state changes.
  const buttons = [isStopped ? "start" : "stop", state === "paused" ? "resume" : "pause", "restart", "kill"] as const;

  async function run(action: keyof typeof actions) {
    // Killing stays possible while a shutdown hangs.
    if (pending && action !== "kill") return;
    setPending(action);
    await change("POST", endpoint(["processes", node, action]))
      .catch((error: Error) => showToast(error.message, "bad"));
    setPending(undefined);
  }

  return (
    <div className="node-controls">
      {buttons.map((action, index) => {
        const emphasis = action === "kill" ? "danger" : action === "start" || action === "resume" ? "primary" : "";
        return (
          <button
            key={index} className={`button small ${emphasis}`} title={actions[action].hint}
            disabled={isStopped && action !== "start"} aria-busy={pending === action} onClick={() => run(action)}
          >
            {actions[action].label}
          </button>
        );
      })}
    </div>
  );
}
