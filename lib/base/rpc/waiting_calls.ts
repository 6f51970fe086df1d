import { isInteger, isJsonObject } from "../core/mod.ts";
import { isClusterService } from "./call_context.ts";
import { RESERVED_PERCENT } from "./limits.ts";

/** Whether a call is a system call that waits for an event which may never happen. */
export function isLongPoll(service: string, body: unknown): boolean {
  return isClusterService(service) && isJsonObject(body) &&
    (body["op"] === "watch" || isInteger(body["waitMs"], 1));
}

/** The factor by which a call may exceed a connection's limits: over 1 if it never waits. */
export function allowanceOf(service: string, body: unknown, isStream: boolean): number {
  const mayWait = isStream || !isClusterService(service) || isLongPoll(service, body) ||
    (isJsonObject(body) && body["wait"] === true);
  return mayWait ? 1 : 1 + RESERVED_PERCENT / 100;
}
