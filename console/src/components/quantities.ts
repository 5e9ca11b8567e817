// Durations, sizes and times as a user types them. Each parser throws an error that names the field.

type Units = [name: string, factor: number][];

const nanoseconds: Units = [["d", 864e11], ["h", 36e11], ["m", 6e10], ["s", 1e9], ["ms", 1e6], ["us", 1e3], ["ns", 1]];
const bytes: Units = [
  ["TiB", 2 ** 40], ["GiB", 2 ** 30], ["MiB", 2 ** 20], ["GB", 1e9], ["MB", 1e6], ["KiB", 2 ** 10], ["", 1],
];

/** Writes a value in the largest unit that loses no precision, in the syntax of the configuration file. */
function exact(value: number | null | undefined, units: Units): string {
  if (value == null) return "";
  const [unit, factor] = units.find(([, factor]) => value >= factor && value % factor === 0) ?? units[units.length - 1];
  return `${value / factor}${unit}`;
}

export function nanosecondsText(value: number | null | undefined): string {
  return exact(value, nanoseconds);
}

export function millisecondsText(value: number | null | undefined): string {
  return exact(value, nanoseconds.slice(0, 5).map(([name, factor]) => [name, factor / 1e6]));
}

export function sizeText(value: number | null | undefined): string {
  return exact(value, bytes);
}

/** Returns nanoseconds. */
function readDuration(text: string): number | undefined {
  const part = /(\d+(?:\.\d+)?)(ms|us|ns|d|h|m|s)/g;
  if (!text || text.replace(part, "")) return undefined;
  const factors = Object.fromEntries(nanoseconds);
  return Math.round([...text.matchAll(part)].reduce((sum, [, count, unit]) => sum + Number(count) * factors[unit], 0));
}

export function parseCount(text: string, label: string): number {
  if (!/^[1-9]\d{0,14}$/.test(text)) throw new Error(`${label} must be a whole number from 1.`);
  return Number(text);
}

export const timeHint = "An age such as 1h, a local time such as 2026-01-31 08:00, or an RFC 3339 time.";

/** Returns an RFC 3339 time. */
export function parseTime(text: string, label: string): string {
  if (/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z$/.test(text)) return text;
  const age = readDuration(text);
  const isDate = /^\d{4}-\d\d-\d\d[ T]\d\d:\d\d/.test(text);
  const ms = age !== undefined ? Date.now() - age / 1e6 : isDate ? Date.parse(text.replace(" ", "T")) : NaN;
  if (Number.isNaN(ms)) throw new Error(`${label} must be an age such as 1h, or a time such as 2026-01-31 08:00.`);
  return new Date(Math.max(1, ms)).toISOString();
}

export function parseList(text: string): string[] {
  return text.split(/\s+/).filter(Boolean);
}
