import { Condition } from "../components/Status";
import { Session } from "../shell/session";

export interface Health extends Condition {
  sentence: string;
}

const idleLabels: Record<string, string | undefined> = {
  queue_paused: "Queue paused", workers_silent: "Workers silent",
};

/** The server's verdict, or the reason why there is none. Returns nothing until the first reply has arrived. */
export function describeHealth({ cluster, nodes, doctor: { data, error } }: Session): Health | undefined {
  if (nodes.length && nodes.every(({ process }) => process && process.state !== "running")) {
    return { tone: "bad", label: "Down", sentence: "All nodes are down." };
  }
  if (cluster.error) return { tone: "bad", label: "Unreachable", sentence: "The console cannot reach the cluster." };
  if (error) return { tone: "warn", label: "Unknown", sentence: `Cannot check the cluster. ${error.message}` };
  if (!data) return undefined;
  switch (data.status) {
    case "no_quorum":
      return { tone: "bad", label: "No quorum", sentence: data.summary };
    case "degraded":
      return { tone: data.findings[0].severity === "critical" ? "bad" : "warn", label: "Degraded", sentence: data.summary };
    case "healthy": {
      const up = data.nodes_up === 1 ? "The node is up" : `All ${data.nodes_up} nodes are up`;
      // A queue that stands still is no failure, but must not be under a green badge.
      const idle = data.findings.find(({ kind }) => idleLabels[kind]);
      if (idle) return { tone: "warn", label: idleLabels[idle.kind] ?? "", sentence: `${up}. ${idle.title}.` };
      const rest = data.findings.length ? "nothing has failed" : "nothing needs attention";
      return { tone: "ok", label: "Healthy", sentence: `${up}, and ${rest}.` };
    }
  }
}
