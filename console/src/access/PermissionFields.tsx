import { useState } from "react";
import { UserEdit, UserEntry } from "../api/generated";
import { Choice, Field, Select, TextInput } from "../components/Inputs";
import { withName } from "./placeholders";

const kinds = {
  unchanged: ["Unchanged", undefined],
  publisher: ["Publisher", "Publishes to a topic or a queue."],
  worker: ["Worker", "Processes the jobs of a queue, or the messages of one consumer."],
  tenant: ["Tenant of a queue", "Adds and manages the jobs whose key is the user's name."],
  device: ["Device", "Publishes and receives commands below its own name."],
  custom: ["Custom rules", "Write one subject on each line. An empty list allows nothing."],
  standard: ["No rules", "The user may use all subjects of its account, unless its role is Reader."],
} as const;

type Kind = keyof typeof kinds;

const lines = (text: string) => text.split("\n").map((line) => line.trim()).filter(Boolean);

function useRules(direction: "publish" | "subscribe", user?: UserEntry) {
  const old = user?.permissions?.[direction];
  const hadNoList = user && !old?.allow;
  const [allow, setAllow] = useState(hadNoList ? ">" : old?.allow?.join("\n") ?? "");
  const [deny, setDeny] = useState(old?.deny.join("\n") ?? "");
  const area = (label: string, value: string, set: (text: string) => void) => (
    <Field label={label}>
      <textarea
        className="input" rows={3} spellCheck={false} value={value} onChange={(event) => set(event.target.value)}
      />
    </Field>
  );
  return {
    rules: { allow: hadNoList && allow === ">" ? undefined : lines(allow), deny: lines(deny) },
    fields: <>{area(`May ${direction} to`, allow, setAllow)}{area(`May not ${direction} to`, deny, setDeny)}</>,
  };
}

/** The fields for a user's permissions, and their part of the request. The server writes the rules of a preset. */
export function usePermissionFields(name: string, suggested: Kind, user?: UserEntry) {
  const [chosen, setKind] = useState<Kind>();
  const kind = chosen ?? suggested;
  const [topic, setTopic] = useState("");
  const [consumer, setConsumer] = useState("");
  const [responses, setResponses] = useState(user?.permissions?.responses ?? false);
  const [publish, subscribe] = [useRules("publish", user), useRules("subscribe", user)];

  // Entering a topic accepts the suggestion, so that choosing a role afterward cannot widen the permissions.
  function enterTopic(text: string) {
    setKind(kind);
    setTopic(text);
  }

  const isPreset = !["unchanged", "custom", "standard"].includes(kind);
  const target = topic.trim() + (kind === "worker" && consumer.trim() ? `/${consumer.trim()}` : "");
  const request: Pick<UserEdit, "presets" | "permissions"> =
    isPreset ? { presets: [target ? `${kind}:${target}` : kind] }
    : kind === "custom" ? { permissions: { publish: publish.rules, subscribe: subscribe.rules, responses } }
    : kind === "standard" && user ? { presets: [] }
    : {};
  const choices = (Object.keys(kinds) as Kind[]).map((key): Choice<Kind> => [key, kinds[key][0]]).slice(user ? 0 : 1);
  const fields = (
    <>
      <Field label="Permissions" hint={kinds[kind][1]} isWide>
        <Select choices={choices} value={kind} onChange={setKind} />
      </Field>
      {isPreset && (
        <Field
          label="Topic or queue" hint={kind === "device" ? "Without one, it publishes below devices.NAME." : undefined}
        >
          <TextInput required={kind !== "device"} value={topic} onChange={enterTopic} />
        </Field>
      )}
      {kind === "worker" && (
        <Field label="Consumer" hint="Leave it empty for a queue.">
          <TextInput value={consumer} onChange={setConsumer} />
        </Field>
      )}
      {isPreset && (
        <p className="wide muted">
          The user's NATS clients need the inbox prefix <code>{withName("_INBOX_{{name()}}", name || "NAME")}</code>.
        </p>
      )}
      {kind === "custom" && (
        <>
          {publish.fields}
          {subscribe.fields}
          <label className="wide">
            <input type="checkbox" checked={responses} onChange={(event) => setResponses(event.target.checked)} />
            {" "}May reply to requests
          </label>
        </>
      )}
    </>
  );
  return { request, fields };
}
