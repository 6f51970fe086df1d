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

/** Sets a schedule, unless its cron expression is ambiguous or of another dialect. */
export async function setSchedule(
  engine: QueueEngine,
  request: QueueRequest<"schedule-set">,
  caller: QueueCaller,
): Promise<ScheduleInfo> {
  const { options, options: { cron } } = request;
  if (cron === undefined) return await engine.execute(request, caller);
  const fault = dialectFault(cron);
  if (fault !== undefined) throw invalidCron(cron, fault);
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
