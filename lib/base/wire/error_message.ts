import {
  ClusterError,
  ERROR_CHARACTERS,
  ERROR_CODE_CHARACTERS,
  isClusterError,
  isInDoubt,
  isInteger,
  type Message,
  MESSAGE_DEPTH,
  messageOf,
  nestingFault,
  OUTCOME_UNKNOWN,
} from "../core/mod.ts";

/** The nesting limit of an error's details, which sit one level inside the message. */
const DETAILS_LEVELS = MESSAGE_DEPTH - 1;

/**
 * Builds the `error` message for a failed request, or for the connection itself.
 *
 * It never throws and always fits a frame, whatever the error contains: most callers run in
 * unawaited promises, where a throw would end the process.
 *
 * @param number the request's `id`, if it has one.
 */
export function errorMessage(error: ClusterError, number: { id?: number } = {}): Message {
  const { code, retryable } = error;
  const message: Message = {
    type: "error",
    ...number,
    code: String(code).slice(0, ERROR_CODE_CHARACTERS),
    message: messageOf(error).slice(0, ERROR_CHARACTERS),
    retryable,
  };
  const details = boundedDetails(error);
  if (details !== undefined) message["details"] = details;
  return message;
}

/** The `id` for the reply to a message, if it has an integer one. */
export function numberOf(message: Message): { id?: number } {
  return isInteger(message["id"]) ? { id: message["id"] } : {};
}

/** Wraps anything but a `ClusterError` as `HANDLER_FAILED`. */
export function failureOf(what: string, thrown: unknown): ClusterError {
  if (isClusterError(thrown)) return thrown;
  return new ClusterError("HANDLER_FAILED", `${what} failed: ${messageOf(thrown)}`);
}

/** Drops details that are too large or not JSON, except for `outcome: "unknown"`. */
function boundedDetails(error: ClusterError): ClusterError["details"] {
  const { details } = error;
  if (details === undefined || fits(details)) return details;
  return isInDoubt(error) ? OUTCOME_UNKNOWN.details : undefined;
}

function fits(details: Record<string, unknown>): boolean {
  try {
    return nestingFault(details, DETAILS_LEVELS) === undefined &&
      JSON.stringify(details).length <= ERROR_CHARACTERS;
  } catch {
    return false;
  }
}
