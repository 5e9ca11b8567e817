import { useState } from "react";
import { change, endpoint } from "../api/client";
import { ConsumerDocument, UnackedEntry } from "../api/generated";
import { DialogButton, FormDialog } from "../components/FormDialog";
import { Field, TextInput } from "../components/Inputs";
import { ActionButton } from "../components/RowActions";

interface Props {
  consumer: ConsumerDocument;
  message: UnackedEntry;
}

function address({ consumer, message }: Props, action: "retry" | "terminate"): string {
  return endpoint(["topics", consumer.stream_name, "consumers", consumer.name, "unacked", message.sequence, action]);
}

/** The buttons that retry and terminate an unacknowledged message. */
export function UnackedActions(props: Props) {
  const { sequence, state, deliveries } = props.message;
  const most = props.consumer.config.max_deliver ?? 0;
  const isLast = most > 0 && deliveries >= most;
  const retry = () =>
    change("POST", address(props, "retry")).then(() => `Message ${sequence} goes to the next worker.`);
  return (
    <div className="actions" role="group" aria-label={`Message ${sequence}`}>
      <ActionButton
        label="Retry now" action={retry} disabled={state === "dead" || isLast}
        title={isLast ? "The message has used all its deliveries." : undefined}
      />
      <DialogButton label="Terminate" className="small danger" disabled={state === "dead"}>
        {(close) => <TerminateDialog {...props} onClose={close} />}
      </DialogButton>
    </div>
  );
}

function TerminateDialog({ onClose, ...props }: Props & { onClose: () => void }) {
  const [reason, setReason] = useState("");
  const { consumer: { name, config }, message: { sequence } } = props;
  const deadLetters = config.metadata?.["wiber.dlq"];
  async function terminate() {
    await change("POST", address(props, "terminate"), { reason: reason.trim() });
    return `Terminated message ${sequence}.`;
  }
  return (
    <FormDialog
      title={`Terminate message ${sequence}?`} submitLabel="Terminate" isDestructive
      onSubmit={terminate} onClose={onClose}
    >
      <p className="wide">
        <code>{name}</code> never delivers this message again, and continues with the next ones.{" "}
        {deadLetters === props.consumer.stream_name ? "It becomes a dead job, which you can retry."
          : deadLetters ? <>A copy goes to <code>{deadLetters}</code>, from where you can redrive it.</>
          : "It has no dead-letter topic, so a work queue or an interest topic may then delete the message."}
        {!deadLetters && config.ack_policy === "all" && (
          <strong> With the ack policy “all”, this also acknowledges all earlier messages.</strong>
        )}
      </p>
      <Field label="Reason" hint="It appears in the advisory, and in a dead letter." isWide>
        <TextInput placeholder="Optional" value={reason} onChange={setReason} />
      </Field>
    </FormDialog>
  );
}
