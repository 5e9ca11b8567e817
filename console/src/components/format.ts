type Maybe = number | null | undefined;

export const missing = "–";

const wholeNumber = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const threeDigits = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 3 });
const compact = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 3 });

export function formatCount(value: Maybe): string {
  return value == null ? missing : wholeNumber.format(value);
}

/** A count in three significant digits, such as `12.3K`. */
export function formatCompact(value: Maybe): string {
  return value == null ? missing : compact.format(value);
}

export function plural(count: number, noun: string, nouns = noun + "s"): string {
  return `${formatCount(count)} ${count === 1 ? noun : nouns}`;
}

export function formatRate(perSecond: Maybe): string {
  return perSecond == null ? missing : compact.format(Math.round(perSecond * 10) / 10) + "/s";
}

export function formatBytes(bytes: Maybe): string {
  if (bytes == null) return missing;
  const units = ["B", "KiB", "MiB", "GiB", "TiB"];
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${threeDigits.format(bytes / 1024 ** power)} ${units[power]}`;
}

/** Formats a measured time span with three significant digits, in the unit that fits. */
export function formatMs(ms: Maybe): string {
  if (ms == null) return missing;
  const size = Math.abs(ms);
  if (size === 0) return "0 ms";
  if (size < 1) return `${threeDigits.format(ms * 1000)} µs`;
  if (size < 1000) return `${threeDigits.format(ms)} ms`;
  if (size < 120_000) return `${threeDigits.format(ms / 1000)} s`;
  if (size < 7_200_000) return `${threeDigits.format(ms / 60_000)} min`;
  return size < 172_800_000 ? `${threeDigits.format(ms / 3_600_000)} h` : `${threeDigits.format(ms / 86_400_000)} d`;
}

export function formatOffset(ms: Maybe): string {
  return ms ? (ms > 0 ? "+" : "−") + formatMs(Math.abs(ms)) : formatMs(ms);
}

function pad(value: number, length = 2): string {
  return String(value).padStart(length, "0");
}

/** The local time of day, such as `14:03:07`. */
export function formatClock(date: Date): string {
  return [date.getHours(), date.getMinutes(), date.getSeconds()].map((part) => pad(part)).join(":");
}

/** The local time with milliseconds. It includes the date unless that is today. */
export function formatTime(rfc3339: string): string {
  const date = new Date(rfc3339);
  const time = `${formatClock(date)}.${pad(date.getMilliseconds(), 3)}`;
  if (date.toDateString() === new Date().toDateString()) return time;
  return `${date.getFullYear()}-${pad(date.getMonth() + 1)}-${pad(date.getDate())} ${time}`;
}

/** An RFC 3339 time with all of its digits, in a form that can wrap between the date and the time. */
export function formatExactTime(rfc3339: string): string {
  return rfc3339.replace("T", " ");
}

export function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** Joins phrases as in "n1, n2 and n3". */
export function joinWithAnd(items: string[]): string {
  return items.length < 2 ? items.join("") : `${items.slice(0, -1).join(", ")} and ${items[items.length - 1]}`;
}
