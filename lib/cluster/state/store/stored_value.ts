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
import type { Command, Operation, Transaction } from "./command.ts";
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

/** Replaces the values that a command puts. The command need not be valid, and is not changed. */
export function withValues<C extends Command | Operation>(
  command: C,
  replace: (value: Json) => Json,
): C {
  if (command?.type === "put" || command?.type === "cas") {
    const value = replace(command.value);
    return value === command.value ? command : { ...command, value };
  }
  if (command?.type !== "transaction") return command;
  const copy: Transaction = { ...command };
  for (const name of ["then", "else"] as const) {
    const branch = copy[name];
    if (!Array.isArray(branch)) continue;
    copy[name] = branch.map((each) => each?.type === "put" ? withValues(each, replace) : each);
  }
  return copy as C;
}
