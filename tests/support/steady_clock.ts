import type { Clock, Ports, Timer } from "../../lib/base/core/mod.ts";
import { systemPorts } from "../../lib/base/io/mod.ts";
import { afterTest } from "./after_test.ts";
import { ManualClock } from "./manual_clock.ts";

const TICK_MS = 2;
/** The most that one turn of the event loop counts: well under any node's timeouts. */
const LONGEST_TURN_MS = 10;
/** What a turn counts in `fastForward`. A timeout of 500 ms still leaves sockets 20 turns. */
const FAST_TURN_MS = 25;

/**
 * Real time without this process's stalls, until the test ends. On a busy machine, nodes that share
 * a process would otherwise all miss their heartbeats at once, and elect a master for no reason.
 */
export class SteadyClock implements Clock {
  readonly #manual = new ManualClock();
  #isPaused = false;
  #isFast = false;

  constructor() {
    let last = performance.now();
    const ticks = setInterval(() => {
      const now = performance.now();
      const turnMs = this.#isFast ? FAST_TURN_MS : Math.min(now - last, LONGEST_TURN_MS);
      const passed = this.#isPaused ? 0 : turnMs;
      this.#manual.advance(this.now() + passed);
      last = now;
    }, TICK_MS);
    afterTest(() => clearInterval(ticks));
  }

  /** Stops the time until something has happened, so that no deadline can pass before it. */
  async pauseUntil<T>(event: Promise<T>): Promise<T> {
    this.#isPaused = true;
    try {
      return await event;
    } finally {
      this.#isPaused = false;
    }
  }

  /**
   * Runs about ten times as fast until something has happened, such as a timeout. Time is then
   * counted in turns of the event loop, so only peers in this process are sure to keep up.
   */
  async fastForward<T>(event: Promise<T>): Promise<T> {
    this.#isFast = true;
    try {
      return await event;
    } finally {
      this.#isFast = false;
    }
  }

  now(): number {
    return this.#manual.now();
  }

  wallTime(): number {
    return Date.now();
  }

  setTimer(delay: number, callback: () => void): Timer {
    return this.#manual.setTimer(delay, callback);
  }
}

/** The system's ports with a {@linkcode SteadyClock}. */
export function steadyPorts(): Ports {
  return { ...systemPorts(), clock: new SteadyClock() };
}
