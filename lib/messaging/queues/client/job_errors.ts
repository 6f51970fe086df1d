import {
  ClusterError,
  copyToSend,
  type ErrorCode,
  isClusterError,
  isJsonObject,
  messageOf,
  stackOf,
} from "../../../base/core/mod.ts";
import { JOB_ERROR_CHARACTERS } from "../protocol/mod.ts";

/** Causes of an error that its text includes: a chain may be circular. */
export const CAUSES = 4;

/** A result, checkpoint or step that would be refused again, so that its job is dead at once. */
export class Unstorable extends ClusterError {
  /** Keeps the code of the refusal. */
  constructor(what: string, cause: ClusterError) {
    const { code, message, details } = cause;
    super(code as ErrorCode, `The ${what} cannot be stored: ${message}`, {
      cause,
      ...details && { details },
    });
  }
}

/** Returns the copy of a request that carries `value`, or throws {@linkcode Unstorable}. */
export function storable<Copy>(what: string, value: unknown, copy: () => Copy): Copy {
  try {
    // As a field of a request, a function would be omitted like a method.
    if (typeof value === "function") copyToSend(value);
    return copy();
  } catch (error) {
    throw new Unstorable(what, error as ClusterError);
  }
}

/** A property of whatever was thrown, whose getters may throw too. */
export function fieldOf(error: unknown, name: string): unknown {
  try {
    return isJsonObject(error) ? error[name] : undefined;
  } catch {
    return undefined;
  }
}

/** Whether an error rules out further attempts. */
export function isFinal(error: unknown): boolean {
  try {
    return error instanceof Unstorable || fieldOf(error, "code") === "REJECT";
  } catch {
    return false;
  }
}

/** An error as a job stores it: with its stack and causes, unless it is the cluster's. */
export function errorText(error: unknown): string {
  if (isClusterError(error)) return messageOf(error).slice(0, JOB_ERROR_CHARACTERS);
  let text = stackOf(error);
  for (let left = CAUSES; left > 0 && (error = fieldOf(error, "cause")) !== undefined; left--) {
    text += `\nCaused by: ${stackOf(error)}`;
  }
  return text.slice(0, JOB_ERROR_CHARACTERS);
}
