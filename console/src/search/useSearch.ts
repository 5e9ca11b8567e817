import { useEffect, useRef, useState } from "react";
import { endpoint, get, hasStatus, Query } from "../api/client";
import { SearchMatch, SearchPage } from "../api/generated";

/** A search pauses after this many further matches, so that a common text does not fill the browser's memory. */
const matchesPerRun = 1000;
const pageMax = 200;
const busyPauseMs = 500;

export interface Search {
  /** Differs from one search to the next. */
  id: number;
  query: Query;
  /** `paused` means that the search has found `matchesPerRun` matches. */
  state: "running" | "stopped" | "paused" | "failed" | "done";
  error?: string;
  matches: SearchMatch[];
  messages: number;
  /** The numbers of sequences that are searched, and that are left. */
  scanned: number;
  remaining: number;
  cursor?: string;
}

/** Runs a search page by page. Leaving the page stops it. */
export function useSearch(topic: string) {
  const [search, setSearch] = useState<Search>();
  const running = useRef<AbortController>();
  useEffect(() => () => running.current?.abort(), []);

  async function run(from: Search) {
    running.current?.abort();
    const { signal } = (running.current = new AbortController());
    const goal = from.matches.length + matchesPerRun;
    let current: Search = { ...from, state: "running", error: undefined };
    setSearch(current);
    while (current.state === "running" && !signal.aborted) {
      const limit = Math.min(pageMax, goal - current.matches.length);
      const url = endpoint(["topics", topic, "search"], { ...current.query, limit, cursor: current.cursor });
      try {
        current = extend(current, await get<SearchPage>(url, signal), goal);
      } catch (error) {
        if (hasStatus(error as Error, 429)) await new Promise((resolve) => setTimeout(resolve, busyPauseMs));
        else current = { ...current, state: "failed", error: (error as Error).message };
      }
      // A page that arrives after a stop is dropped with its cursor, so it is read again on continuing.
      if (!signal.aborted) setSearch(current);
    }
  }

  return {
    search,
    start: (query: Query) =>
      run({ id: (search?.id ?? 0) + 1, query, state: "running", matches: [], messages: 0, scanned: 0, remaining: 0 }),
    resume: () => search && run(search),
    stop() {
      running.current?.abort();
      setSearch((old) => (old?.state === "running" ? { ...old, state: "stopped" } : old));
    },
  };
}

function extend(search: Search, page: SearchPage, goal: number): Search {
  const matches = page.matches.length ? [...search.matches, ...page.matches] : search.matches;
  return {
    ...search,
    state: !page.cursor ? "done" : matches.length >= goal ? "paused" : "running",
    matches,
    messages: search.messages + page.scanned_messages,
    scanned: search.scanned + page.scanned_to + 1 - page.scanned_from,
    remaining: page.remaining,
    cursor: page.cursor,
  };
}
