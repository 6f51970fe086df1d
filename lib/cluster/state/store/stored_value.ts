/**
 * Keeps large values of keys as `EncodedJson`, so that the log, snapshots and reads copy their text
 * instead of encoding them. Code that looks inside a value of the state needs `plainJson`.
 */
import {
  CARRIED_BYTES,
  EncodedJson,
  encodeJson,
  type Json,
  nestingFault,
} from "../../../base/core/mod.ts";
import { jsonBytes } from "./json_value.ts";
import { VALUE_DEPTH } from "./limits.ts";

/** The form in which a valid value of that size is kept. */
export function storedValue(value: Json, bytes: number): Json {
  if (bytes < CARRIED_BYTES || value instanceof EncodedJson) return value;
  return new EncodedJson(encodeJson(value), bytes) as unknown as Json;
}

/** Like `storedValue`, but returns an invalid value as it is, for the checks to refuse. */
export function storedIfValid(value: Json): Json {
  const bytes = jsonBytes(value) ?? 0;
  const isValid = bytes >= CARRIED_BYTES && nestingFault(value, VALUE_DEPTH) === undefined;
  return isValid ? storedValue(value, bytes) : value;
}
