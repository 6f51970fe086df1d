import { type Json, type Millis, Signal } from "../../../base/core/mod.ts";
import { CommandError } from "../../../cluster/state/store/mod.ts";
import {
  BATCH_JOBS,
  DELIVERED_RECORD_BYTES,
  JOB_BATCH_BYTES,
  JOB_ERROR_CHARACTERS,
  JOB_RECORD_BYTES,
  type JobAttempt,
  type JobMarker,
  JOBS_IN_DOUBT,
  type Refusals,
  type Settlement,
} from "../protocol/mod.ts";
import { expiryTime, type Stamp, type Stamped } from "./commands.ts";
import { hasRecords, historyOf, type JobRecord } from "./job_index.ts";
import { TOO_MANY_BYTES } from "./journal.ts";
import type { QueueState } from "./queue_state.ts";
import { RateWindow } from "./rate_window.ts";
import { checkWaits, park } from "./waits.ts";

/** Jobs of one queue that run at once: each is an object in memory. */
const MAX_RUNNING = 100_000;
/** The delivery number of a suspect that waits for its consumer's other jobs to end. */
const RESERVED = 0;

/** How a delivery ends. */
export type Ending = Settlement | { action: "lose" };

/** A consumer, as a snapshot holds it. */
export interface ConsumerRecord {
  /** Unique in the cluster, also across restores. */
  readonly id: string;
  /** The principal that opened it. */
  readonly owner: string | null;
  /** The service that it dispatches to. */
  readonly service: string | null;
  /** The length of its lease, which the master times. */
  readonly leaseMs: Millis;
  /** The number of its last delivery. */
  cursor: number;
  /** The serial of the suspect that it holds, or 0. Meanwhile it gets no other job. */
  suspect: number;
}

/** A consumer with its jobs. */
export interface Consumer extends ConsumerRecord {
  /** By delivery number, in order. */
  readonly holds: Map<number, Hold>;
}

/** A running job. Its token is `CONSUMER.NUMBER`. */
export interface Hold {
  /** The consumer's id. */
  readonly consumer: string;
  /** The consumer's number for this delivery. */
  readonly number: number;
  /** The job. */
  readonly serial: number;
  /** Whether the consumer has had no other job during this delivery. */
  isAlone: boolean;
  /** Whether the job was cancelled during this delivery. Only a workflow runs again then. */
  isCancelled: boolean;
  /** The highest version of its saves. */
  saved: number;
  /** Its last progress report. */
  progress: Json;
  /** The member that its take came through. */
  member?: string;
  /** The version of its last spawn, and the index of that record. */
  spawned?: readonly [version: number, index: number];
  /** The database in which it may commit in one phase. */
  resource?: string;
  /** Set while it is in doubt: how it ends unless it has committed. Its consumer has lost it. */
  ending?: Ending;
}

/** The result of a take. The master attaches the payloads. */
export interface Taken {
  /** The deliveries, with their jobs at that moment. */
  readonly jobs: { readonly hold: Hold; readonly job: JobRecord }[];
  /** The cursor for the next take. */
  readonly cursor: number;
}

/** The token of a delivery. */
export function tokenOf({ consumer, number }: Hold): string {
  return `${consumer}.${number}`;
}

/** The error for a consumer that is not open. */
export function consumerNotFound(id: string): CommandError {
  return new CommandError("LEASE_NOT_FOUND", `Consumer ${id} has expired or was closed`);
}

/** The error for a stale token. */
export function notHeld(token: string, settled: boolean): CommandError {
  const why = settled ? "it was already settled" : "its consumer has expired or was closed";
  return new CommandError("NOT_HELD", `Delivery ${token} is not held: ${why}`, { settled });
}

