import { type Json, jsonFault, MESSAGE_DEPTH } from "../core/mod.ts";
import { isChunkSource } from "../streams/mod.ts";
import { checkBody } from "./call_context.ts";
import { RESULT_WARNINGS } from "./limits.ts";

/** What has been warned about. Like standard error itself, this belongs to the whole process. */
const warned = new Set<string>();

/**
 * What to send of a handler's result. The work is done by then, and results are often incidental,
 * as in `() => fetch(…)`. So one that JSON would empty is not refused, unlike a body: it becomes
 * what JSON keeps of it, with one warning for each `what`. Any other result is returned as it is.
 */
export function sendableResult(what: string, result: unknown): unknown {
  try {
    const fault = jsonFault(result, MESSAGE_DEPTH);
    if (fault === undefined) return result;
    const kept: unknown = JSON.parse(JSON.stringify(result, refuseNonFinite) ?? "null");
    if (jsonFault(kept, MESSAGE_DEPTH) !== undefined) return result;
    if (!warned.has(what) && warned.size < RESULT_WARNINGS) {
      warned.add(what);
      console.error(`muster: ${what} ${fault}. That content is dropped; this is reported once`);
    }
    return kept;
  } catch {
    // The sender's own check reports it.
    return result;
  }
}

function refuseNonFinite(_key: string, value: unknown): unknown {
  if (typeof value === "number" && !Number.isFinite(value)) throw new TypeError(String(value));
  return value;
}

/** {@linkcode sendableResult} for a job of that queue, or for one of its steps. */
export function sendableJobResult(
  queue: string,
  result: unknown,
  of: "job" | "step" = "job",
): Json {
  return sendableResult(`The result of a ${of} of queue "${queue}"`, result) as Json;
}

/**
 * The reply to send for what a service's handler returned.
 *
 * @throws {ClusterError} `BAD_REQUEST` as `checkBody` does, except for what JSON would only empty.
 */
export function sendableReply(service: string, reply: unknown): Json {
  try {
    checkBody("The reply of", service, reply);
  } catch (refusal) {
    if (isChunkSource(reply)) throw refusal;
    reply = sendableResult(`The reply of "${service}"`, reply);
    checkBody("The reply of", service, reply);
  }
  return reply as Json;
}
