import { useMemo, useState } from "react";
import { endpoint, get } from "../api/client";
import { UserEntry, UserEntryRules, UserListing } from "../api/generated";
import { usePoll } from "../api/poll";
import { Column, DataTable } from "../components/DataTable";
import { formatCount, missing, plural } from "../components/format";
import { TextInput } from "../components/Inputs";
import { Panel } from "../components/Layout";
import { Empty, Loaded, Notice } from "../components/Status";
import { useSession } from "../shell/session";
import { Unreachable } from "./Unreachable";

const credentials: Record<UserEntry["credential"], string> = {
  password: "Password",
  token: "Token",
  nkey: "NKey",
  certificate: "Certificate",
  jwt: "JWT",
  oidc: "Identity provider",
  callout: "Auth callout",
  none: "None",
};

function ruleText({ allow, deny }: UserEntryRules): string {
  const allowed = !allow ? "all" : allow.length ? allow.join(", ") : "nothing";
  return deny.length ? `${allowed}, except ${deny.join(", ")}` : allowed;
}

function permissionLines({ permissions }: UserEntry): string[] {
  if (!permissions) return [];
  const lines = [`Publish: ${ruleText(permissions.publish)}`, `Subscribe: ${ruleText(permissions.subscribe)}`];
  return permissions.responses ? [...lines, "May reply to requests"] : lines;
}

const title = (user: UserEntry) => user.label ?? (user.name || "Anonymous clients");

const rowKey = (user: UserEntry) => `${user.account} ${user.name}`;

const columns: Column<UserEntry>[] = [
  {
    title: "User",
    sortKey: title,
    cell: (user) => (
      <>
        <span className="clipped strong" title={title(user)}>{title(user)}</span>
        {user.label && <small className="clipped" title={user.name}>{user.name}</small>}
        <div className="phone-only"><small>{plural(user.connections, "connection")}</small></div>
      </>
    ),
  },
  {
    title: "Account",
    isSecondary: true,
    sortKey: (user) => user.account,
    cell: ({ account }) => <span className="clipped" title={account}>{account}</span>,
  },
  {
    title: "Credential",
    isSecondary: true,
    sortKey: (user) => user.credential,
    cell: (user) => credentials[user.credential],
  },
  { title: "Role", sortKey: (user) => user.role, cell: (user) => user.role ?? missing },
  {
    title: "Permissions",
    sortKey: (user) => permissionLines(user).join(),
    cell: (user) => user.permissions
      ? <div className="permissions">{permissionLines(user).map((line) => <div key={line}>{line}</div>)}</div>
      : <span className="muted">All subjects</span>,
  },
  {
    title: "Connections",
    isSecondary: true,
    isNumeric: true,
    sortKey: (user) => user.connections,
    cell: (user) => formatCount(user.connections),
  },
];

function explanation({ authentication, callout }: UserListing): string | undefined {
  if (authentication === "none") return "Authentication is off, so every client may use every subject.";
  if (authentication === "operator") {
    return "The cluster runs in operator mode. Accounts issue JWTs to their users, so only connected users are listed.";
  }
  if (callout) return "An auth callout decides about logins. Its users are listed only while they are connected.";
}

export function Users() {
  const { overseesCluster } = useSession();
  const url = overseesCluster ? "api/users?account=*" : endpoint(["users"]);
  const polled = usePoll(url, (signal) => get<UserListing>(url, signal), { intervalMs: 3000 });
  const [text, setText] = useState("");
  const filter = text.trim().toLowerCase();
  const rows = useMemo(
    () => polled.data?.users.filter((user) => `${title(user)} ${user.account}`.toLowerCase().includes(filter)) ?? [],
    [polled.data, filter],
  );
  const box = (
    <TextInput type="search" aria-label="Search users" placeholder="User or account" value={text} onChange={setText} />
  );
  return (
    <Panel title="Users" actions={box}>
      <Loaded polled={polled} noun="the users">
        {(listing) => (
          <>
            {explanation(listing) && <Notice tone="accent">{explanation(listing)}</Notice>}
            <Unreachable nodes={listing.unreachable} />
            {rows.length > 0
              ? <DataTable columns={columns} rows={rows} rowKey={rowKey} resetKey={filter} />
              : filter ? <Empty title="No matching users">Try another name.</Empty>
              : (
                <Empty title="No users">
                  {listing.authentication === "none" && "Add them under “authorization” in the configuration."}
                </Empty>
              )}
          </>
        )}
      </Loaded>
    </Panel>
  );
}
