import { useState } from "react";
import { change, endpoint } from "../api/client";
import { KeyReceipt, KeyRevision } from "../api/generated";
import { FormDialog } from "../components/FormDialog";
import { Field, Select, TextInput } from "../components/Inputs";

/** A larger value would not fit into a request. */
const editedBytesMax = 32 * 1024;

interface PutProps {
  bucket: string;
  /** The revision to replace. Without it, the dialog adds a key. */
  latest?: KeyRevision;
  onClose: () => void;
}

/** Writes a value, unless another client has written the key since the dialog opened. */
export function PutDialog({ bucket, latest, onClose }: PutProps) {
  const [base] = useState(latest);
  const isTooLarge = base !== undefined && base.size > editedBytesMax;
  const old = isTooLarge ? undefined : base;
  const [key, setKey] = useState(base?.key ?? "");
  const [value, setValue] = useState(old?.data_base64 ?? old?.data ?? "");
  const [encoding, setEncoding] = useState(old?.data_base64 === undefined ? "text" : "base64");

  async function put() {
    const data = encoding === "base64" ? { data_base64: value.replace(/\s/g, "") } : { data: value };
    const body = { ...data, revision: base?.revision ?? 0 };
    const { revision } = await change<KeyReceipt>("POST", endpoint(["kv", bucket, key]), body);
    return `Stored ${key} with revision ${revision}.`;
  }

  return (
    <FormDialog
      title={base ? `Edit ${key}` : `Add a key to ${bucket}`} submitLabel="Save" canSubmit={/[^.]/.test(key)}
      onSubmit={put} onClose={onClose}
    >
      {!base && (
        <Field label="Key" hint="Letters, digits and - / _ =, with dots between the parts." isWide>
          <TextInput value={key} onChange={(text) => setKey(text.trim())} />
        </Field>
      )}
      {isTooLarge && <p className="wide">The current value is too large to edit here. Saving replaces all of it.</p>}
      <Field label="Value" isWide>
        <textarea
          className="input mono" rows={6} spellCheck={false} value={value}
          onChange={(event) => setValue(event.target.value)}
        />
      </Field>
      <Field label="Value encoding">
        <Select choices={[["text", "Text"], ["base64", "Base64"]]} value={encoding} onChange={setEncoding} />
      </Field>
    </FormDialog>
  );
}

export function DeleteDialog({ bucket, name, onClose }: { bucket: string; name: string; onClose: () => void }) {
  async function remove() {
    await change("DELETE", endpoint(["kv", bucket, name]));
    return `Deleted the key ${name}.`;
  }
  return (
    <FormDialog title={`Delete ${name}?`} submitLabel="Delete" isDestructive onSubmit={remove} onClose={onClose}>
      <p className="wide">
        A delete marker becomes the key's latest revision. Earlier revisions stay only as far as the bucket's history
        allows.
      </p>
    </FormDialog>
  );
}
