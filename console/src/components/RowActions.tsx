import { ReactNode, useState } from "react";
import { useSession } from "../shell/session";
import { Column } from "./DataTable";
import { DialogButton, FormDialog } from "./FormDialog";
import { showToast } from "./Toasts";

/** Appends a column of buttons, if the user may make changes. */
export function useActions<Row>(columns: Column<Row>[], buttons: (row: Row) => ReactNode): Column<Row>[] {
  const cell = (row: Row) => <div className="actions row-actions">{buttons(row)}</div>;
  return useSession().canChange ? [...columns, { title: "Actions", isUntitled: true, cell }] : columns;
}

interface Props {
  label: string;
  /** Returns the confirmation to show. */
  action: () => Promise<string>;
}

/** A button that acts at once. */
export function ActionButton({ label, action, ...attributes }: Props & { disabled?: boolean; title?: string }) {
  const [isBusy, setBusy] = useState(false);
  function act() {
    if (isBusy) return;
    setBusy(true);
    action().then(showToast, (error: Error) => showToast(error.message, "bad")).finally(() => setBusy(false));
  }
  return <button className="button small" aria-busy={isBusy} onClick={act} {...attributes}>{label}</button>;
}

/** A button that asks first. The children describe the consequences. */
export function DangerButton({ label, question, action, children }: Props & { question: string; children: ReactNode }) {
  return (
    <DialogButton label={label} className="small danger">
      {(close) => (
        <FormDialog title={question} submitLabel={label} isDestructive onSubmit={action} onClose={close}>
          <p className="wide">{children}</p>
        </FormDialog>
      )}
    </DialogButton>
  );
}