/** One queue's consumers, and which of them holds which job. */
export class Deliveries {
  /** The open consumers, by id. */
  readonly consumers: Map<string, Consumer> = new Map();
  /** The running jobs, by serial. */
  readonly holds: Map<number, Hold> = new Map();
  /**
   * The one-phase deliveries that ended without success, by serial. A stalled worker could still
   * commit, so their jobs count as running: they cannot run again, die, expire, move or be purged.
   */
  readonly inDoubt: Map<number, Hold> = new Map();
  /** Recent starts, for the rate limit. */
  readonly starts: RateWindow = new RateWindow();
  /** A delivery is ending. Listeners run mid-command, and only take note. */
  readonly onSettled: Signal<[hold: Hold, action: Ending["action"]]> = new Signal();
  /** The suspects that wait for a consumer with no other job. */
  readonly #reserved = new Set<Hold>();
  readonly #queue: QueueState;

  /** No consumers yet. */
  constructor(queue: QueueState) {
    this.#queue = queue;
  }

  /** Adds a consumer. */
  open(record: ConsumerRecord): void {
    this.consumers.set(record.id, { ...record, holds: new Map() });
  }

  /** Records that an open consumer holds a job, or that a job is in doubt. */
  attach(hold: Hold): void {
    if (hold.ending !== undefined) this.inDoubt.set(hold.serial, hold);
    else this.consumers.get(hold.consumer)?.holds.set(hold.number, hold);
    this.holds.set(hold.serial, hold);
    if (hold.number === RESERVED) this.#reserved.add(hold);
  }

  /** An open consumer, if the principal may use it. Members may use any. */
  consumer(id: string, principal: string | undefined): Consumer | undefined {
    const consumer = this.consumers.get(id);
    return principal === undefined || consumer?.owner === principal ? consumer : undefined;
  }

  /** The delivery that a token names. */
  held(token: string, principal: string | undefined): Hold | CommandError {
    const dot = token.lastIndexOf(".");
    const number = Number(token.slice(dot + 1));
    const consumer = number > RESERVED ? this.consumer(token.slice(0, dot), principal) : undefined;
    const hold = consumer?.holds.get(number);
    if (hold !== undefined) return hold;
    // Only a settlement ends a delivery of an open consumer. So a client that repeats one after a
    // lost reply learns that it took effect, without any record of past replies.
    return notHeld(token, consumer !== undefined && number <= consumer.cursor);
  }

  /** A database in which a one-phase delivery could still commit, also one lost in a restore. */
  unfencedResource(): string | undefined {
    return this.#queue.record.restored?.resource ??
      this.holds.values().find(({ resource }) => resource !== undefined)?.resource;
  }

  /** How many more jobs the queue's limits allow to start. */
  allowance(now: Millis): number {
    const { paused, restored, options: { concurrency, rate } } = this.#queue.record;
    if (restored !== undefined || this.inDoubt.size >= JOBS_IN_DOUBT) return 0;
    const slots = Math.min(concurrency ?? Infinity, MAX_RUNNING) - this.holds.size;
    return paused ? 0 : Math.max(0, Math.min(slots, this.starts.allowance(rate, now)));
  }

