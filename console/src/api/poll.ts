import { useEffect, useRef, useState } from "react";

export interface Polled<T> {
  /** The last successful result. It stays available after an error. */
  data?: T;
  /** The error of the last attempt, if that attempt failed. */
  error?: Error;
  /** Whether `data` belongs to an earlier key. Only with `keepPrevious`. */
  isOutdated?: boolean;
}

interface Options<T> {
  /** The pause between requests. Without it, only a failed request is repeated. */
  intervalMs?: number | ((data: T) => number);
  /** Keep the previous key's result until the new one arrives, so that a list does not flicker. */
  keepPrevious?: boolean;
}

const retryMs = 2000;
const pollers = new Set<() => void>();

/** Makes every `usePoll` on the page load again now. */
export function refreshAll() {
  pollers.forEach((poll) => poll());
}

document.addEventListener("visibilitychange", refreshAll);

/**
 * Calls `load` repeatedly while the tab is visible. Calls never overlap.
 *
 * `key` identifies the data: a new key aborts the request in progress and starts over. A `null` key loads nothing.
 * A slow `load` may pass early parts of its result to `preview`. They are shown until a whole result exists.
 */
export function usePoll<T>(
  key: string | null, load: (signal: AbortSignal, preview: (part: T) => void) => Promise<T>, options: Options<T>,
): Polled<T> {
  const [state, setState] = useState<Polled<T> & { key?: string }>({});
  const latest = useRef({ load, options });
  latest.current = { load, options };

  useEffect(() => {
    if (key === null) return;
    const controller = new AbortController();
    const { signal } = controller;
    let timer: number | undefined;
    let isLoading = false;
    let isRequested = false;
    let hasResult = false;
    const preview = (data: T) => hasResult || signal.aborted || setState({ key, data });

    const poll = async () => {
      isRequested = isLoading;
      if (isLoading || document.hidden) return;
      clearTimeout(timer);
      isLoading = true;
      const { intervalMs } = latest.current.options;
      let delayMs = typeof intervalMs === "number" ? intervalMs : undefined;
      try {
        const data = await latest.current.load(signal, preview);
        if (signal.aborted) return;
        hasResult = true;
        setState({ key, data });
        if (typeof intervalMs === "function") delayMs = intervalMs(data);
      } catch (error) {
        if (signal.aborted) return;
        setState((old) => ({ key, data: old.key === key ? old.data : undefined, error: error as Error }));
        delayMs ??= retryMs;
      }
      isLoading = false;
      if (isRequested) delayMs = 0;
      if (delayMs !== undefined) timer = setTimeout(poll, delayMs);
    };

    pollers.add(poll);
    poll();
    return () => {
      controller.abort();
      clearTimeout(timer);
      pollers.delete(poll);
    };
  }, [key]);

  if (state.key === key) return state;
  return options.keepPrevious ? { data: state.data, isOutdated: true } : {};
}
