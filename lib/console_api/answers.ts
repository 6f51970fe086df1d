import { type ClusterError, encodeJson, type ErrorCode, isInDoubt } from "../base/core/mod.ts";

/** Statuses that invite a retry. */
const RETRYABLE_STATUSES: ReadonlySet<number> = new Set([429, 503]);

/** Security headers for every response: no foreign resources, framing, sniffing or caching. */
const SAFETY: Readonly<Record<string, string>> = {
  "Content-Security-Policy":
    "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "Cross-Origin-Resource-Policy": "same-origin",
  "Referrer-Policy": "no-referrer",
  "X-Content-Type-Options": "nosniff",
  "Cache-Control": "no-store",
};

/** A response with the security headers. */
export function answer(
  body: BodyInit | null,
  type: string,
  status = 200,
  headers: Readonly<Record<string, string>> = {},
): Response {
  return new Response(body, {
    status,
    headers: { ...SAFETY, "Content-Type": type, ...headers },
  });
}

/** A response with one line of JSON. */
export function jsonAnswer(
  document: unknown,
  status = 200,
  headers?: Readonly<Record<string, string>>,
): Response {
  return answer(`${encodeJson(document)}\n`, "application/json", status, headers);
}

/**
 * An error response: `{"code","message","retryable"}`, plus any `details` and `more`. An in-doubt
 * request gets 504 instead of 429 or 503, which clients and proxies retry automatically.
 */
export function errorAnswer(error: ClusterError, more?: object): Response {
  const usual = statusOf(error);
  const status = RETRYABLE_STATUSES.has(usual) && isInDoubt(error) ? 504 : usual;
  return jsonAnswer({ ...error.toJSON(), ...more }, status, {
    ...status === 401 ? { "WWW-Authenticate": 'Bearer realm="muster"' } : {},
    ...RETRYABLE_STATUSES.has(status) ? { "Retry-After": "1" } : {},
  });
}

/** The HTTP status of each error code (RFC 9110, 15). */
const STATUS: Readonly<Record<ErrorCode, number>> = {
  BAD_MESSAGE: 400,
  BAD_REQUEST: 400,
  DUPLICATE_KEY: 400,
  FUTURE_REVISION: 400,
  PROTOCOL_MISMATCH: 400,
  UNKNOWN_TYPE: 400,
  UNAUTHENTICATED: 401,
  SECURED: 401,
  TOKEN_EXPIRED: 401,
  TOKEN_INVALID: 401,
  TOKEN_USED_UP: 401,
  FORBIDDEN: 403,
  NOT_PERMITTED: 403,
  LEASE_NOT_FOUND: 404,
  UNKNOWN_MEMBER: 404,
  UNKNOWN_SERVICE: 404,
  NO_ROUTE: 422,
  ADDRESS_TAKEN: 409,
  ID_TAKEN: 409,
  IDENTITY_TAKEN: 409,
  LOCKED: 409,
  NAME_TAKEN: 409,
  STALE_SEQUENCE: 409,
  COMPACTED: 410,
  SESSION_EXPIRED: 410,
  TOO_LARGE: 413,
  OVERLOADED: 429,
  TOO_MANY: 429,
  HANDLER_FAILED: 500,
  STORE_FAILED: 500,
  RELOAD_FAILED: 500,
  NOT_SUPPORTED: 501,
  SELF: 500,
  DIVERGED: 502,
  IDENTITY_MISMATCH: 502,
  NEWER_CLUSTER: 502,
  NOT_SECURED: 502,
  OTHER_CLUSTER: 502,
  ENGINE_MISMATCH: 502,
  REMOVED: 502,
  RUNS_ELSEWHERE: 502,
  UNREACHABLE: 502,
  WORKER_LOST: 502,
  WRONG_AUTHORITY: 502,
  CERTIFICATE_EXPIRED: 502,
  CERTIFICATE_NOT_YET_VALID: 502,
  AUTHORITY_LOCKED: 503,
  CANCELLED: 503,
  CIRCUIT_OPEN: 503,
  NO_CLUSTER: 503,
  NO_QUORUM: 503,
  NOT_A_MEMBER: 503,
  NOT_MASTER: 503,
  NOT_READY: 503,
  SHUTTING_DOWN: 503,
  UNAVAILABLE: 503,
  TIMEOUT: 504,
  NO_SPACE: 507,
  QUEUE_NOT_FOUND: 404,
  QUEUE_EXISTS: 409,
  QUEUE_IN_USE: 409,
  QUEUE_FULL: 507,
  JOB_NOT_FOUND: 404,
  JOB_FAILED: 422,
  SCHEDULE_NOT_FOUND: 404,
  NOT_HELD: 409,
  COMPARE_FAILED: 409,
  REJECT: 422,
  TX_ABORTED: 409,
  TX_UNKNOWN: 504,
  APP_NOT_FOUND: 404,
  ROLLOUT_CONFLICT: 409,
  ROLLOUT_FAILED: 500,
  FAILED: 500,
};

/** Unknown codes, from an application or a newer version, map to 500. */
function statusOf({ code }: ClusterError): number {
  return Object.hasOwn(STATUS, code) ? STATUS[code as ErrorCode] : 500;
}