  /** Whether a consumer may be given further jobs from the line. */
  accepts({ suspect, service, holds }: Consumer): boolean {
    return suspect === 0 && holds.size < BATCH_JOBS &&
      (service === null || service === this.#queue.record.options.to);
  }

  /** Whether a take would return something that is set aside for this consumer. */
  owes(consumer: Consumer, cursor: number, now: Millis, readsRecords = false): boolean {
    if (cursor !== consumer.cursor) return true;
    const { paused, options } = this.#queue.record;
    return this.#suspectFor(consumer, readsRecords) !== undefined && !paused &&
      this.starts.allowance(options.rate, now) > 0;
  }

  /** Delivers jobs, or `only` that serial. If the consumer has missed some, it repeats those. */
  take(consumer: Consumer, command: Stamped<"take">, only?: number): Taken {
    const { cursor, max, now, workflows = false } = command;
    if (cursor < consumer.cursor) return this.#repeat(consumer, cursor, max);
    const queue = this.#queue;
    const jobs: Taken["jobs"] = [];
    queue.advance(command, max);
    if (max > 0 && only === undefined && this.owes(consumer, cursor, now, workflows)) {
      const suspect = this.#detach(this.#suspectFor(consumer, workflows) as Hold);
      jobs.push(this.#deliver(consumer, suspect, command));
    }
    const limit = Math.min(max, this.allowance(now));
    const isAvoided = this.#avoidance(command);
    const avoided: JobRecord[] = [];
    for (let bytes = 0, skips = 0; jobs.length < limit && this.accepts(consumer);) {
      const job = only === undefined ? queue.jobs.next(workflows) : this.#runnable(only, workflows);
      if (job === undefined || (job.expiresAt !== 0 && job.expiresAt <= expiryTime(command))) break;
      if (this.#setAside(job, now)) {
        if (++skips === BATCH_JOBS) break;
        continue;
      }
      if (isAvoided?.(job)) {
        // It is out of line only during this command.
        queue.jobs.update(job, () => job.state = "delayed");
        if (avoided.push(job) === BATCH_JOBS) break;
        continue;
      }
      bytes += deliveredBytes(job);
      if (bytes > JOB_BATCH_BYTES && jobs.length > 0) break;
      const delivered = this.#deliver(consumer, job, command);
      if (delivered.hold.number !== RESERVED) jobs.push(delivered);
    }
    for (const job of avoided) queue.requeue(job, job.at);
    this.starts.record(queue.record.options.rate, jobs.length, now);
    return { jobs, cursor: consumer.cursor };
  }

  #avoidance({ avoid, now }: Stamped<"take">): ((job: JobRecord) => boolean) | undefined {
    const { context, record: { options: { attempts, runTimeoutMs } } } = this.#queue;
    if (avoid === undefined || !context.hasVersion(9)) return undefined;
    const serials = new Set(avoid.serials);
    const lastAttempt = avoid.lastAttempts ? Math.max(1, attempts - 1) : Infinity;
    return ({ serial, history, at }) =>
      serials.has(serial) || ((history?.failures ?? 0) >= lastAttempt && now < at + runTimeoutMs);
  }

  #runnable(serial: number, readsRecords: boolean): JobRecord | undefined {
    const { jobs } = this.#queue;
    const job = jobs.get(serial);
    const isFree = job?.state === "ready" && jobs.blockerOf(job) === undefined;
    return isFree && (readsRecords || !hasRecords(job)) ? job : undefined;
  }

  /** Applies each settlement whose token is valid, and returns the others' errors. */
  settleAll(command: Stamped<"settle" | "take">): Refusals {
    const refused: [string, Refusals[string]][] = [];
    for (const settlement of command.settle ?? []) {
      const hold = this.held(settlement.token, command.principal);
      const refusal = hold instanceof CommandError ? hold : this.#check(hold, settlement, command);
      if (refusal !== undefined) refused.push([settlement.token, refusal.error]);
      else this.settle(hold as Hold, settlement, command);
    }
    return Object.fromEntries(refused);
  }

  /** Ends a delivery. */
  settle(hold: Hold, how: Ending, stamp: Stamp): void {
    this.onSettled.emit(hold, how.action);
    const job = this.#detach(hold);
    if (hold.resource === undefined || how.action === "done" || how.action === "park") {
      return this.#end(job, hold, how, stamp);
    }
    const error = "error" in how ? how.error?.slice(0, JOB_ERROR_CHARACTERS) : undefined;
    this.attach({ ...hold, ending: { ...how, ...error !== undefined && { error } } });
  }

  /** Ends a delivery that was in doubt, now that it is fenced. */
  resolve(hold: Hold, marker: JobMarker | null, stamp: Stamp): void {
    this.inDoubt.delete(hold.serial);
    this.holds.delete(hold.serial);
    const how = marker === null
      ? hold.ending as Ending
      : { action: "done", token: "", result: marker.result } as const;
    this.#end(this.#queue.jobs.get(hold.serial) as JobRecord, hold, how, stamp);
  }

