import { FormEvent, useState } from "react";
import { change, endpoint } from "../api/client";
import { RequestResult } from "../api/generated";
import { formatMs } from "../components/format";
import { Choice, Field, Segmented, Select, TextInput } from "../components/Inputs";
import { Panel } from "../components/Layout";
import { Notice, Tone } from "../components/Status";
import { MessageDetail } from "../messages/MessageList";
import { ShownMessage } from "../messages/payload";
import { emptyDraft, requestBody } from "../messages/PublishButton";
import { prepareLive } from "./live";

type Mode = "publish" | "request";

interface Outcome {
  tone: Tone;
  text: string;
  reply?: ShownMessage;
}

const modes: Choice<Mode>[] = [["publish", "Message"], ["request", "Request"]];
const timeouts = [1, 2, 5, 10, 30].map((seconds): Choice<string> => [`${seconds * 1000}`, `${seconds} s`]);

function describe({ outcome, elapsed_ms, reply }: RequestResult, subject: string): Outcome {
  const time = formatMs(elapsed_ms);
  if (reply) return { tone: "ok", text: `The reply arrived after ${time}.`, reply: prepareLive(reply, 1) };
  return outcome === "no_responders"
    ? { tone: "warn", text: `No responders: no client subscribes to ${subject}.` }
    : { tone: "warn", text: `Timed out: no reply arrived in ${time}.` };
}

/** The form that publishes a message or sends a request, and the outcome of the last one. */
export function Sender() {
  const [mode, setMode] = useState<Mode>("publish");
  const [draft, setDraft] = useState({ ...emptyDraft, timeout: "5000", inbox: "" });
  const [outcome, setOutcome] = useState<Outcome>();
  const [isBusy, setBusy] = useState(false);
  const bind = (key: keyof typeof draft) => ({
    value: draft[key],
    onChange: (value: string) => setDraft({ ...draft, [key]: value }),
  });
  const textArea = (key: "payload" | "headers", placeholder?: string) => (
    <textarea
      className="input mono" rows={3} spellCheck={false} value={draft[key]} placeholder={placeholder}
      onChange={(event) => bind(key).onChange(event.target.value)}
    />
  );

  async function send(): Promise<Outcome> {
    const subject = draft.subject.trim();
    if (mode === "request") {
      const url = endpoint(["request"], { timeout_ms: draft.timeout, inbox_prefix: draft.inbox.trim() });
      return describe(await change<RequestResult>("POST", url, requestBody(draft)), subject);
    }
    await change("POST", endpoint(["publish"]), requestBody(draft));
    return { tone: "ok", text: `Published to ${subject}.` };
  }
  async function submit(event: FormEvent) {
    event.preventDefault();
    if (isBusy) return;
    setBusy(true);
    setOutcome(undefined);
    setOutcome(await send().catch((error: Error): Outcome => ({ tone: "bad", text: error.message })));
    setBusy(false);
  }

  const modeChoice = <Segmented aria-label="What to send" choices={modes} value={mode} onChange={setMode} />;
  return (
    <Panel title="Send" actions={modeChoice}>
      <form className="flush-section send-form" onSubmit={submit}>
        <div className="search-form">
          <Field label="Subject" isWide><TextInput placeholder="Such as orders.eu" {...bind("subject")} /></Field>
          <Field label="Encoding">
            <Select choices={[["text", "Text"], ["base64", "Base64"]]} {...bind("encoding")} />
          </Field>
          {mode === "request" && (
            <>
              <Field label="Timeout"><Select choices={timeouts} {...bind("timeout")} /></Field>
              <Field label="Inbox prefix"><TextInput placeholder="Automatic" size={14} {...bind("inbox")} /></Field>
            </>
          )}
          <button className="button primary" disabled={!draft.subject.trim()} aria-busy={isBusy}>
            {isBusy && <span className="spinner" />}{mode === "request" ? "Send request" : "Publish"}
          </button>
        </div>
        <div className="form-grid">
          <Field label="Payload">{textArea("payload")}</Field>
          <Field label="Headers">{textArea("headers", "One “Name: value” on each line")}</Field>
        </div>
      </form>
      {outcome && <Notice tone={outcome.tone}>{outcome.text}</Notice>}
      {outcome?.reply && <section aria-label="Reply"><MessageDetail message={outcome.reply} /></section>}
    </Panel>
  );
}
