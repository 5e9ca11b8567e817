import { Certificate } from "../api/types";
import { capitalize, joinWithAnd, plural } from "../components/format";
import { Condition } from "../components/Status";
import { Session } from "../shell/session";

export interface Health extends Condition {
  sentence: string;
}

/** Sums up the cluster in one sentence. Returns nothing until the first reply has arrived. */
export function describeHealth({ cluster, nodes, stats }: Session): Health | undefined {
  if (nodes.length && nodes.every(({ process }) => process && process.state !== "running")) {
    return { tone: "bad", label: "Down", sentence: "All nodes are down." };
  }
  if (cluster.error) return { tone: "bad", label: "Unreachable", sentence: "The console cannot reach the cluster." };
  if (!cluster.data) return undefined;

  const members = nodes.filter((node) => node.member);
  const down = members.filter((node) => !node.isUp).map((node) => node.id);
  const wrongClocks = members.filter((node) => node.isUp && node.member?.clock === "outlier").map((node) => node.id);
  const withCertificate = (state: Certificate["state"]) =>
    joinWithAnd(members.filter((node) => node.member?.certificate?.state === state).map((node) => node.id));
  const [expired, expiring] = [withCertificate("expired"), withCertificate("expiring")];
  const budgets = members.flatMap(({ id, member }) => (member?.exhausted_budgets ?? []).map((budget) => ({ id, budget })));
  const leaderless = stats?.leaderless_topics ?? 0;
  const underReplicated = stats?.under_replicated_topics ?? 0;
  const stoppedCopies = stats?.stopped_copies ?? 0;
  const archivesBehind = stats?.archives_behind ?? 0;
  const problems = [
    down.length > 0 && `${down.length === 1 ? "node" : "nodes"} ${joinWithAnd(down)} ${verb(down.length)} down`,
    !cluster.data.meta_leader && "the cluster has no meta leader",
    leaderless > 0 && `${plural(leaderless, "topic has", "topics have")} no leader`,
    underReplicated > 0 && `${plural(underReplicated, "topic")} ${verb(underReplicated)} under-replicated`,
    stoppedCopies > 0 && `${plural(stoppedCopies, "topic has", "topics have")} stopped copying`,
    archivesBehind > 0 && `${plural(archivesBehind, "topic")} ${verb(archivesBehind)} behind with archiving`,
    wrongClocks.length > 0 && `the clock is wrong on ${joinWithAnd(wrongClocks)}`,
    expired !== "" && `a certificate has expired on ${expired}`,
    ...budgets.map(({ id, budget }) => `node ${id} has exhausted ${budget.name}`),
  ].filter((problem): problem is string => problem !== false);

  if (problems.length) {
    const advice = new Set(budgets.map(({ budget }) => `${budget.effect} ${budget.remedy}`));
    const sentence = [capitalize(joinWithAnd(problems)) + ".", ...advice].join(" ");
    const isUnavailable = leaderless > 0 || !cluster.data.meta_leader;
    if (isUnavailable) return { tone: "bad", label: "Unavailable", sentence };
    return { tone: "warn", label: "Degraded", sentence };
  }
  if (expiring) {
    const sentence = `A certificate expires within 30 days on ${expiring}.`;
    return { tone: "warn", label: "Certificate expiring", sentence };
  }
  const up = members.length === 1 ? "The node is up" : `All ${members.length} nodes are up`;
  const topics = stats?.topics ? ", and every topic has a leader and all of its replicas" : "";
  return { tone: "ok", label: "Healthy", sentence: `${up}${topics}.` };
}

function verb(count: number): string {
  return count === 1 ? "is" : "are";
}
