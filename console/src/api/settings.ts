// The documents about resets, origins and remotes. See docs/reference/http-api.md.

export interface ResetPlan {
  sequence: number;
  summary: string;
  skipped?: [number, number];
  repeated?: [number, number];
}

/** The mirror of a topic, or one of its sources. */
export interface Origin {
  kind: "mirror" | "source";
  name: string;
  /** A remote or a JetStream domain. */
  remote?: string;
  /** The prefix of an API that is imported from another account. */
  api?: string;
  rules: { source: string; destination: string }[];
  sequence: number;
  lag: number;
  last_contact: string | null;
  error: string | null;
}

export interface Remote {
  name: string;
  urls: string[];
  login: "none" | "password" | "token" | "nkey" | "jwt";
  tls: boolean;
  state: "reachable" | "unreachable" | "denied";
  /** Only for a user who oversees the cluster. */
  error?: string;
}
