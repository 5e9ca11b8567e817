import { useState } from "react";
import { change, endpoint } from "../api/client";
import { SettingDescription, TopicReport } from "../api/generated";
import { FormDialog } from "../components/FormDialog";
import { Field, Select, TextInput } from "../components/Inputs";
import { Notice } from "../components/Status";
import { navigate } from "../shell/route";
import { choicesOf, initialValues, placeholderOf, requestBody, useSettings, Values } from "./settings";

interface Props {
  topic?: TopicReport;
  initialName?: string;
  onClose: () => void;
}

/** Edits `topic`, or creates a topic if there is none. */
export function TopicDialog(props: Props) {
  const { settings, error } = useSettings();
  if (error) return <Notice tone="bad">{error.message}</Notice>;
  return settings ? <TopicForm settings={settings} {...props} /> : null;
}

const mainGroups = ["General", "Retention", "Tiering"];

function TopicForm({ settings, topic, initialName = "", onClose }: Props & { settings: SettingDescription[] }) {
  const [initial] = useState(() => initialValues(settings, topic));
  const [values, setValues] = useState(initial);
  const [name, setName] = useState(initialName);

  async function submit() {
    const body = requestBody(settings, initial, values);
    if (topic) {
      if (Object.keys(body).length === 0) return "No setting was changed.";
      const expected = requestBody(settings, values, initial);
      await change("PATCH", endpoint(["topics", topic.name]), { ...body, expected });
      return `Saved the settings of ${topic.name}.`;
    }
    await change("POST", endpoint(["topics"]), { name, ...body });
    navigate("topics", name);
    return `Created the topic ${name}.`;
  }

  function field(setting: SettingDescription) {
    const [{ key, label, help, kind }, choices, placeholder] = [setting, choicesOf(setting), placeholderOf(setting)];
    const forms: Values = { list: " Use spaces between them.", size: " Example: 10GiB.", duration: " Example: 7d." };
    const hint = kind === "text" && setting.group === "General" ? undefined : help + (forms[kind] ?? "");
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
  const isEditable = ({ key, fixed }: SettingDescription) => !(topic && fixed) && !(isMirror && key === "subjects");
  const fields = (group: SettingDescription["group"]) =>
    settings.filter((setting) => setting.group === group && isEditable(setting)).map(field);
  const otherGroups = [...new Set(settings.map(({ group }) => group))].filter((group) => !mainGroups.includes(group));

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
        {otherGroups.map((group) => (
          <div key={group} className="form-grid"><h3 className="wide">{group}</h3>{fields(group)}</div>
        ))}
      </details>
    </FormDialog>
  );
}
