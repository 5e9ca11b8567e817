import { change, endpoint, get } from "../api/client";
import { ConsumerDocument, Path, ResetPlan } from "../api/generated";
import { usePoll } from "../api/poll";
import { FormDialog } from "../components/FormDialog";
import { useDebounced } from "../components/Inputs";
import { parseCount, parseTime, timeHint } from "../components/quantities";
import { FormSetting, useSettingsForm } from "../components/SettingsForm";

const settings: FormSetting[] = [
  {
    key: "target", label: "Continue at",
    choices: [["sequence", "A sequence"], ["time", "A time"], ["first", "The oldest message"], ["end", "New messages"]],
  },
  { key: "sequence", label: "Sequence", isShown: ({ target }) => target === "sequence" },
  { key: "time", label: "Time", hint: timeHint, isShown: ({ target }) => target === "time" },
];

/** Moves a consumer. The server first says which messages that skips or delivers again. */
export function ResetDialog({ consumer, onClose }: { consumer: ConsumerDocument; onClose: () => void }) {
  const path: Path = ["topics", consumer.stream_name, "consumers", consumer.name, "reset"];
  const { values, fields } = useSettingsForm(settings, { sequence: String(consumer.ack_floor.stream_seq + 1) });
  const { target, sequence, time } = values;
  const key = JSON.stringify(values);

  async function load(signal: AbortSignal) {
    const query = target === "sequence" ? { sequence: parseCount(sequence, "Sequence") }
      : target === "time" ? { time: parseTime(time, "Time") } : { position: target };
    return get<ResetPlan>(endpoint(path, query), signal);
  }
  const isReady = useDebounced(key) === key && values[target] !== "";
  const { data, error } = usePoll(isReady ? key : null, load, { intervalMs: 2000 });
  const plan = error ? undefined : data;

  async function reset() {
    const done = await change<ResetPlan>("POST", endpoint(path), { sequence: plan?.sequence });
    return `Reset ${consumer.name} to sequence ${done.sequence}.`;
  }

  const tone = error ? "bad" : plan?.skipped || plan?.repeated ? "warn" : "neutral";
  return (
    <FormDialog
      title={`Reset ${consumer.name}`} submitLabel="Reset" isDestructive canSubmit={!!plan}
      onSubmit={reset} onClose={onClose}
    >
      <p className="wide">The consumer forgets its deliveries, and continues at the position that you choose.</p>
      {fields()}
      <div className={`notice form-effect wide tone-${tone}`} role="status">
        {error?.message ?? plan?.summary ?? (values[target] === "" ? `Enter a ${target}.` : "Checking…")}
      </div>
    </FormDialog>
  );
}
