import { useState } from "react";
import { change, endpoint, get } from "../api/client";
import { QueueSettingList, QueueSettingRow } from "../api/generated";
import { usePoll } from "../api/poll";
import { capitalize } from "../components/format";
import { FormDialog } from "../components/FormDialog";
import { Fact, Facts, Panel } from "../components/Layout";
import { FormSetting, offOn, useSettingsForm, Values } from "../components/SettingsForm";
import { Loaded } from "../components/Status";
import { href } from "../shell/route";

export function useQueueSettings(queue: string) {
  const url = endpoint(["queues", queue, "settings"]);
  return usePoll(url, (signal) => get<QueueSettingList>(url, signal), { intervalMs: 10_000 });
}

/** The settings that most queues need, with their labels. The others are labelled with their names. */
const common: Record<string, string | undefined> = {
  attempts: "Attempts", retry: "Retry delay", ack_wait: "Ack wait", max_running: "Running at once", rate: "Rate",
  ordered: "Ordered", key_rate: "Rate for each key", key_in_flight: "Running for each key",
  expire_after: "Expire after", dead_max_age: "Keep dead jobs for", quota_messages: "Maximum jobs",
  dead_queue: "Dead-letter queue", history: "History",
};

const otherLabels: Record<string, string | undefined> = {
  ids: "IDs", dead_sources: "Allowed sources", fifo: "FIFO", dedup_content: "Deduplicate by content",
};

const labelOf = ({ name }: QueueSettingRow) => common[name] ?? otherLabels[name] ?? capitalize(name.replace(/_/g, " "));

const isFIFO = (rows: QueueSettingRow[]) => rows.some(({ name, value }) => name === "fifo" && value === "true");

/** Leaves out the settings for keys if the queue has none, and those of FIFO queues if it is not one. */
function applicable(rows: QueueSettingRow[]): QueueSettingRow[] {
  const hasKeys = rows.some(({ name, value }) => name === "key" && value.startsWith("subject:"));
  return rows.filter(({ name }) => hasKeys || !/^(ordered|key_)/.test(name))
    .filter(({ name }) => isFIFO(rows) || !["dedup_content", "throughput_limit"].includes(name));
}

export function QueueSettings({ queue }: { queue: string }) {
  const describe = (row: QueueSettingRow): Fact =>
    [labelOf(row), row.flag ? (row.value === "true" ? "On" : "Off") : row.value || "Default"];
  return (
    <Panel title="Settings">
      <Loaded polled={useQueueSettings(queue)} noun="the settings">
        {({ settings, sqs_url }) => (
          <div className="flush-section settings-columns">
            <Facts layout="rows" facts={[
              ...applicable(settings).filter(({ name }) => common[name]).map(describe),
              ...(sqs_url ? [["SQS URL", sqs_url] as Fact] : []),
            ]} />
            <Facts layout="rows" facts={applicable(settings).filter(({ name }) => !common[name]).map(describe)} />
          </div>
        )}
      </Loaded>
      <div className="flush-footer">
        <span>
          The queue's <a href={href("topics", queue, "replicas")}>topic</a> shows its replicas, and
          its <a href={href("consumers", queue, "workers")}>consumer</a> shows its deliveries.
        </span>
      </div>
    </Panel>
  );
}

interface Props {
  queue: string;
  onClose: () => void;
}

export function EditDialog(props: Props) {
  const polled = useQueueSettings(props.queue);
  if (polled.data) return <EditForm {...props} rows={polled.data.settings} />;
  if (!polled.error) return null;
  return (
    <FormDialog title={`Edit ${props.queue}`} submitLabel="Save" canSubmit={false} onSubmit={async () => ""} {...props}>
      <p className="wide" role="alert">Cannot load the settings. {polled.error.message}</p>
    </FormDialog>
  );
}

/** The changes that also apply to the stored jobs, and cannot be undone. */
const consequences: Record<string, string | undefined> = {
  dead_max_age: "A shorter time deletes the older dead jobs at once.",
  dead_queue: "The jobs that are already dead move too.",
  expire_after: "It also applies to the stored jobs.",
};

function EditForm({ queue, rows, onClose }: Props & { rows: QueueSettingRow[] }) {
  const fixed = ["key", "ids", "fifo", ...(isFIFO(rows) ? ["ordered", "key_in_flight"] : ["dedup_scope"])];
  const editable = applicable(rows).filter(({ name }) => !fixed.includes(name));
  const settings = editable.map((row): FormSetting => ({
    key: row.name, label: labelOf(row), hint: `${row.help} ${consequences[row.name] ?? ""}`,
    choices: row.flag ? offOn : undefined,
  }));
  const current = editable.map(({ name, value, flag }) => [name, flag ? String(value === "true") : value]);
  const { values, changed, fields } = useSettingsForm(settings, Object.fromEntries(current));
  const [read] = useState<Values>(() => Object.fromEntries(rows.map(({ name, value }) => [name, value])));
  async function save() {
    const bodyOf = (texts: Values) => Object.fromEntries(changed.map(({ key }) => [key, texts[key]]));
    await change("PATCH", endpoint(["queues", queue]), { ...bodyOf(values), expected: bodyOf(read) });
    return `Saved the settings of ${queue}.`;
  }
  return (
    <FormDialog
      title={`Edit ${queue}`} submitLabel="Save" canSubmit={changed.length > 0} onSubmit={save} onClose={onClose}
    >
      {fields(({ key }) => !!common[key])}
      <details className="wide">
        <summary>Advanced</summary>
        <div className="form-grid">{fields(({ key }) => !common[key])}</div>
      </details>
    </FormDialog>
  );
}
