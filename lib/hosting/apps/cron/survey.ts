import { type Clock, ClusterError, messageOf, type Metric, sleep } from "../../../base/core/mod.ts";
import type { JobInfo, QueueEngine } from "../../../messaging/queues/protocol/mod.ts";
import type { CronRunView, CronView } from "../protocol/mod.ts";
import { type AppRecord, releaseOf } from "../records.ts";
import { CRON_READ_MS, CRON_SHOWN_RUNS, CRON_SURVEY_MS } from "./limits.ts";
import { lost, readRecord, STOPPED_WITH_NODE } from "./run_record.ts";
import { type CronProgram, cronProgramsOf } from "./schedules.ts";

/** What the master knows about the runs of all programs with `cron`. */
export class CronSurvey {
  readonly #queues: QueueEngine;
  /** By application, without output and older runs. */
  readonly #latest = new Map<string, readonly CronView[]>();

  /** Surveys the applications that `records` returns, until `over` aborts. */
  constructor(
    clock: Clock,
    queues: QueueEngine,
    records: () => ReadonlyMap<string, AppRecord>,
    over: AbortSignal,
  ) {
    this.#queues = queues;
    void this.#run(clock, records, over);
  }

  /** Reads an application's programs and their runs now. */
  async read(record: AppRecord, showsOutput: boolean): Promise<CronView[]> {
    const live = releaseOf(record, record.live)?.application;
    const views = await Promise.all(
      (live === undefined ? [] : cronProgramsOf(live)).map((program) => {
        const known = this.latest(record.name).find(({ schedule }) => schedule === program.name);
        return readCron(this.#queues, program, known?.last ?? null, Boolean(record.maintenance));
      }),
    );
    const brief = views.map((view) => {
      const count = view.runs.findIndex(({ id }) => id === view.last?.id) + 1;
      return { ...view, runs: view.runs.slice(0, count || undefined).map(withoutOutput) };
    });
    if (views.length === 0) this.#latest.delete(record.name);
    else this.#latest.set(record.name, brief);
    return views.map((view) => {
      const failed = view.runs.find(({ state }) => state === "failed");
      const shown = showsOutput ? [view.last?.id, failed?.id] : [];
      const runs = view.runs.map((run) => shown.includes(run.id) ? run : withoutOutput(run));
      return { ...view, runs };
    });
  }

  /** An application's programs, as last read. */
  latest(app: string): readonly CronView[] {
    return this.#latest.get(app) ?? [];
  }

  /** Whether each program's last run failed, whether it is blocked, and what it has skipped. */
  *metrics(): Iterable<Metric> {
    for (const [app, views] of this.#latest) {
      for (const { program, last, problem, skipped } of views) {
        const labels = { app, program };
        yield ["muster_cron_failed", Number(last !== null && last.state !== "succeeded"), labels];
        yield ["muster_cron_blocked", Number(problem !== undefined), labels];
        yield ["muster_cron_skipped_total", skipped?.count ?? 0, labels];
      }
    }
  }

  async #run(
    clock: Clock,
    records: () => ReadonlyMap<string, AppRecord>,
    over: AbortSignal,
  ): Promise<void> {
    while (!over.aborted) {
      for (const app of this.#latest.keys()) if (!records().has(app)) this.#latest.delete(app);
      // An application from a later version may be unreadable, which `show` then reports.
      for (const record of [...records().values()]) await this.read(record, false).catch(() => {});
      await sleep(clock, CRON_SURVEY_MS, over);
    }
  }
}

/** `known` stays the last run while none can be read, so that an outage clears no alert. */
async function readCron(
  queues: QueueEngine,
  { app, program, name, cron, timeZone }: CronProgram,
  known: CronRunView | null,
  isInMaintenance: boolean,
): Promise<CronView> {
  const [caller, limit] = [{ timeoutMs: CRON_READ_MS }, CRON_SHOWN_RUNS];
  const view = { program, schedule: name, cron, timeZone, next: null, runs: [], skipped: null };
  try {
    const [schedule, queue] = await Promise.all([
      queues.execute({ op: "schedule-show", name }, caller),
      queues.execute({ op: "show", queue: name }, caller),
    ]);
    const jobs = new Map<string, JobInfo>();
    // In the order of a job's life, so that one that moves on meanwhile is not missed.
    for (const state of ["delayed", "ready", "running", "dead", "done"] as const) {
      if (state !== "done" && state !== "running" && queue.counts[state] === 0) continue;
      const request = { op: "peek", queue: name, state, limit, reverse: true } as const;
      for (const job of (await queues.execute(request, caller)).jobs) jobs.set(job.id, job);
    }
    const all = [...jobs.values()].filter((job) => job.schedule?.name === name)
      .sort((a, b) => b.createdAt - a.createdAt).map(runView);
    const [last, ...earlier] = all.filter(({ state }) =>
      ["succeeded", "failed", "unknown"].includes(state)
    );
    const before = earlier.find(({ reason }) => reason !== STOPPED_WITH_NODE);
    const wasHealthy = before === undefined || before.state === "succeeded";
    const isInterrupted = wasHealthy && last?.reason === STOPPED_WITH_NODE;
    const isFirstFailure = last !== undefined && !isInterrupted && last.state !== "succeeded" &&
      wasHealthy;
    const isStuck = !isInMaintenance && queue.counts.running === 0 &&
      queue.oldestAgeMs > CRON_SURVEY_MS;
    const problem = queue.paused
      ? `Its queue is paused: run muster queue resume ${name}`
      : isStuck
      ? `A run is due, but no member can take it: see muster logs ${app}/`
      : undefined;
    const { paused, next, misses: count, lastMiss } = schedule;
    return {
      ...view,
      next: paused ? null : next,
      runs: all.slice(0, limit),
      last: last === undefined ? null : withoutOutput(last),
      ...isInterrupted && { isInterrupted },
      ...isFirstFailure && { isFirstFailure },
      skipped: lastMiss === undefined ? null : { count, ...lastMiss },
      ...problem && { problem },
    };
  } catch (error) {
    const { code } = ClusterError.from(error);
    const problem = code === "SCHEDULE_NOT_FOUND" || code === "QUEUE_NOT_FOUND"
      ? "Its schedule or queue has been deleted: deploy again"
      : `Its runs cannot be read: ${messageOf(error)}`;
    return { ...view, last: known, problem };
  }
}

function runView({ id, state, schedule, createdAt, checkpoint, result }: JobInfo): CronRunView {
  const run = { id, dueAt: schedule?.at ?? createdAt };
  const record = readRecord(state === "done" ? result : checkpoint);
  if (state === "cancelled") return { ...run, ...record, state };
  if (record === undefined) {
    if (state !== "done" && state !== "dead") return { ...run, state: "waiting" };
    return { ...run, state: "unknown", reason: "no member recorded its outcome" };
  }
  return { ...run, ...record.state === "running" && state !== "running" ? lost(record) : record };
}

function withoutOutput({ output: _output, ...run }: CronRunView): CronRunView {
  return run;
}
