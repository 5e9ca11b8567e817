import { useState } from "react";
import { change, endpoint, get } from "../api/client";
import { DelayReceipt, DelayedEntry, DelayedPage, TopicReport } from "../api/generated";
import { useList } from "../api/list";
import { ListTable } from "../components/DataTable";
import { formatBytes, formatExactTime } from "../components/format";
import { DialogButton, FormDialog } from "../components/FormDialog";
import { Field, TextInput } from "../components/Inputs";
import { Panel } from "../components/Layout";
import { DangerButton, useActions } from "../components/RowActions";
import { Empty, Loaded } from "../components/Status";
import { useSession } from "../shell/session";

const rowKey = ({ id }: DelayedEntry) => id;

/** The messages that wait for a topic. */
export function DelayedMessages({ topic }: { topic: TopicReport }) {
  const { canChange } = useSession();
  const polled = useList(topic.name, {
    rowKey,
    pausePerRowMs: 2,
    rowsMax: 10_000,
    load: async (from, signal) => {
      const url = endpoint(["topics", topic.name, "delayed"], { from, limit: 100 });
      const { messages, ...part } = await get<DelayedPage>(url, signal);
      return { ...part, rows: messages };
    },
  });

  const columns = useActions<DelayedEntry>([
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
  ], ({ id }) => <Actions topic={topic.name} id={id} />);

  return (
    <Panel title="Delayed messages">
      <Loaded polled={polled} noun="the delayed messages">
        {(list) => list.rows.length === 0 ? (
          <Empty title="No delayed messages">
            <span>
              To add one, {canChange && "fill in the Delay field of Publish message, or "}
              run <code>wiber pub SUBJECT PAYLOAD --delay 1h</code>.
            </span>
          </Empty>
        ) : <ListTable columns={columns} list={list} rowKey={rowKey} initialSort={{ title: "Due" }} />}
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
    <>
      <DialogButton label="Reschedule" className="small">
        {(close) => <RescheduleDialog topic={topic} id={id} onClose={close} />}
      </DialogButton>
      <DangerButton label="Cancel delivery" question={`Cancel delayed message ${id}?`} action={cancel}>
        The message is deleted, and is never delivered.
      </DangerButton>
    </>
  );
}

function RescheduleDialog({ topic, id, onClose }: Props & { onClose: () => void }) {
  const [delay, setDelay] = useState("");
  async function reschedule() {
    const url = endpoint(["topics", topic, "delayed", id]);
    const result = await change<DelayReceipt>("POST", url, { delay: delay.trim() });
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
