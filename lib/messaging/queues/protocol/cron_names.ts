import { ClusterError, CRON_PREFIX, isCronName } from "../../../base/core/mod.ts";
import type { JobEffects } from "./model.ts";
import type { QueueRequest } from "./operations.ts";

/** The name of the queue and of the schedule that a deploy declares for a program with `cron`. */
export function cronName(app: string, program: string): string {
  return `${CRON_PREFIX}${app}:${program}`;
}

/** A request to the queues, or the commit of a transaction. */
export type QueueUse = QueueRequest | {
  readonly op: "commit";
  readonly effects?: Pick<JobEffects, "jobs">;
};

/**
 * Refuses a client's request to define, fill or consume the queue of a program with `cron`, or to
 * define its schedule. No right allows that, and it also holds in an open cluster.
 *
 * @throws {ClusterError} `BAD_REQUEST`.
 */
export function checkNotCron(request: QueueUse): void {
  const name = namesUsedBy(request).find(isCronName);
  if (name === undefined) return;
  const reason = `The name ${name} is reserved for a deployed program with "cron"`;
  throw new ClusterError("BAD_REQUEST", `${reason}; muster schedule run APP/PROGRAM starts one`);
}

function namesUsedBy(request: QueueUse): string[] {
  switch (request.op) {
    case "create":
    case "alter":
    case "put":
    case "open":
    case "rerun":
      return [request.queue];
    case "move":
      return [request.queue, request.to];
    case "schedule-set":
      return [request.name, request.options.queue];
    case "complete":
      return request.then.jobs?.map(({ queue }) => queue) ?? [];
    case "commit":
      return request.effects?.jobs?.map(({ queue }) => queue) ?? [];
    case "spawn":
      return request.jobs.map(({ queue }) => queue);
    default:
      return [];
  }
}
