import { useState } from "react";
import { change, endpoint, get } from "../api/client";
import { usePoll } from "../api/poll";
import { MqttSession, MqttSessionPage } from "../api/types";
import { Column, DataTable } from "../components/DataTable";
import { formatCount, formatMs, formatTime, missing, plural } from "../components/format";
import { DialogButton, FormDialog } from "../components/FormDialog";
import { TextInput, useDebounced } from "../components/Inputs";
import { Panel } from "../components/Layout";
import { Badge, Empty, Loaded } from "../components/Status";
import { href } from "../shell/route";
import { useSession } from "../shell/session";

const limit = 25;

/** The MQTT sessions of the account, one page at a time. Those that changed longest ago come first. */
export function MqttSessions() {
  const { canChange } = useSession();
  const [text, setText] = useState("");
  const prefix = useDebounced(text);
  // The position of each page after the first, up to the current page.
  const [position, setPosition] = useState({ prefix, starts: [] as number[] });
  const starts = position.prefix === prefix ? position.starts : [];
  const setStarts = (starts: number[]) => setPosition({ prefix, starts });
  const url = endpoint(["mqtt", "sessions"], { limit, prefix, from: starts[starts.length - 1] });
  const page = usePoll(url, (signal) => get<MqttSessionPage>(url, signal), { intervalMs: 2000, keepPrevious: true });

  const searchBox = (
    <TextInput
      type="search" aria-label="Search sessions" placeholder="Search by client ID" value={text} onChange={setText}
    />
  );
  return (
    <Panel title="MQTT sessions" actions={searchBox}>
      <Loaded polled={page} noun="the MQTT sessions">
        {({ sessions, total, next }) => sessions.length === 0 && starts.length === 0 && !next ? (
          prefix
            ? <Empty title="No matching sessions">Try the start of another client ID.</Empty>
            : <Empty title="No MQTT sessions">A session appears when an MQTT client connects.</Empty>
        ) : (
          <>
            <DataTable
              columns={canChange ? [...columns, actions] : columns} rows={sessions} rowKey={({ id }) => id}
            />
            <nav className="flush-footer" aria-label="Pages">
              <span>{plural(total, "session")} in total</span>
              <div className="actions">
                <button
                  className="button small" disabled={starts.length === 0} onClick={() => setStarts(starts.slice(0, -1))}
                >
                  Previous
                </button>
                <button
                  className="button small" disabled={!next || page.isOutdated}
                  onClick={() => next && setStarts([...starts, next])}
                >
                  Next
                </button>
              </div>
            </nav>
          </>
        )}
      </Loaded>
    </Panel>
  );
}

const columns: Column<MqttSession>[] = [
  {
    title: "Client ID",
    sortKey: (row) => row.client_id,
    cell: ({ client_id, user }) => (
      <><span className="clipped strong">{client_id}</span><small className="clipped">{user}</small></>
    ),
  },
  {
    title: "State",
    sortKey: (row) => row.disconnected_at ?? "",
    cell: ({ connected, node, disconnected_at }) => (
      <>
        <Badge tone={connected ? "ok" : "neutral"} label={connected ? "Connected" : "Offline"} />
        <small>{disconnected_at ? `since ${formatSecond(disconnected_at)}` : `to ${node}`}</small>
      </>
    ),
  },
  {
    title: "Subscriptions",
    sortKey: (row) => row.subscriptions,
    isNumeric: true,
    isSecondary: true,
    cell: (row) => formatCount(row.subscriptions),
  },
  { title: "Will", sortKey: ({ will }) => will, isSecondary: true, cell: ({ will }) => (will ? "Yes" : "No") },
  { title: "Expires", sortKey: expiryTime, isSecondary: true, cell: describeExpiry },
  {
    title: "Consumer",
    sortKey: ({ consumer }) => consumer,
    isSecondary: true,
    cell: ({ consumer }) => consumer ? <a href={href("consumers", "$MQTT_msgs", consumer)}>{consumer}</a> : missing,
  },
];

const actions: Column<MqttSession> = { title: "Actions", isUntitled: true, cell: (row) => <Remove session={row} /> };

function formatSecond(rfc3339: string): string {
  return formatTime(rfc3339).replace(/\.\d+$/, "");
}

/** When the session expires, if a connected client disconnected now. */
function expiryTime({ expires_at, expiry_seconds }: MqttSession): number | undefined {
  if (expires_at) return Date.parse(expires_at);
  return expiry_seconds === undefined ? undefined : Date.now() + expiry_seconds * 1000;
}

function describeExpiry({ expires_at, expiry_seconds }: MqttSession): string {
  if (expires_at) return formatSecond(expires_at);
  if (expiry_seconds === undefined) return "Never";
  return expiry_seconds === 0 ? "At disconnect" : `After ${formatMs(expiry_seconds * 1000)} offline`;
}

function Remove({ session: { id, client_id, connected, will } }: { session: MqttSession }) {
  async function remove() {
    await change("DELETE", endpoint(["mqtt", "sessions", id]));
    return `Removed MQTT session ${client_id}.`;
  }
  return (
    <div className="actions">
      <DialogButton label="Remove" className="small danger">
        {(close) => (
          <FormDialog
            title={`Remove MQTT session ${client_id}?`} submitLabel="Remove" isDestructive
            onSubmit={remove} onClose={close}
          >
            <p className="wide">
              Its subscriptions and its queued messages are deleted.
              {connected && " The client is disconnected."}
              {will && " Its will is published."}
            </p>
          </FormDialog>
        )}
      </DialogButton>
    </div>
  );
}
