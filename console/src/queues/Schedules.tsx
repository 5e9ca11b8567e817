import { change, endpoint, get } from "../api/client";
import { JobDocument, JobDocumentState, ScheduleDocument, ScheduleListDocument } from "../api/generated";
import { usePoll } from "../api/poll";
import { Column, TablePage } from "../components/DataTable";
import { capitalize, formatCount, formatTime } from "../components/format";
import { DialogButton, FormDialog } from "../components/FormDialog";
import { Panel } from "../components/Layout";
import { ActionButton, DangerButton, useActions } from "../components/RowActions";
import { FormSetting, useSettingsForm, Values } from "../components/SettingsForm";
import { Badge, Empty, Loaded } from "../components/Status";
import { useSession } from "../shell/session";
import { formatRunTime, jobHref, jobRowKey, StateBadge, toneOf, When } from "./jobs";
import { useCursor } from "./useCursor";

const symbols: Partial<Record<JobDocumentState, string>> = { done: "✓", dead: "!", canceled: "×", unknown: "?" };

/** The outcome of the newest run, and a mark for each earlier one. */
function LastRuns({ queue, schedule: { last_runs: [newest, ...earlier] = [] } }: Required<Props>) {
  if (!newest) return null;
  const link = (job: JobDocument) => {
    const facts = [capitalize(job.state), job.created && formatTime(job.created), job.run_time && formatRunTime(job)];
    const title = facts.filter(Boolean).join(", ");
    return { href: jobHref(queue, job), title, "aria-label": title };
  };
  return (
    <div className="schedule-runs">
      <a {...link(newest)}><StateBadge job={newest} /></a>
      {earlier.map((job) => (
        <a key={jobRowKey(job)} className={`earlier-run tone-${toneOf(job.state)}`} {...link(job)}>
          {symbols[job.state] ?? "•"}
        </a>
      ))}
    </div>
  );
}

const factColumns = (queue: string): Column<ScheduleDocument>[] => [
  {
    title: "Schedule",
    cell: (row) => (
      <>
        <span className="clipped strong" title={row.name}>{row.name}</span>
        <small className="clipped">{row.config.subject}</small>
        <div className="phone-only"><LastRuns queue={queue} schedule={row} /></div>
      </>
    ),
  },
  {
    title: "Cron",
    isSecondary: true,
    cell: ({ config }) => <><span className="clipped mono">{config.cron}</span><small>{config.zone ?? "UTC"}</small></>,
  },
  {
    title: "Next run",
    cell: (row) => row.paused ? <Badge tone="warn" label="Paused" /> : <When time={row.next_run} />,
  },
  {
    title: "Last runs",
    isSecondary: true,
    cell: (row) => (
      <><LastRuns queue={queue} schedule={row} /><When time={row.last_runs?.[0]?.created ?? row.last_run} /></>
    ),
  },
  { title: "Missed runs", isNumeric: true, isSecondary: true, cell: (row) => formatCount(row.missed_runs) },
  { title: "Skipped runs", isNumeric: true, isSecondary: true, cell: (row) => formatCount(row.skipped_runs) },
];

export function Schedules({ queue }: { queue: string }) {
  const { canChange } = useSession();
  const { position, pager } = useCursor<string>(queue);
  const url = endpoint(["queues", queue, "schedules"], { after: position });
  const polled = usePoll(url, (signal) => get<ScheduleListDocument>(url, signal), { intervalMs: 2000 });
  const columns = useActions(factColumns(queue), (schedule) => <ScheduleActions queue={queue} schedule={schedule} />);
  const add = canChange && (
    <DialogButton label="Add schedule" className="small">
      {(close) => <ScheduleDialog queue={queue} onClose={close} />}
    </DialogButton>
  );
  return (
    <Panel title="Schedules" actions={add}>
      <Loaded polled={polled} noun="the schedules">
        {({ schedules, next }) => (
          <>
            {schedules.length > 0
              ? <TablePage columns={columns} rows={schedules} rowKey={({ name }) => name} />
              : <Empty title="No schedules">A schedule adds a job at regular times.</Empty>}
            {pager(next)}
          </>
        )}
      </Loaded>
    </Panel>
  );
}

interface Props {
  queue: string;
  schedule?: ScheduleDocument;
}

function ScheduleActions({ queue, schedule }: Required<Props>) {
  const { name, paused } = schedule;
  async function toggle() {
    await change("POST", endpoint(["queues", queue, "schedules", name, paused ? "resume" : "pause"]));
    return `${paused ? "Resumed" : "Paused"} the schedule ${name}.`;
  }
  async function run() {
    const { id } = await change<JobDocument>("POST", endpoint(["queues", queue, "schedules", name, "run"]));
    return `Added the job ${id}.`;
  }
  async function remove() {
    await change("DELETE", endpoint(["queues", queue, "schedules", name]));
    return `Deleted the schedule ${name}.`;
  }
  return (
    <>
      <ActionButton label="Run now" action={run} />
      <ActionButton label={paused ? "Resume" : "Pause"} action={toggle} />
      <DialogButton label="Edit" className="small">
        {(close) => <ScheduleDialog queue={queue} schedule={schedule} onClose={close} />}
      </DialogButton>
      <DangerButton label="Delete" question={`Delete the schedule ${name}?`} action={remove}>
        It adds no further jobs. The jobs of its earlier runs stay.
      </DangerButton>
    </>
  );
}

const settings: FormSetting[] = [
  { key: "name", label: "Name", hint: "It replaces a schedule with the same name.", isRequired: true },
  { key: "subject", label: "Subject", hint: "For example, mail.acme.report.", isRequired: true },
  { key: "cron", label: "Cron", hint: "For example, 0 3 * * * or @every 15m.", isRequired: true },
  { key: "zone", label: "Time zone", placeholder: "UTC", hint: "For example, Europe/Berlin." },
  { key: "missed", label: "After an outage", choices: [["once", "Run once"], ["skip", "Skip the late runs"]] },
  { key: "overlap", label: "While a run is unfinished", choices: [["allow", "Add another"], ["skip", "Skip"]] },
  { key: "payload", label: "Payload", isMultiline: true, isWide: true },
];

function ScheduleDialog({ queue, schedule, onClose }: Props & { onClose: () => void }) {
  const shown = settings.slice(schedule ? 1 : 0);
  const { values, changed, initial, fields } = useSettingsForm(shown, { ...schedule?.config });
  const name = schedule?.name ?? values.name;
  async function save() {
    const bodyOf = (texts: Values) =>
      Object.fromEntries(changed.filter(({ key }) => key !== "name").map(({ key }) => [key, texts[key]]));
    const body = { ...bodyOf(values), expected: schedule && bodyOf(initial) };
    await change(schedule ? "PATCH" : "POST", endpoint(["queues", queue, "schedules", name]), body);
    return `Saved the schedule ${name}.`;
  }
  return (
    <FormDialog
      title={schedule ? `Edit ${name}` : "Add a schedule"} submitLabel="Save" onSubmit={save} onClose={onClose}
    >
      {fields()}
    </FormDialog>
  );
}
