import { type Clock, type Millis, onAbort, sleep, type Timer } from "../../../base/core/mod.ts";
import type { Database } from "./database.ts";
import { SILENCE_MS } from "./session.ts";

/** How often a long poll asks the database anyway, since notifications can be lost. */
const POLL_MS = 1_000;
/** The shortest time between two notifications, or two checks for results, of one node. */
export const THROTTLE_MS = 10;
/** Waits for results that are checked per `THROTTLE_MS`: the database looks up each job. */
const CHECKED_WAITS = 64;

/** A take in progress. */
interface Taker {
  /** Whether its queue has changed since it last looked. */
  isStale: boolean;
  wake?: (() => void) | undefined;
}

/** What one take uses to wait for jobs. */
export interface TakeWait {
  /** Waits until there may be jobs. `isDrained`: its last look left none for the others. */
  next(ms: Millis, isDrained: boolean, signal: AbortSignal | undefined): Promise<void>;
  /** Ends the take. */
  end(isDrained: boolean): void;
}

/**
 * Wakes long polls on all members when a queue changes. Notifications are sent after the commit and
 * coalesced, because PostgreSQL serializes the commits of transactions that notify.
 */
export class Wakeups {
  readonly #database: Database;
  readonly #clock: Clock;
  readonly #stopped: AbortSignal;
  readonly #takers = new Map<string, Set<Taker>>();
  /** By queue: what wakes each wait for a result, with the id of its job. */
  readonly #results = new Map<string, Map<() => void, string>>();
  readonly #notify: (queue: string) => void;
  readonly #checkResults: (queue: string) => void;
  /** Set while there are waits for results. */
  #resultPoll: Timer | undefined;
  /** When the check for results that is in flight began. */
  #checkingSince: Millis = Infinity;

  /** `sender` is this node's id. */
  constructor(database: Database, clock: Clock, sender: string, stopped: AbortSignal) {
    this.#database = database;
    this.#clock = clock;
    this.#stopped = stopped;
    this.#notify = this.#throttled((queues) =>
      database.call("notify", {}, { lines: queues.map((queue) => `${queue} ${sender}`) })
    );
    this.#checkResults = this.#throttled(
      async (queues) => {
        this.#checkingSince = clock.now();
        await Promise.all(queues.map((queue) => this.#wakeEnded(queue)));
        this.#checkingSince = Infinity;
      },
      (queues) => {
        const waits = queues.reduce((sum, name) => sum + (this.#results.get(name)?.size ?? 0), 0);
        return Math.min(POLL_MS, THROTTLE_MS * Math.max(1, waits / CHECKED_WAITS));
      },
    );
    database.onNotification.subscribe((payload) => {
      const [queue = "", from] = payload.split(" ");
      if (from !== sender) this.#wake(queue);
    });
  }

  /** Notifies all members that a queue may have new jobs or results. */
  changed(queue: string): void {
    this.#wake(queue);
    this.#notify(queue);
  }

  /** Registers a take before its first look. A change wakes one take, which passes it on. */
  forJobs(queue: string): TakeWait {
    const takers = this.#takers.get(queue) ?? new Set();
    const taker: Taker = { isStale: false };
    this.#takers.set(queue, takers.add(taker));
    return {
      next: async (ms, isDrained, signal) => {
        if (!isDrained) wakeOne(takers);
        const waitMs = Math.min(ms, POLL_MS);
        if (!taker.isStale) await this.#wait(waitMs, signal, (wake) => taker.wake = wake);
        taker.wake = undefined;
        taker.isStale = false;
      },
      end: (isDrained) => {
        takers.delete(taker);
        if (takers.size === 0) this.#takers.delete(queue);
        else if (!isDrained || taker.isStale) wakeOne(takers);
      },
    };
  }

  /** Waits until a job has ended, at most `ms`. One query checks all of a queue's waits. */
  async forEnd(queue: string, id: string, ms: Millis, signal?: AbortSignal): Promise<void> {
    const waits = this.#results.get(queue) ?? new Map();
    this.#results.set(queue, waits);
    this.#checkResults(queue);
    if (this.#resultPoll === undefined) this.#pollResults();
    let key: unknown;
    await this.#wait(ms, signal, (wake) => waits.set(key = wake, id));
    waits.delete(key);
    if (waits.size === 0) this.#results.delete(queue);
    if (this.#results.size > 0) return;
    this.#resultPoll?.cancel();
    this.#resultPoll = undefined;
  }

  #pollResults(): void {
    this.#resultPoll = this.#clock.setTimer(POLL_MS, () => {
      this.#pollResults();
      // Behind a pooler, a query on a silent connection hangs until TCP gives up.
      const isHung = this.#clock.now() - this.#checkingSince > SILENCE_MS;
      for (const [queue, waits] of this.#results) {
        if (isHung) waits.forEach((_, wake) => wake());
        else this.#checkResults(queue);
      }
    });
  }

  #wake(queue: string): void {
    const takers = this.#takers.get(queue) ?? [];
    for (const taker of takers) taker.isStale = true;
    wakeOne(takers);
    if (this.#results.has(queue)) this.#checkResults(queue);
  }

  async #wakeEnded(queue: string): Promise<void> {
    const waits = [...this.#results.get(queue) ?? []];
    if (waits.length === 0) return;
    const ids = waits.map(([, id]) => id);
    try {
      const ended = new Set(await this.#database.call<string[]>("ended", { queue, ids }));
      for (const [wake, id] of waits) if (ended.has(id)) wake();
    } catch {
      // Each request then polls, and finds the error itself, such as a deleted queue.
      void sleep(this.#clock, POLL_MS, this.#stopped).then(() => waits.forEach(([wake]) => wake()));
    }
  }

  async #wait(
    ms: Millis,
    signal: AbortSignal | undefined,
    register: (wake: () => void) => void,
  ): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = this.#clock.setTimer(ms, resolve);
    const stops = [onAbort(signal, resolve), onAbort(this.#stopped, resolve)];
    register(resolve);
    await promise;
    timer.cancel();
    for (const stop of stops) stop();
  }

  /** Collects queue names for `work`, which runs once at a time. Polling covers its failures. */
  #throttled(
    work: (queues: string[]) => Promise<unknown>,
    pauseMs: (queues: string[]) => Millis = () => THROTTLE_MS,
  ): (queue: string) => void {
    const pending = new Set<string>();
    let isRunning = false;
    const run = async (): Promise<void> => {
      while (pending.size > 0 && !this.#stopped.aborted) {
        const queues = [...pending];
        pending.clear();
        const pause = pauseMs(queues);
        await work(queues).catch(() => {});
        await sleep(this.#clock, pause, this.#stopped);
      }
      isRunning = false;
    };
    return (queue) => {
      pending.add(queue);
      if (!isRunning) queueMicrotask(run);
      isRunning = true;
    };
  }
}

function wakeOne(takers: Iterable<Taker>): void {
  for (const { isStale, wake } of takers) if (isStale && wake !== undefined) return wake();
}
