import { messageOf, type Millis, sleep } from "../../../base/core/mod.ts";
import { queueProblem, scheduleProblem } from "../authorization.ts";
import type { ExternalContext } from "../external_engine.ts";
import type { QueueInfo, ScheduleInfo } from "../protocol/mod.ts";
import { planRuns, timetableOf } from "../timetable.ts";
import type { Database } from "./database.ts";
import { STALL_MS } from "./session.ts";
import { type Defined, queueInfo, type QueueRow, scheduleInfo, type ScheduleRow } from "./views.ts";
import type { Wakeups } from "./wakeups.ts";

/** The time between two reviews. Takes find due jobs without one. */
const REVIEW_MS = 250;
/** The time between two readings of all queues, for metrics, `to` and definers' rights. */
const OVERVIEW_MS = 1_000;

interface Review {
  now: Millis;
  nextRun: Millis | null;
  queues: { id: number; name: string }[];
  schedules: (ScheduleRow & { next: Millis })[];
}

/** The master's background work. Each step is atomic, so two masters at once do no harm. */
export class Housekeeping {
  /** All queues, as last read. */
  queues: QueueInfo[] = [];
  /** All schedules, as last read. */
  schedules: ScheduleInfo[] = [];
  /** False while reviews fail. */
  isUp = true;
  readonly #database: Database;
  readonly #wakeups: Wakeups;
  readonly #context: ExternalContext;
  readonly #stopped = new AbortController();
  /** When this node began its reviews, or the database's clock last jumped. */
  #steadySince: Millis = Infinity;
  /** The database's clock minus this node's. */
  #offset: Millis = Infinity;
  #overviewAt: Millis = -Infinity;

  /** Runs until it is stopped. */
  constructor(database: Database, wakeups: Wakeups, context: ExternalContext) {
    this.#database = database;
    this.#wakeups = wakeups;
    this.#context = context;
    context.announce(() => this.queues, this.#stopped.signal);
    void this.#run();
  }

  /** Starts no further work. */
  stop(): void {
    this.#stopped.abort();
  }

  async #run(): Promise<void> {
    const { ports: { clock }, events } = this.#context.node;
    const { signal } = this.#stopped;
    while (!signal.aborted) {
      let pauseMs = REVIEW_MS;
      try {
        pauseMs = await this.#review();
        this.isUp = true;
      } catch (error) {
        const message = `Queue maintenance failed: ${messageOf(error)}`;
        if (this.isUp && !signal.aborted) {
          events.emit({ event: "warning", code: "UNAVAILABLE", message });
        }
        this.isUp = false;
      }
      await sleep(clock, pauseMs, signal);
    }
  }

  /** Returns the time until the next review. */
  async #review(): Promise<Millis> {
    const { clock } = this.#context.node.ports;
    const { now, nextRun, queues, schedules } = await this.#call<Review>("review");
    const readAt = clock.now();
    if (Math.abs(now - readAt - this.#offset) > STALL_MS) this.#steadySince = readAt;
    this.#offset = now - readAt;
    let pauseMs = Math.min(REVIEW_MS, Math.max(0, (nextRun ?? Infinity) - now));
    for (const schedule of schedules) await this.#fire(schedule, now);
    for (const queue of queues) {
      const availableMs = readAt - this.#steadySince;
      if (await this.#call("maintain", { ...queue, now, availableMs })) pauseMs = 0;
      this.#wakeups.changed(queue.name);
    }
    if (readAt >= this.#overviewAt + OVERVIEW_MS) {
      this.#overviewAt = readAt;
      const rows = await this.#call<QueueRow[]>("list");
      this.queues = rows.map(queueInfo);
      const { allows } = this.#context;
      for (const row of rows) {
        await this.#record(
          "queue",
          row,
          queueProblem(allows, row.definer, row.name, row.options.to),
        );
      }
      const scheduleRows = await this.#call<ScheduleRow[]>("schedule-list");
      this.schedules = scheduleRows.map(scheduleInfo);
      for (const row of scheduleRows) {
        await this.#record(
          "schedule",
          row,
          scheduleProblem(allows, row.definer, row.options.queue),
        );
      }
    }
    return pauseMs;
  }

  async #fire(schedule: Review["schedules"][number], now: Millis): Promise<void> {
    const { name, options, definer, revision, next: due } = schedule;
    const plan = planRuns(await timetableOf(options, due), options.missed, due, now);
    const refusal = scheduleProblem(this.#context.allows, definer, options.queue);
    if (refusal !== undefined) plan.missed += plan.runs.splice(0).length;
    const reason = refusal ?? "The cluster or its database was unavailable";
    await this.#call("schedule-fire", { name, revision, due, reason, ...plan });
    this.#wakeups.changed(options.queue);
  }

  async #record(
    kind: "queue" | "schedule",
    row: Defined,
    problem: string | null = null,
  ): Promise<void> {
    const { name, definer } = row;
    if (problem !== row.problem) {
      await this.#call("set-problem", { [kind]: name, definer, problem });
    }
  }

  async #call<Reply>(op: string, fields?: object): Promise<Reply> {
    this.#stopped.signal.throwIfAborted();
    return await this.#database.call<Reply>(op, fields);
  }
}
