// Numbers, sizes and times as people read them. What is not known is a dash.

type Maybe = number | null | undefined;

export const NONE = "–";
const whole = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 3 });

export const count = (n: Maybe) => (n == null ? NONE : whole.format(n));
export const compact = (n: Maybe) => (n == null ? NONE : short.format(+n.toFixed(2)));
export const rate = (n: Maybe) => (n == null ? NONE : `${compact(n)}/s`);
export const byteRate = (n: Maybe) => (n == null ? NONE : `${bytes(n)}/s`);
export const plural = (n: number, one: string, many = `${one}s`) => `${count(n)} ${n === 1 ? one : many}`;
/** `id 2` or `ids 2, 3`: a bare id reads as a count. */
export const ids = (all: number[]) => `${all.length === 1 ? "id" : "ids"} ${all.join(", ")}`;
export const sum = (numbers: Maybe[]) => numbers.reduce<number>((total, n) => total + (n ?? 0), 0);

export function bytes(n: Maybe): string {
  if (n == null) return NONE;
  const power = Math.min(6, Math.floor(Math.log2(Math.max(1, n)) / 10));
  const value = n / 1024 ** power;
  return `${+value.toFixed(power && value < 100 ? 1 : 0)} ${["B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"][power]}`;
}

const UNITS = [
  [86_400_000, "d"],
  [3_600_000, "h"],
  [60_000, "min"],
  [1000, "s"],
] as const;

export function duration(ms: Maybe): string {
  if (ms == null) return NONE;
  const [size, unit] = UNITS.find(([size]) => ms >= size) ?? [1, "ms"];
  return `${+(ms / size).toFixed(ms < 10 * size ? 1 : 0)} ${unit}`;
}

export const ago = (ms: Maybe) => (ms == null || ms < 0 ? NONE : `${duration(Math.max(0, Date.now() - ms))} ago`);

/** `2025-03-01 14:05:09.120`, in the browser's zone. */
export function preciseTime(ms: Maybe): string {
  if (ms == null || ms < 0) return NONE;
  const local = new Date(ms - new Date(ms).getTimezoneOffset() * 60_000);
  return Number.isNaN(local.getTime()) ? String(ms) : local.toISOString().replace("T", " ").slice(0, -1);
}

export const time = (ms: Maybe) => preciseTime(ms).replace(/\.\d+$/, "");

/** `PREPARING_REBALANCE` and `PreparingRebalance` as `preparing rebalance`. */
export const words = (name: string) =>
  name
    .replace(/([a-z])([A-Z])/g, "$1 $2")
    .replace(/[_-]/g, " ")
    .toLowerCase();

/** The browser's offset at a moment, as `UTC` or `UTC+05:30`. */
export function zone(ms: number = Date.now()): string {
  const minutes = -new Date(ms).getTimezoneOffset();
  return minutes
    ? `UTC${minutes < 0 ? "-" : "+"}${new Date(Math.abs(minutes) * 60_000).toISOString().slice(11, 16)}`
    : "UTC";
}
