import { ClusterError } from "../../base/core/mod.ts";
import { dialectFault, withExplicitRanges } from "./cron_dialects.ts";
import type {
  QueueCaller,
  QueueEngine,
  QueueInfo,
  QueueRequest,
  ScheduleInfo,
  ScheduleOptions,
} from "./protocol/mod.ts";
import { invalidCron, timetableOf } from "./timetable.ts";

/**
 * Creates a queue. A caller that names the service of an existing queue becomes its definer. One
 * that does not name it must not lend its rights to whatever a revoked token has set up.
 */
export async function createQueue(
  engine: QueueEngine,
  request: QueueRequest<"create">,
  caller: QueueCaller,
): Promise<QueueInfo> {
  const { queue, options: { to = null } = {} } = request;
  const info = await engine.execute(request, caller);
  // A caller without a token, as in an open cluster, has no token to replace.
  if (to === null || (caller.principal ?? info.problem) === undefined) return info;
  return await engine.execute({ op: "alter", queue, options: { to } }, caller);
}

/**
 * Sets a schedule. An expression that earlier versions accepted may be set again, because programs
 * set their schedules at every start.
 */
export async function setSchedule(
  engine: QueueEngine,
  request: QueueRequest<"schedule-set">,
  caller: QueueCaller,
): Promise<ScheduleInfo> {
  const { name, options, options: { cron } } = request;
  if (cron === undefined) return await engine.execute(request, caller);
  const fault = dialectFault(cron);
  if (fault !== undefined) {
    const stored = await engine.execute({ op: "schedule-show", name }, caller).catch((error) => {
      if (ClusterError.from(error).code !== "SCHEDULE_NOT_FOUND") throw error;
    });
    if (stored?.cron !== cron) throw invalidCron(cron, fault);
  }
  const portable = { ...options, cron: withExplicitRanges(cron) };
  return await engine.execute({ ...request, options: portable }, caller);
}

/**
 * Validates a new schedule's cron expression and time zone without setting it.
 *
 * @throws {ClusterError} `BAD_REQUEST`.
 */
export async function checkSchedule(options: ScheduleOptions): Promise<void> {
  const { cron } = options;
  if (cron === undefined) return;
  const fault = dialectFault(cron);
  if (fault !== undefined) throw invalidCron(cron, fault);
  const timetable = await timetableOf({ ...options, cron: withExplicitRanges(cron) }, 0);
  if (timetable(0) === null) throw invalidCron(cron, "it never occurs");
}
