import { InputHTMLAttributes, ReactElement, cloneElement, useEffect, useId, useState } from "react";

interface FieldProps {
  label: string;
  hint?: string;
  /** Take the full width of a two-column form. */
  isWide?: boolean;
  /** One input, select or textarea. */
  children: ReactElement;
}

export function Field({ label, hint, isWide, children }: FieldProps) {
  const id = useId();
  return (
    <div className={isWide ? "form-field wide" : "form-field"}>
      <label htmlFor={id}>{label}</label>
      {cloneElement(children, { id, "aria-describedby": hint && `${id}-hint` })}
      {hint && <small id={`${id}-hint`}>{hint}</small>}
    </div>
  );
}

type TextInputProps = Omit<InputHTMLAttributes<HTMLInputElement>, "onChange"> & { onChange: (text: string) => void };

export function TextInput({ onChange, ...attributes }: TextInputProps) {
  return (
    <input
      className="input" autoComplete="off" autoCapitalize="off" spellCheck={false} {...attributes}
      onChange={(event) => onChange(event.target.value)}
    />
  );
}

export type Choice<Value extends string> = [value: Value, label: string];

interface ChoiceProps<Value extends string> {
  choices: Choice<Value>[];
  value: Value;
  onChange: (value: Value) => void;
  "aria-label"?: string;
}

export function Select<Value extends string>({ choices, onChange, ...attributes }: ChoiceProps<Value>) {
  return (
    <select className="input" {...attributes} onChange={(event) => onChange(event.target.value as Value)}>
      {choices.map(([value, label]) => <option key={value} value={value}>{label}</option>)}
    </select>
  );
}

/** A few choices side by side. */
export function Segmented<Value extends string>({ choices, value, onChange, ...attributes }: ChoiceProps<Value>) {
  return (
    <div className="segmented" role="group" {...attributes}>
      {choices.map(([choice, label]) => (
        <button key={choice} type="button" aria-pressed={choice === value} onClick={() => onChange(choice)}>
          {label}
        </button>
      ))}
    </div>
  );
}

/** Returns `value` once it has stopped changing, so that typing does not send a request for each key. */
export function useDebounced<T>(value: T, delayMs = 250): T {
  const [settled, setSettled] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), delayMs);
    return () => clearTimeout(timer);
  }, [value, delayMs]);
  return settled;
}
