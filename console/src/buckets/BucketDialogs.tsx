import { change, endpoint } from "../api/client";
import { BucketReport } from "../api/generated";
import { formatBytes } from "../components/format";
import { ConfirmDialog, DialogButton, FormDialog } from "../components/FormDialog";
import { millisecondsText, parseCount, sizeText } from "../components/quantities";
import { FormSetting, offOn, useSettingsForm, Values } from "../components/SettingsForm";
import { navigate } from "../shell/route";
import { useSession } from "../shell/session";

export function CreateBucketButton() {
  if (!useSession().canChange) return null;
  return (
    <DialogButton label="Create bucket" className="primary">{(close) => <BucketDialog onClose={close} />}</DialogButton>
  );
}

export function BucketActions({ bucket }: { bucket: BucketReport }) {
  if (!useSession().canChange) return null;
  async function remove() {
    await change("DELETE", endpoint([collection(bucket.kind), bucket.name]));
    navigate("buckets");
    return `Deleted the bucket ${bucket.name}.`;
  }
  return (
    <>
      {!bucket.sealed && (
        <DialogButton label="Edit bucket">{(close) => <BucketDialog bucket={bucket} onClose={close} />}</DialogButton>
      )}
      <DialogButton label="Delete bucket" className="danger">
        {(close) => (
          <ConfirmDialog verb="Delete" name={bucket.name} onSubmit={remove} onClose={close}>
            <p className="wide">
              This deletes the bucket with all of its contents ({formatBytes(bucket.bytes)}). You cannot undo it.
            </p>
          </ConfirmDialog>
        )}
      </DialogButton>
    </>
  );
}

const collection = (kind: string) => (kind === "kv" ? "kv" : "objects");
const hasKeys = ({ kind }: Values) => kind === "kv";

const identity: FormSetting[] = [
  { key: "name", label: "Name", hint: "Use letters, digits, underscores and hyphens.", isRequired: true },
  { key: "kind", label: "Kind", choices: [["kv", "Keys and values"], ["object", "Objects (files)"]] },
];

const settings: FormSetting[] = [
  { key: "description", label: "Description", placeholder: "None", isWide: true },
  { key: "replicas", label: "Replicas", placeholder: "Default", hint: "The default is 3, or 1 with fewer nodes." },
  { key: "history", label: "History", placeholder: "1", hint: "Revisions of each key, up to 64.", isShown: hasKeys },
  { key: "ttl", label: "TTL", placeholder: "None", hint: "Older entries are deleted. For example, 24h." },
  { key: "max_bytes", label: "Maximum size", placeholder: "No limit", hint: "For example, 512MiB or 10GiB." },
  { key: "max_value_size", label: "Maximum value size", placeholder: "No limit", isShown: hasKeys },
  {
    key: "marker_ttl", label: "Keep expiry markers for", placeholder: "No markers", isShown: hasKeys,
    hint: "A marker tells watchers that a key has expired.",
  },
  { key: "compressed", label: "Compression", choices: offOn },
];

function currentValues(bucket: BucketReport): Values {
  return {
    kind: bucket.kind, name: bucket.name, description: bucket.description ?? "", replicas: String(bucket.replicas),
    history: String(bucket.history ?? ""), ttl: millisecondsText(bucket.ttl_ms), max_bytes: sizeText(bucket.max_bytes),
    max_value_size: sizeText(bucket.max_value_size), marker_ttl: millisecondsText(bucket.marker_ttl_ms),
    compressed: String(bucket.compressed),
  };
}

function encode({ key, label }: FormSetting, text: string): unknown {
  if (key === "replicas") return parseCount(text, label);
  if (key === "history") return parseCount(text || "1", label);
  if (key === "compressed") return text === "true";
  return key === "description" ? text : text || "none";
}

/** Edits `bucket`, or creates a bucket if there is none. */
function BucketDialog({ bucket, onClose }: { bucket?: BucketReport; onClose: () => void }) {
  const form = useSettingsForm(bucket ? settings : [...identity, ...settings], bucket && currentValues(bucket));
  const { values, values: { kind, name } } = form;
  const changed = form.changed.filter((setting) => settings.includes(setting));

  async function submit() {
    const bodyOf = (texts: Values) =>
      Object.fromEntries(changed.map((setting) => [setting.key, encode(setting, texts[setting.key])]));
    const body = bodyOf(values);
    if (bucket) {
      if (changed.length === 0) return "No setting was changed.";
      await change("PATCH", endpoint([collection(kind), name]), { ...body, expected: bodyOf(form.initial) });
      return `Saved the settings of ${name}.`;
    }
    await change("POST", endpoint([collection(kind)]), { name, ...body });
    navigate("buckets", name, kind === "kv" ? "keys" : "objects");
    return `Created the bucket ${name}.`;
  }

  return (
    <FormDialog
      title={bucket ? `Edit ${name}` : "Create a bucket"} submitLabel={bucket ? "Save" : "Create"}
      onSubmit={submit} onClose={onClose}
    >
      {form.fields()}
    </FormDialog>
  );
}
