/**
 * Converts a queued XATMI message into a service call, and the service's answer into a reply job.
 *
 * XATMI is the C API of Oracle Tuxedo, whose programs exchange typed buffers. In JSON, a buffer's
 * type and the queueing options are in a descriptor under the key `SEAL`.
 * `scripts/spec/xatmi.md` specifies the format.
 *
 * @module
 */
import { ClusterError, isInteger, isJsonObject, type Json } from "../../../base/core/mod.ts";
import { descriptorOf, type NewJob, queuesNamedBy, SEAL } from "../protocol/mod.ts";

/** The error code of a service that returns `TPFAIL`, XATMI's application-level failure. */
const SERVICE_FAILED = "TPESVCFAIL";
/** The keys of a descriptor that describe its buffer. */
const BUFFER_KEYS = ["type", "as", "subtype", "ids", "data", "members"];

type Fields = Record<string, Json>;

function pick(from: Fields, keys: readonly string[]): Fields {
  return Object.fromEntries(Object.entries(from).filter(([key]) => keys.includes(key)));
}

/**
 * The call for a queued message. If the message names a reply or failure queue, it is sent as
 * XATMI's `tpcall` would send it, so that the reply has a buffer type. Others are sent unchanged.
 */
export function requestOf(message: Json): { body: Json; meta?: Fields } {
  if (queuesNamedBy(message).length === 0) return { body: message };
  const { [SEAL]: _, ...fields } = message as Fields;
  const descriptor = descriptorOf(message) ?? {};
  const meta = { xatmi: pick(descriptor, BUFFER_KEYS), ...pick(descriptor, ["priority"]) };
  if ("body" in descriptor) return { body: descriptor["body"] ?? null, meta };
  if (Object.keys(fields).length > 0) return { body: fields, meta };
  if ("data" in descriptor || "members" in descriptor) {
    // The buffer's contents are only in `meta`, so `required` refuses workers that cannot read it.
    return { body: null, meta: { ...meta, required: true } };
  }
  return { body: "type" in descriptor ? fields : null, meta };
}

/**
 * Throws if a reply is really a `TPFAIL`. A failure is sent as a reply when its buffer is too long
 * to fit in an error.
 */
export function checkSuccess(reply: Json): void {
  const { failed, urcode = 0 } = descriptorOf(reply) ?? {};
  if (failed !== true) return;
  const message = `The service failed with code ${urcode}`;
  throw ClusterError.from({ code: SERVICE_FAILED, message, details: { body: reply } });
}

/** The job that carries a service's reply to `message`. `urcode` is XATMI's user return code. */
export function replyTo(message: Json, reply: Json, urcode?: Json): NewJob {
  const request = descriptorOf(message) ?? {};
  const buffer = descriptorOf(reply) ?? describe(reply, request);
  const { priority, replyqos } = request;
  // Any reply or failure queue that the reply itself names is left out. A member enqueues the
  // reply, so those queues would be written with the member's rights instead of the sender's.
  const descriptor = {
    ...urcode !== undefined && { urcode: String(urcode) },
    ...pick(buffer, [...BUFFER_KEYS, "body", "urcode"]),
    ...pick(request, ["corrid", "priority"]),
    ...replyqos !== undefined && { deliveryqos: replyqos },
  };
  return {
    body: { ...isJsonObject(reply) && reply, [SEAL]: descriptor },
    // As in `tpenqueue`, XATMI's priorities 51 to 100 map to 1 to 9, and all others to 0.
    priority: isInteger(priority, 51, 100) ? 1 + Math.floor((priority - 51) * 9 / 50) : 0,
  };
}

/** The job that carries a failure, if the service returned `TPFAIL` with a buffer. */
export function failureOf(message: Json, error: unknown): NewJob | undefined {
  if (!(error instanceof ClusterError) || error.code !== SERVICE_FAILED) return undefined;
  const { body = null, urcode } = (error.details ?? {}) as Fields;
  const job = replyTo(message, body, urcode);
  return descriptorOf(job.body)?.["type"] === undefined ? undefined : job;
}

/** The descriptor for the reply of a service that knows nothing of XATMI. */
function describe(reply: Json, request: Fields): Fields {
  if (reply === null) return {};
  if (!isJsonObject(reply)) {
    return { type: typeof reply === "string" ? "STRING" : "JSON", body: reply };
  }
  // FML32 and UBF buffers have named fields, as do C structs, whose name is in `subtype`.
  const hasFields = request["type"] === "FML32" || request["type"] === "UBF" ||
    "subtype" in request;
  return hasFields ? pick(request, ["type", "as", "subtype"]) : { type: "JSON" };
}
