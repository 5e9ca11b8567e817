import { useCallback, useEffect, useRef, useState } from "react";
import { GuideListEntry } from "../api/generated";
import { extend, Timeline, Tracks } from "./timeline";

declare global {
  interface Window {
    /** Set by the pages that `wiber guide --export` writes. */
    wiberStories?: Timeline[];
    /** The project's address, which `scripts/release site` adds to those pages. */
    wiberProject?: string;
  }
}

export interface Command {
  action:
    | "advance" | "publish" | "crash" | "power-cut" | "restart" | "corrupt" | "skew" | "cut" | "heal"
    | "ack" | "nak" | "terminate";
  node?: string;
  peer?: string;
  id?: string;
  key?: string;
  worker?: string;
  ms?: number;
}

class RequestError extends Error {
  constructor(message: string, readonly status: number) {
    super(message);
  }
}

const headers = { "Content-Type": "application/json", "X-Wiber-Console": "1" };

async function request<T>(path: string, body?: object): Promise<T> {
  const post = body && { method: "POST", body: JSON.stringify(body) };
  const response = await fetch(`api/${path}`, { headers, ...post }).catch(() => {
    throw new RequestError("Cannot reach the server. Check that it is still running.", 0);
  });
  const reply = await response.json().catch(() => null);
  if (response.ok && reply) return reply;
  throw new RequestError(reply?.error ?? `The server answered with status ${response.status}.`, response.status);
}

export const isExported = () => window.wiberStories !== undefined;

export async function loadGuides(): Promise<GuideListEntry[]> {
  return window.wiberStories?.map(({ guide }) => guide) ?? (await request<{ guides: GuideListEntry[] }>("guides")).guides;
}

export async function loadStory(id: string): Promise<Timeline> {
  return window.wiberStories?.find(({ guide }) => guide.id === id) ?? request(`guides/${id}`);
}

/** Loads a value once, and again on `retry`. */
export function useLoaded<T>(load: () => Promise<T>) {
  const [result, setResult] = useState<{ value?: T; error?: string }>({});
  const retry = () => {
    setResult({});
    load().then((value) => setResult({ value }), (error) => setResult({ error: error.message }));
  };
  useEffect(retry, []);
  return { ...result, retry };
}

/** Runs a sandbox on the server while the component is mounted. */
export function useSandbox(guide: string) {
  const [timeline, setTimeline] = useState<Timeline>();
  /** Why the sandbox cannot go on. */
  const [failure, setFailure] = useState<string>();
  /** Why the last command was refused. */
  const [refusal, setRefusal] = useState<string>();
  const queue = useRef<Promise<unknown>>(Promise.resolve());

  useEffect(() => {
    let isMounted = true;
    const opening = request<Timeline>("sandboxes", { guide });
    opening.then((opened) => isMounted && setTimeline(opened), (error) => setFailure(error.message));
    const close = () => {
      opening
        .then(({ sandbox }) => fetch(`api/sandboxes/${sandbox}`, { method: "DELETE", headers, keepalive: true }))
        .catch(() => {}); // The server ends an unused sandbox by itself.
    };
    window.addEventListener("pagehide", close);
    return () => {
      isMounted = false;
      window.removeEventListener("pagehide", close);
      close();
    };
  }, [guide]);

  const name = timeline?.sandbox;
  /** Sends commands one at a time, and resolves to what each has added. */
  const send = useCallback((command: Command): Promise<Tracks | undefined> => {
    const sent = queue.current.then(async () => {
      try {
        const more = await request<Tracks>(`sandboxes/${name}`, command);
        setTimeline((old) => old && extend(old, more));
        if (command.action !== "advance") setRefusal(undefined);
        return more;
      } catch (error) {
        const { status, message } = error as RequestError;
        (status === 400 && command.action !== "advance" ? setRefusal : setFailure)(message);
        return undefined;
      }
    });
    queue.current = sent;
    return sent;
  }, [name]);

  return { timeline, failure, refusal, send };
}
