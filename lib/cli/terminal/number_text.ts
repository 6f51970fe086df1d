import { messageOf, type Millis, parseDuration as parse } from "../../base/core/mod.ts";
import { UsageError } from "../exit_code.ts";

const NOTHING = "-";
const UNITS = ["B", "K", "M", "G", "T"];

/** Formats a rate, with one decimal below 10. */
export function formatRate(perSecond: number): string {
  return perSecond > 0 && perSecond < 10 ? perSecond.toFixed(1) : String(Math.round(perSecond));
}

/** Formats a latency; `-` for `null`. */
export function formatLatency(timeMs: Millis | null): string {
  return timeMs === null ? NOTHING : formatRoundTrip(timeMs);
}

/** Formats bytes as `ls -h` does: `1.5M`. */
export function formatBytes(bytes: number | null): string {
  if (bytes === null) return NOTHING;
  let [amount, unit] = [bytes, 0];
  while (amount >= 999.5 && unit < UNITS.length - 1) [amount, unit] = [amount / 1_024, unit + 1];
  return `${unit > 0 && amount < 9.95 ? amount.toFixed(1) : Math.round(amount)}${UNITS[unit]}`;
}

/** Parses a duration like `500ms` or `1m30s`. Throws `UsageError` if it is invalid or 0. */
export function parseDuration(text: string): Millis {
  try {
    return parse(text);
  } catch (error) {
    throw new UsageError(messageOf(error));
  }
}

/** Formats a duration to three significant digits: `0.214 ms`, `18.9 s`. */
export function formatRoundTrip(roundTripMs: number): string {
  if (roundTripMs < 999.5) return `${roundTripMs.toPrecision(3)} ms`;
  const seconds = roundTripMs / 1_000;
  return `${seconds < 999.5 ? seconds.toPrecision(3) : Math.round(seconds)} s`;
}
