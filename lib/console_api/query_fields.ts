import type { MiddlewareHandler } from "npm:hono@5.0.3";
import {
  CALL_TIMEOUT_MAX_MS,
  ClusterError,
  isInteger,
  messageOf,
  nearestOf,
  parseDuration,
} from "../base/core/mod.ts";
import { quoted } from "./request_guard.ts";

/** Characters of a field's name that are compared with the known ones. */
const COMPARED = 100;

/**
 * Rejects unknown or repeated query parameters. Ignoring a typo like `?timout=5s` would silently
 * drop a limit that the caller relies on.
 */
export function taking(...known: readonly string[]): MiddlewareHandler {
  return ({ req: { url } }, next) => {
    // URL parsers cut at `#` and repair bad escapes, either of which would name another key.
    if (url.includes("#")) throw new ClusterError("BAD_REQUEST", 'Write "#" in a URL as %23');
    if (!url.includes("?")) return next();
    const { search, searchParams } = new URL(url);
    checkEncoding(search);
    const fault = fieldsFault(searchParams, known);
    if (fault !== undefined) throw fault;
    return next();
  };
}

function checkEncoding(search: string): void {
  try {
    decodeURIComponent(search);
  } catch (cause) {
    throw new ClusterError("BAD_REQUEST", `${quoted(search)} is not UTF-8 in percent-encoding`, {
      cause,
    });
  }
}

/** Reads a boolean parameter, or throws `BAD_REQUEST`. `?stale` alone is true. */
export function booleanField(name: string, value: string | undefined): boolean {
  if (value === undefined || /^(?:false|0|no|off)$/i.test(value)) return false;
  if (/^(?:true|1|yes|on|)$/i.test(value)) return true;
  throw new ClusterError("BAD_REQUEST", `?${name} is true or false, not ${quoted(value)}`);
}

/** Reads a non-negative integer, or throws `BAD_REQUEST`. */
export function integerField(name: string, text: string): number {
  const number = /^\d{1,16}$/.test(text) ? Number(text) : NaN;
  if (isInteger(number, 0)) return number;
  throw new ClusterError(
    "BAD_REQUEST",
    `Invalid ${name} "${text.slice(0, 40)}": expected a number`,
  );
}

/** The error for an unknown or repeated query parameter, if any. */
export function fieldsFault(
  query: URLSearchParams,
  known: readonly string[],
): ClusterError | undefined {
  const names = [...query.keys()];
  const unknown = names.find((name) => !known.includes(name));
  if (unknown === undefined) {
    // Not quadratic even for thousands of parameters: all are among the few known names.
    const twice = names.find((name, at) => names.indexOf(name) !== at);
    return twice === undefined
      ? undefined
      : new ClusterError("BAD_REQUEST", `The query parameter "${twice}" appears twice`);
  }
  const nearest = nearestOf(unknown.slice(0, COMPARED), known);
  const hint = nearest === undefined ? "" : `; did you mean "${nearest}"?`;
  const all = known.length === 0 ? "none is known here" : `known here: ${known.join(", ")}`;
  return new ClusterError("BAD_REQUEST", `Unknown field ${quoted(unknown)}${hint} (${all})`);
}

/** Reads a duration of up to an hour, or throws `BAD_REQUEST`. */
export function durationIn(field: string, text: string): number {
  try {
    const timeoutMs = parseDuration(text);
    if (timeoutMs <= CALL_TIMEOUT_MAX_MS) return timeoutMs;
    throw new TypeError(`Invalid duration "${text}": expected at most 1h`);
  } catch (error) {
    throw new ClusterError("BAD_REQUEST", `?${field}: ${messageOf(error)}`, { cause: error });
  }
}
