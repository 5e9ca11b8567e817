import { useState } from "react";
import { Choice, Field, Select, TextInput } from "./Inputs";

export type Values = Record<string, string>;

/** One field of a form. All values are text, and an empty one means that the setting has no value. */
export interface FormSetting {
  key: string;
  label: string;
  hint?: string;
  /** The meaning of an empty value. */
  placeholder?: string;
  /** The first one is the default. */
  choices?: Choice<string>[];
  /** Values that the browser offers while the user types. */
  suggestions?: string[];
  isWide?: boolean;
  isRequired?: boolean;
  isMultiline?: boolean;
  /** A setting that is not shown has no effect. */
  isShown?: (values: Values) => boolean;
}

export const offOn: Choice<string>[] = [["false", "Off"], ["true", "On"]];

/** Keeps the values of a form. `given` is read once, so that a poll does not disturb the user. */
export function useSettingsForm<Setting extends FormSetting>(settings: Setting[], given: Values = {}) {
  const [initial] = useState<Values>(() => ({
    ...Object.fromEntries(settings.map(({ key, choices }) => [key, choices?.[0][0] ?? ""])), ...given,
  }));
  const [typed, setTyped] = useState(initial);
  const values: Values = Object.fromEntries(Object.entries(typed).map(([key, text]) => [key, text.trim()]));
  const shown = settings.filter(({ isShown }) => isShown?.(values) ?? true);
  const changed = shown.filter(({ key }) => values[key] !== initial[key].trim());
  return {
    values,
    /** The same, with the spaces at their ends. */
    typed,
    shown,
    /** The settings to send. The others are left out, so that a request does not undo a concurrent edit. */
    changed,
    /** The values that the form has read. An edit names them, so that the node can refuse to undo another edit. */
    initial,
    fields: (isIncluded: (setting: Setting) => boolean = () => true) => shown.filter(isIncluded).map((setting) => (
      <SettingField
        key={setting.key} setting={setting} value={typed[setting.key]}
        onChange={(text) => setTyped((old) => ({ ...old, [setting.key]: text }))}
      />
    )),
  };
}

interface FieldProps {
  setting: FormSetting;
  value: string;
  onChange: (text: string) => void;
}

function SettingField({ setting, value, onChange }: FieldProps) {
  const { key, label, hint, placeholder, choices, suggestions, isWide, isRequired, isMultiline } = setting;
  const list = suggestions && `suggestions-${key}`;
  return (
    <>
      <Field label={label} hint={hint} isWide={isWide}>
        {choices ? <Select choices={choices} value={value} onChange={onChange} /> : isMultiline ? (
          <textarea
            className="input mono" rows={2} spellCheck={false} value={value}
            onChange={(event) => onChange(event.target.value)}
          />
        ) : <TextInput placeholder={placeholder} required={isRequired} list={list} value={value} onChange={onChange} />}
      </Field>
      {suggestions && <datalist id={list}>{suggestions.map((text) => <option key={text} value={text} />)}</datalist>}
    </>
  );
}
