import type { Millis } from "../../../base/core/mod.ts";
import { bad, CommandError } from "../../../cluster/state/store/mod.ts";
import { type EnqueuedJob, MAX_QUEUES, type ScheduleInfo } from "../protocol/mod.ts";
import type { Catalog, ScheduleRecord } from "./catalog.ts";
import type { Stamp, Stamped } from "./commands.ts";
import { isActive } from "./job_index.ts";

/** A last run further ahead than this came from a wrong clock, not from skew between masters. */
const MAX_SKEW_MS = 60_000;

/** Creates or replaces a schedule. It keeps its history, and `next` unless its timing changes. */
export function setSchedule(catalog: Catalog, command: Stamped<"schedule-set">): object {
  const { name, options, principal: definer = null } = command;
  const queue = catalog.queue(options.queue);
  if (queue instanceof CommandError) return queue;
  const old = catalog.schedules.get(name)?.info;
  if (old === undefined && catalog.schedules.size >= MAX_QUEUES) {
    return bad(`There are ${MAX_QUEUES} schedules already`);
  }
  // Programs set their schedules at every start: that must not postpone or drop a run.
  const isSameTiming = old !== undefined && old.cron === options.cron &&
    old.timeZone === options.timeZone && old.everyMs === options.everyMs;
  const info: ScheduleInfo = {
    name,
    missed: "once",
    overlap: "skip",
    ...options,
    paused: old?.paused ?? false,
    next: isSameTiming ? old.next : command.next,
    runs: old?.runs ?? 0,
    misses: old?.misses ?? 0,
    ...old?.lastRun && { lastRun: old.lastRun },
    ...old?.lastMiss && { lastMiss: old.lastMiss },
  };
  catalog.schedules.set(name, { info, revision: catalog.record.next++, definer });
  return info;
}

/** Stops a schedule. */
export function pauseSchedule(catalog: Catalog, { name }: { name: string }): object {
  const schedule = catalog.schedule(name);
  if (schedule instanceof CommandError) return schedule;
  return update(catalog, { ...schedule, revision: catalog.record.next++ }, { paused: true });
}

/** Restarts a schedule at the occurrence that the master computed for its revision. */
export function resumeSchedule(
  catalog: Catalog,
  { name, revision, next: computed, now }: Stamped<"schedule-resume">,
): object {
  const schedule = catalog.schedule(name);
  if (schedule instanceof CommandError) return schedule;
  if (schedule.revision !== revision) {
    return new CommandError("UNAVAILABLE", `Schedule "${name}" has just changed; try again`);
  }
  const { paused, next: due, lastRun: { at: ranAt } = { at: -Infinity } } = schedule.info;
  // That occurrence may have fired since it was computed, or by a clock that was slightly ahead.
  const next = computed !== null && computed <= ranAt && ranAt <= now + MAX_SKEW_MS
    ? due
    : computed;
  // A running schedule is only ever brought forward, so that it loses no run that is due.
  if (!paused && due !== null && due <= (next ?? Infinity)) return schedule.info;
  return update(catalog, { ...schedule, revision: catalog.record.next++ }, { paused: false, next });
}

/** Deletes a schedule. */
export function removeSchedule(catalog: Catalog, { name }: { name: string }): object {
  return catalog.schedules.delete(name) ? {} : catalog.schedule(name);
}

/** Enqueues a schedule's job now, whatever its overlap policy. */
export function runSchedule(catalog: Catalog, command: Stamped<"schedule-run">): object {
  const schedule = catalog.schedule(command.name);
  return schedule instanceof CommandError
    ? schedule
    : enqueue(catalog, schedule, command.now, command);
}

/** Enqueues the occurrences that are due, unless another command has dealt with them. */
export function fireSchedule(catalog: Catalog, command: Stamped<"schedule-fire">): object {
  const { name, revision, due, runs, missed, reason, next } = command;
  const schedule = catalog.schedules.get(name);
  if (schedule?.revision !== revision || schedule.info.next !== due) return {};
  const current = (): ScheduleRecord => catalog.schedules.get(name) as ScheduleRecord;
  const miss = (count: number, at: Millis, reason: string): void => {
    update(catalog, current(), { misses: current().info.misses + count, lastMiss: { at, reason } });
  };
  if (missed > 0) miss(missed, due, reason);
  for (const at of runs) {
    // With `missed: "all"`, the runs that catch up do not block each other.
    const { info } = schedule.info.missed === "all" ? schedule : current();
    const job = info.overlap === "skip" && hasActiveJob(catalog, info)
      ? bad("The previous job has not finished")
      : enqueue(catalog, current(), at, command);
    if (job instanceof CommandError) miss(1, at, job.error.message);
  }
  return update(catalog, current(), { next });
}

function hasActiveJob(catalog: Catalog, { queue: name, lastRun }: ScheduleInfo): boolean {
  const queue = catalog.queues.get(name);
  const job = queue && lastRun && catalog.job(queue, lastRun.id);
  return !(job instanceof CommandError) && isActive(job);
}

function enqueue(
  catalog: Catalog,
  schedule: ScheduleRecord,
  at: Millis,
  command: Stamp & { requestId?: string },
): EnqueuedJob | CommandError {
  const { info: { name, queue, body = null, priority, runs }, definer } = schedule;
  const payload = { body, schedule: { name, at }, ...definer !== null && { principal: definer } };
  const before = catalog.record.next;
  const jobs = catalog.put({ ...command, queue, jobs: [{ payload, priority }] });
  if (jobs instanceof CommandError) return jobs;
  const job = jobs[0] as EnqueuedJob;
  const isRepeatedRequest = catalog.record.next === before;
  if (!isRepeatedRequest) {
    update(catalog, schedule, { runs: runs + 1, lastRun: { at, id: job.id } });
  }
  return job;
}

function update(
  catalog: Catalog,
  schedule: ScheduleRecord,
  changes: Partial<ScheduleInfo>,
): ScheduleInfo {
  const info = { ...schedule.info, ...changes };
  catalog.schedules.set(info.name, { ...schedule, info });
  return info;
}
