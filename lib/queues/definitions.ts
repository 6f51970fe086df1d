import { ClusterError } from "../core/mod.ts";
import { dialectFault, withExplicitRanges } from "./cron_dialects.ts";
import type { QueueCaller, QueueEngine, QueueRequest, ScheduleInfo } from "./protocol/mod.ts";
import { invalidCron } from "./timetable.ts";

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
