import { createContext, useState } from "react";
import { change, endpoint } from "../api/client";
import { MessageDeletion } from "../api/generated";
import { DialogButton, FormDialog } from "../components/FormDialog";

/** The name of the topic that stores the listed messages. Core NATS messages have none. */
export const StoringTopic = createContext<string | undefined>(undefined);

interface Props {
  topic: string;
  sequence: number;
  onDeleted: () => void;
}

export function DeleteMessageButton(props: Props) {
  return (
    <DialogButton label="Delete message" className="small danger">
      {(close) => <DeleteDialog {...props} onClose={close} />}
    </DialogButton>
  );
}

function DeleteDialog({ topic, sequence, onDeleted, onClose }: Props & { onClose: () => void }) {
  const [erases, setErases] = useState(false);
  async function submit() {
    const url = endpoint(["topics", topic, "messages", sequence], { erase: erases ? "true" : undefined });
    const { warning } = await change<MessageDeletion>("DELETE", url);
    onDeleted();
    const text = `Deleted message ${sequence}.${erases ? " Every replica erases it in the background." : ""}`;
    return warning ? `${text} ${warning}` : text;
  }
  return (
    <FormDialog
      title={`Delete message ${sequence} from ${topic}?`} submitLabel={erases ? "Delete and erase" : "Delete"}
      isDestructive onSubmit={submit} onClose={onClose}
    >
      <p className="wide">This cannot be undone. The other messages keep their sequences.</p>
      <div className="wide">
        <label className="check-field">
          <input type="checkbox" checked={erases} onChange={(event) => setErases(event.target.checked)} />
          Also erase its bytes from the disk of every replica
        </label>
        <small>Otherwise they stay on disk, unreadable, until the segment is compacted. Backups keep their copy.</small>
      </div>
    </FormDialog>
  );
}
