import { useEffect, useRef, useState } from "react";
import { UserChangeResult } from "../api/generated";
import { Field } from "../components/Inputs";
import { Notice } from "../components/Status";

type Repeat = () => Promise<UserChangeResult>;

/** Takes the reply to a change, and returns the text for a toast. `repeat` sends a removal again. */
export type Report = (title: string, result: UserChangeResult, repeat?: Repeat) => string;

interface Outcome {
  id: number;
  title: string;
  result: UserChangeResult;
  repeat?: Repeat;
}

/** Shows the replies that must not disappear with a toast: passwords, warnings and unconfirmed nodes. */
export function useOutcomes() {
  const [outcomes, setOutcomes] = useState<Outcome[]>([]);
  const count = useRef(0);
  const report: Report = (title, result, repeat) => {
    const outcome = { id: count.current++, title, result, repeat };
    if (result.users[0]?.password || result.unconfirmed.length || result.warnings.length) {
      setOutcomes((old) => [...old, outcome]);
    }
    return result.unconfirmed.length ? `${title}, but not all nodes have confirmed it.` : `${title}.`;
  };
  const [first] = outcomes;
  const close = () => setOutcomes((old) => old.filter((outcome) => outcome !== first));
  return { report, dialog: first && <OutcomeDialog key={first.id} outcome={first} onClose={close} /> };
}

function OutcomeDialog({ outcome: { title, result, repeat }, onClose }: { outcome: Outcome; onClose: () => void }) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [{ users, unconfirmed, warnings }, setResult] = useState(result);
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState<string>();
  useEffect(() => dialog.current?.showModal(), []);
  const password = users[0]?.password;

  function check() {
    if (isBusy || !repeat) return;
    setBusy(true);
    setError(undefined);
    repeat().then(setResult, (failure: Error) => setError(failure.message)).finally(() => setBusy(false));
  }

  return (
    <dialog
      ref={dialog} className="form-dialog" aria-label={title} onClose={onClose}
      onCancel={(event) => password && event.preventDefault()}
    >
      <form onSubmit={(event) => event.preventDefault()}>
        <h2>{title}</h2>
        <div className="form-body">
          {password && (
            <Field label="Generated password" hint="Copy it now. It cannot be shown again." isWide>
              <input
                className="input" readOnly autoComplete="off" value={password}
                onFocus={(event) => event.target.select()}
              />
            </Field>
          )}
          <p className="wide">
            {unconfirmed.length ? "The change is stored." : "All nodes have confirmed the change."}
          </p>
        </div>
        {unconfirmed.length > 0 && (
          <Notice tone="bad">
            Not confirmed by {unconfirmed.join(", ")}. A node that is cut off keeps the earlier users, passwords and
            permissions for up to five minutes. Reconnect or stop each such node.
          </Notice>
        )}
        {warnings.map((warning) => <Notice key={warning} tone="warn">{warning}</Notice>)}
        {error && <Notice tone="bad">{error}</Notice>}
        <div className="actions">
          {repeat && unconfirmed.length > 0 && (
            <button type="button" className="button" aria-busy={isBusy} onClick={check}>
              {isBusy && <span className="spinner" />}Repeat the removal
            </button>
          )}
          <button type="button" className="button primary" onClick={onClose}>Done</button>
        </div>
      </form>
    </dialog>
  );
}
