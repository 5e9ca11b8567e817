import { useEffect } from "react";
import { addressIn, chosenAccount } from "../api/account";
import { endpoint, get } from "../api/client";
import { AccountSummary } from "../api/generated";
import { usePoll } from "../api/poll";
import { Choice, Select } from "../components/Inputs";
import { Badge } from "../components/Status";
import { href } from "./route";
import { Session } from "./session";

const globalAccount = "$G";

/** Returns whether the address names an account that suits the user, and corrects it otherwise. */
export function useSuitableAccount({ login, overseesCluster }: Session): boolean {
  const own = login?.account ?? globalAccount;
  // Every overseer outside the global account is in the system account, which has no topics.
  const wanted = overseesCluster
    ? chosenAccount ?? (own === globalAccount ? undefined : globalAccount)
    : chosenAccount === own ? own : undefined;
  const isWrong = overseesCluster !== undefined && wanted !== chosenAccount;
  useEffect(() => {
    if (isWrong) location.replace(addressIn(wanted, location.hash));
  }, [isWrong, wanted]);
  return overseesCluster !== undefined && !isWrong;
}

/** The current account in the top bar. It is hidden if the cluster has only the global account. */
export function AccountMenu({ session: { login, overseesCluster }, section }: { session: Session; section: string }) {
  const load = (signal: AbortSignal) => get<AccountSummary[]>(endpoint(["accounts"]), signal);
  const accounts = usePoll(overseesCluster ? "accounts" : null, load, { intervalMs: 10_000 }).data ?? [];
  const current = chosenAccount ?? login?.account ?? globalAccount;
  if (overseesCluster === false) {
    return <span className="topbar-account" title={current}><Badge tone="accent" label={`Account ${current}`} /></span>;
  }

  const choices = accounts
    .filter(({ name, system, topics }) => !system || topics > 0 || name === current)
    .map(({ name, configured }): Choice<string> => [name, configured ? name : `${name} (not configured)`]);
  if (!choices.some(([name]) => name === current)) choices.push([current, current]);
  if (choices.length === 1 && current === globalAccount) return null;
  return (
    <span className="topbar-account" title="Account">
      <Select
        aria-label="Account" choices={choices} value={current}
        onChange={(account) => location.assign(addressIn(account, href(section)))}
      />
    </span>
  );
}
