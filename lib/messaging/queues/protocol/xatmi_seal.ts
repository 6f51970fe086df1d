/**
 * Reads the metadata of messages from programs that use XATMI, the C API of Oracle Tuxedo. Such a
 * message is "sealed": it is a JSON object with a reserved key, whose value (the descriptor) holds
 * the buffer type, the reply queue and so on. See `scripts/spec/xatmi.md`.
 *
 * @module
 */
import { EncodedJson, isJsonObject, type Json } from "../../../base/core/mod.ts";

/** The key of a sealed value's descriptor. */
export const SEAL = "muster.xatmi";

/** The descriptor of a value, if it is sealed. */
export function descriptorOf(value: Json | undefined): Record<string, Json> | undefined {
  if (value instanceof EncodedJson) {
    return value.decoded().includes(SEAL) ? descriptorOf(value.parse<Json>()) : undefined;
  }
  return isJsonObject(value) && isJsonObject(value[SEAL]) ? value[SEAL] : undefined;
}

/** The queue that a message names for its reply or its failure. */
export function queueNamedBy(
  message: Json,
  key: "replyqueue" | "failurequeue",
): string | undefined {
  const name = descriptorOf(message)?.[key];
  return typeof name === "string" && name !== "" ? name : undefined;
}

/** A message's reply queue and failure queue, omitting any that it does not name. */
export function queuesNamedBy(message: Json): string[] {
  if (descriptorOf(message) === undefined) return [];
  return [queueNamedBy(message, "replyqueue"), queueNamedBy(message, "failurequeue")]
    .filter((name) => name !== undefined);
}
