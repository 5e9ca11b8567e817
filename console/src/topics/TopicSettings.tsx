import { Fragment, useState } from "react";
import { change, endpoint } from "../api/client";
import { SettingDescription, TopicReport } from "../api/generated";
import { plural } from "../components/format";
import { ConfirmDialog, DialogButton } from "../components/FormDialog";
import { Field, TextInput } from "../components/Inputs";
import { Fact, Facts, Panel } from "../components/Layout";
import { Notice } from "../components/Status";
import { navigate } from "../shell/route";
import { useSession } from "../shell/session";
import { choicesOf, initialValues, placeholderOf, useSettings, valueOf } from "./settings";
import { TopicDialog } from "./TopicDialog";

export function TopicSettings({ topic }: { topic: TopicReport }) {
  const { canChange } = useSession();
  const { settings = [], error } = useSettings();
  const defaults = initialValues(settings);
  const isShown = (setting: SettingDescription) =>
    setting.group !== "NATS compatibility" || valueOf(setting, topic) !== defaults[setting.key];
  const shown = settings.filter(isShown);
  const sections = [...new Set(shown.map(({ group }) => group))].map((group) => (
    <Fragment key={group}>
      <h3>{group}</h3>
      <Facts layout="rows" facts={shown.filter((one) => one.group === group).map((one) => describe(one, topic))} />
    </Fragment>
  ));
  const edit = canChange && (
    <DialogButton label="Edit settings" className="small">
      {(close) => <TopicDialog topic={topic} onClose={close} />}
    </DialogButton>
  );

  return (
    <>
      <Panel title="Settings" actions={edit}>
        {error && <Notice tone="bad">{error.message}</Notice>}
        <div className="flush-section settings-columns">
          <div>{sections.slice(0, 4)}</div>
          <div>{sections.slice(4)}</div>
        </div>
      </Panel>
      {canChange && (
        <Panel title="Delete data">
          <div className="flush-section action-row">
            <div><h3>Purge messages</h3><small>Delete all messages, or those of some subjects.</small></div>
            <DialogButton label="Purge" className="small danger">
              {(close) => <PurgeDialog topic={topic} onClose={close} />}
            </DialogButton>
          </div>
          <div className="flush-section action-row">
            <div><h3>Delete the topic</h3><small>Delete the topic and its messages from all nodes.</small></div>
            <DialogButton label="Delete" className="small danger">
              {(close) => <DeleteDialog topic={topic} onClose={close} />}
            </DialogButton>
          </div>
        </Panel>
      )}
    </>
  );
}

function describe(setting: SettingDescription, topic: TopicReport): Fact {
  const text = valueOf(setting, topic);
  const shown = choicesOf(setting)?.find(([value]) => value === text)?.[1] ?? text;
  return [setting.label, shown || <span className="muted">{placeholderOf(setting)}</span>];
}

interface DialogProps {
  topic: TopicReport;
  onClose: () => void;
}

function PurgeDialog({ topic: { name }, onClose }: DialogProps) {
  const [subject, setSubject] = useState("");
  async function purge() {
    await change("POST", endpoint(["topics", name, "purge"]), subject ? { subject } : {});
    return `Purged ${name}.`;
  }
  return (
    <ConfirmDialog verb="Purge" name={name} onSubmit={purge} onClose={onClose}>
      <p className="wide">This deletes {subject ? "the matching" : "all"} messages of the topic. You cannot undo it.</p>
      <Field label="Only this subject" hint="The wildcards * and > are allowed." isWide>
        <TextInput placeholder="All subjects" value={subject} onChange={(text) => setSubject(text.trim())} />
      </Field>
    </ConfirmDialog>
  );
}

function DeleteDialog({ topic: { name, messages }, onClose }: DialogProps) {
  async function remove() {
    await change("DELETE", endpoint(["topics", name]));
    navigate("topics");
    return `Deleted the topic ${name}.`;
  }
  return (
    <ConfirmDialog verb="Delete" name={name} onSubmit={remove} onClose={onClose}>
      <p className="wide">This deletes the topic and its {plural(messages, "message")}. You cannot undo it.</p>
    </ConfirmDialog>
  );
}
