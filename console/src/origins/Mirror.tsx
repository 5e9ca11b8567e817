import { useState } from "react";
import { change, endpoint } from "../api/client";
import { TopicReport, TopicReportOrigin } from "../api/generated";
import { formatCount, formatTime, missing, plural } from "../components/format";
import { ConfirmDialog, DialogButton, FormDialog } from "../components/FormDialog";
import { Field, TextInput } from "../components/Inputs";
import { Facts, Panel } from "../components/Layout";
import { parseCount, parseList } from "../components/quantities";
import { useSettingsForm } from "../components/SettingsForm";
import { navigate } from "../shell/route";
import { useSession } from "../shell/session";
import { bucketKind } from "../topics/kinds";
import { originBody, useOriginSettings } from "./form";
import { describeRules, OriginBadge, OriginName, OriginProblem } from "./OriginStatus";

export function mirrorOf(topic?: TopicReport): TopicReportOrigin | undefined {
  return topic?.origins?.find(({ kind }) => kind === "mirror");
}

export function Mirror({ topic, origin }: { topic: TopicReport; origin: TopicReportOrigin }) {
  const promote = useSession().canChange && (
    <DialogButton label="Promote" className="small">
      {(close) => <PromoteDialog topic={topic} origin={origin} onClose={close} />}
    </DialogButton>
  );
  return (
    <Panel title="Mirror" actions={promote}>
      <OriginProblem origin={origin} hasMirrored={topic.last_sequence > 0} />
      <div className="flush-section">
        <Facts layout="grid" facts={[
          ["Origin", <OriginName origin={origin} />],
          ["State", <OriginBadge origin={origin} />],
          ["Lag", origin.error ? "Unknown" : origin.last_contact ? plural(origin.lag, "message") : missing],
          ["Read up to", origin.sequence ? formatCount(origin.sequence) : missing],
          ["Last contact", origin.last_contact ? formatTime(origin.last_contact) : "Never"],
          ["Subjects", describeRules(origin)],
        ]} />
      </div>
      <div className="flush-footer">
        A mirror takes no publishes. Publish to its origin, or promote the mirror to an ordinary topic.
      </div>
    </Panel>
  );
}

function PromoteDialog({ topic, origin, onClose }: { topic: TopicReport; origin: TopicReportOrigin; onClose: () => void }) {
  const { name, kind } = topic;
  const [subjects, setSubjects] = useState("");
  async function promote() {
    const body = subjects.trim() ? { subjects: parseList(subjects) } : {};
    await change("POST", endpoint(["topics", name, "promote"]), body);
    return `Promoted ${name}. It now accepts publishes.`;
  }
  return (
    <ConfirmDialog verb="Promote" name={name} onSubmit={promote} onClose={onClose}>
      <p className="wide">
        The topic keeps its messages, stops copying from {origin.name} and accepts publishes. You cannot undo it.
        {origin.error
          ? " Copying has stopped, so it may lack messages of the origin."
          : origin.lag > 0 && ` It lacks up to ${plural(origin.lag, "message")} of the origin.`}
      </p>
      <Field label="Subjects" hint="Separate them with spaces." isWide>
        <TextInput
          placeholder={kind === "kv" || kind === "object" ? "Those of the bucket" : `${name} ${name}.>`}
          value={subjects} onChange={setSubjects}
        />
      </Field>
    </ConfirmDialog>
  );
}

export function MirrorDialog({ onClose }: { onClose: () => void }) {
  const { values, fields } = useSettingsForm([
    { key: "name", label: "Name", isRequired: true },
    { key: "replicas", label: "Replicas", placeholder: "Default" },
    ...useOriginSettings(),
  ]);
  async function create() {
    const { name, origin, replicas } = values;
    await change("POST", endpoint(["topics"]), {
      name,
      mirror: originBody(values),
      ...(replicas && { replicas: parseCount(replicas, "Replicas") }),
      // The mirror of a bucket must delete old values as its origin does.
      ...(bucketKind(origin) && { rollup: true }),
      ...(bucketKind(origin) === "kv" && { retention: { max_per_subject: 64 } }),
    });
    navigate("topics", name);
    return `Created the mirror ${name}.`;
  }
  return (
    <FormDialog title="Create a mirror" submitLabel="Create" onSubmit={create} onClose={onClose}>
      <p className="wide">A mirror is a read-only copy of a topic, with the same sequences and timestamps.</p>
      {fields()}
    </FormDialog>
  );
}
