import { ReactNode } from "react";
import { TopicReportOrigin } from "../api/generated";
import { DialogButton } from "../components/FormDialog";
import { Badge, Notice, withCode } from "../components/Status";
import { href } from "../shell/route";
import { useSession } from "../shell/session";
import { TopicDialog } from "../topics/TopicDialog";
import { useRemotes } from "./Remotes";

export function OriginName({ origin: { name, remote, api } }: { origin: TopicReportOrigin }) {
  return remote || api ? <>{name} at {remote ?? api}</> : <a href={href("topics", name)}>{name}</a>;
}

export function OriginBadge({ origin: { error, lag, last_contact } }: { origin: TopicReportOrigin }) {
  if (error) return <Badge tone="bad" label="Stopped" />;
  if (!last_contact) return <Badge tone="neutral" label="Starting" />;
  return lag > 0 ? <Badge tone="accent" label="Copying" /> : <Badge tone="ok" label="Up to date" />;
}

export function describeRules({ rules }: TopicReportOrigin): string {
  const texts = rules.map(({ source, destination }) => (destination ? `${source || ">"} as ${destination}` : source));
  return texts.filter(Boolean).join(", ") || "All subjects";
}

const deletedOrigin =
  "The origin does not exist any more. Restore it from a backup, or promote or delete this mirror.";

interface ProblemProps {
  origin: TopicReportOrigin;
  /** A mirror that has sequences cannot continue with a new origin. */
  hasMirrored?: boolean;
  /** Further actions that can help. */
  children?: ReactNode;
}

/** Says why copying has stopped. */
export function OriginProblem({ origin, hasMirrored, children }: ProblemProps) {
  const { canChange } = useSession();
  if (!origin.error) return null;
  const isMissing = !origin.remote && !origin.api && origin.error.startsWith("The origin does not exist");
  return (
    <Notice tone="bad">
      <div className="action-row origin-problem">
        <span>
          <strong>Copying from <OriginName origin={origin} /> has stopped.</strong>{" "}
          {isMissing && hasMirrored ? deletedOrigin : withCode(origin.error)}
          {origin.remote && <RemoteReason name={origin.remote} />}
        </span>
        <div className="actions">
          {canChange && isMissing && !hasMirrored && (
            <DialogButton label="Create the origin" className="small">
              {(close) => <TopicDialog initialName={origin.name} onClose={close} />}
            </DialogButton>
          )}
          {children}
        </div>
      </div>
    </Notice>
  );
}

function RemoteReason({ name }: { name: string }) {
  const error = useRemotes()?.find((remote) => remote.name === name)?.error;
  return error ? <small className="origin-reason">A test connection to {name} failed: {withCode(error)}</small> : null;
}
