import { ComponentType, useEffect, useState } from "react";
import { getUsers } from "../api/client";
import { UserEntry, UserEntryRules, UserListing } from "../api/generated";
import { usePoll } from "../api/poll";
import { Column, DataTable, TablePage, useOffset } from "../components/DataTable";
import { formatCount, missing, plural } from "../components/format";
import { DialogButton } from "../components/FormDialog";
import { Segmented, TextInput, useDebounced } from "../components/Inputs";
import { lastPageOffset, Pager, Panel } from "../components/Layout";
import { Empty, Loaded, Notice } from "../components/Status";
import { useSession } from "../shell/session";
import { withName } from "./placeholders";
import { Unreachable } from "./Unreachable";
import { AddUser, EditUser, EndRotation, RemoveUser, RotateCredential, UserDialogProps } from "./UserDialogs";
import { useOutcomes } from "./UserOutcome";

const limit = 50;

const sources = { file: "Configuration file", stored: "Stored", shadowed: "Stored, but the file overrides it" };

const credentials: Record<UserEntry["credential"], string> = {
  password: "Password",
  token: "Token",
  nkey: "NKey",
  certificate: "Certificate",
  access_key: "Access key",
  jwt: "JWT",
  oidc: "Identity provider",
  callout: "Auth callout",
  none: "None",
};

function ruleText({ allow, deny }: UserEntryRules): string {
  const allowed = !allow ? "all" : allow.length ? allow.join(", ") : "nothing";
  return deny.length ? `${allowed}, except ${deny.join(", ")}` : allowed;
}

function permissionLines({ permissions, name, source }: UserEntry): string[] {
  if (!permissions) return [];
  const lines = [`Publish: ${ruleText(permissions.publish)}`, `Subscribe: ${ruleText(permissions.subscribe)}`]
    .map((line) => source === "stored" ? withName(line, name) : line);
  return permissions.responses ? [...lines, "May reply to requests"] : lines;
}

const title = (user: UserEntry) => user.label ?? (user.name || "Anonymous clients");

const rowKey = (user: UserEntry) => `${user.account} ${user.name} ${user.source}`;

const columns: Column<UserEntry>[] = [
  {
    title: "User",
    sortKey: title,
    cell: (user) => (
      <>
        <span className="clipped strong" title={title(user)}>{title(user)}</span>
        {user.label && <small className="clipped" title={user.name}>{user.name}</small>}
        {user.source && <div><small>{sources[user.source]}</small></div>}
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
    cell: (user) => user.rotating ? "Two passwords" : credentials[user.credential],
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

const unsorted = (column: Column<UserEntry>) => ({ ...column, sortKey: undefined });

function explanation({ authentication, callout }: UserListing): string | undefined {
  if (authentication === "none") return "Authentication is off, so every client may use every subject.";
  if (authentication === "operator") {
    return "The cluster runs in operator mode. Accounts issue JWTs to their users, so only connected users are listed.";
  }
  if (callout) return "An auth callout decides about logins. Its users are listed only while they are connected.";
}

export function Users() {
  const { overseesCluster, canChange, login } = useSession();
  const [text, setText] = useState("");
  const [scope, setScope] = useState("all");
  const search = useDebounced(text.trim());
  const [offset, setOffset] = useOffset(`${scope} ${search}`);
  const query = { search, offset, limit, account: overseesCluster && scope === "all" ? "*" : undefined };
  const polled = usePoll(JSON.stringify(query), (signal) => getUsers(query, signal), {
    intervalMs: 3000, keepPrevious: true,
  });
  const total = polled.isOutdated ? undefined : polled.data?.total;
  useEffect(() => {
    if (total !== undefined && offset > 0 && offset >= total) setOffset(lastPageOffset(total, limit));
  }, [total, offset]);

  // The dialogs are outside the table, because their row can move to another page or disappear.
  const [open, setOpen] = useState<{ Dialog: ComponentType<UserDialogProps>; user: UserEntry }>();
  const { report, dialog } = useOutcomes();
  const canManage = canChange && login?.role === "admin" && polled.data?.authentication === "users";
  function buttons(user: UserEntry) {
    const button = (label: string, Dialog: ComponentType<UserDialogProps>, className = "") => (
      <button className={`button small ${className}`} onClick={() => setOpen({ Dialog, user })}>{label}</button>
    );
    return user.source && user.source !== "file" && (
      <div className="actions row-actions">
        {button("Edit", EditUser)}
        {button("Rotate", RotateCredential)}
        {user.rotating && button("End rotation", EndRotation)}
        {button("Remove", RemoveUser, "danger")}
      </div>
    );
  }
  const shown = canManage ? [...columns, { title: "Actions", isUntitled: true, cell: buttons }] : columns;
  const actions = (
    <>
      {overseesCluster && (
        <Segmented
          aria-label="Scope" choices={[["all", "All accounts"], ["one", "This account"]]}
          value={scope} onChange={setScope}
        />
      )}
      <TextInput type="search" aria-label="Search users" placeholder="Search users" value={text} onChange={setText} />
      {canManage && (
        <DialogButton label="Add user" className="primary">
          {(close) => <AddUser report={report} onClose={close} />}
        </DialogButton>
      )}
    </>
  );
  return (
    <>
      <Panel title="Users" actions={actions}>
        <Loaded polled={polled} noun="the users">
          {(listing) => (
            <>
              {explanation(listing) && <Notice tone="accent">{explanation(listing)}</Notice>}
              <Unreachable nodes={listing.unreachable} />
              {/* Sorting one page of a longer list would mislead, so such a list keeps the server's order. */}
              {listing.total > limit ? <TablePage columns={shown.map(unsorted)} rows={listing.users} rowKey={rowKey} />
                : listing.total > 0
                ? <DataTable columns={shown} rows={listing.users} rowKey={rowKey} pageSize={limit} />
                : search ? <Empty title="No matching users">Try another name.</Empty>
                : (
                  <Empty title="No users">
                    {listing.authentication === "none" && (
                      "Add the first admin under “authorization” in the configuration."
                    )}
                  </Empty>
                )}
              <Pager offset={offset} limit={limit} total={listing.total} onChange={setOffset} />
            </>
          )}
        </Loaded>
      </Panel>
      {open && <open.Dialog user={open.user} report={report} onClose={() => setOpen(undefined)} />}
      {dialog}
    </>
  );
}
