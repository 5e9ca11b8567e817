import { endpoint, get } from "../api/client";
import { RemoteList, RemoteReport } from "../api/generated";
import { usePoll } from "../api/poll";
import { Column, DataTable } from "../components/DataTable";
import { Panel } from "../components/Layout";
import { Badge, Condition, withCode } from "../components/Status";
import { useSession } from "../shell/session";

/** The account's remotes. The answering node connects to each of them, so they are not polled often. */
export function useRemotes(): RemoteReport[] | undefined {
  const url = endpoint(["remotes"]);
  const key = useSession().info.monitoring_only ? null : url;
  return usePoll(key, (signal) => get<RemoteList>(url, signal), { intervalMs: 10_000 }).data?.remotes;
}

const conditions: Record<RemoteReport["state"], Condition> = {
  reachable: { tone: "ok", label: "Reachable" },
  unreachable: { tone: "bad", label: "Unreachable" },
  denied: { tone: "bad", label: "Denied" },
};

const logins: Record<RemoteReport["login"], string> = {
  none: "None", password: "Password", token: "Token", nkey: "NKey", jwt: "JWT",
};

const columns: Column<RemoteReport>[] = [
  { title: "Remote", sortKey: ({ name }) => name, cell: ({ name }) => <span className="clipped strong">{name}</span> },
  {
    title: "Servers",
    sortKey: ({ urls }) => urls[0],
    isSecondary: true,
    cell: ({ urls }) => <span className="clipped mono muted" title={urls.join(", ")}>{urls.join(", ")}</span>,
  },
  {
    title: "Login",
    sortKey: ({ login }) => login,
    isSecondary: true,
    cell: ({ login, tls }) => logins[login] + (tls ? ", over TLS" : ""),
  },
  {
    title: "State",
    sortKey: ({ state }) => state,
    cell: ({ state, error }) => (
      <><Badge {...conditions[state]} /><small className="explanation">{withCode(error)}</small></>
    ),
  },
];

/** Shows nothing unless the configuration has remotes. */
export function Remotes() {
  const remotes = useRemotes();
  if (!remotes?.length) return null;
  return (
    <Panel title="Remotes">
      <DataTable columns={columns} rows={remotes} rowKey={({ name }) => name} />
      <div className="flush-footer">
        Mirrors and sources can copy from these clusters. To change them, edit the configuration file and reload it.
      </div>
    </Panel>
  );
}
