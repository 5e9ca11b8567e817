import { ReactNode } from "react";
import { formatCount } from "./format";

interface HeaderProps {
  title: ReactNode;
  description?: ReactNode;
  children?: ReactNode;
}

/** The title of a page. The children are its actions. */
export function PageHeader({ title, description, children }: HeaderProps) {
  return (
    <div className="page-header">
      <div><h1>{title}</h1>{description && <p className="muted">{description}</p>}</div>
      {children && <div className="actions">{children}</div>}
    </div>
  );
}

/** A card without padding, for tables and lists. */
export function Panel({ title, actions, children }: { title?: string; actions?: ReactNode; children: ReactNode }) {
  return (
    <section className="card flush" aria-label={title}>
      {(title || actions) && (
        <div className="flush-header">
          {title && <h2>{title}</h2>}
          {actions && <div className="actions">{actions}</div>}
        </div>
      )}
      {children}
    </section>
  );
}

export type Fact = [label: string, value: ReactNode];

/** Labelled values: a row of large `figures`, `rows` of label and value, or a `grid` of small ones. */
export function Facts({ facts, layout }: { facts: Fact[]; layout: "figures" | "rows" | "grid" }) {
  return (
    <dl className={`facts-${layout}`}>
      {facts.map(([label, value], index) => <div key={index}><dt>{label}</dt><dd>{value}</dd></div>)}
    </dl>
  );
}

interface PagerProps {
  offset: number;
  limit: number;
  total: number;
  onChange: (offset: number) => void;
}

export function Pager({ offset, limit, total, onChange }: PagerProps) {
  if (offset === 0 && total <= limit) return null;
  const last = lastPageOffset(total, limit);
  const button = (label: string, target: number, className = "") => (
    <button className={`button small ${className}`} disabled={target === offset} onClick={() => onChange(target)}>
      {label}
    </button>
  );
  return (
    <nav className="flush-footer" aria-label="Pages">
      <span>{formatCount(offset + 1)}–{formatCount(Math.min(total, offset + limit))} of {formatCount(total)}</span>
      <div className="actions">
        {button("First", 0, "secondary")}
        {button("Previous", Math.max(0, offset - limit))}
        {button("Next", Math.min(last, offset + limit))}
        {button("Last", last, "secondary")}
      </div>
    </nav>
  );
}

export function lastPageOffset(total: number, limit: number): number {
  return Math.max(0, Math.ceil(total / limit) - 1) * limit;
}
