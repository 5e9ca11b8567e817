// The documents of `GET /api/topics/{name}/search`.

export interface Match {
  sequence: number;
  time: string;
  subject: string;
  size: number;
  found_in: "payload" | "header";
  before: string;
  match: string;
  after: string;
}

export interface SearchPage {
  matches: Match[];
  scanned_messages: number;
  scanned_from: number;
  scanned_to: number;
  /** The number of sequences that are not searched yet. */
  remaining: number;
  /** Absent at the end of the search. */
  cursor?: string;
}
