import { useState } from "react";
import { change, endpoint } from "../api/client";
import { Topic } from "../api/types";
import { FormDialog } from "../components/FormDialog";
import { Field, Select, TextInput } from "../components/Inputs";
import { navigate } from "../shell/route";
import { initialValues, requestBody, Setting, settings } from "./settings";

interface Props {
  topic?: Topic;
  initialName?: string;
  onClose: () => void;
}

/** Edits `topic`, or creates a topic if there is none. */
export function TopicDialog({ topic, initialName = "", onClose }: Props) {
  const [initial] = useState(() => initialValues(topic));
  const [values, setValues] = useState(initial);
  const [name, setName] = useState(initialName);

  async function submit() {
    const body = requestBody(initial, values);
    if (topic) {
      if (Object.keys(body).length === 0) return "No setting was changed.";
      await change("PATCH", endpoint(["topics", topic.name]), body);
      return `Saved the settings of ${topic.name}.`;
    }
    await change("POST", endpoint(["topics"]), { name, ...body });
    navigate("topics", name);
    return `Created the topic ${name}.`;
  }

  function field({ key, label, hint, kind, choices, placeholder }: Setting) {
    const control = { value: values[key], onChange: (value: string) => setValues({ ...values, [key]: value }) };
    const shownPlaceholder = key === "subjects" && !topic ? `${name || "NAME"} ${name || "NAME"}.>` : placeholder;
    return (
      <Field key={key} label={label} hint={hint} isWide={key === "description" || (key === "subjects" && !!topic)}>
        {choices
          ? <Select choices={choices} {...control} />
          : <TextInput placeholder={shownPlaceholder} inputMode={kind === "count" ? "numeric" : "text"} {...control} />}
      </Field>
    );
  }

  const isMirror = topic?.origins?.[0]?.kind === "mirror";
  const isEditable = ({ key, isFixed }: Setting) => !(topic && isFixed) && !(isMirror && key === "subjects");
  const fields = (group: Setting["group"]) =>
    settings.filter((setting) => setting.group === group && isEditable(setting)).map(field);

  return (
    <FormDialog
      title={topic ? `Edit ${topic.name}` : "Create a topic"} submitLabel={topic ? "Save" : "Create"}
      onSubmit={submit} onClose={onClose}
    >
      {!topic && (
        <Field label="Name" hint="Use letters, digits, underscores and hyphens." isWide>
          <TextInput required value={name} onChange={(text) => setName(text.trim())} />
        </Field>
      )}
      {fields("General")}
      <div className="wide">
        <h3>Retention</h3>
        <small>The oldest messages are deleted when a limit is exceeded.</small>
      </div>
      {fields("Retention")}
      <div className="wide">
        <h3>Tiering</h3>
        <small>Beyond a local limit, the oldest messages leave the disks and stay readable in the archive.</small>
      </div>
      {fields("Tiering")}
      <details className="wide">
        <summary>Advanced</summary>
        <div className="form-grid">{fields("Advanced")}</div>
      </details>
    </FormDialog>
  );
}
