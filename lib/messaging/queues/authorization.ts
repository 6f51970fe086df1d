import type { Clock, Need } from "../../base/core/mod.ts";
import type { ServedCall } from "../../base/rpc/mod.ts";
import {
  type JobPage,
  type QueueCaller,
  type QueueRequest,
  queuesNamedBy,
  waitOf,
} from "./protocol/mod.ts";

/** Milliseconds of a caller's timeout reserved for the reply, so that it gets the real error. */
const REPLY_MARGIN_MS = 100;
/** `TMQNAMELEN`, the longest name of a reply queue. */
const XATMI_NAME_CHARACTERS = 128;

/** The caller behind a request that arrived as a call. */
export function callerOf(request: QueueRequest, call: ServedCall, clock: Clock): QueueCaller {
  const leftMs = call.deadline - clock.now();
  return {
    timeoutMs: Math.max(1, leftMs - Math.min(REPLY_MARGIN_MS, leftMs / 5)),
    // A signal costs as much as the rest of a call, and only a poll needs one.
    signal: waitOf(request) > 0 ? call.signal : undefined,
    principal: call.principal,
    replyQueues: replyQueuesOf(request, call),
    traceparent: call.traceparent,
  };
}

/** A job keeps these rights, since it may outlive its sender's token or program. */
function replyQueuesOf(request: QueueRequest, { rights }: ServedCall): string[] | undefined {
  if (request.op !== "put" || rights === undefined) return undefined;
  const named = request.jobs.flatMap(({ body }) => queuesNamedBy(body));
  if (named.length === 0) return undefined;
  return [...new Set(named)].filter((name) =>
    name.length <= XATMI_NAME_CHARACTERS && rights.allows({ action: "enqueue", name })
  );
}

/**
 * What a caller may see of a page of jobs. `operate` alone shows why they died, as it shows logs
 * and the errors of calls, but nothing that their producers or handlers have stored.
 */
export function visibleJobs(queue: string, page: JobPage, call: ServedCall): JobPage {
  const mayConsume = call.rights?.allows({ action: "consume", name: queue });
  if (mayConsume ?? call.principal === undefined) return page;
  const jobs = page.jobs.map((job) => {
    const { id, state, priority, createdAt, at, failures, crashes, losses, reason, error } = job;
    const cause = { ...reason && { reason }, ...error !== undefined && { error } };
    return { id, state, priority, createdAt, at, failures, crashes, losses, ...cause };
  });
  return { jobs, next: page.next };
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
 * them. Replicas store these errors and count their bytes, so they can neither lose the hint nor
 * gain `details`. No name has a semicolon, and all that follows one is dropped, whatever it says.
 */
export function withoutHint({ code, message }: { code: string; message: string }): string {
  const hasHint = code === "QUEUE_NOT_FOUND" || code === "SCHEDULE_NOT_FOUND";
  return hasHint ? message.split(";", 1).join() : message;
}
