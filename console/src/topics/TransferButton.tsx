import { useState } from "react";
import { change, endpoint } from "../api/client";
import { TopicReport } from "../api/generated";
import { DialogButton, FormDialog } from "../components/FormDialog";
import { Field, Select } from "../components/Inputs";
import { useSession } from "../shell/session";

export function TransferButton({ topic, label }: { topic: TopicReport; label: string }) {
  const { nodes } = useSession();
  const candidates = topic.replicas
    .filter(({ node, role }) => role === "follower" && nodes.some(({ id, isUp }) => id === node && isUp))
    .map(({ node }) => node);
  return (
    <DialogButton label={label} className="small" disabled={!topic.leader || candidates.length === 0}>
      {(close) => <TransferDialog name={topic.name} candidates={candidates} onClose={close} />}
    </DialogButton>
  );
}

function TransferDialog({ name, candidates, onClose }: { name: string; candidates: string[]; onClose: () => void }) {
  // The choices are fixed when the dialog opens, so that they do not change under the pointer.
  const [choices] = useState(candidates);
  const [node, setNode] = useState(choices[0]);
  async function transfer() {
    await change("POST", endpoint(["topics", name, "transfer"]), { node });
    return `Transferred the leadership of ${name} to ${node}.`;
  }
  return (
    <FormDialog title={`Change the leader of ${name}`} submitLabel="Transfer" onSubmit={transfer} onClose={onClose}>
      <Field label="New leader" hint="The leader first brings this replica up to date. No message is lost." isWide>
        <Select choices={choices.map((id) => [id, id])} value={node} onChange={setNode} />
      </Field>
    </FormDialog>
  );
}
