export interface SubjectRules {
  /** Absent if all subjects are allowed. */
  allow?: string[];
  deny: string[];
}

export interface User {
  /** Empty for the clients that do not authenticate. */
  name: string;
  /** The name in a JWT. */
  label?: string;
  account: string;
  credential: "password" | "token" | "nkey" | "certificate" | "jwt" | "callout" | "oidc" | "none";
  role?: "reader" | "operator" | "admin";
  /** Absent if everything is allowed. */
  permissions?: { publish: SubjectRules; subscribe: SubjectRules; responses: boolean };
  connections: number;
}

export interface UserListing {
  authentication: "none" | "users" | "operator";
  callout: boolean;
  users: User[];
  /** The nodes whose connections are missing. */
  unreachable: string[];
}

export interface AccountUsage {
  name: string;
  configured: boolean;
  system: boolean;
  jetstream: boolean;
  topics: number;
  messages: number;
  bytes: number;
}

export type Limits = Record<string, number | undefined>;

export interface Export {
  type: "stream" | "service";
  subject: string;
  /** Absent if every account may import. */
  accounts?: string[];
}

export interface Import {
  type: "stream" | "service";
  subject: string;
  account: string;
  local_subject: string;
  invalid: boolean;
}

export interface AccountDetail extends AccountUsage {
  connections: number;
  unreachable: string[];
  limits: Limits;
  tiers: { replicas: number; limits: Limits }[];
  exports: Export[];
  imports: Import[];
}
