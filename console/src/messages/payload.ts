import { StoredMessage } from "../api/generated";

/** The console keeps this much of a payload or of a message's headers. That bounds the memory of a list. */
export const shownBytesMax = 64 * 1024;
export const hexBytesMax = 4096;
const headersMax = 200;
const previewLength = 200;
const indentMax = 16;

/** A payload or a value, cut down to the part that the console displays. */
export interface ShownPayload {
  /** The first `shownBytesMax` bytes. */
  bytes: Uint8Array;
  size: number;
  isBinary: boolean;
  preview: string;
}

type MessageFields = Pick<StoredMessage, "sequence" | "time" | "subject" | "lamport" | "event_time" | "id">;

export interface ShownMessage extends ShownPayload, MessageFields {
  headers: [name: string, value: string][];
  /** Only in a core NATS request. */
  replyTo?: string;
}

type Data = Pick<StoredMessage, "data" | "data_base64">;

export function bytesOf({ data, data_base64 }: Data): Uint8Array {
  return data_base64 === undefined ? new TextEncoder().encode(data ?? "") : decodeBase64(data_base64);
}

export function preparePayload(data: Data): ShownPayload {
  const isBinary = data.data_base64 !== undefined;
  const payload = bytesOf(data);
  const bytes = payload.slice(0, shownBytesMax);
  const preview = isBinary
    ? hexPairs(bytes.subarray(0, 32))
    : toText(bytes.subarray(0, previewLength)).replace(/\s+/g, " ");
  return { bytes, size: payload.length, isBinary, preview };
}

export function prepare({ data, data_base64, headers, headers_base64, ...fields }: StoredMessage): ShownMessage {
  const pairs = headers_base64 === undefined
    ? Object.entries(headers ?? {}).flatMap(([name, values]) => values.map((value): [string, string] => [name, value]))
    : parseHeaderBlock(toText(decodeBase64(headers_base64).subarray(0, shownBytesMax)));
  return { ...fields, headers: limitHeaders(pairs), ...preparePayload({ data, data_base64 }) };
}

function parseHeaderBlock(block: string): [string, string][] {
  return block.split(/\r?\n/).filter((line) => line.includes(":")).map((line) => {
    const colon = line.indexOf(":");
    return [line.slice(0, colon), line.slice(colon + 1).trim()];
  });
}

function limitHeaders(pairs: [string, string][]): [string, string][] {
  let length = 0;
  const kept = pairs.slice(0, headersMax).filter(([name, value]) => {
    length += name.length + value.length;
    return length <= shownBytesMax;
  });
  return kept.length < pairs.length ? [...kept, ["…", `${pairs.length - kept.length} more not shown`]] : kept;
}

function decodeBase64(text: string): Uint8Array {
  const binary = atob(text);
  const bytes = new Uint8Array(binary.length);
  for (let index = 0; index < bytes.length; index++) bytes[index] = binary.charCodeAt(index);
  return bytes;
}

/** Decodes UTF-8 into `visible` text. */
export function toText(bytes: Uint8Array): string {
  return visible(new TextDecoder().decode(bytes));
}

/** Turns control characters into symbols, and keeps direction overrides from reordering the text. */
export function visible(text: string): string {
  return text
    .replace(/[\x00-\x08\x0b\x0c\x0e-\x1f]/g, (control) => String.fromCharCode(0x2400 + control.charCodeAt(0)))
    .replace(/[\u202a-\u202e\u2066-\u2069]/g, (mark) => `\\u${mark.charCodeAt(0).toString(16)}`);
}

/**
 * Indents a JSON text, or returns nothing if the text is not JSON.
 *
 * It copies the tokens, because `JSON.stringify(JSON.parse(text))` would round large numbers and reorder keys.
 */
export function indentJson(text: string): string | undefined {
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  let depth = 0;
  const newline = () => "\n" + "  ".repeat(Math.min(depth, indentMax));
  return text.replace(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, (token) => {
    if (token === "{" || token === "[") depth += 1;
    if (token === "}" || token === "]") depth -= 1;
    if (token === "{" || token === "[" || token === ",") return token + newline();
    if (token === "}" || token === "]") return newline() + token;
    return token === ":" ? ": " : token.trim();
  });
}

/** Returns the JSON text of each field of a valid object, whose numbers `JSON.parse` could round. */
export function rawFields(object: string): Map<string, string> {
  const fields = new Map<string, string>();
  let [depth, name, start] = [0, "", -1];
  for (const { 0: token, index = 0 } of object.matchAll(/"(?:[^"\\]|\\.)*"|[{}[\],:]/g)) {
    if (depth === 1 && start >= 0 && (token === "," || token === "}")) {
      fields.set(name, object.slice(start, index));
      start = -1;
    } else if (depth === 1 && token === ":") start = index + 1;
    else if (start < 0) name = token.slice(1, -1);
    if (token === "{" || token === "[") depth += 1;
    if (token === "}" || token === "]") depth -= 1;
  }
  return fields;
}

/** Returns the JSON text of each element of a valid array of objects. */
export function rawElements(array: string): string[] {
  const elements: string[] = [];
  let [depth, start] = [0, 0];
  for (const { 0: token, index = 0 } of array.matchAll(/"(?:[^"\\]|\\.)*"|[{}]/g)) {
    if (token === "{" && depth++ === 0) start = index;
    if (token === "}" && --depth === 0) elements.push(array.slice(start, index + 1));
  }
  return elements;
}

function hexPairs(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
}

/** Formats the first `hexBytesMax` bytes in rows of offset, hexadecimal and ASCII. */
export function hexDump(bytes: Uint8Array): string {
  const rows = [];
  for (let offset = 0; offset < Math.min(bytes.length, hexBytesMax); offset += 16) {
    const row = bytes.subarray(offset, offset + 16);
    const ascii = Array.from(row, (byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : ".")).join("");
    rows.push(`${offset.toString(16).padStart(4, "0")}  ${hexPairs(row).padEnd(47)}  ${ascii}`);
  }
  return rows.join("\n");
}
