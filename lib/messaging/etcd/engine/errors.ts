import { ETCD_CODES, type EtcdEndpointView, EtcdError } from "../../../base/etcd_protocol/mod.ts";
import { ClusterError } from "../../../base/core/mod.ts";
import { CommandError } from "../../../cluster/state/store/mod.ts";

/** etcd's messages for errors that its status codes do not distinguish. */
const TEXTS = {
  noSpace: "database space exceeded",
  requestTooLarge: "request is too large",
  tooManyOperations: "too many operations",
  duplicateKey: "duplicate key",
  authentication: "authentication failed",
  future: "future revision",
} as const;

/** Status codes of transient errors, such as etcd being down or leaderless. */
const TRANSIENT_CODES: ReadonlySet<number> = new Set([
  ETCD_CODES.CANCELLED,
  ETCD_CODES.UNKNOWN,
  ETCD_CODES.DEADLINE_EXCEEDED,
  ETCD_CODES.INTERNAL,
  ETCD_CODES.UNAVAILABLE,
  ETCD_CODES.UNAUTHENTICATED,
]);

/** Whether a retry may succeed. */
export function shouldRetry(error: EtcdError): boolean {
  return TRANSIENT_CODES.has(error.code) || error.message.includes(TEXTS.authentication);
}

/** Whether a failed request may have been applied. A non-etcd error arose after the reply. */
export function mayBeDone(error: unknown): boolean {
  return !(error instanceof EtcdError) || error.sent;
}

/** Whether the requested revision was compacted. */
export function isCompacted(error: unknown): boolean {
  return isOf(error, ETCD_CODES.OUT_OF_RANGE) && !error.message.includes(TEXTS.future);
}

/** Whether etcd's quota is exhausted. */
export function isFull(error: unknown): boolean {
  return error instanceof EtcdError && error.message.includes(TEXTS.noSpace);
}

/** The size of an oversized reply; `undefined` for any other error. */
export function answerBytesOf(error: unknown): number | undefined {
  return error instanceof EtcdError ? error.answerBytes : undefined;
}

/** Whether an error is etcd's, with that code. */
export function isOf(error: unknown, code: number): error is EtcdError {
  return error instanceof EtcdError && error.code === code;
}

/**
 * Converts an etcd refusal to a state error, which means that nothing was applied.
 *
 * @throws {ClusterError} for refusals that are not outcomes: missing rights, or overload.
 */
export function refusalOf(error: unknown, prefix: string): CommandError {
  if (!(error instanceof EtcdError)) throw error;
  const { code, message } = error;
  const said = `${error.endpoint === undefined ? "etcd" : `etcd at ${error.endpoint}`} says`;
  const has = (text: string) => message.includes(text);
  if (code === ETCD_CODES.OUT_OF_RANGE && has(TEXTS.future)) {
    return new CommandError(
      "FUTURE_REVISION",
      `That revision is in the future: ${said} ${message}`,
    );
  }
  if (has(TEXTS.noSpace)) {
    const advice = "delete keys, compact and defragment it, then: etcdctl alarm disarm";
    return new CommandError("NO_SPACE", `etcd is full (${said} "${message}"): ${advice}`);
  }
  if (has(TEXTS.requestTooLarge) || has(TEXTS.tooManyOperations)) {
    return new CommandError("TOO_LARGE", `The request is too large: ${said} "${message}"`);
  }
  if (has(TEXTS.duplicateKey)) {
    return new CommandError("DUPLICATE_KEY", "The transaction changes a key more than once");
  }
  if (code === ETCD_CODES.PERMISSION_DENIED) {
    throw new ClusterError(
      "NOT_PERMITTED",
      `${said} "${message}": grant the user readwrite with the prefix "${prefix}"`,
      { cause: error },
    );
  }
  if (error.answerBytes !== undefined) {
    return new CommandError("TOO_LARGE", `Request less data at once: ${message}`);
  }
  if (code === ETCD_CODES.RESOURCE_EXHAUSTED) {
    throw new ClusterError("OVERLOADED", `${said} "${message}"`, {
      cause: error,
    });
  }
  return new CommandError("BAD_REQUEST", `${said} "${message}"`);
}

/** The error for an unanswered request: `TIMEOUT` if all endpoints are up, else `NO_QUORUM`. */
export function noAnswer(endpoints: readonly EtcdEndpointView[], cause: unknown): ClusterError {
  const silent = endpoints.filter(({ state }) => state !== "answers");
  if (endpoints.length > 0 && silent.length === 0) {
    const why = cause instanceof Error ? `: ${cause.message}` : "";
    return new ClusterError("TIMEOUT", `etcd did not answer in time${why}`, { cause });
  }
  const missing = silent.map(({ address }) => address);
  const named = silent.map(({ address, lastError }) =>
    lastError === undefined ? address : `${address} (${lastError})`
  );
  return new ClusterError(
    "NO_QUORUM",
    `No etcd with a majority answers at ${named.join(", ")}: check that it is running`,
    { cause, details: { missing } },
  );
}
