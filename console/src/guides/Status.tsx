import { ReactNode } from "react";

export function Loading({ text }: { text: string }) {
  return <div className="card guide-status" role="status"><span className="guide-spinner" />{text}</div>;
}

export function Notice({ title, children }: { title: string; children: ReactNode }) {
  return <div className="card guide-status" role="alert"><h2>{title}</h2>{children}</div>;
}

export function Failure({ title, error, onRetry }: { title: string; error: string; onRetry: () => void }) {
  return <Notice title={title}><p>{error}</p><button className="button" onClick={onRetry}>Try again</button></Notice>;
}
