import { useState } from "react";
import { change, endpoint, get } from "../api/client";
import { MQTTSession, MQTTSessionPage } from "../api/generated";
import { useList } from "../api/list";
import { Column, ListTable } from "../components/DataTable";
import { formatCount, formatMs, formatTime, missing } from "../components/format";
import { DialogButton, FormDialog } from "../components/FormDialog";
import { TextInput, useDebounced } from "../components/Inputs";
import { Panel } from "../components/Layout";
import { Badge, Empty, Loaded } from "../components/Status";
import { href } from "../shell/route";
import { useSession } from "../shell/session";
import { topicName } from "../topics/kinds";

const limit = 500;
const rowKey = ({ id }: MQTTSession) => id;

/** The MQTT sessions of the account. */
export function MqttSessions() {
  const { canChange } = useSession();
  const [text, setText] = useState("");
  const prefix = useDebounced(text);
  const polled = useList(prefix, {
    rowKey,
    load: async (from, signal) => {
      const url = endpoint(["mqtt", "sessions"], { limit, prefix, from });
      const { sessions, ...part } = await get<MQTTSessionPage>(url, signal);
      return { ...part, rows: sessions };
    },
  });

  const searchBox = (
    <TextInput
      type="search" aria-label="Search sessions" placeholder="Search by client ID" value={text} onChange={setText}
    />
  );
  return (
    <Panel title="MQTT sessions" actions={searchBox}>
      <Loaded polled={polled} noun="the MQTT sessions">
        {(list) => list.rows.length === 0 && list.state === "complete" ? (
          prefix
            ? <Empty title="No matching sessions">Try the start of another client ID.</Empty>
            : <Empty title="No MQTT sessions">A session appears when an MQTT client connects.</Empty>
        ) : (
          <ListTable
            columns={canChange ? [...columns, actions] : columns} list={list} rowKey={rowKey}
            initialSort={{ title: "Client ID" }} resetKey={prefix}
          />
        )}
      </Loaded>
    </Panel>
  );
}

const columns: Column<MQTTSession>[] = [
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
  {
    title: "Queued",
    sortKey: (row) => row.queued,
    isNumeric: true,
    cell: ({ queued, dropped }) => (
      <>{formatCount(queued)}{dropped ? <small>{formatCount(dropped)} dropped</small> : null}</>
    ),
  },
  { title: "Will", sortKey: ({ will }) => will, isSecondary: true, cell: ({ will }) => (will ? "Yes" : "No") },
  { title: "Expires", sortKey: expiryTime, isSecondary: true, cell: describeExpiry },
  {
    title: "Consumer",
    sortKey: ({ consumer }) => consumer,
    isSecondary: true,
    cell: ({ consumer }) =>
      consumer ? <a href={href("consumers", topicName("mqtt", "msgs"), consumer)}>{consumer}</a> : missing,
  },
];

const actions: Column<MQTTSession> = { title: "Actions", isUntitled: true, cell: (row) => <Remove session={row} /> };

function formatSecond(rfc3339: string): string {
  return formatTime(rfc3339).replace(/\.\d+$/, "");
}

/** When the session expires, if a connected client disconnected now. */
function expiryTime({ expires_at, expiry_seconds }: MQTTSession): number | undefined {
  if (expires_at) return Date.parse(expires_at);
  return expiry_seconds === undefined ? undefined : Date.now() + expiry_seconds * 1000;
}

function describeExpiry({ expires_at, expiry_seconds }: MQTTSession): string {
  if (expires_at) return formatSecond(expires_at);
  if (expiry_seconds === undefined) return "Never";
  return expiry_seconds === 0 ? "At disconnect" : `After ${formatMs(expiry_seconds * 1000)} offline`;
}

function Remove({ session: { id, client_id, connected, will } }: { session: MQTTSession }) {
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
