import { FormEvent, ReactNode, useEffect, useId, useRef, useState } from "react";
import { UnconfirmedChange } from "../api/client";
import { Field, TextInput } from "./Inputs";
import { Notice } from "./Status";
import { showToast } from "./Toasts";

interface Props {
  title: string;
  submitLabel: string;
  isDestructive?: boolean;
  canSubmit?: boolean;
  /** Returns the confirmation to show, if any. If it throws, the dialog shows the error and stays open. */
  onSubmit: () => Promise<string | undefined>;
  onClose: () => void;
  children: ReactNode;
}

/** A modal form. It is open for as long as it is rendered. */
export function FormDialog(props: Props) {
  const { title, submitLabel, isDestructive, canSubmit = true, onSubmit, onClose, children } = props;
  const dialog = useRef<HTMLDialogElement>(null);
  const titleId = useId();
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState<string>();
  const [question, setQuestion] = useState<UnconfirmedChange>();
  useEffect(() => dialog.current?.showModal(), []);

  // The browser's close event comes later, and until then the dialog could not be opened again.
  function close() {
    if (!dialog.current) return;
    dialog.current.close();
    onClose();
  }

  function submit(event: FormEvent) {
    event.preventDefault();
    void perform(onSubmit);
  }

  async function confirm() {
    await question?.confirm();
    return "Saved the settings.";
  }

  async function perform(action: Props["onSubmit"]) {
    if (isBusy) return;
    setBusy(true);
    setError(undefined);
    setQuestion(undefined);
    try {
      const confirmation = await action();
      if (confirmation) showToast(confirmation);
      close();
    } catch (failure) {
      const { message } = failure as Error;
      if (!dialog.current) showToast(message, "bad");
      else if (failure instanceof UnconfirmedChange) setQuestion(failure);
      else setError(message);
      setBusy(false);
    }
  }

  const submitClass = isDestructive ? "button primary danger" : "button primary";
  return (
    <dialog ref={dialog} className="form-dialog" aria-labelledby={titleId} onCancel={close} onClose={onClose}>
      <form onSubmit={submit} onChange={() => setQuestion(undefined)}>
        <h2 id={titleId}>{title}</h2>
        <div className="form-body">{children}</div>
        {error && <Notice tone="bad">{error}</Notice>}
        {question && <Notice tone="bad">{question.message}</Notice>}
        <div className="actions">
          {question && (
            <button type="button" className="button danger" onClick={() => perform(confirm)}>Save anyway</button>
          )}
          <button type="button" className="button" onClick={close}>
            {submitLabel.startsWith("Cancel") ? "Back" : "Cancel"}
          </button>
          <button className={submitClass} disabled={!canSubmit} aria-busy={isBusy}>
            {isBusy && <span className="spinner" />}{submitLabel}
          </button>
        </div>
      </form>
    </dialog>
  );
}

interface ButtonProps {
  label: string;
  className?: string;
  disabled?: boolean;
  children: (close: () => void) => ReactNode;
}

/** A button that opens a dialog. */
export function DialogButton({ label, className = "", disabled, children }: ButtonProps) {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <button className={`button ${className}`} disabled={disabled} onClick={() => setOpen(true)}>{label}</button>
      {isOpen && children(() => setOpen(false))}
    </>
  );
}

interface ConfirmProps {
  verb: string;
  name: string;
  onSubmit: () => Promise<string>;
  onClose: () => void;
  children: ReactNode;
}

/** A destructive action that the user confirms by typing a name. */
export function ConfirmDialog({ verb, name, children, ...handlers }: ConfirmProps) {
  const [typed, setTyped] = useState("");
  return (
    <FormDialog title={`${verb} ${name}?`} submitLabel={verb} isDestructive canSubmit={typed === name} {...handlers}>
      {children}
      <Field label={`Type “${name}” to confirm`} isWide><TextInput value={typed} onChange={setTyped} /></Field>
    </FormDialog>
  );
}
