import { useState } from "react";
import { change, endpoint } from "../api/client";
import { plural } from "../components/format";
import { DialogButton, FormDialog } from "../components/FormDialog";
import { Choice, Field, Select } from "../components/Inputs";
import { Badge, Notice } from "../components/Status";
import { useSession } from "../shell/session";

interface Props {
  topic: string;
  /** The present number of replicas. */
  count: number;
}

function useNodeCount(): number {
  return useSession().cluster.data?.nodes.filter(({ leaving }) => !leaving).length ?? 0;
}

/** Marks a topic or a bucket that has one replica, although the cluster could hold more. */
export function SingleReplicaBadge({ count }: Pick<Props, "count">) {
  return useNodeCount() > 1 && count === 1 ? <Badge tone="warn" label="One replica" /> : null;
}

export function SingleReplicaNotice({ topic, count }: Props) {
  if (useNodeCount() < 2 || count !== 1) return null;
  return (
    <Notice tone="warn">
      <div className="action-row">
        <span>There is only one replica. It is unavailable while its node is down, and lost if that disk fails.</span>
        <ReplicaCountButton topic={topic} count={count} label="Add replicas" />
      </div>
    </Notice>
  );
}

export function ReplicaCountButton({ label, ...props }: Props & { label: string }) {
  if (!useSession().canChange) return null;
  return (
    <DialogButton label={label} className="small">{(close) => <CountDialog {...props} onClose={close} />}</DialogButton>
  );
}

function CountDialog({ topic, count, onClose }: Props & { onClose: () => void }) {
  const most = Math.max(count, Math.min(useNodeCount(), 7));
  const [chosen, setChosen] = useState(String(count === 1 ? Math.min(3, most) : count));
  const choices = Array.from({ length: most }, (_, index): Choice<string> => [`${index + 1}`, `${index + 1}`]);
  const replicas = Number(chosen);
  async function submit() {
    await change("POST", endpoint(["topics", topic, "replicas"]), { replicas });
    return `Changing ${topic} to ${plural(replicas, "replica")}.`;
  }
  const hint = replicas < 3 ? "The topic is unavailable while any of its nodes is down."
    : `The topic stays available with ${plural(Math.floor((replicas - 1) / 2), "node")} down.`;
  return (
    <FormDialog
      title={`Replicas of ${topic}`} submitLabel="Change" canSubmit={replicas !== count}
      onSubmit={submit} onClose={onClose}
    >
      <p className="wide">The cluster chooses the nodes. Publishing and reading continue while it copies the topic.</p>
      <Field label="Number of replicas" hint={hint} isWide>
        <Select choices={choices} value={chosen} onChange={setChosen} />
      </Field>
    </FormDialog>
  );
}
