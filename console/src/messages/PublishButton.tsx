import { useState } from "react";
import { change, endpoint } from "../api/client";
import { StoreReceipt, TopicReport } from "../api/generated";
import { DialogButton, FormDialog } from "../components/FormDialog";
import { Field, Select, TextInput } from "../components/Inputs";

export const emptyDraft = { subject: "", payload: "", encoding: "text", id: "", eventTime: "", delay: "", headers: "" };
type Draft = typeof emptyDraft;

/** Opens the publish form. The draft outlives the dialog, so that a similar message is quick to send. */
export function PublishButton({ topic }: { topic: TopicReport }) {
  const [draft, setDraft] = useState({ ...emptyDraft, subject: exampleSubject(topic) });
  const bind = (key: keyof Draft) => ({
    value: draft[key],
    onChange: (value: string) => setDraft({ ...draft, [key]: value }),
  });
  const textArea = (key: keyof Draft, rows: number) => (
    <textarea
      className="input mono" rows={rows} spellCheck={false} value={draft[key]}
      onChange={(event) => bind(key).onChange(event.target.value)}
    />
  );

  async function publish() {
    const url = endpoint(["topics", topic.name, "messages"]);
    const reply = await change<StoreReceipt>("POST", url, requestBody(draft));
    if (reply.duplicate) return `Not stored again: this is a duplicate of message ${reply.sequence}.`;
    if (draft.delay.trim()) return "Published. The message is on the Delayed tab until it is due.";
    return `Published message ${reply.sequence}.`;
  }

  return (
    <DialogButton label="Publish message" className="primary">
      {(close) => (
        <FormDialog title={`Publish to ${topic.name}`} submitLabel="Publish" onSubmit={publish} onClose={close}>
          <Field label="Payload" isWide>{textArea("payload", 6)}</Field>
          <Field label="Subject" hint={topic.subjects.length ? `Must match: ${topic.subjects.join(", ")}` : undefined}>
            <TextInput placeholder={topic.name} {...bind("subject")} />
          </Field>
          <Field label="Payload encoding">
            <Select choices={[["text", "Text"], ["base64", "Base64"]]} {...bind("encoding")} />
          </Field>
          <Field label="Message ID" hint="Optional. Used to detect duplicates."><TextInput {...bind("id")} /></Field>
          <Field label="Event time" hint="Optional. Such as 2026-01-31T12:00:00Z.">
            <TextInput {...bind("eventTime")} />
          </Field>
          <Field label="Delay" hint="Optional. Such as 90s or 1h30m."><TextInput {...bind("delay")} /></Field>
          <Field label="Headers" hint="Optional. One “Name: value” on each line." isWide>
            {textArea("headers", 2)}
          </Field>
        </FormDialog>
      )}
    </DialogButton>
  );
}

/** A subject that the topic captures. */
function exampleSubject({ name, subjects }: TopicReport): string {
  const literal = subjects.find((subject) => !subject.split(".").some(isWildcard));
  return literal ?? subjects[0]?.split(".").map((token) => (isWildcard(token) ? "test" : token)).join(".") ?? name;
}

function isWildcard(token: string): boolean {
  return token === "*" || token === ">";
}

export function requestBody({ subject, payload, encoding, id, eventTime, delay, headers }: Draft): object {
  const values = new Map<string, string[]>();
  const add = (name: string, value: string) => values.set(name, [...values.get(name) ?? [], value.trim()]);
  for (const line of headers.split("\n").filter((line) => line.trim())) {
    const colon = line.indexOf(":");
    if (colon < 1) throw new Error(`Invalid header “${line}”: use the form “Name: value”.`);
    add(line.slice(0, colon).trim(), line.slice(colon + 1));
  }
  if (id.trim()) add("Nats-Msg-Id", id);
  if (eventTime.trim()) add("Wiber-Event-Time", eventTime);
  if (delay.trim()) add("Wiber-Delay", delay);
  return {
    subject: subject.trim() || undefined,
    headers: values.size ? Object.fromEntries(values) : undefined,
    ...(encoding === "base64" ? { data_base64: payload.replace(/\s/g, "") } : { data: payload }),
  };
}
