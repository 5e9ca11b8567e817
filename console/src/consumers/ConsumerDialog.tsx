import { Fragment, useState } from "react";
import { change, endpoint } from "../api/client";
import { ConsumerDocument, ConsumerSettingRow } from "../api/generated";
import { DialogButton, FormDialog } from "../components/FormDialog";
import { useSettingsForm } from "../components/SettingsForm";
import { Notice } from "../components/Status";
import { navigate } from "../shell/route";
import { useSession } from "../shell/session";
import { useTopicNames } from "../topics/names";
import { currentValues, formSetting, requestBody, Setting, useSettings } from "./settings";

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
  consumer?: ConsumerDocument;
  /** The topic of a new consumer. Without it, the dialog asks. */
  topic?: string;
  onClose: () => void;
}

export function ConsumerDialog(props: Props) {
  const { rows, error } = useSettings();
  if (error) return <Notice tone="bad">{error.message}</Notice>;
  return rows ? <ConsumerForm {...props} rows={rows} /> : null;
}

function ConsumerForm({ consumer, topic, onClose, rows }: Props & { rows: ConsumerSettingRow[] }) {
  const topics = useTopicNames();
  const [expected] = useState(consumer?.config);
  const identity = { group: "General", isRequired: true };
  const all: Setting[] = [
    { ...identity, key: "topic", label: "Topic", suggestions: topics, isShown: () => !topic },
    { ...identity, key: "name", label: "Name", isWide: !!topic },
    ...rows.map((row) => formSetting(row, topics)),
  ];
  const canChange = ({ key, row }: Setting) =>
    row?.effect && (key !== "deliver_subject" || consumer?.config.deliver_subject);
  const { values, shown, changed, fields } = useSettingsForm(
    consumer ? all.filter(canChange) : all,
    consumer ? currentValues(rows, consumer.config) : { topic: topic ?? "" },
  );

  async function submit() {
    const body = requestBody(changed, values, expected);
    if (consumer) {
      if (changed.length === 0) return "No setting was changed.";
      const url = endpoint(["topics", consumer.stream_name, "consumers", consumer.name]);
      await change("PATCH", url, { ...body, expected });
      return `Saved the settings of ${consumer.name}.`;
    }
    await change("POST", endpoint(["topics", values.topic, "consumers"]), { name: values.name, ...body });
    navigate("consumers", values.topic, values.name);
    return `Created the consumer ${values.name}.`;
  }

  const group = (name: string) => fields((setting) => setting.group === name);
  const titled = [...new Set(shown.map(({ group }) => group))].filter((name) => !/^(General|Advanced)$/.test(name));
  return (
    <FormDialog
      title={consumer ? `Edit ${consumer.name}` : "Create a consumer"} submitLabel={consumer ? "Save" : "Create"}
      onSubmit={submit} onClose={onClose}
    >
      {group("General")}
      {titled.map((name) => <Fragment key={name}><h3 className="wide">{name}</h3>{group(name)}</Fragment>)}
      <details className="wide">
        <summary>Advanced</summary>
        <div className="form-grid">{group("Advanced")}</div>
      </details>
      {consumer && changed.map(({ key, label, row }) => (
        <p key={key} className="wide"><strong>{label}:</strong> {row?.effect}</p>
      ))}
      <small className="wide">
        The start, the order, the key, the ack policy and the choice of pull or push cannot be changed
        {consumer ? ". For these, create another consumer. To move this one, choose Reset." : " later."}
      </small>
    </FormDialog>
  );
}
