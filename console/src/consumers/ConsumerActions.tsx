import { useState } from "react";
import { change, endpoint } from "../api/client";
import { Consumer } from "../api/types";
import { ConfirmDialog, DialogButton, FormDialog } from "../components/FormDialog";
import { Field, TextInput } from "../components/Inputs";
import { showToast } from "../components/Toasts";
import { navigate } from "../shell/route";

interface DialogProps {
  consumer: Consumer;
  onClose: () => void;
}

function address({ stream_name: topic, name }: Consumer, ...action: string[]): string {
  return endpoint(["topics", topic, "consumers", name, ...action]);
}

export function ConsumerActions({ consumer }: { consumer: Consumer }) {
  function resume() {
    change("POST", address(consumer, "resume")).then(
      () => showToast(`Resumed ${consumer.name}.`),
      (error: Error) => showToast(error.message, "bad"),
    );
  }
  return (
    <>
      {consumer.paused && <button className="button primary" onClick={resume}>Resume</button>}
      {!consumer.paused && (
        <DialogButton label="Pause">{(close) => <PauseDialog consumer={consumer} onClose={close} />}</DialogButton>
      )}
      <DialogButton label="Delete" className="danger">
        {(close) => <DeleteDialog consumer={consumer} onClose={close} />}
      </DialogButton>
    </>
  );
}

function PauseDialog({ consumer, onClose }: DialogProps) {
  const [until, setUntil] = useState("");
  async function pause() {
    await change("POST", address(consumer, "pause"), until ? { until } : {});
    return `Paused ${consumer.name}.`;
  }
  return (
    <FormDialog title={`Pause ${consumer.name}`} submitLabel="Pause" onSubmit={pause} onClose={onClose}>
      <p className="wide">A paused consumer delivers nothing. The topic continues to store messages.</p>
      <Field label="Duration" hint="For example, 30s, 15m or 2h." isWide>
        <TextInput placeholder="Until resumed" value={until} onChange={(text) => setUntil(text.trim())} />
      </Field>
    </FormDialog>
  );
}

function DeleteDialog({ consumer, onClose }: DialogProps) {
  async function remove() {
    await change("DELETE", address(consumer));
    navigate("consumers");
    return `Deleted the consumer ${consumer.name}.`;
  }
  return (
    <ConfirmDialog verb="Delete" name={consumer.name} onSubmit={remove} onClose={onClose}>
      <p className="wide">
        This deletes the consumer and its record of acknowledged messages. The topic keeps the messages. You cannot
        undo it.
      </p>
    </ConfirmDialog>
  );
}
