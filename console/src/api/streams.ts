import { ApiError, apiEvents } from "./client";
import { LiveMessage } from "./generated";

export type FeedLine = LiveMessage | { dropped: number } | { error: string };

function failure(status: number, body: { error?: string } | null): ApiError {
  if (status === 401) apiEvents.dispatchEvent(new Event("unauthorized"));
  return new ApiError(body?.error ?? `The server answered with status ${status}.`, status);
}

/** Passes each batch of a subscription's lines to `onLines`, until the server or `signal` ends it. */
export async function readFeed(url: string, signal: AbortSignal, onLines: (lines: FeedLine[]) => void) {
  const response = await fetch(url, { headers: { "X-Wiber-Console": "1" }, cache: "no-store", signal });
  if (!response.ok || !response.body) throw failure(response.status, await response.json().catch(() => null));
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let part = await reader.read(); !part.done; part = await reader.read()) {
    const lines = (rest + part.value).split("\n");
    rest = lines.pop() ?? "";
    onLines(lines.map((line) => JSON.parse(line)));
  }
}

/** Sends a file without reading it into memory. It does not use `fetch`, which reports no progress. */
export function upload(url: string, file: File, signal: AbortSignal, onProgress: (bytes: number) => void) {
  return new Promise<void>((resolve, reject) => {
    const request = new XMLHttpRequest();
    request.open("PUT", url);
    request.responseType = "json";
    request.setRequestHeader("X-Wiber-Console", "1");
    request.setRequestHeader("Content-Type", "application/octet-stream");
    request.upload.onprogress = (event) => onProgress(event.loaded);
    request.onload = () => (request.status === 200 ? resolve() : reject(failure(request.status, request.response)));
    request.onerror = () => reject(new ApiError("The connection was lost. Check the list, then upload again.", 0));
    request.onabort = () => reject(new ApiError("The upload was canceled.", 0));
    signal.addEventListener("abort", () => request.abort());
    request.send(file);
  });
}
