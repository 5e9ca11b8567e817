import { change, endpoint } from "../api/client";
import { JobReceipt, QueueDocument } from "../api/generated";
import { DialogButton, FormDialog } from "../components/FormDialog";
import { FormSetting, useSettingsForm } from "../components/SettingsForm";
import { showToast } from "../components/Toasts";
import { delayHint } from "./jobs";
import { EditDialog } from "./QueueSettings";

/** The buttons that add a job, pause the queue and change its settings. */
export function QueueActions({ queue }: { queue: QueueDocument }) {
  const { name, paused } = queue;
  function toggle() {
    change("POST", endpoint(["queues", name, paused ? "resume" : "pause"])).then(
      () => showToast(`${paused ? "Resumed" : "Paused"} the queue ${name}.`),
      (error: Error) => showToast(error.message, "bad"),
    );
  }
  return (
    <>
      <DialogButton label="Add job">{(close) => <AddDialog queue={queue} onClose={close} />}</DialogButton>
      <button className="button" onClick={toggle}>{paused ? "Resume queue" : "Pause queue"}</button>
      <DialogButton label="Edit queue">{(close) => <EditDialog queue={name} onClose={close} />}</DialogButton>
    </>
  );
}

const settings: FormSetting[] = [
  { key: "key", label: "Key" },
  { key: "id", label: "ID", placeholder: "Generated" },
  { key: "delay", label: "Delay", placeholder: "None", hint: delayHint },
  { key: "subject", label: "Subject", placeholder: "The queue's subject" },
  { key: "data", label: "Payload", isWide: true, isMultiline: true },
];

function AddDialog({ queue, onClose }: { queue: QueueDocument; onClose: () => void }) {
  const shown = settings.filter(({ key }) => queue.key_token > 0 || key !== "key");
  const { values, typed, changed, fields } = useSettingsForm(shown);
  async function add() {
    const url = endpoint(["queues", queue.name, "jobs"]);
    const given = Object.fromEntries(changed.map(({ key }) => [key, values[key]]));
    const { id, duplicate } = await change<JobReceipt>("POST", url, { ...given, data: typed.data });
    if (duplicate) throw new Error(`No job was added, because the queue remembers the ID ${id}. Use a new ID.`);
    return `Added the job ${id}.`;
  }
  return <FormDialog title="Add a job" submitLabel="Add" onSubmit={add} onClose={onClose}>{fields()}</FormDialog>;
}
