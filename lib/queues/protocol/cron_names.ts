import { ClusterError, type Need } from "../../core/mod.ts";
import type { QueueRequest } from "./operations.ts";

const PREFIX = "muster.cron:";

/** The name of the queue and of the schedule that a deploy declares for a program with `cron`. */
export function cronName(app: string, program: string): string {
  return `${PREFIX}${app}:${program}`;
}

/** Whether a name is reserved for programs with `cron`. */
export function isCronName(name: unknown): boolean {
  return typeof name === "string" && name.startsWith(PREFIX);
}

/**
 * Refuses a client's request to define, fill or consume the queue of a program with `cron`, or to
 * define its schedule.
 *
 * @throws {ClusterError} `BAD_REQUEST`.
 */
export function checkNotCron(request: QueueRequest): void {
  const name = namesUsedBy(request).find(isCronName);
  if (name === undefined) return;
  const reason = `The name ${name} is reserved for a deployed program with "cron"`;
  throw new ClusterError("BAD_REQUEST", `${reason}; muster schedule run APP/PROGRAM starts one`);
}

/** What a client needs for such a queue, whose jobs hold output; `undefined` for other requests. */
export function needsOfCronQueue(request: QueueRequest): Need[] | undefined {
  const isCron = request.op !== "show" && "queue" in request && isCronName(request.queue);
  return isCron ? [{ action: "operate" }] : undefined;
}

function namesUsedBy(request: QueueRequest): string[] {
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
    case "spawn":
      return request.jobs.map(({ queue }) => queue);
    default:
      return [];
  }
}
