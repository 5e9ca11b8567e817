import { TimeReport, TimeReportState } from "../api/generated";
import { Condition } from "../components/Status";

export const clockConditions: Record<TimeReportState, Condition> = {
  ok: { tone: "ok", label: "OK" },
  warn: { tone: "warn", label: "Clock warning" },
  outlier: { tone: "bad", label: "Clock outlier" },
  unsynchronized: { tone: "neutral", label: "Unsynchronized" },
};

export const qualities: Record<TimeReport["quality"], Condition & { meaning: string }> = {
  synchronized: { tone: "ok", label: "Synchronized", meaning: "A majority of the clocks agree." },
  disputed: { tone: "warn", label: "Disputed", meaning: "No majority of the clocks agree. Check NTP on each node." },
  holdover: {
    tone: "warn",
    label: "Holdover",
    meaning: "Too few nodes are reachable. The last cluster time advances by the monotonic clock.",
  },
  unsynchronized: {
    tone: "bad",
    label: "Unsynchronized",
    meaning: "Too few nodes have been reachable since the start. This node uses its own clock, and expiry waits.",
  },
};
