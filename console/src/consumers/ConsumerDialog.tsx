import { change, endpoint } from "../api/client";
import { Consumer } from "../api/types";
import { DialogButton, FormDialog } from "../components/FormDialog";
import { useSettingsForm } from "../components/SettingsForm";
import { navigate } from "../shell/route";
import { useSession } from "../shell/session";
import { useTopicNames } from "../topics/names";
import { currentValues, requestBody, Setting, settings } from "./settings";

export function CreateConsumerButton({ topic, className }: { topic?: string; className: string }) {
  if (!useSession().canChange) return null;
  return (
    <DialogButton label="Create consumer" className={className}>
      {(close) => <ConsumerDialog topic={topic} onClose={close} />}
    </DialogButton>
  );
}

interface Props {
  /** The consumer to edit. Without it, the dialog creates one. */
  consumer?: Consumer;
  /** The topic of a new consumer. Without it, the dialog asks. */
  topic?: string;
  onClose: () => void;
}

export function ConsumerDialog({ consumer, topic, onClose }: Props) {
  const topics = useTopicNames();
  const identity = { group: "General" as const, isRequired: true, write: () => ({}) };
  const all: Setting[] = [
    { ...identity, key: "topic", label: "Topic", suggestions: topics, isShown: () => !topic },
    { ...identity, key: "name", label: "Name", isWide: !!topic },
    ...settings.map((setting) => (setting.key === "dead_letters" ? { ...setting, suggestions: topics } : setting)),
  ];
  const { values, changed, fields } = useSettingsForm(
    consumer ? all.filter(({ read }) => read) : all,
    consumer ? currentValues(consumer.config) : { topic: topic ?? "" },
  );

  async function submit() {
    const body = requestBody(changed, values, consumer?.config);
    if (consumer) {
      if (changed.length === 0) return "No setting was changed.";
      await change("PATCH", endpoint(["topics", consumer.stream_name, "consumers", consumer.name]), body);
      return `Saved the settings of ${consumer.name}.`;
    }
    await change("POST", endpoint(["topics", values.topic, "consumers"]), { name: values.name, ...body });
    navigate("consumers", values.topic, values.name);
    return `Created the consumer ${values.name}.`;
  }

  const group = (name: Setting["group"]) => fields((setting) => setting.group === name);
  const acknowledgements = group("Acknowledgements");
  return (
    <FormDialog
      title={consumer ? `Edit ${consumer.name}` : "Create a consumer"} submitLabel={consumer ? "Save" : "Create"}
      onSubmit={submit} onClose={onClose}
    >
      {group("General")}
      {acknowledgements.length > 0 && <h3 className="wide">Acknowledgements</h3>}
      {acknowledgements}
      <details className="wide">
        <summary>Advanced</summary>
        <div className="form-grid">{group("Advanced")}</div>
      </details>
      <small className="wide">
        The start, the order, the key, the ack policy and the choice of pull or push cannot be changed
        {consumer ? ". For these, create another consumer. To move this one, choose Reset." : " later."}
      </small>
    </FormDialog>
  );
}
