import { ClusterError, isCronName, sleep } from "../../../base/core/mod.ts";
import {
  cronName,
  type QueueCaller,
  type QueueEngine,
  type QueueInfo,
  type ScheduleInfo,
} from "../../../messaging/queues/protocol/mod.ts";
import type { NodeContext } from "../../../base/part/mod.ts";
import type { Hold } from "../../../cluster/state/mod.ts";
import { cronProgramsOf, withCron } from "../cron/mod.ts";
import type { Application } from "../config/mod.ts";
import { CRON_QUEUES, CRON_SWEEP_MS, DEPLOY_CALL_MS, QUEUE_SURVEY_MS } from "../limits.ts";
import { type AppRecord, releaseOf } from "../records.ts";

type Records = ReadonlyMap<string, AppRecord>;

/** The release table, as the master has it. */
interface RecordSource {
  /** The local copy. */
  copy(): Records;
  /** Everything that is committed. It fails if this node is no longer the master. */
  read(): Promise<Records>;
}

const CALLER = { timeoutMs: DEPLOY_CALL_MS };

/**
 * Compares the queues and schedules that exist with those that applications declare. It reports the
 * paused ones, and deletes those of removed cron programs, whichever version has left them.
 */
export class DeclaredQueues {
  readonly #node: NodeContext;
  readonly #queues: QueueEngine;
  readonly #records: RecordSource;
  #paused = { queue: new Set<string>(), schedule: new Set<string>() };

  /** Works until `over` aborts. */
  constructor(node: NodeContext, queues: QueueEngine, records: RecordSource, over: AbortSignal) {
    this.#node = node;
    this.#queues = queues;
    this.#records = records;
    void this.#run(over);
  }

  /** Looks again now, after many have been resumed. */
  async refresh(): Promise<void> {
    await this.#survey(false).catch(() => {});
  }

  /** A line for each paused queue and schedule. A cron program reports its own queue. */
  pausedNotes(record: AppRecord, hold: Hold): string[] {
    const live = releaseOf(record, record.live)?.application;
    if (live === undefined) return [];
    const notes = (kind: "queue" | "schedule", declared: object) =>
      Object.keys(declared).filter((name) => this.#paused[kind].has(name))
        .map((name) =>
          hold.holds(`${kind}:${name}`)
            ? `The ${kind} ${name} is held: run muster resume`
            : `The ${kind} ${name} is paused: run muster ${kind} resume ${name}`
        );
    return [...notes("queue", live.queues), ...notes("schedule", withCron(live).schedules)];
  }

  /**
   * Bounds what deploys can add between two sweeps, or keep with runs that do not end.
   *
   * @throws {ClusterError} `NO_SPACE`.
   */
  async checkRoom(application: Application): Promise<void> {
    const wanted = cronProgramsOf(application).map(({ name }) => name);
    if (wanted.length === 0) return;
    const existing = (await listQueues(this.#queues)).map(({ name }) => name)
      .filter((name) => name.startsWith(cronName(application.name, "")));
    if (new Set([...existing, ...wanted]).size <= Math.max(CRON_QUEUES, existing.length)) return;
    throw new ClusterError(
      "NO_SPACE",
      `Without admin, the cron programs of ${application.name} may have at most ${CRON_QUEUES} ` +
        "queues, including those of removed programs: try again two minutes after their runs end",
    );
  }

  async #run(over: AbortSignal): Promise<void> {
    const { clock } = this.#node.ports;
    for (let sweepAt = clock.now() + QUEUE_SURVEY_MS; !over.aborted;) {
      const sweeps = clock.now() >= sweepAt;
      if (sweeps) sweepAt = clock.now() + CRON_SWEEP_MS;
      // The engine may be absent or down. The next round tries again.
      await this.#survey(sweeps).catch(() => {});
      await sleep(clock, QUEUE_SURVEY_MS, over);
    }
  }

  async #survey(sweeps: boolean): Promise<void> {
    if (!this.#records.copy().values().some((record) => sweeps || declaresAny(record))) return;
    const queues = await listQueues(this.#queues);
    const schedules = await listSchedules(this.#queues);
    const pausedOf = (all: (QueueInfo | ScheduleInfo)[]) =>
      new Set(all.filter(({ paused }) => paused).map(({ name }) => name));
    this.#paused = { queue: pausedOf(queues), schedule: pausedOf(schedules) };
    for (const queue of sweeps ? queues : []) {
      const hasSchedule = schedules.some(({ name }) => name === queue.name);
      if (isCronName(queue.name)) await this.#sweep(queue, hasSchedule).catch(() => {});
    }
  }

  /** A run outlasts the removal of its program, and would be killed without its queue. */
  async #sweep({ name, counts, consumers }: QueueInfo, hasSchedule: boolean): Promise<void> {
    const isUnused = (records: Records) => {
      const record = records.values().find((each) => name.startsWith(cronName(each.name, "")));
      // PostgreSQL may hold an application that a restored backup does not know.
      return record === undefined ? !hasSchedule : !this.#mayNeed(record, name);
    };
    if (counts.running > 0 || consumers > 0 || !isUnused(this.#records.copy())) return;
    if (!isUnused(await this.#records.read())) return;
    // A rollout that was canceled while it declared them can leave schedules too.
    if (hasSchedule) await this.#queues.execute({ op: "schedule-remove", name }, CALLER);
    for (const state of ["ready", "delayed", "dead"] as const) {
      if (counts[state] === 0) continue;
      await this.#queues.execute({ op: "purge", queue: name, state }, CALLER);
    }
    // Without `force`, it fails if a deploy has brought the program back meanwhile.
    await this.#queues.execute({ op: "delete", queue: name }, CALLER);
  }

  /** The release before the live one keeps its programs' history, for a rollback. */
  #mayNeed(record: AppRecord, queue: string): boolean {
    const { live, releases, rollouts: [latest] } = record;
    const now = this.#node.ports.clock.wallTime();
    if (latest && Math.abs(now - (latest.endedAt ?? now)) < CRON_SWEEP_MS) return true;
    const previous = releases.find(({ wasLive, number }) => wasLive && number !== live?.release);
    return [releaseOf(record, live), previous].some((release) =>
      release && cronProgramsOf(release.application).some(({ name }) => name === queue)
    );
  }
}

/** All queues, page by page. */
export async function listQueues(
  engine: QueueEngine,
  caller: QueueCaller = CALLER,
  page: { after?: string } = {},
): Promise<QueueInfo[]> {
  const { queues, next } = await engine.execute({ op: "list", ...page }, caller);
  return next === undefined
    ? queues
    : [...queues, ...await listQueues(engine, caller, { after: next })];
}

/** All schedules, likewise. */
export async function listSchedules(
  engine: QueueEngine,
  caller: QueueCaller = CALLER,
  page: { after?: string } = {},
): Promise<ScheduleInfo[]> {
  const { schedules, next } = await engine.execute({ op: "schedule-list", ...page }, caller);
  if (next === undefined) return schedules;
  return [...schedules, ...await listSchedules(engine, caller, { after: next })];
}

function declaresAny(record: AppRecord): boolean {
  const { queues, schedules, programs = {} } = releaseOf(record, record.live)?.application ?? {};
  return Object.keys({ ...queues, ...schedules }).length > 0 ||
    Object.values(programs).some((program) => "cron" in program);
}
