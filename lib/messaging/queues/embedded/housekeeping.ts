import {
  ClusterError,
  LEASE_STEP_MS,
  messageOf,
  type Millis,
  onAbort,
  sleep,
  type Timer,
  utf8Bytes,
} from "../../../base/core/mod.ts";
import type { ScheduleRecord, Stamp, StoredQueue } from "../table/mod.ts";
import { GRACE_MS, planRuns, timetableOf } from "../timetable.ts";
import type { MasterTerm } from "./master_term.ts";
import { OnePhaseJobs } from "./one_phase.ts";
import { scheduleInfo } from "./views.ts";

/** The shortest time between two reviews, and so the precision of delays. */
const REVIEW_MS = 10;
/** The longest: the cluster's time may change meanwhile. */
const IDLE_REVIEW_MS = 1_000;
/** Background commands in flight: each may touch a full batch of jobs. */
const MAX_TASKS = 8;
/** The pause after a background command failed with an error that is not transient. */
const FAILURE_PAUSE_MS = 10_000;

/** Proposes what time makes due: delayed jobs, expiry of all kinds, and schedules. */
export class Housekeeping {
  readonly #term: MasterTerm;
  /** The queues, consumers and schedules that have a command in flight, or pause after one. */
  readonly #busy = new Set<object>();
  /** The latest task of each subject that waits its turn, in order of arrival: none starves. */
  readonly #waiting = new Map<object, () => Promise<unknown>>();
  readonly #firesSchedules: boolean;
  readonly #onePhase: OnePhaseJobs;
  #tasks = 0;
  #timer: Timer | undefined;
  #reviewAt: Millis = Infinity;

  /** Runs until the term ends. */
  constructor(term: MasterTerm, firesSchedules: boolean) {
    this.#firesSchedules = firesSchedules;
    this.#term = term;
    this.#onePhase = new OnePhaseJobs(term);
    const unsubscribe = term.context.consensus.onApplied.subscribe(() => this.#applied());
    onAbort(term.signal, () => {
      unsubscribe();
      this.#timer?.cancel();
      for (const polls of term.polls.values()) polls.stop();
    });
    this.#reviewIn(0);
  }

  #applied(): void {
    const { polls, clocks } = this.#term;
    const { now } = clocks.stamp();
    for (const waiting of polls.values()) waiting.wake(now);
    this.#reviewIn(REVIEW_MS);
  }

  #reviewIn(delayMs: Millis): void {
    const { clock } = this.#term.context.node.ports;
    if (this.#term.signal.aborted || clock.now() + delayMs >= this.#reviewAt) return;
    this.#reviewAt = clock.now() + delayMs;
    this.#timer?.cancel();
    this.#timer = clock.setTimer(delayMs, () => this.#review());
  }

  #review(): void {
    const term = this.#term;
    const { catalog, polls } = term;
    this.#reviewAt = Infinity;
    void term.clocks.sample();
    const stamp = term.clocks.stamp();
    let nextMs = IDLE_REVIEW_MS;
    for (const schedule of this.#firesSchedules ? catalog.schedules.values() : []) {
      const { paused, next } = schedule.info;
      if (paused || next === null || stamp.frozenAt !== undefined) continue;
      if (next <= stamp.now) this.#start(schedule, () => this.#fire(schedule, next, stamp.now));
      nextMs = Math.min(nextMs, next - stamp.now);
    }
    for (const queue of catalog.queues.values()) {
      nextMs = Math.min(nextMs, this.#reviewQueue(queue, stamp));
    }
    if (!term.context.hold.isHeld) this.#onePhase.review();
    const { requests, hasChores } = catalog;
    const trimmed = term.space.queueToTrim();
    if (trimmed !== undefined) {
      this.#start(term.space, () => term.propose("trim", { queue: trimmed }));
    }
    if (
      hasChores || (requests.rows.size > 0 && requests.lastExpiry <= stamp.uptime)
    ) {
      this.#start(catalog, () => term.propose("tick", {}));
    }
    for (const [queue, waiting] of polls) {
      waiting.wake(stamp.now, true);
      if (catalog.queues.get(queue.record.name) !== queue) polls.delete(queue);
    }
    this.#reviewIn(Math.max(REVIEW_MS, nextMs));
  }

  /** Returns the milliseconds until the queue needs another review. */
  #reviewQueue(queue: StoredQueue, stamp: Stamp): Millis {
    const term = this.#term;
    const { record: { name, options }, deliveries: { consumers, starts } } = queue;
    const now = term.context.node.ports.clock.now();
    for (const consumer of consumers.values()) {
      if (!term.leases.hasExpired(consumer, now)) continue;
      this.#start(consumer, () => term.propose("expire", { queue: name, consumer: consumer.id }));
    }
    const dueInMs = term.context.hold.holds(`queue:${name}`) ? Infinity : queue.dueInMs(stamp);
    if (dueInMs <= 0) this.#start(queue, () => term.propose("tick", { queue: name }));
    if (consumers.size === 0) return dueInMs;
    return Math.min(dueInMs, starts.refillInMs(options.rate, stamp.now), LEASE_STEP_MS / 2);
  }

  async #fire(schedule: ScheduleRecord, due: Millis, now: Millis): Promise<void> {
    const { info, revision } = schedule;
    const term = this.#term;
    // Planning a catch-up takes milliseconds: too long to repeat in every review.
    if (info.missed === "all" && due <= now - GRACE_MS && term.admission.isBacklogged) return;
    const plan = planRuns(await timetableOf(info, due), info.missed, due, now);
    let refusal = scheduleInfo(schedule, term.context.allows).problem;
    const jobs = plan.runs.length;
    const growth = { jobs, bytes: jobs * utf8Bytes(JSON.stringify(info.body ?? null)) };
    try {
      if (jobs > 1) term.admission.checkFanOut(growth);
      else term.space.checkRoom(growth.bytes);
    } catch (error) {
      // A schedule that catches up waits for its turn: a later review tries again.
      if (error instanceof ClusterError && error.code === "OVERLOADED") throw error;
      refusal = messageOf(error);
    }
    if (refusal !== undefined) plan.missed += plan.runs.splice(0).length;
    const reason = refusal ?? "The cluster was unavailable, or its clocks were in doubt";
    await term.admission.track(
      growth,
      term.propose("schedule-fire", { name: info.name, revision, due, reason, ...plan }),
    );
  }

  /** Runs a task unless its subject has one. A later review repeats one that failed. */
  #start(subject: object, task: () => Promise<unknown>): void {
    if (!this.#busy.has(subject)) this.#waiting.set(subject, task);
    this.#runWaiting();
  }

  #runWaiting(): void {
    for (const [subject, task] of this.#waiting) {
      if (this.#tasks >= MAX_TASKS || this.#term.signal.aborted) return;
      this.#waiting.delete(subject);
      this.#run(subject, task);
    }
  }

  #run(subject: object, task: () => Promise<unknown>): void {
    const { signal, context: { node } } = this.#term;
    this.#busy.add(subject);
    this.#tasks++;
    task().finally(() => {
      this.#tasks--;
      this.#runWaiting();
    }).catch(async (error) => {
      if (error instanceof ClusterError && (error.retryable || error.code === "QUEUE_NOT_FOUND")) {
        return;
      }
      const message = `Queue maintenance failed: ${messageOf(error)}`;
      node.events.emit({ event: "warning", code: "UNAVAILABLE", message });
      await sleep(node.ports.clock, FAILURE_PAUSE_MS, signal);
    }).finally(() => this.#busy.delete(subject));
  }
}
