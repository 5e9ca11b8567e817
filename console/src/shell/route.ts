import { useMemo, useSyncExternalStore } from "react";

function subscribe(onChange: () => void) {
  window.addEventListener("hashchange", onChange);
  return () => window.removeEventListener("hashchange", onChange);
}

function decode(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

/** The segments of the address after `#/`. For example, `#/topics/orders` gives `["topics", "orders"]`. */
export function useRoute(): string[] {
  const hash = useSyncExternalStore(subscribe, () => location.hash);
  return useMemo(() => hash.slice(1).split("?")[0].split("/").filter(Boolean).map(decode), [hash]);
}

/** The parameters after the `?` in the address after `#`. */
export function useRouteQuery(): Record<string, string | undefined> {
  const hash = useSyncExternalStore(subscribe, () => location.hash);
  return useMemo(() => Object.fromEntries(new URLSearchParams(hash.split("?")[1])), [hash]);
}

export function href(...segments: string[]): string {
  return "#/" + segments.map(encodeURIComponent).join("/");
}

export function navigate(...segments: string[]) {
  location.hash = href(...segments);
}
