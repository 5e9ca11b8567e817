/** Something that needs attention. Without `node` and `topic`, it concerns the whole cluster. */
export interface Finding {
  severity: "critical" | "warning" | "notice";
  kind: string;
  node?: string;
  /** The account of `topic`, or the one that the finding is about. Absent for the global account. */
  account?: string;
  topic?: string;
  consumer?: string;
  title: string;
  cause: string;
  remedy: string;
}

export interface Diagnosis {
  status: "healthy" | "degraded" | "no_quorum";
  summary: string;
  node: string;
  nodes_up: number;
  consumers_age_ms: number | null;
  findings: Finding[];
  omitted: number;
  /** The findings that `wiber silence` keeps out of `findings`. */
  silenced: Finding[];
}

export interface Budget {
  name: string;
  unit: "bytes" | "count";
  used: number;
  limit: number;
  exhausted: boolean;
}

export interface Usage {
  disk: { total_bytes: number | null; free_bytes: number | null; data_bytes: number };
  budgets: Budget[];
}
