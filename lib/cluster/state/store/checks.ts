import {
  CODES,
  type ErrorCode,
  type ErrorData,
  isInteger,
  type JsonObject,
  utf8Bytes,
} from "../../../base/core/mod.ts";
import { KEY_BYTES, VALUE_BYTES } from "./limits.ts";
import { jsonBytes } from "./json_value.ts";

/** Why a command or read is refused. Returned rather than thrown, and equal on every replica. */
export class CommandError {
  /** The error as it appears in the outcome. */
  readonly error: ErrorData;

  /** `retryable` follows from the code. */
  constructor(code: ErrorCode, message: string, details?: Record<string, unknown>) {
    this.error = { code, message, retryable: CODES[code] };
    if (details !== undefined) this.error.details = details;
  }
}

/** Keys with this prefix belong to Muster: users cannot write them. */
export const RESERVED_PREFIX = "$";

/** A `BAD_REQUEST` error. */
export function bad(message: string): CommandError {
  return new CommandError("BAD_REQUEST", message);
}

/** Validates a key for reading, or a prefix, which may be empty. */
export function checkKey(key: unknown, isPrefix = false): CommandError | undefined {
  if (typeof key !== "string" || !key.isWellFormed()) {
    return bad("A key must be a well-formed string");
  }
  if (key === "" && !isPrefix) return bad("A key must not be empty");
  // A UTF-16 code unit takes at most three bytes in UTF-8.
  if (key.length * 3 <= KEY_BYTES || utf8Bytes(key) <= KEY_BYTES) return undefined;
  return new CommandError(
    "TOO_LARGE",
    `The key "${key.slice(0, 32)}…" is over ${KEY_BYTES} bytes`,
    {
      limit: KEY_BYTES,
    },
  );
}

/** Checks a key that a user writes. */
export function checkWritten(key: unknown): CommandError | undefined {
  const failure = checkKey(key);
  if (failure !== undefined || !(key as string).startsWith(RESERVED_PREFIX)) return failure;
  return bad(`Cannot write "${key}": keys that start with "${RESERVED_PREFIX}" are reserved`);
}

/** Validates a value and returns its size as JSON, in bytes. */
export function measureValue(value: unknown): number | CommandError {
  const bytes = jsonBytes(value);
  if (bytes === undefined) return bad("A value must be JSON of bounded depth");
  if (bytes <= VALUE_BYTES) return bytes;
  return new CommandError("TOO_LARGE", `A value of ${bytes} bytes is over ${VALUE_BYTES}`, {
    limit: VALUE_BYTES,
  });
}

/** Checks the content of a put: key, value and lease. */
export function checkPut(data: JsonObject): CommandError | undefined {
  const failure = checkWritten(data["key"]);
  if (failure !== undefined) return failure;
  const bytes = measureValue(data["value"]);
  if (bytes instanceof CommandError) return bytes;
  const { lease } = data;
  return lease === undefined || isInteger(lease, 1) ? undefined : bad("A lease must be an integer");
}

/** Validates the key or prefix of a delete. */
export function checkDelete(data: JsonObject): CommandError | undefined {
  const { key, prefix } = data;
  if ((key === undefined) === (prefix === undefined)) {
    return bad("A delete needs a key or a prefix");
  }
  if (key !== undefined) return checkWritten(key);
  const failure = checkKey(prefix, true);
  if (failure !== undefined || !(prefix as string).startsWith(RESERVED_PREFIX)) return failure;
  return bad(`Cannot delete "${prefix}": keys that start with "${RESERVED_PREFIX}" are reserved`);
}
