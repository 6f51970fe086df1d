import {
  CARRIED_BYTES,
  carriedJson,
  EncodedJson,
  encodeJson,
  type Json,
  jsonFault,
} from "../../../base/core/mod.ts";
import { VALUE_DEPTH } from "../store/mod.ts";

/** Copies values between a program and the key-value store, so neither can change the other's. */
export interface ValuePassing {
  /** The form in which the engine takes a large value, given its JSON. */
  fromText(text: string): unknown;
  /** The program's own, parsed copy of what the engine returned. */
  own<T>(result: T): T;
}

/** For an engine in this process that looks inside values. */
export const PARSED_VALUES: ValuePassing = { fromText: (text) => JSON.parse(text), own: ownCopy };

/** For a member's engine. The text is checked, since it may enter the log without another parser. */
export const MEMBER_VALUES: ValuePassing = {
  fromText: (text) => carriedJson(text) ?? JSON.parse(text),
  own: ownCopy,
};

/** For an engine behind a connection: the node checks the text, and each reply is new. */
export const REMOTE_VALUES: ValuePassing = {
  fromText: (text) => new EncodedJson(text),
  own: (result) => result,
};

/** A copy of a program's value, or `undefined` if it is invalid and `copyToSend` must judge it. */
export function encodedCopy(value: Json, passing: ValuePassing): Json | undefined {
  if (typeof value === "string" && value.length < CARRIED_BYTES) return value;
  try {
    if (value === undefined || jsonFault(value, VALUE_DEPTH) !== undefined) return undefined;
    const text = encodeJson(value);
    return text.length < CARRIED_BYTES ? JSON.parse(text) : passing.fromText(text) as Json;
  } catch {
    return undefined;
  }
}

/** Strings and booleans are immutable and need no copy. */
function ownCopy<T>(result: T): T {
  if (typeof result === "string" || typeof result === "boolean") return result;
  return JSON.parse(encodeJson(result));
}
