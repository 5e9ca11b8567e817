export type SeriesRange = "5m" | "1h" | "6h" | "24h";

/** The recent history of the cluster, of a topic or of a consumer. */
export interface SeriesReport {
  range: SeriesRange;
  /** The cluster time at which the first point begins. */
  start_ms: number;
  step_ms: number;
  /** Whether a node lacked the memory for some of the points. */
  incomplete: boolean;
  nodes: { id: string; answered: boolean; since_ms: number | null }[];
  /** All series have the same length. `null` marks a point without a sample. */
  series: Record<string, (number | null)[]>;
}
