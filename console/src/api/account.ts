/** The account in the page's address, as in `/?account=billing`. Without it, requests act in the user's own account. */
export const chosenAccount = new URLSearchParams(location.search).get("account") || undefined;

/** The address of a page in another account. Opening it reloads the console, so no data of this account remains. */
export function addressIn(account: string | undefined, hash: string): string {
  return location.pathname + (account ? "?" + new URLSearchParams({ account }) : "") + hash;
}
