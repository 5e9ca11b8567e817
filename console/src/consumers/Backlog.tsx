import { ConsumerActivityDocument } from "../api/generated";
import { formatCount, formatMs, formatRate, missing } from "../components/format";
import { Fact } from "../components/Layout";
import { Badge } from "../components/Status";

/** A time span in whole seconds or minutes, because finer digits would change with every update. */
export function formatSpan(ms: number): string {
  if (ms < 1000) return "<1 s";
  const unit = ms < 120_000 ? 1000 : ms < 7_200_000 ? 60_000 : 3_600_000;
  return formatMs(Math.floor(ms / unit) * unit);
}

/** Says whether a backlog is stuck, grows or drains. */
export function Backlog({ activity }: { activity: ConsumerActivityDocument }) {
  if (activity.is_stuck || activity.trend === "growing") return <BacklogWarning activity={activity} />;
  if (activity.drain_ms) return <>Drains in {formatSpan(activity.drain_ms)}</>;
  const text = activity.drain_ms === 0 ? "Empty" : activity.trend === "unknown" ? "Measuring…" : "Steady";
  return <span className="muted">{text}</span>;
}

/** A badge for a backlog that needs attention, and otherwise nothing. */
export function BacklogWarning({ activity }: { activity: ConsumerActivityDocument }) {
  if (activity.is_stuck) return <Badge tone="bad" label="Stuck" />;
  return activity.trend === "growing" ? <Badge tone="warn" label="Growing" /> : null;
}

/** Sorts the worst backlogs first. */
export function backlogRank({ is_stuck, trend, drain_ms }: ConsumerActivityDocument): number {
  if (is_stuck) return 0;
  if (trend === "growing") return 1;
  return drain_ms === null ? 2 : 3 + 1 / Math.log(3 + drain_ms);
}

export function activityFacts(activity: ConsumerActivityDocument, isPush: boolean): Fact[] {
  const { last_pull_ms: pull } = activity;
  const { acknowledged, terminated, given_up, deleted } = activity.outcomes;
  const facts: Fact[] = [
    ["Backlog", <Backlog activity={activity} />],
    ["Arrival rate", formatRate(activity.arrival_rate)],
    ["Ack rate", formatRate(activity.ack_rate)],
    ["Acknowledged", formatCount(acknowledged)],
    ["Terminated", formatCount(terminated)],
    ["Given up", formatCount(given_up)],
    ["Deleted unprocessed", formatCount(deleted)],
  ];
  return isPush ? facts : [...facts, ["Last pull request", pull === null ? missing : `${formatSpan(pull)} ago`]];
}
