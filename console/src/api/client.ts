import { chosenAccount } from "./account";
import { ErrorCode, Path, TopicReport, UserListing } from "./generated";
import { refreshAll } from "./poll";

const readTimeoutMs = 12_000;
const changeTimeoutMs = 60_000;
/** A node answers a purge or a change of many jobs when it has ended, or after an hour. */
const lengthyTimeoutMs = 3_660_000;
const lengthy = /(\/purge|^api\/queues\/[^/]+\/(workflows\/[^/]+\/)?(retry|skip|cancel))(\?|$)/;

/** A failed request. `status` is 0 if the server did not answer. */
export class ApiError extends Error {
  constructor(message: string, readonly status: number, readonly code?: ErrorCode) {
    super(message);
  }
}

/** A change that can delete data. The server makes it only when `confirm` repeats the request. */
export class UnconfirmedChange extends Error {
  constructor(message: string, readonly confirm: () => Promise<unknown>) {
    super(message);
  }
}

/** Dispatches `unauthorized` when the server asks for a login. */
export const apiEvents = new EventTarget();

/** The first segments of the routes that act in an account. */
const inAccount: unknown[] = [
  "topics", "consumers", "queues", "buckets", "kv", "objects", "mqtt",
  "subscribe", "publish", "request", "users", "account", "remotes",
];

export type Query = Record<string, string | number | undefined>;

/** Builds an API address, such as `api/topics/orders?limit=5`. Empty parameters are left out. */
export function endpoint(segments: Path, query: Query = {}): string {
  const account = inAccount.includes(segments[0]) ? chosenAccount : undefined;
  const parameters = Object.entries({ ...query, account: query.account ?? account })
    .filter(([, value]) => value !== undefined && value !== "")
    .map(([key, value]) => `${key}=${encodeURIComponent(String(value))}`);
  return ["api", ...segments].map(encodeURIComponent).join("/") + (parameters.length ? "?" + parameters.join("&") : "");
}

async function send<T>(method: string, url: string, body?: object, signal?: AbortSignal) {
  const controller = new AbortController();
  const abort = () => controller.abort();
  const writeTimeoutMs = lengthy.test(url) ? lengthyTimeoutMs : changeTimeoutMs;
  const timer = setTimeout(abort, method === "GET" ? readTimeoutMs : writeTimeoutMs);
  signal?.addEventListener("abort", abort);
  const headers = { "X-Wiber-Console": "1", ...(body && { "Content-Type": "application/json" }) };
  try {
    const response = await fetch(url, { method, headers, body: JSON.stringify(body), signal: controller.signal });
    if (response.ok) {
      const text = await response.text();
      return { document: JSON.parse(text) as T, text, headers: response.headers };
    }
    if (response.status === 401) apiEvents.dispatchEvent(new Event("unauthorized"));
    const failure = await response.json().catch(() => null);
    const message = failure?.error ?? `The server answered with status ${response.status}.`;
    throw new ApiError(message, response.status, failure?.code);
  } catch (error) {
    if (error instanceof ApiError) throw error;
    const advice = method === "GET" ? "" : " The change may still take effect. Check before you retry.";
    throw new ApiError("The server did not answer." + advice, 0);
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener("abort", abort);
  }
}

export async function get<T>(url: string, signal?: AbortSignal): Promise<T> {
  return (await send<T>("GET", url, undefined, signal)).document;
}

/** Returns a document as the server has written it. */
export async function getText(url: string, signal: AbortSignal): Promise<string> {
  return (await send("GET", url, undefined, signal)).text;
}

export async function getTopics(query: Query, signal: AbortSignal) {
  const { document, headers } = await send<TopicReport[]>("GET", endpoint(["topics"], query), undefined, signal);
  return { topics: document, total: Number(headers.get("X-Total-Count") ?? document.length) };
}

export async function getUsers(query: Query, signal: AbortSignal) {
  const { document, headers } = await send<UserListing>("GET", endpoint(["users"], query), undefined, signal);
  return { ...document, total: Number(headers.get("X-Total-Count") ?? document.users.length) };
}

/** Sends a change, then reloads the page's data. A failed change also reloads, because it may have taken effect. */
export async function change<T>(method: "POST" | "PATCH" | "DELETE", url: string, body: object = {}): Promise<T> {
  try {
    return (await send<T>(method, url, method === "DELETE" ? undefined : body)).document;
  } catch (error) {
    if (!(error instanceof ApiError) || error.code !== "NEEDS_CONFIRMATION") throw error;
    const confirm = () => change(method, `${url}${url.includes("?") ? "&" : "?"}confirm=true`, body);
    throw new UnconfirmedChange(error.message.replace(/ To confirm, .*$/, ""), confirm);
  } finally {
    refreshAll();
  }
}

export function hasStatus(error: Error | undefined, status: number): boolean {
  return error instanceof ApiError && error.status === status;
}
