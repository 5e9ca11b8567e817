import { change, endpoint, UnconfirmedChange } from "../api/client";
import { TopicReport, TopicReportOrigin } from "../api/generated";
import { Column, DataTable } from "../components/DataTable";
import { formatCount, formatTime } from "../components/format";
import { DialogButton, FormDialog } from "../components/FormDialog";
import { Panel } from "../components/Layout";
import { useSettingsForm } from "../components/SettingsForm";
import { Empty, withCode } from "../components/Status";
import { href } from "../shell/route";
import { useSession } from "../shell/session";
import { filterOf, originBody, startFields, useOriginSettings } from "./form";
import { Mirror, mirrorOf } from "./Mirror";
import { describeRules, OriginBadge, OriginName, OriginProblem } from "./OriginStatus";

/** The state of a mirror, or the first sources that have stopped. */
export function OriginSummary({ topic }: { topic: TopicReport }) {
  const mirror = mirrorOf(topic);
  if (mirror) return <Mirror topic={topic} origin={mirror} />;
  return (
    <>
      {topic.origins?.filter(({ error }) => error).slice(0, 3).map((source) => (
        <OriginProblem key={keyOf(source)} origin={source}>
          <a className="button small" href={href("topics", topic.name, "sources")}>Show sources</a>
        </OriginProblem>
      ))}
    </>
  );
}

const keyOf = ({ name, remote, api, rules }: TopicReportOrigin) => JSON.stringify([name, remote, api, rules]);

function address(topic: string, source: TopicReportOrigin): string {
  const query = { remote: source.remote ?? source.api, filter: filterOf(source) };
  return endpoint(["topics", topic, "sources", source.name], query);
}

const columns: Column<TopicReportOrigin>[] = [
  {
    title: "Source",
    sortKey: ({ name }) => name,
    cell: (source) => (
      <>
        <span className="clipped strong"><OriginName origin={source} /></span>
        <small className="clipped">{describeRules(source)}</small>
        <div className="phone-only"><OriginBadge origin={source} /></div>
      </>
    ),
  },
  {
    title: "State",
    sortKey: ({ error }) => error ?? "",
    isSecondary: true,
    cell: (source) => (
      <><OriginBadge origin={source} /><small className="explanation">{withCode(source.error)}</small></>
    ),
  },
  {
    title: "Lag",
    sortKey: ({ lag, error }) => (error ? null : lag),
    isNumeric: true,
    isSecondary: true,
    cell: ({ lag, error }) => (error ? "Unknown" : formatCount(lag)),
  },
  {
    title: "Read up to",
    sortKey: ({ sequence }) => sequence,
    isNumeric: true,
    isSecondary: true,
    cell: ({ sequence }) => formatCount(sequence),
  },
  {
    title: "Last contact",
    sortKey: ({ last_contact }) => last_contact,
    isSecondary: true,
    cell: ({ last_contact }) => (last_contact ? formatTime(last_contact) : "Never"),
  },
];

export function Sources({ topic: { name, origins = [] } }: { topic: TopicReport }) {
  const { canChange } = useSession();
  const add = canChange && (
    <DialogButton label="Add source" className="small">
      {(close) => <SourceDialog topic={name} onClose={close} />}
    </DialogButton>
  );
  const actions: Column<TopicReportOrigin> = {
    title: "Actions", isUntitled: true, cell: (source) => <Actions topic={name} source={source} />,
  };
  return (
    <Panel title="Sources" actions={add}>
      {origins.length === 0
        ? <Empty title="No sources">With a source, this topic also appends the messages of another topic.</Empty>
        : <DataTable columns={canChange ? [...columns, actions] : columns} rows={origins} rowKey={keyOf} />}
    </Panel>
  );
}

function Actions({ topic, source }: { topic: string; source: TopicReportOrigin }) {
  async function remove() {
    try {
      await change("DELETE", address(topic, source));
    } catch (error) {
      // The dialog has already warned of the deletion.
      if (!(error instanceof UnconfirmedChange)) throw error;
      await error.confirm();
    }
    return `Removed the source ${source.name}.`;
  }
  return (
    <div className="actions">
      <DialogButton label="Edit" className="small">
        {(close) => <SourceDialog topic={topic} source={source} onClose={close} />}
      </DialogButton>
      <DialogButton label="Remove" className="small danger">
        {(close) => (
          <FormDialog
            title={`Remove the source ${source.name}?`} submitLabel="Remove" isDestructive
            onSubmit={remove} onClose={close}
          >
            <p className="wide">
              The topic keeps the messages that it has copied. If you add the source again, it continues where it
              stopped. An origin with interest retention can delete the messages that are not copied yet.
            </p>
          </FormDialog>
        )}
      </DialogButton>
    </div>
  );
}

/** Edits `source`, or adds a source if there is none. */
function SourceDialog({ topic, source, onClose }: { topic: string; source?: TopicReportOrigin; onClose: () => void }) {
  // A change resets the source's position, so the default start is the next message.
  const current = source && {
    remote: source.remote ?? "", filter: filterOf(source), start: "sequence", sequence: String(source.sequence + 1),
  };
  const settings = useOriginSettings().filter(({ key }) => !source || key !== "origin");
  const { values, changed, fields } = useSettingsForm(settings, current);

  async function submit() {
    if (!source) {
      await change("POST", endpoint(["topics", topic, "sources"]), originBody(values));
      return `Added the source ${values.origin}.`;
    }
    if (changed.length === 0) return "No setting was changed.";
    const selection = changed.filter(({ key }) => key === "remote" || key === "filter");
    const start = values.start === "first" ? { start_sequence: 1 } : startFields(values);
    const body = { ...Object.fromEntries(selection.map(({ key }) => [key, values[key]])), ...start };
    await change("PATCH", address(topic, source), body);
    return `Saved the source ${source.name}.`;
  }

  return (
    <FormDialog
      title={source ? `Edit the source ${source.name}` : "Add a source"} submitLabel={source ? "Save" : "Add"}
      onSubmit={submit} onClose={onClose}
    >
      {source && (
        <p className="wide">
          With another filter or remote, copying begins again at the start that you choose. Otherwise, it never goes
          back. An origin with interest retention can delete the messages that the source no longer selects.
        </p>
      )}
      {fields()}
    </FormDialog>
  );
}
