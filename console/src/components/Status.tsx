import { Children, ReactNode } from "react";
import { Polled } from "../api/poll";

export type Tone = "ok" | "warn" | "bad" | "accent" | "neutral";

export interface Condition {
  tone: Tone;
  label: string;
}

export function Badge({ tone, label }: Condition) {
  return <span className={`status-badge tone-${tone}`}>{label}</span>;
}

/** Renders the text between backticks as code. The server marks commands and settings that way. */
export function withCode(content: ReactNode): ReactNode {
  return Children.map(content, (child) => typeof child === "string"
    ? child.split(/`([^`]+)`/).map((part, index) => index % 2 ? <code key={index}>{part}</code> : part)
    : child);
}

export function Notice({ tone, children }: { tone: Tone; children: ReactNode }) {
  return <div className={`notice tone-${tone}`} role={tone === "bad" ? "alert" : "status"}>{withCode(children)}</div>;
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
    return <div role="alert"><Empty title={`Cannot load ${noun}`}><span>{withCode(error.message)}</span></Empty></div>;
  }
  return (
    <>
      {error && <Notice tone="warn">Cannot update {noun}. {error.message}</Notice>}
      <div className={error || isOutdated ? "outdated" : undefined} aria-busy={isOutdated}>{children(data)}</div>
    </>
  );
}
