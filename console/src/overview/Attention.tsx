import { useState } from "react";
import { addressIn, chosenAccount } from "../api/account";
import { DoctorReportFinding } from "../api/generated";
import { formatMs, plural } from "../components/format";
import { Panel } from "../components/Layout";
import { Badge, Condition, Notice, withCode } from "../components/Status";
import { href } from "../shell/route";
import { useSession } from "../shell/session";
import "./attention.css";

const severities: Record<DoctorReportFinding["severity"], Condition> = {
  critical: { tone: "bad", label: "Critical" },
  warning: { tone: "warn", label: "Warning" },
  notice: { tone: "neutral", label: "Notice" },
};

/** The number of findings that are shown until the user asks for all. */
const foldedCount = 6;
/** The age of the consumers' check from which it is mentioned. */
const notableAgeMs = 5000;

/** The server's findings, worst first. It is hidden while there are none. */
export function Attention({ only }: { only?: (finding: DoctorReportFinding) => boolean }) {
  const { data, error } = useSession().doctor;
  const [isUnfolded, setIsUnfolded] = useState(false);
  const findings = data?.findings.filter(only ?? (() => true)) ?? [];
  const silenced = only ? [] : data?.silenced ?? [];
  if (!data || findings.length + silenced.length === 0) return null;
  const age = data.consumers_age_ms ?? 0;
  const notes = only ? [] : [
    data.omitted > 0 && `${plural(data.omitted, "more finding is", "more findings are")} of the same kinds.`,
    silenced.length > 0 && `Silenced: ${silenced.slice(0, foldedCount).map(({ title }) => title).join("; ")}.`,
    age >= notableAgeMs && `The consumers were checked ${formatMs(Math.round(age / 1000) * 1000)} ago.`,
  ].filter(Boolean);
  const canFold = findings.length > foldedCount;

  return (
    <Panel title="Needs attention">
      {error && <Notice tone="warn">This list is out of date. {error.message}</Notice>}
      <ol className={error ? "findings outdated" : "findings"}>
        {findings.slice(0, isUnfolded ? undefined : foldedCount).map((finding) => (
          <Item key={[finding.kind, finding.node, finding.account, finding.topic, finding.consumer,
            finding.node && finding.title].join("/")} finding={finding} />
        ))}
      </ol>
      {(canFold || notes.length > 0) && (
        <div className="flush-footer">
          <span>{notes.join(" ")}</span>
          {canFold && (
            <button className="button small" aria-expanded={isUnfolded} onClick={() => setIsUnfolded(!isUnfolded)}>
              {isUnfolded ? "Show fewer" : `Show all ${findings.length}`}
            </button>
          )}
        </div>
      )}
    </Panel>
  );
}

function Item({ finding }: { finding: DoctorReportFinding }) {
  const { info, login, overseesCluster } = useSession();
  const account = finding.account ?? "$G";
  const isElsewhere = finding.topic !== undefined && account !== (chosenAccount ?? login?.account ?? "$G");
  const page = href(...pageOf(finding, !info.monitoring_only));
  return (
    <li>
      <Badge {...severities[finding.severity]} />
      <div>
        {finding.topic !== undefined || overseesCluster
          ? <a className="strong" href={isElsewhere ? addressIn(account, page) : page}>{finding.title}</a>
          : <span className="strong">{finding.title}</span>}
        <p>{withCode(finding.cause)}</p>
        <p className="muted">{withCode(finding.remedy)}</p>
      </div>
    </li>
  );
}

const pagesOfKinds: Record<string, string | undefined> = {
  clock_wrong: "time", topics_ahead: "time", hub_disconnected: "edge", leaf_oversized: "edge",
  mqtt_dropped: "topics", standby_stopped: "topics", standby_lagging: "topics", standby_orphaned: "topics",
  account_closed: "topics", failover_unfinished: "topics", old_primary_open: "topics",
};

const queueKinds = [
  "no_workers", "workers_blocked", "workers_silent", "jobs_failing", "queue_paused", "dead_jobs_expiring",
  "dead_queue_missing", "moves_blocked", "move_task_failed", "dead_queue_jobs", "workflows_stuck",
];

/** The page on which the user sees the details, and can act. */
function pageOf({ kind, topic, consumer }: DoctorReportFinding, hasQueuePages: boolean): string[] {
  if (kind === "mqtt_queue_large") return ["edge"];
  if (topic === undefined) return [pagesOfKinds[kind] ?? "cluster"];
  if (hasQueuePages && queueKinds.includes(kind)) return ["queues", topic];
  if (consumer !== undefined) return ["consumers", topic, consumer];
  if (kind.startsWith("archive_")) return ["topics", topic, "archive"];
  if (kind === "consumers_unchecked" || kind === "jobs_unmatched") return ["topics", topic, "consumers"];
  if (kind === "topic_inert") return ["topics", topic];
  const isAboutReplicas = kind === "zone_majority" || kind.startsWith("topic_") && kind !== "topic_refusing";
  return isAboutReplicas ? ["topics", topic, "replicas"] : ["topics", topic];
}
