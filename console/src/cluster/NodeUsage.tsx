import { endpoint, get } from "../api/client";
import { UsageReport, UsageReportBudget } from "../api/generated";
import { usePoll } from "../api/poll";
import { formatBytes, formatCount } from "../components/format";
import { Badge } from "../components/Status";
import "./usage.css";

/** A node's disk space and budgets. Figures that could not be updated are not shown. */
export function NodeUsage({ node, isUp }: { node: string; isUp: boolean }) {
  const load = (signal: AbortSignal) => get<UsageReport>(endpoint(["nodes", node, "usage"]), signal);
  const { data, error } = usePoll(isUp ? node : null, load, { intervalMs: 3000 });
  if (!data || error) {
    const reason = !isUp ? "unknown while the node is down." : error ? `unknown. ${error.message}` : "loading…";
    return <div className="node-usage muted">Disk and budgets: {reason}</div>;
  }
  const { disk: { total_bytes: total, free_bytes: free, data_bytes: own }, budgets } = data;
  const [fullest] = [...budgets].sort((left, right) => urgency(right) - urgency(left));

  return (
    <div className="node-usage">
      {total !== null && free !== null && (
        <Meter
          label="Disk" share={(total - free) / total} text={`${formatBytes(free)} free of ${formatBytes(total)}`}
          isExhausted={budgets.some(({ name, exhausted }) => exhausted && name === "disk_reserve")}
        />
      )}
      <div className="usage-row"><span>Used by Wiber</span><span>{formatBytes(own)}</span></div>
      {fullest && (
        <details>
          <summary>
            Budgets{" "}
            {fullest.exhausted ? <Badge tone="bad" label={`${fullest.name} exhausted`} /> : (
              <span className="muted">
                · {shareOf(fullest) < 0.01 ? "all under 1%" : `${fullest.name} at ${Math.floor(100 * shareOf(fullest))}%`}
              </span>
            )}
          </summary>
          {budgets.map((budget) => {
            const format = budget.unit === "bytes" ? formatBytes : formatCount;
            const { cached } = budget;
            return (
              <Meter
                key={budget.name} label={budget.name} share={shareOf(budget)} isExhausted={budget.exhausted}
                text={`${format(budget.used - cached)} of ${format(budget.limit)}${cached > 0 ? `, ${format(cached)} cached` : ""}`}
              />
            );
          })}
        </details>
      )}
    </div>
  );
}

/** A cache does not count, because a full one is normal. */
function shareOf({ used, cached, limit }: UsageReportBudget): number {
  return limit > 0 ? Math.min(1, (used - cached) / limit) : 1;
}

/** The meter for the disk already shows the use of `disk_reserve`. */
function urgency(budget: UsageReportBudget): number {
  return budget.exhausted ? 2 : budget.name === "disk_reserve" ? -1 : shareOf(budget);
}

function Meter({ label, share, text, isExhausted }: { label: string; share: number; text: string; isExhausted: boolean }) {
  const percent = Math.floor(100 * share);
  return (
    <div className={`usage-row tone-${isExhausted ? "bad" : percent >= 90 ? "warn" : "accent"}`}>
      <span>{label}</span>
      <span>{text}</span>
      <div className="usage-bar" role="meter" aria-label={label} aria-valuenow={percent} aria-valuetext={text}>
        <div style={{ width: `${100 * share}%` }} />
      </div>
    </div>
  );
}
