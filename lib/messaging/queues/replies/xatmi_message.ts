/** Sealed values, as `docs/reference/xatmi-mapping.md` specifies them. @module */
import { ClusterError, isInteger, isJsonObject, type Json } from "../../../base/core/mod.ts";
import { descriptorOf, type NewJob, queuesNamedBy, SEAL } from "../protocol/mod.ts";

/** The code with which a service reports `TPFAIL`. */
const SERVICE_FAILED = "TPESVCFAIL";
/** The keys of a descriptor that describe its buffer. */
const BUFFER_KEYS = ["type", "as", "subtype", "ids", "data", "members"];

type Members = Record<string, Json>;

function pick(from: Members, keys: readonly string[]): Members {
  return Object.fromEntries(Object.entries(from).filter(([key]) => keys.includes(key)));
}

/** A message as `tpcall` would send it, if it names a queue: only then is its reply typed. */
export function requestOf(message: Json): { body: Json; meta?: Members } {
  if (queuesNamedBy(message).length === 0) return { body: message };
  const { [SEAL]: _, ...fields } = message as Members;
  const descriptor = descriptorOf(message) ?? {};
  const meta = { xatmi: pick(descriptor, BUFFER_KEYS), ...pick(descriptor, ["priority"]) };
  if ("body" in descriptor) return { body: descriptor["body"] ?? null, meta };
  if (Object.keys(fields).length > 0) return { body: fields, meta };
  if ("data" in descriptor || "members" in descriptor) {
    return { body: null, meta: { ...meta, required: true } };
  }
  return { body: "type" in descriptor ? fields : null, meta };
}

/** Throws for a `TPFAIL` that came as a reply, because its buffer was too long for an error. */
export function checkSuccess(reply: Json): void {
  const { failed, urcode = 0 } = descriptorOf(reply) ?? {};
  if (failed !== true) return;
  const message = `The service failed with code ${urcode}`;
  throw ClusterError.from({ code: SERVICE_FAILED, message, details: { body: reply } });
}

/** The job that carries a service's reply to `message`. */
export function replyTo(message: Json, reply: Json, urcode?: Json): NewJob {
  const request = descriptorOf(message) ?? {};
  const buffer = descriptorOf(reply) ?? describe(reply, request);
  const { priority, replyqos } = request;
  // It names no queues of its own: a member enqueues it, whose rights nobody may borrow.
  const descriptor = {
    ...urcode !== undefined && { urcode: String(urcode) },
    ...pick(buffer, [...BUFFER_KEYS, "body", "urcode"]),
    ...pick(request, ["corrid", "priority"]),
    ...replyqos !== undefined && { deliveryqos: replyqos },
  };
  return {
    body: { ...isJsonObject(reply) && reply, [SEAL]: descriptor },
    // As in `tpenqueue`.
    priority: isInteger(priority, 51, 100) ? 1 + Math.floor((priority - 51) * 9 / 50) : 0,
  };
}

/** The job that carries a failure, if the service returned `TPFAIL` with a buffer. */
export function failureOf(message: Json, error: unknown): NewJob | undefined {
  if (!(error instanceof ClusterError) || error.code !== SERVICE_FAILED) return undefined;
  const { body = null, urcode } = (error.details ?? {}) as Members;
  const job = replyTo(message, body, urcode);
  return descriptorOf(job.body)?.["type"] === undefined ? undefined : job;
}

/** The descriptor for the reply of a service that knows nothing of XATMI. */
function describe(reply: Json, request: Members): Members {
  if (reply === null) return {};
  if (!isJsonObject(reply)) {
    return { type: typeof reply === "string" ? "STRING" : "JSON", body: reply };
  }
  const hasFields = request["type"] === "FML32" || request["type"] === "UBF" ||
    "subtype" in request;
  return hasFields ? pick(request, ["type", "as", "subtype"]) : { type: "JSON" };
}