  #end(job: JobRecord, hold: Hold, how: Ending, stamp: Stamp): void {
    const queue = this.#queue;
    const { now } = stamp;
    const { isCancelled, isCompensating, isKilled } = job.flow ?? {};
    if (hold.number !== RESERVED) this.#addAttempt(job, hold, how, now);
    // Not even a kill undoes the database's commit.
    if (how.action === "done" && hold.resource !== undefined) {
      return queue.finish(job, "done", how.result ?? null, now);
    }
    // A workflow that ends before it learns of its cancellation has undone nothing: it is done.
    if (
      isKilled || (how.action === "done" ? isCompensating : how.action === "dead" && isCancelled)
    ) {
      return queue.finish(job, "cancelled", null, now);
    }
    if (how.action === "done") return queue.finish(job, "done", how.result ?? null, now);
    if (hold.isCancelled) {
      return isCancelled ? queue.requeue(job, now) : queue.finish(job, "cancelled", null, now);
    }
    switch (how.action) {
      case "park":
        return queue.jobs.update(job, () => {
          // A workflow may outlive any number of machines, as long as it gets to its next wait.
          if (job.history) Object.assign(job.history, { isSuspect: false, losses: 0 });
          park(queue.context.journal, job, how.waits, queue.context.record.salt, now);
        });
      case "release":
        return queue.requeue(job, now, how.delayMs);
      case "dead":
        return queue.bury(job, "rejected", how.error, now);
      case "fail":
        historyOf(job).isSuspect = false;
        return queue.fail(job, "failures", how.error ?? "The handler failed", stamp);
      case "crash":
        // A consumer that says `alone` isolates its jobs itself.
        historyOf(job).isSuspect = how.alone !== true;
        if (!(how.alone ?? hold.isAlone)) return queue.requeue(job, now);
        return queue.fail(job, "crashes", how.error ?? "The worker crashed", stamp);
      case "lose":
        // A job that takes its whole consumer down must not use up its neighbours' losses.
        if (historyOf(job).losses > 0) historyOf(job).isSuspect = true;
        return queue.fail(job, "losses", "The consumer's lease expired", stamp);
    }
  }

  /** Ends a consumer and returns its jobs to the queue. */
  close(consumer: Consumer, action: "release" | "lose", stamp: Stamp): void {
    for (const hold of [...consumer.holds.values()]) {
      const isLost = action === "lose" && hold.number !== RESERVED;
      this.settle(hold, isLost ? { action } : { action: "release", token: "" }, stamp);
    }
    this.consumers.delete(consumer.id);
  }

  /** Cancels a job that has not finished. A running one stays held until it is settled. */
  cancel(job: JobRecord, stamp: Stamp): void {
    const hold = this.holds.get(job.serial);
    if (hold === undefined) return this.#queue.finish(job, "cancelled", null, stamp.now);
    hold.isCancelled = true;
    if (hold.number === RESERVED) this.settle(hold, { action: "release", token: "" }, stamp);
  }

  #check({ serial }: Hold, how: Settlement, { now }: Stamp): CommandError | undefined {
    if (how.action !== "park") return undefined;
    return checkWaits(this.#queue.jobs.get(serial) as JobRecord, how.waits, now);
  }

  #addAttempt(job: JobRecord, { consumer, member }: Hold, how: Ending, now: Millis): void {
    const queue = this.#queue;
    if (how.action !== "park" && !queue.keepsHistory(job)) return;
    const attempt: JobAttempt = { startedAt: job.at, endedAt: now, outcome: how.action, consumer };
    if (member !== undefined) attempt.member = member;
    if ("error" in how && how.error !== undefined) {
      attempt.error = how.error.slice(0, JOB_ERROR_CHARACTERS);
    }
    queue.jobs.amend(job, () => queue.context.journal.addAttempt(job, attempt));
  }

  /** Takes the next job out of line if it must not run, and returns whether it did. */
  #setAside(job: JobRecord, now: Millis): boolean {
    const { flow } = job;
    const { groups } = this.#queue.jobs;
    if (flow === undefined) return false;
    // Outcomes are stored beyond the limit, since nobody could be refused.
    if (flow.recordBytes > JOB_RECORD_BYTES) {
      this.#queue.bury(job, "rejected", TOO_MANY_BYTES.error.message, now);
    } else if (groups.limitOf(flow.group) !== undefined) groups.refresh(flow.group);
    else return false;
    return true;
  }

  /** The reserved suspect that a consumer can run alone: its own, or if it is idle, the oldest. */
  #suspectFor(consumer: Consumer, readsRecords: boolean): Hold | undefined {
    const { holds } = consumer;
    if (holds.size === 1) return holds.get(RESERVED);
    if (holds.size > 0 || !this.accepts(consumer)) return undefined;
    let oldest: Hold | undefined;
    for (const hold of this.#reserved) {
      if (!readsRecords && hasRecords(this.#queue.jobs.get(hold.serial))) continue;
      if (hold.serial < (oldest?.serial ?? Infinity)) oldest = hold;
    }
    return oldest;
  }

  #deliver(
    consumer: Consumer,
    job: JobRecord,
    { now, member }: Stamped<"take">,
  ): Taken["jobs"][number] {
    const { serial, state } = job;
    const { jobs, context, record: { options: { onePhase } } } = this.#queue;
    const isAlone = consumer.holds.size === 0;
    const isSuspect = job.history?.isSuspect === true;
    if (isSuspect) consumer.suspect = serial;
    else if (consumer.holds.size === 1) {
      for (const other of consumer.holds.values()) other.isAlone = false;
    }
    const number = isSuspect && !isAlone ? RESERVED : ++consumer.cursor;
    const hold: Hold = {
      consumer: consumer.id,
      number,
      serial,
      isAlone,
      isCancelled: false,
      saved: 0,
      progress: null,
    };
    if (member !== undefined && context.hasWorkflows()) hold.member = member;
    if (onePhase && consumer.service !== null && number !== RESERVED) hold.resource = onePhase;
    this.attach(hold);
    jobs.update(job, () => {
      job.state = "running";
      job.at = now;
    });
    if (state === "ready") jobs.groups.served(job.flow?.group ?? 0, now);
    return { hold, job };
  }

  #repeat(consumer: Consumer, cursor: number, max: number): Taken {
    const jobs: Taken["jobs"] = [];
    let bytes = 0;
    for (const hold of consumer.holds.values()) {
      if (hold.number <= cursor) continue;
      const job = this.#queue.jobs.get(hold.serial) as JobRecord;
      bytes += deliveredBytes(job);
      if (jobs.length >= max || (bytes > JOB_BATCH_BYTES && jobs.length > 0)) {
        return { jobs, cursor: hold.number - 1 };
      }
      jobs.push({ hold, job });
    }
    return { jobs, cursor: consumer.cursor };
  }

  #detach(hold: Hold): JobRecord {
    const consumer = this.consumers.get(hold.consumer) as Consumer;
    consumer.holds.delete(hold.number);
    if (consumer.suspect === hold.serial) consumer.suspect = 0;
    this.holds.delete(hold.serial);
    this.#reserved.delete(hold);
    return this.#queue.jobs.get(hold.serial) as JobRecord;
  }
}

/** The bytes that a job counts in the reply to a take. */
export function deliveredBytes({ bytes, history, flow }: JobRecord): number {
  const recordBytes = Math.min(flow?.recordBytes ?? 0, DELIVERED_RECORD_BYTES);
  return bytes + (history?.checkpointBytes ?? 0) + recordBytes;
}
