import { type Clock, type Need, OPERATE_NEEDS, SEE_NEEDS } from "../core/mod.ts";
import type { CallContext } from "../rpc/mod.ts";
import { needsOf } from "../state/mod.ts";
import { type JobEffects, type QueueCaller, type QueueRequest, waitOf } from "./protocol/mod.ts";
import { needToPublish, needToSubscribe } from "../pubsub/fanout/mod.ts";

/** Milliseconds of a caller's time kept for the reply, so that it hears why a request failed. */
const REPLY_MARGIN_MS = 100;

/** The rights that a request takes in a secured cluster. */
export function needsOfQueueRequest(request: QueueRequest): readonly Need[] {
  const name = "queue" in request ? request.queue : "";
  const enqueue: Need = { action: "enqueue", name };
  const consume: Need = { action: "consume", name };
  switch (request.op) {
    case "list":
    case "schedule-list":
      return SEE_NEEDS;
    case "show":
      return [{ action: "see", or: { ...enqueue, or: consume } }];
    case "put":
      return [enqueue];
    case "publish":
      return request.events.map(({ topic }) => needToPublish(topic));
    case "result":
      return [{ ...enqueue, or: consume }];
    case "cancel":
    case "retry":
      return [{ ...consume, or: { action: "operate" } }];
    case "job":
    case "peek":
    case "open":
    case "heartbeat":
    case "close":
    case "take":
    case "settle":
    case "save":
      return [consume];
    case "complete":
      return [consume, ...needsOfEffects(request.then)];
    case "create":
    case "alter": {
      const to = request.options?.to;
      const needs = [...OPERATE_NEEDS, ...request.options?.topics?.map(needToSubscribe) ?? []];
      return typeof to === "string" ? [...needs, consume, { action: "call", name: to }] : needs;
    }
    case "move":
      return [...OPERATE_NEEDS, consume, { action: "enqueue", name: request.to }];
    case "schedule-set":
      return [...OPERATE_NEEDS, { action: "enqueue", name: request.options.queue }];
    default:
      return OPERATE_NEEDS;
  }
}

/** The rights that each compare, key write and put takes. */
export function needsOfEffects({ if: compares = [], keys = [], jobs = [] }: JobEffects): Need[] {
  return [
    ...needsOf({ op: "apply", command: { type: "transaction", if: compares, then: keys } }),
    ...jobs.map(({ queue }): Need => ({ action: "enqueue", name: queue })),
  ];
}

/** The caller behind a request that arrived as a call. */
export function callerOf(request: QueueRequest, call: CallContext, clock: Clock): QueueCaller {
  const leftMs = call.deadline - clock.now();
  return {
    timeoutMs: Math.max(1, leftMs - Math.min(REPLY_MARGIN_MS, leftMs / 5)),
    // A signal costs as much as the rest of a call, and only a poll needs one.
    signal: waitOf(request) > 0 ? call.signal : undefined,
    principal: call.principal,
    traceparent: call.traceparent,
  };
}

/** Why work that a principal defined may not run now; `undefined` if it may. */
export function objectionTo(
  allows: (principal: string, need: Need) => boolean,
  definer: string | null,
  action: Need["action"],
  name: string | null,
): string | undefined {
  if (definer === null || name === null || allows(definer, { action, name })) return undefined;
  return `It was defined by ${definer}, which no longer has the right ${action}:${name}; define it again with a valid token`;
}
