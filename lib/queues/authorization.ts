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

/** Whether a principal has a right at this moment. */
export type Allows = (principal: string, need: Need) => boolean;

/** Why a queue may not feed a service now; `undefined` if it may, or there is no service. */
export function queueProblem(
  allows: Allows,
  definer: string | null,
  queue: string,
  service: string | null,
): string | undefined {
  if (definer === null || service === null) return undefined;
  const needs: Need[] = [{ action: "call", name: service }, { action: "consume", name: queue }];
  const missing = needs.find((need) => !allows(definer, need));
  const command = `queue create ${queue} --to ${service}`;
  return missing && problemText(definer, `${missing.action}:${missing.name}`, command);
}

/** Why a schedule may not enqueue now; `undefined` if it may. */
export function scheduleProblem(
  allows: Allows,
  definer: string | null,
  queue: string,
): string | undefined {
  const need: Need = { action: "operate", or: { action: "enqueue", name: queue } };
  if (definer === null || allows(definer, need)) return undefined;
  return problemText(definer, `operate or enqueue:${queue}`, "schedule set");
}

function problemText(definer: string, right: string, command: string): string {
  return `It was defined by ${definer}, which no longer has the right ${right}; ` +
    `define it again with a valid token (muster ${command})`;
}

/**
 * The message of an error without its hint about similar names, for a caller that may not list
 * them. The hint cannot be left out at its source: replicas store these messages.
 */
export function withoutHint({ code, message }: { code: string; message: string }): string {
  const hasHint = code === "QUEUE_NOT_FOUND" || code === "SCHEDULE_NOT_FOUND";
  return hasHint ? message.replace(/; (did you mean|create it with).*/s, "") : message;
}
