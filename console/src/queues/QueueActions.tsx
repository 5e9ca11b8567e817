import { change, endpoint, get } from "../api/client";
import { ConsumerDocument, JobReceipt, QueueDocument } from "../api/generated";
import { usePoll } from "../api/poll";
import { DialogButton, FormDialog } from "../components/FormDialog";
import { FormSetting, useSettingsForm } from "../components/SettingsForm";
import { Badge } from "../components/Status";
import { showToast } from "../components/Toasts";
import { useSession } from "../shell/session";
import { delayHint } from "./jobs";

/** Shows whether a queue is paused, and offers to pause it and to add a job. */
export function QueueActions({ queue }: { queue: QueueDocument }) {
  const { canChange } = useSession();
  const { name } = queue;
  const url = endpoint(["topics", name, "consumers", "workers"]);
  const workers = usePoll(url, (signal) => get<ConsumerDocument>(url, signal), { intervalMs: 1000 }).data;
  function toggle() {
    const isPaused = workers?.paused;
    change("POST", endpoint(["queues", name, isPaused ? "resume" : "pause"])).then(
      () => showToast(`${isPaused ? "Resumed" : "Paused"} the queue ${name}.`),
      (error: Error) => showToast(error.message, "bad"),
    );
  }
  return (
    <>
      {workers?.paused && <Badge tone="warn" label="Paused" />}
      {canChange && (
        <DialogButton label="Add job">{(close) => <AddDialog queue={queue} onClose={close} />}</DialogButton>
      )}
      {canChange && workers && (
        <button className="button" onClick={toggle}>{workers.paused ? "Resume queue" : "Pause queue"}</button>
      )}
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
  const { values, changed, fields } = useSettingsForm(settings.filter(({ key }) => queue.key_token > 0 || key !== "key"));
  async function add() {
    const url = endpoint(["queues", queue.name, "jobs"]);
    const given = Object.fromEntries(changed.map(({ key }) => [key, values[key]]));
    const { id, duplicate } = await change<JobReceipt>("POST", url, { data: "", ...given });
    if (duplicate) throw new Error(`No job was added, because the queue remembers the ID ${id}. Use a new ID.`);
    return `Added the job ${id}.`;
  }
  return <FormDialog title="Add a job" submitLabel="Add" onSubmit={add} onClose={onClose}>{fields()}</FormDialog>;
}
