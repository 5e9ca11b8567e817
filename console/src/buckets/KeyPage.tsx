import { useMemo, useState } from "react";
import { endpoint, get, hasStatus } from "../api/client";
import { KeyHistory, KeyRevision } from "../api/generated";
import { usePoll } from "../api/poll";
import { Column, DataTable } from "../components/DataTable";
import { DialogButton } from "../components/FormDialog";
import { formatTime } from "../components/format";
import { PageHeader, Panel } from "../components/Layout";
import { Empty, Loaded } from "../components/Status";
import { preparePayload } from "../messages/payload";
import { PayloadView } from "../messages/PayloadView";
import { href } from "../shell/route";
import { useSession } from "../shell/session";
import { BucketsCrumb, RefreshButton } from "./BucketBrowser";
import { DeleteDialog, PutDialog } from "./KeyDialogs";
import { detailColumns, valueColumn } from "./KeysPage";

export function KeyPage({ bucket, name }: { bucket: string; name: string }) {
  const { canChange } = useSession();
  const url = endpoint(["kv", bucket, name, "history"]);
  const load = async (signal: AbortSignal) => (await get<KeyHistory>(url, signal)).revisions.reverse();
  const polled = usePoll(url, load, {});
  const keys = href("buckets", bucket, "keys");
  if (hasStatus(polled.error, 404)) {
    return <Empty title={`The bucket ${bucket} has no key ${name}`}><a href={keys}>Show all keys</a></Empty>;
  }

  const latest = polled.data?.[0];
  const title = (
    <><BucketsCrumb /><a className="crumb" href={keys}>{bucket}</a><span className="crumb"> / </span>{name}</>
  );
  return (
    <div className="page">
      <PageHeader title={title}>
        <RefreshButton />
        {canChange && latest && (
          <>
            <DialogButton label="Edit value" className="primary">
              {(close) => <PutDialog bucket={bucket} latest={latest} onClose={close} />}
            </DialogButton>
            <DialogButton label="Delete" className="danger" disabled={latest.operation !== "put"}>
              {(close) => <DeleteDialog bucket={bucket} name={name} onClose={close} />}
            </DialogButton>
          </>
        )}
      </PageHeader>
      <Loaded polled={polled} noun="the key">
        {(revisions) => <Revisions key={revisions[0].revision} bucket={bucket} revisions={revisions} />}
      </Loaded>
    </div>
  );
}

/** The history, newest first, and the value of the selected revision. */
function Revisions({ bucket, revisions }: { bucket: string; revisions: KeyRevision[] }) {
  const [selected, select] = useState<number>();
  const shown = revisions.find((row) => row.revision === selected) ?? revisions[0];
  const payload = useMemo(() => ({ ...preparePayload(shown), size: shown.size }), [shown]);
  const columns: Column<KeyRevision>[] = [
    {
      title: "Revision",
      sortKey: (row) => row.revision,
      cell: (row) => <span className="strong">{row.revision}</span>,
    },
    valueColumn,
    ...detailColumns,
    {
      title: "Action",
      isUntitled: true,
      isNumeric: true,
      cell: (row) => row.operation === "put" && (
        <button
          className="button small" aria-label={`Show revision ${row.revision}`} disabled={row === shown}
          onClick={() => select(row.revision)}
        >
          Show
        </button>
      ),
    },
  ];
  return (
    <div className="page">
      <Panel title={`Revision ${shown.revision}${shown === revisions[0] ? " (latest)" : ""}`}>
        {shown.operation === "put"
          ? (
            <div className="flush-section">
              <PayloadView
                key={shown.revision} title="Value" payload={payload}
                downloadUrl={endpoint(["kv", bucket, shown.key, "value"], { revision: shown.revision })}
              />
            </div>
          )
          : <Empty title="This key has no value">It was deleted at {formatTime(shown.time)}.</Empty>}
      </Panel>
      <Panel title="History"><DataTable columns={columns} rows={revisions} rowKey={(row) => row.revision} /></Panel>
    </div>
  );
}
