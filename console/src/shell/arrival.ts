import { change, endpoint } from "../api/client";

/** The key under which the page to return to outlasts the visit to an identity provider. */
const returnKey = "wiber-return";

const signInErrors: Record<string, string> = {
  provider: "The identity provider is unreachable, or its answer is invalid. The node's log has the reason.",
  denied: "The identity provider has not signed you in.",
  expired: "The sign-in has expired. Start it again.",
  forbidden: "You are signed in at the identity provider, but have no role in Wiber. Ask an administrator for one.",
};

/** Remembers the current page before the browser leaves for an identity provider. */
export function rememberPage() {
  sessionStorage.setItem(returnKey, location.hash);
}

/** Completes a login with which the browser has arrived, and returns the reason if it has failed. */
export async function completeLogin(): Promise<string | undefined> {
  const link = /^#login=(\w+)$/.exec(location.hash)?.[1];
  const error = new URLSearchParams(location.search).get("login_error");
  const page = sessionStorage.getItem(returnKey);
  sessionStorage.removeItem(returnKey);
  // Only a fragment is restored, so the browser stays on this page.
  const fragment = !link && page?.startsWith("#") ? page : "";
  if (link || error !== null || fragment) history.replaceState(null, "", location.pathname + fragment);
  if (error !== null) return Object.keys(signInErrors).includes(error) ? signInErrors[error] : signInErrors.expired;
  if (!link) return undefined;
  return change("POST", endpoint(["login"]), { link }).then(() => undefined, (failure: Error) => failure.message);
}
