/** Passes Patroni's etcd requests from a member's gateway to the master, which has the store. */
import type { JsonObject, Millis } from "../../../../base/core/mod.ts";
import { APP_STORE_CALL_MS } from "../limits.ts";
import { APP_STORE_POLL_MS } from "../../limits.ts";
import { type StoreCall, StoreError, type StoreReply } from "../mod.ts";

/** Calls the master's service. A call that `isRepeatable` may be sent to the next master too. */
export type CallMaster = (
  call: StoreCall,
  timeoutMs: Millis,
  signal: AbortSignal,
  isRepeatable: boolean,
) => Promise<StoreReply>;

/**
 * The methods that are safe to retry. A write is not: if the first attempt had been applied, the
 * retry's comparison would fail, and report a successful write as failed.
 */
const REPEATABLE: readonly StoreCall["method"][] = ["kv/range", "lease/keepalive", "watch"];

/** Returns the master's response to one request. */
export async function relay(
  master: CallMaster,
  call: StoreCall,
  signal: AbortSignal,
): Promise<JsonObject> {
  signal.throwIfAborted();
  const timeoutMs = APP_STORE_CALL_MS + (call.waitMs ?? 0);
  const isRepeatable = REPEATABLE.includes(call.method);
  const reply = await master(call, timeoutMs, signal, isRepeatable);
  if ("status" in reply) throw new StoreError(reply.status, reply.message);
  return reply.response;
}

/**
 * Emulates etcd's watch stream by long-polling the master. A failed poll throws and so ends the
 * stream, because Patroni trusts its cache for as long as its watch is open.
 */
export async function* watch(
  master: CallMaster,
  call: StoreCall,
  signal: AbortSignal,
): AsyncGenerator<JsonObject> {
  let result = await relay(master, call, signal);
  yield { header: result["header"] as JsonObject, created: true };
  // The cast is safe, because the master has validated the request in the first call.
  const { create_request: wanted } = call.request as { create_request: JsonObject };
  while (!result["canceled"]) {
    if (result["events"]) yield result;
    const { revision } = result["header"] as JsonObject;
    const next = Math.max(Number(revision) + 1, Number(wanted["start_revision"] ?? 0));
    const request = { create_request: { ...wanted, start_revision: next } };
    result = await relay(master, { ...call, request, waitMs: APP_STORE_POLL_MS }, signal);
  }
  yield result;
}
