import { trimBlanks } from "../blanks.ts";

const NAME = /^[a-z\d!#$%&'*+.^_`|~-]+$/;
const VALUE = /^[\t -~\x80-\xff]*$/;
const VISIBLE = /^[!-~\x80-\xff]+$/;
const LENGTH = /^0*\d{1,15}$/;
const STATUS = /^(?!101)[1-9]\d\d$/;
const URGENCY = /(?:^|[ \t,])u=([0-7])(?:$|[ \t,;])/;
const INCREMENTAL = /(?:^|[ \t,])i(?:=\?1)?(?:$|[ \t,;])/;
const PSEUDO_OR_UPPER_CASE = /^:|[A-Z]/;
const CONNECTION_HEADERS: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "proxy-connection",
  "transfer-encoding",
  "upgrade",
]);

// A set of a request's pseudo-headers is a sum of these bits.
const METHOD = 1;
const SCHEME = 2;
const PATH = 4;
const AUTHORITY = 8;
const PSEUDO_HEADERS: ReadonlyMap<string, { bit: number; syntax: RegExp }> = new Map([
  [":method", { bit: METHOD, syntax: /^[\w!#$%&'*+.^`|~-]+$/ }],
  [":scheme", { bit: SCHEME, syntax: /^[a-z][a-z\d+.-]*$/i }],
  [":path", { bit: PATH, syntax: VISIBLE }],
  [":authority", { bit: AUTHORITY, syntax: VISIBLE }],
]);

/** The urgency of a request without a `priority` header (RFC 9218, 4.1). */
export const DEFAULT_URGENCY = 3;

/** What a message's `content-length` and `priority` (RFC 9218) headers say. */
export interface FieldSummary {
  contentLength: number | undefined;
  urgency: number;
  isSequential: boolean;
}

/** Like `screenFields`, for a request with its pseudo-headers (RFC 9113, 8.3.1 and 8.5). */
export function screenRequest(fields: string[]): FieldSummary | string {
  let seen = 0;
  let isConnect = false;
  let at = 0;
  for (; at < fields.length; at += 2) {
    const rule = PSEUDO_HEADERS.get(fields[at] as string);
    if (rule === undefined) break;
    if (seen & rule.bit) return `${fields[at]} is repeated`;
    if (!rule.syntax.test(fields[at + 1] as string)) return `${fields[at]} is invalid`;
    if (rule.bit === METHOD) isConnect = fields[at + 1] === "CONNECT";
    seen |= rule.bit;
  }
  const isComplete = isConnect
    ? seen === METHOD + AUTHORITY
    : (seen & ~AUTHORITY) === METHOD + SCHEME + PATH;
  return isComplete
    ? screenFields(fields, at, "request")
    : "a pseudo-header is missing or misplaced";
}

/** Like `screenFields`, for a response with its status (8.3.2 and 8.6). */
export function screenResponse(fields: string[]): FieldSummary | string {
  const hasStatus = fields[0] === ":status" && STATUS.test(fields[1] as string);
  return hasStatus ? screenFields(fields, 2, "response") : ":status is missing or invalid";
}

/**
 * Checks the regular fields from `start` on (8.2), as alternating names and values. As in HTTP/1,
 * it trims their values and removes a repeated length, in place. A response also loses the fields
 * that are forbidden or have a forbidden character. Returns a reason if the message is malformed.
 */
export function screenFields(
  fields: string[],
  start: number,
  kind: "request" | "response",
): FieldSummary | string {
  const summary: FieldSummary = {
    contentLength: undefined,
    urgency: DEFAULT_URGENCY,
    isSequential: false,
  };
  let kept = start;
  for (let at = start; at < fields.length; at += 2) {
    const name = fields[at] as string;
    const value = trimBlanks(fields[at + 1] as string);
    if (!isValidField(name, value)) {
      if (kind === "response" && !PSEUDO_OR_UPPER_CASE.test(name)) continue;
      return "a header field is invalid or forbidden";
    }
    if (name === "content-length") {
      if (!LENGTH.test(value)) return "content-length is invalid";
      if (summary.contentLength === Number(value)) continue;
      if (summary.contentLength !== undefined) return "content-length is repeated";
      summary.contentLength = Number(value);
    } else if (name === "priority") {
      summary.urgency = Number(URGENCY.exec(value)?.[1] ?? summary.urgency);
      summary.isSequential = !INCREMENTAL.test(value);
    }
    fields[kept++] = name;
    fields[kept++] = value;
  }
  if (kept < fields.length) fields.length = kept;
  return summary;
}

/** The trailers that a peer accepts, with their names in lower case. */
export function allowedTrailers(trailers: readonly string[]): string[] {
  const allowed: string[] = [];
  for (let at = 0; at < trailers.length; at += 2) {
    const name = (trailers[at] as string).toLowerCase();
    const value = trimBlanks(trailers[at + 1] as string);
    if (name !== "content-length" && isValidField(name, value)) allowed.push(name, value);
  }
  return allowed;
}

/** The value of the first field with that name. */
export function fieldValue(fields: readonly string[], name: string): string | undefined {
  for (let at = 0; at < fields.length; at += 2) if (fields[at] === name) return fields[at + 1];
  return undefined;
}

/** Whether a response has a 1xx status, so that another follows. */
export function isInterim(fields: readonly string[]): boolean {
  return fields[0] === ":status" && fields[1]?.[0] === "1";
}

function isValidField(name: string, value: string): boolean {
  return NAME.test(name) && VALUE.test(value) && !CONNECTION_HEADERS.has(name) &&
    (name !== "te" || value.toLowerCase() === "trailers");
}
