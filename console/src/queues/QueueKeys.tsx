import { useState } from "react";
import { change, endpoint, get } from "../api/client";
import { JobPurgeResult, QueueKeyDocument } from "../api/generated";
import { usePoll } from "../api/poll";
import { Column, TablePage } from "../components/DataTable";
import { formatCount, joinWithAnd, plural } from "../components/format";
import { ConfirmDialog, DialogButton, FormDialog } from "../components/FormDialog";
import { TextInput, useDebounced } from "../components/Inputs";
import { Panel } from "../components/Layout";
import { ActionButton, useActions } from "../components/RowActions";
import { FormSetting, useSettingsForm } from "../components/SettingsForm";
import { Badge, Loaded } from "../components/Status";
import { keyColumns, KeysPanel } from "../consumers/WaitingKeys";
import { countOf, listedStates } from "./jobs";

/** The list has only the first 64 bytes of a key, and an action on those could hit another key. */
const isWhole = (key: string) => key !== "" && new TextEncoder().encode(key).length < 64;

/** The keys that have a backlog or settings of their own, and a search for any other key. */
export function QueueKeys({ queue }: { queue: string }) {
  const columns = useActions(
    keyColumns,
    ({ key, limit }) => isWhole(key) && <KeyActions queue={queue} name={key} isPaused={limit === "paused"} />,
  );
  return <><KeySearch queue={queue} /><KeysPanel topic={queue} consumer="workers" columns={columns} /></>;
}

const detailColumns: Column<QueueKeyDocument>[] = [
  {
    title: "Key",
    cell: ({ key, paused, rate, in_flight, weight }) => (
      <>
        <span className="clipped mono">{key} {paused && <Badge tone="warn" label="Paused" />}</span>
        <small>rate {rate}, {in_flight} in flight{weight > 1 && `, weight ${weight}`}</small>
      </>
    ),
  },
  ...listedStates.map(({ id, title }): Column<QueueKeyDocument> =>
    ({ title, isNumeric: true, isSecondary: id !== "waiting", cell: ({ jobs }) => formatCount(countOf(jobs, id)) })),
];

function KeySearch({ queue }: { queue: string }) {
  const [text, setText] = useState("");
  const name = useDebounced(text.trim());
  const url = endpoint(["queues", queue, "keys", name]);
  const polled = usePoll(name ? url : null, (signal) => get<QueueKeyDocument>(url, signal), { intervalMs: 2000 });
  const columns = useActions(detailColumns, (row) => <KeyActions queue={queue} name={row.key} isPaused={row.paused} />);
  const input = <TextInput type="search" aria-label="Key" placeholder="Key" value={text} onChange={setText} />;
  return (
    <Panel title="Find a key" actions={input}>
      {name && (
        <Loaded polled={polled} noun="the key">
          {(row) => <TablePage columns={columns} rows={[row]} rowKey={({ key }) => key} />}
        </Loaded>
      )}
    </Panel>
  );
}

interface Props {
  queue: string;
  name: string;
}

function KeyActions({ queue, name, isPaused }: Props & { isPaused: boolean }) {
  async function toggle() {
    await change("POST", endpoint(["queues", queue, "keys", name, isPaused ? "resume" : "pause"]));
    return `${isPaused ? "Resumed" : "Paused"} the key ${name}.`;
  }
  async function purge() {
    const url = endpoint(["queues", queue, "purge"]);
    const { removed, canceling, schedules } = await change<JobPurgeResult>("POST", url, { key: name });
    return `Deleted ${plural(removed, "job")}.`
      + (canceling ? ` ${plural(canceling, "running job")} may still finish.` : "")
      + (schedules.length ? ` These schedules still add jobs: ${joinWithAnd(schedules)}.` : "");
  }
  return (
    <>
      <ActionButton label={isPaused ? "Resume" : "Pause"} action={toggle} />
      <DialogButton label="Limit" className="small">
        {(close) => <LimitDialog queue={queue} name={name} onClose={close} />}
      </DialogButton>
      <DialogButton label="Purge" className="small danger">
        {(close) => (
          <ConfirmDialog verb="Purge" name={name} onSubmit={purge} onClose={close}>
            <p className="wide">This deletes all jobs of the key, in every state. You cannot undo it.</p>
          </ConfirmDialog>
        )}
      </DialogButton>
    </>
  );
}

const limits: FormSetting[] = [
  { key: "rate", label: "Rate", hint: "For example, 10/s, unlimited or default." },
  { key: "in_flight", label: "Running at once", hint: "A number, unlimited or default." },
  { key: "weight", label: "Weight", hint: "The key's turns in each round, from 1 to 100." },
].map((setting) => ({ ...setting, placeholder: "Unchanged" }));

function LimitDialog({ queue, name, onClose }: Props & { onClose: () => void }) {
  const { values, changed, fields } = useSettingsForm(limits);
  async function save() {
    await change("POST", endpoint(["queues", queue, "keys", name, "limit"]), values);
    return `Saved the limits of ${name}.`;
  }
  return (
    <FormDialog
      title={`Limit ${name}`} submitLabel="Save" canSubmit={changed.length > 0} onSubmit={save} onClose={onClose}
    >
      {fields()}
    </FormDialog>
  );
}
