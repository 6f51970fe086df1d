/** The seal of an XATMI message, as `docs/reference/xatmi-mapping.md` specifies it. @module */
import { isJsonObject, type Json } from "../../../base/core/mod.ts";

/** The key of a sealed value's descriptor. */
export const SEAL = "muster.xatmi";

/** The descriptor of a value, if it is sealed. */
export function descriptorOf(value: Json | undefined): Record<string, Json> | undefined {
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

/** Both, as far as it names them. */
export function queuesNamedBy(message: Json): string[] {
  return [queueNamedBy(message, "replyqueue"), queueNamedBy(message, "failurequeue")]
    .filter((name) => name !== undefined);
}
