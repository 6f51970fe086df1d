import type { Millis } from "../core/mod.ts";

/** A reusable event, which avoids allocating a closure for each wake-up. */
export interface Sleeper {
  /** Called at the scheduled time `at`. Returns false if it was rescheduled or cancelled. */
  wake(at: Millis): boolean;
}

/** A scheduled event. */
export type SimEvent = (() => void) | Sleeper;

/** Simulated time. */
export interface Scheduler {
  /** Simulated milliseconds. */
  readonly now: Millis;
  /** Schedules an event. A time in the past means now. */
  at(time: Millis, event: SimEvent): void;
  /** Schedules an event after a delay. */
  after(delay: Millis, event: SimEvent): void;
}

/** A machine's single timer, set to its earliest deadline. */
export class Alarm implements Sleeper {
  readonly #scheduler: Scheduler;
  readonly #ring: () => void;
  #due: Millis = Infinity;

  /** Starts unset. `ring` is called when it fires. */
  constructor(scheduler: Scheduler, ring: () => void) {
    this.#scheduler = scheduler;
    this.#ring = ring;
  }

  /** Sets it, unless it is already set earlier: the machine then sets it again when it wakes. */
  set(at: Millis): void {
    const due = Math.max(at, this.#scheduler.now);
    if (due >= this.#due) return;
    this.#due = due;
    this.#scheduler.at(due, this);
  }

  /** Cancels it. */
  clear(): void {
    this.#due = Infinity;
  }

  wake(at: Millis): boolean {
    // It has been rescheduled or cancelled since.
    if (this.#due !== at) return false;
    this.#due = Infinity;
    this.#ring();
    return true;
  }
}
