import { PageHeader } from "../components/Layout";
import { href } from "../shell/route";
import { useSession } from "../shell/session";
import { Accounts } from "./Accounts";
import { Users } from "./Users";

export function AccessPage({ tab }: { tab?: string }) {
  const { login, overseesCluster } = useSession();
  const tabs = [
    ...(login?.role === "reader" ? [] : [{ id: "users", title: "Users", View: Users }]),
    { id: "accounts", title: overseesCluster ? "Accounts" : "Account", View: Accounts },
  ];
  const current = tabs.find(({ id }) => id === tab) ?? tabs[0];
  return (
    <div className="page">
      <PageHeader title="Access" description="Who may connect, and what each account may use and share." />
      <nav className="nav-tabs underlined" aria-label="Access">
        {tabs.map(({ id, title }) => (
          <a key={id} href={href("access", id)} aria-current={id === current.id ? "page" : undefined}>{title}</a>
        ))}
      </nav>
      <current.View />
    </div>
  );
}
