import {
  cronName,
  MAX_DELAY_MS,
  type QueueOptions,
} from "../../../messaging/queues/protocol/mod.ts";
import { type Application, type CronOptions, programsOf } from "../config/mod.ts";
import { CRON_HISTORY_BYTES, CRON_LEASE_MS, CRON_WAITING_RUNS } from "./limits.ts";

/** A program with `cron`. */
export interface CronProgram extends CronOptions {
  /** Its application's name. */
  readonly app: string;
  /** Its own name. */
  readonly program: string;
  /** The name of its schedule and its queue. */
  readonly name: string;
}

const QUEUE: Partial<QueueOptions> = {
  concurrency: 1,
  leaseMs: CRON_LEASE_MS,
  // During a backoff, the next run would overtake a lost one that has yet to be waited out.
  backoffMs: 0,
  maxJobs: CRON_WAITING_RUNS,
  historyMs: MAX_DELAY_MS,
  historyBytes: CRON_HISTORY_BYTES,
  // A result goes together with its history.
  keepResultsMs: 1_000,
};

/** An application's programs with `cron`. */
export function cronProgramsOf(application: Application): CronProgram[] {
  const { name: app, programs } = application;
  // Reading all programs takes far longer.
  if (!Object.values(programs).some((program) => "cron" in program)) return [];
  return programsOf(application).flatMap(({ plan: { name: program }, cron }) =>
    cron === undefined ? [] : [{ ...cron, app, program, name: cronName(app, program) }]
  );
}

/** An application that also declares a queue and a schedule for each program with `cron`. */
export function withCron(application: Application): Application {
  const [queues, schedules] = [{ ...application.queues }, { ...application.schedules }];
  for (const { name, cron, timeZone } of cronProgramsOf(application)) {
    queues[name] = QUEUE;
    schedules[name] = { queue: name, cron, timeZone };
  }
  return { ...application, queues, schedules };
}
