import { useState } from "react";
import { change, endpoint } from "../api/client";
import { ConsumerDocument, RedriveResult } from "../api/generated";
import { ConfirmDialog, DialogButton, FormDialog } from "../components/FormDialog";
import { formatCount } from "../components/format";
import { Field, TextInput } from "../components/Inputs";
import { showToast } from "../components/Toasts";
import { navigate } from "../shell/route";
import { ConsumerDialog } from "./ConsumerDialog";
import { ResetDialog } from "./ResetDialog";

interface DialogProps {
  consumer: ConsumerDocument;
  onClose: () => void;
}

function address({ stream_name: topic, name }: ConsumerDocument, ...action: [] | ["pause" | "resume" | "redrive"]): string {
  return endpoint(["topics", topic, "consumers", name, ...action]);
}

export function ConsumerActions({ consumer }: { consumer: ConsumerDocument }) {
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
      {consumer.wiber_dead_letters && (
        <DialogButton label="Redrive">{(close) => <RedriveDialog consumer={consumer} onClose={close} />}</DialogButton>
      )}
      <DialogButton label="Edit">{(close) => <ConsumerDialog consumer={consumer} onClose={close} />}</DialogButton>
      <DialogButton label="Reset">{(close) => <ResetDialog consumer={consumer} onClose={close} />}</DialogButton>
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

function RedriveDialog({ consumer, onClose }: DialogProps) {
  const [count, setCount] = useState("");
  const [subject, setSubject] = useState("");
  const source = consumer.config.metadata?.["wiber.dlq"];
  async function redrive() {
    let [redriven, skipped, position] = [0, 0, {}];
    for (;;) {
      const body = { ...position, subject, ...(count && { count: Number(count) - redriven }) };
      const result = await change<RedriveResult>("POST", address(consumer, "redrive"), body);
      redriven += result.redriven;
      skipped += result.skipped;
      if (!result.next_seq) break;
      position = { next_seq: result.next_seq, before_seq: result.before_seq };
    }
    const left = skipped ? ` Left ${formatCount(skipped)} that its filters no longer match.` : "";
    return `Sent ${formatCount(redriven)} dead letter${redriven === 1 ? "" : "s"} back to ${consumer.name}.${left}`;
  }
  const canSubmit = /^([1-9]\d{0,14})?$/.test(count);
  return (
    <FormDialog
      title={`Redrive ${consumer.name}`} submitLabel="Redrive" canSubmit={canSubmit} onSubmit={redrive} onClose={onClose}
    >
      <p className="wide">
        {source === consumer.stream_name ? <>This retries the dead jobs of the queue <code>{source}</code>.</> : (
          <>
            This appends the consumer’s dead letters to <code>{consumer.stream_name}</code> again, and then deletes them
            from <code>{source}</code>. Other durable consumers skip the new messages.
          </>
        )}
      </p>
      <Field label="Maximum number" hint="The oldest go first.">
        <TextInput placeholder="All" value={count} onChange={(text) => setCount(text.trim())} />
      </Field>
      <Field label="Subject" hint="Wildcards are allowed.">
        <TextInput placeholder="All subjects" value={subject} onChange={(text) => setSubject(text.trim())} />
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
