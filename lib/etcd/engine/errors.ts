import { ETCD_CODES, type EtcdEndpointView, EtcdError } from "../protocol/mod.ts";
import { ClusterError } from "../../core/mod.ts";
import { CommandError } from "../../state/store/mod.ts";

/** How etcd words what its codes do not tell apart. */
const TEXTS = {
  noSpace: "database space exceeded",
  requestTooLarge: "request is too large",
  tooManyOperations: "too many operations",
  duplicateKey: "duplicate key",
  authentication: "authentication failed",
  future: "future revision",
} as const;

/** Codes that say that another try may find etcd in order: it has no leader, or is not there. */
const PASSING: ReadonlySet<number> = new Set([
  ETCD_CODES.CANCELLED,
  ETCD_CODES.UNKNOWN,
  ETCD_CODES.DEADLINE_EXCEEDED,
  ETCD_CODES.INTERNAL,
  ETCD_CODES.UNAVAILABLE,
  ETCD_CODES.UNAUTHENTICATED,
]);

/** Whether the same request may be answered when it is made again. */
export function mayPass(error: EtcdError): boolean {
  return PASSING.has(error.code) || error.message.includes(TEXTS.authentication);
}

/** Whether a request that failed so may have been done; any other error is about its answer. */
export function mayBeDone(error: unknown): boolean {
  return !(error instanceof EtcdError) || error.sent;
}

/** Whether etcd has forgotten the revision that was asked for. */
export function isCompacted(error: unknown): boolean {
  return isOf(error, ETCD_CODES.OUT_OF_RANGE) && !error.message.includes(TEXTS.future);
}

/** Whether etcd takes no more, since its quota is used up. */
export function isFull(error: unknown): boolean {
  return error instanceof EtcdError && error.message.includes(TEXTS.noSpace);
}

/** How large an answer was that is over the bounds; `undefined` for any other error. */
export function answerBytesOf(error: unknown): number | undefined {
  return error instanceof EtcdError ? error.answerBytes : undefined;
}

/** Whether an error is etcd's, with that code. */
export function isOf(error: unknown, code: number): error is EtcdError {
  return error instanceof EtcdError && error.code === code;
}

/**
 * What a refusal of etcd means for a command or a read: an error of the state when nothing was
 * done.
 *
 * @throws {ClusterError} when it means that there is no answer at all.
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

/**
 * The error of a request that etcd did not answer: `TIMEOUT` when it answers others, else
 * `NO_QUORUM`.
 */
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
