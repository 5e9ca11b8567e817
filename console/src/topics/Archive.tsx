import { TopicReport, TopicReportTiering } from "../api/generated";
import { formatBytes, formatCount, formatMs, plural } from "../components/format";
import { Facts, Panel } from "../components/Layout";
import { Badge, Condition, Notice } from "../components/Status";

const conditions: Record<TopicReportTiering["state"], Condition> = {
  ok: { tone: "ok", label: "Working" },
  behind: { tone: "warn", label: "Behind" },
  failing: { tone: "bad", label: "Failing" },
};

/** Explains why a topic's uploads are late. Shows nothing while they keep up. */
export function ArchiveNotice({ topic: { tiering } }: { topic: TopicReport }) {
  if (!tiering || tiering.state === "ok") return null;
  const cause = tiering.error ?? `An upload has been due for ${formatMs(tiering.lag_ms)}.`;
  return (
    <Notice tone={conditions[tiering.state].tone}>
      New messages stay on the disks until they are in the archive. {cause}
    </Notice>
  );
}

export function Archive({ topic: { tiering } }: { topic: TopicReport }) {
  if (!tiering) return null;
  return (
    <Panel title="Archive">
      <div className="flush-section">
        <Facts layout="grid" facts={[
          ["Uploads", <Badge {...conditions[tiering.state]} />],
          ["On the leader's disk", formatBytes(tiering.local_bytes)],
          ["In the archive", formatBytes(tiering.archived_bytes)],
          ["Objects", formatCount(tiering.objects)],
          ["Restorable up to sequence", formatCount(tiering.restorable_sequence)],
          ["Backlog", `${plural(tiering.backlog_messages, "message")}, ${formatBytes(tiering.backlog_bytes)}`],
        ]} />
      </div>
      <div className="flush-footer">
        The backlog is the messages that are not in the archive yet. Archived messages stay readable.
      </div>
    </Panel>
  );
}
