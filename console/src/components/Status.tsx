import { ReactNode } from "react";
import { Polled } from "../api/poll";

export type Tone = "ok" | "warn" | "bad" | "accent" | "neutral";

export interface Condition {
  tone: Tone;
  label: string;
}

export function Badge({ tone, label }: Condition) {
  return <span className={`status-badge tone-${tone}`}>{label}</span>;
}

export function Notice({ tone, children }: { tone: Tone; children: ReactNode }) {
  return <div className={`notice tone-${tone}`} role={tone === "bad" ? "alert" : "status"}>{children}</div>;
}

export function Empty({ title, children }: { title: string; children?: ReactNode }) {
  return <div className="placeholder"><strong>{title}</strong>{children}</div>;
}

export function Loading() {
  return <div className="placeholder" role="status"><span className="spinner" />Loading…</div>;
}

interface LoadedProps<T> {
  polled: Polled<T>;
  /** Completes "Cannot load …". */
  noun: string;
  children: (data: T) => ReactNode;
}

/** Shows the loading state, the error, or the data. After an error, the last data stays visible but is dimmed. */
export function Loaded<T>({ polled: { data, error, isOutdated }, noun, children }: LoadedProps<T>) {
  if (data === undefined) {
    if (!error) return <Loading />;
    return <div role="alert"><Empty title={`Cannot load ${noun}`}>{error.message}</Empty></div>;
  }
  return (
    <>
      {error && <Notice tone="warn">Cannot update {noun}. {error.message}</Notice>}
      <div className={error || isOutdated ? "outdated" : undefined} aria-busy={isOutdated}>{children(data)}</div>
    </>
  );
}
