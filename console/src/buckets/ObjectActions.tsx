import { useEffect, useRef, useState } from "react";
import { change, endpoint } from "../api/client";
import { ObjectSummary } from "../api/generated";
import { refreshAll } from "../api/poll";
import { upload } from "../api/streams";
import { formatBytes } from "../components/format";
import { DialogButton, FormDialog } from "../components/FormDialog";
import { Field, TextInput } from "../components/Inputs";
import { useSession } from "../shell/session";

export function ObjectActions({ bucket, object: { name, deleted, link } }: { bucket: string; object: ObjectSummary }) {
  const { canChange } = useSession();
  // A browser takes these names for parts of the path, however they are encoded.
  if (deleted || name === "." || name === "..") return null;
  const url = endpoint(["objects", bucket, name]);
  async function remove() {
    await change("DELETE", url);
    return `Deleted ${name}.`;
  }
  return (
    <div className="actions row-actions">
      {(!link || link.name) && <a className="button small" href={url} download>Download</a>}
      {canChange && (
        <DialogButton label="Delete" className="small danger">
          {(close) => (
            <FormDialog title={`Delete ${name}?`} submitLabel="Delete" isDestructive onSubmit={remove} onClose={close}>
              <p className="wide">
                {link ? "This deletes the link, and keeps its target." : "This cannot be undone."}
              </p>
            </FormDialog>
          )}
        </DialogButton>
      )}
    </div>
  );
}

/** Closing the dialog cancels the upload. */
export function UploadDialog({ bucket, onClose }: { bucket: string; onClose: () => void }) {
  const [file, setFile] = useState<File>();
  const [name, setName] = useState("");
  const [description, setDescription] = useState("");
  const [sent, setSent] = useState<number>();
  const controller = useRef<AbortController>();
  useEffect(() => () => controller.current?.abort(), []);

  function choose(chosen?: File) {
    if (!name || name === file?.name) setName(chosen?.name ?? "");
    setFile(chosen);
  }
  async function submit() {
    if (!file) throw new Error("Choose a file.");
    if (name === "." || name === "..") throw new Error(`A browser cannot upload “${name}”. Choose another name.`);
    controller.current = new AbortController();
    setSent(0);
    try {
      await upload(endpoint(["objects", bucket, name], { description }), file, controller.current.signal, setSent);
    } finally {
      setSent(undefined);
      refreshAll();
    }
    return `Uploaded ${name} (${formatBytes(file.size)}).`;
  }

  const isSending = sent !== undefined;
  return (
    <FormDialog
      title={`Upload to ${bucket}`} submitLabel="Upload" canSubmit={!!file && name !== ""} onSubmit={submit}
      onClose={onClose}
    >
      <Field label="File" isWide>
        <input
          className="input" type="file" disabled={isSending} onChange={(event) => choose(event.target.files?.[0])}
        />
      </Field>
      <Field label="Name" hint="An object with this name is replaced once the upload is complete." isWide>
        <TextInput value={name} onChange={setName} disabled={isSending} />
      </Field>
      <Field label="Description" hint="Optional." isWide>
        <TextInput value={description} onChange={setDescription} disabled={isSending} maxLength={500} />
      </Field>
      {isSending && file && (
        <div className="wide upload-progress">
          <progress className="replica-progress" aria-label="Upload" value={sent} max={file.size || 1} />
          <small>{sent < file.size ? `${formatBytes(sent)} of ${formatBytes(file.size)}` : "Storing…"}</small>
        </div>
      )}
    </FormDialog>
  );
}
