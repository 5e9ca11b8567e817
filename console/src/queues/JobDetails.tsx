import { useEffect } from "react";
import { change, endpoint, get, hasStatus } from "../api/client";
import { JobDocument, StoredMessage } from "../api/generated";
import { usePoll } from "../api/poll";
import { Facts, Panel } from "../components/Layout";
import { DangerButton } from "../components/RowActions";
import { Empty, Loaded } from "../components/Status";
import { prepare } from "../messages/payload";
import { PayloadView } from "../messages/PayloadView";
import { useSession } from "../shell/session";

interface Props {
  queue: string;
  job: JobDocument;
  onClose: () => void;
}

/** A job's error, payload and headers, and the button that erases them. */
export function JobDetails({ queue, job: { id, key, last_error: error }, onClose }: Props) {
  const { canChange } = useSession();
  const url = (action: "message" | "erase") => endpoint(["queues", queue, "jobs", id, action], { key });
  const load = async (signal: AbortSignal) => prepare(await get<StoredMessage>(url("message"), signal));
  const polled = usePoll(url("message"), load, { intervalMs: 60_000 });
  // The job's row may be far below this panel.
  useEffect(() => { window.scrollTo({ top: 0 }); }, []);
  async function erase() {
    const { warning } = await change<JobDocument>("POST", url("erase"));
    onClose();
    return `Every replica erases the job ${id} in the background. ${warning ?? ""}`.trim();
  }
  const actions = (
    <>
      {canChange && (
        <DangerButton label="Erase job" question={`Erase the job ${id}?`} action={erase}>
          The job is deleted, and its payload and errors are erased from the disks. Backups keep their copies.
        </DangerButton>
      )}
      <button className="button small" onClick={onClose}>Close</button>
    </>
  );
  return (
    <Panel title={`Job ${id}`} actions={actions}>
      {error && <div className="flush-section"><h3>Last error</h3><pre className="job-trace">{error}</pre></div>}
      {hasStatus(polled.error, 404) ? <Empty title="The job has ended">Its payload is deleted.</Empty> : (
        <Loaded polled={polled} noun="the payload">
          {(message) => (
            <div className="message-detail">
              <PayloadView title="Payload" payload={message} />
              <div>
                <div className="action-row"><h3>Headers</h3></div>
                {message.headers.length ? <Facts layout="rows" facts={message.headers} /> : <small>None</small>}
              </div>
            </div>
          )}
        </Loaded>
      )}
    </Panel>
  );
}
