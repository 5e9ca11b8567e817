import { useState } from "react";
import { change, endpoint, get } from "../api/client";
import { usePoll } from "../api/poll";
import { DelayedMessage, DelayedPage, Topic } from "../api/types";
import { Column, DataTable } from "../components/DataTable";
import { formatBytes, formatExactTime, plural } from "../components/format";
import { DialogButton, FormDialog } from "../components/FormDialog";
import { Field, TextInput } from "../components/Inputs";
import { Panel } from "../components/Layout";
import { Empty, Loaded } from "../components/Status";
import { useSession } from "../shell/session";

/** The messages that wait for a topic, one page at a time. */
export function DelayedMessages({ topic }: { topic: Topic }) {
  const { canChange } = useSession();
  // The first ID of each page after the first, up to the current page.
  const [starts, setStarts] = useState<number[]>([]);
  const url = endpoint(["topics", topic.name, "delayed"], { from: starts[starts.length - 1] });
  const page = usePoll(url, (signal) => get<DelayedPage>(url, signal), { intervalMs: 2000, keepPrevious: true });

  const columns: Column<DelayedMessage>[] = [
    { title: "ID", sortKey: ({ id }) => id, cell: ({ id }) => id, isNumeric: true },
    {
      title: "Subject",
      sortKey: ({ subject }) => subject,
      cell: ({ subject }) => <span className="mono">{subject}</span>,
    },
    { title: "Due", sortKey: ({ due }) => Date.parse(due), cell: ({ due }) => formatExactTime(due) },
    {
      title: "Size",
      sortKey: ({ size }) => size,
      cell: ({ size }) => formatBytes(size),
      isNumeric: true,
      isSecondary: true,
    },
  ];
  if (canChange) {
    columns.push({ title: "Actions", isUntitled: true, cell: ({ id }) => <Actions topic={topic.name} id={id} /> });
  }

  return (
    <Panel title="Delayed messages">
      <Loaded polled={page} noun="the delayed messages">
        {({ messages, total, next }) => messages.length === 0 && starts.length === 0 ? (
          <Empty title="No delayed messages">
            <span>To add one, run <code>wiber pub SUBJECT PAYLOAD --delay 1h</code>.</span>
          </Empty>
        ) : (
          <>
            <DataTable columns={columns} rows={messages} rowKey={({ id }) => id} pageSize={1000} />
            <nav className="flush-footer" aria-label="Pages">
              <span>{plural(total, "message")} waiting</span>
              <div className="actions">
                <button
                  className="button small" disabled={starts.length === 0} onClick={() => setStarts(starts.slice(0, -1))}
                >
                  Previous
                </button>
                <button
                  className="button small" disabled={!next || page.isOutdated}
                  onClick={() => next && setStarts([...starts, next])}
                >
                  Next
                </button>
              </div>
            </nav>
          </>
        )}
      </Loaded>
    </Panel>
  );
}

interface Props {
  topic: string;
  id: number;
}

function Actions({ topic, id }: Props) {
  async function cancel() {
    await change("DELETE", endpoint(["topics", topic, "delayed", id]));
    return `Canceled delayed message ${id}.`;
  }
  return (
    <div className="actions">
      <DialogButton label="Reschedule" className="small">
        {(close) => <RescheduleDialog topic={topic} id={id} onClose={close} />}
      </DialogButton>
      <DialogButton label="Cancel delivery" className="small danger">
        {(close) => (
          <FormDialog
            title={`Cancel delayed message ${id}?`} submitLabel="Cancel delivery" isDestructive
            onSubmit={cancel} onClose={close}
          >
            <p className="wide">The message is deleted, and is never delivered.</p>
          </FormDialog>
        )}
      </DialogButton>
    </div>
  );
}

function RescheduleDialog({ topic, id, onClose }: Props & { onClose: () => void }) {
  const [delay, setDelay] = useState("");
  async function reschedule() {
    const url = endpoint(["topics", topic, "delayed", id]);
    const result = await change<{ id: number }>("POST", url, { delay: delay.trim() });
    return `Rescheduled delayed message ${id}. Its new ID is ${result.id}.`;
  }
  return (
    <FormDialog
      title={`Reschedule delayed message ${id}`} submitLabel="Reschedule" canSubmit={delay.trim() !== ""}
      onSubmit={reschedule} onClose={onClose}
    >
      <Field label="Delay" hint="A duration such as 90s or 7d, or a time such as 2030-11-23T08:00:00Z." isWide>
        <TextInput value={delay} onChange={setDelay} />
      </Field>
    </FormDialog>
  );
}
