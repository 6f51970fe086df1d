import type { Millis } from "./machine.ts";
import { onAbort } from "./on_abort.ts";
import type { Clock } from "./ports.ts";
import { type Random, randomBetween } from "./random.ts";

/**
 * Checks what a program gives for a signal. Its callers listen to it later, and until then it would
 * fail unheard.
 *
 * @throws {TypeError} when it is not one: often it is the controller.
 */
export function checkSignal(signal: AbortSignal | undefined): void {
  if (signal === undefined || signal instanceof AbortSignal) return;
  throw new TypeError("Invalid signal: expected an AbortSignal");
}

/** How something that failed is tried again. */
export interface RetryOptions {
  /** Milliseconds between the first try and the second. */
  readonly pauseMs: Millis;
  /** What the pause, doubled after each further try, grows to. Default: `pauseMs`. */
  readonly longestPauseMs?: Millis;
  /**
   * Takes up to half of each pause away, so that those whom one failure met do not all try again at
   * one moment. Default: nothing is taken away.
   */
  readonly random?: Random;
  /**
   * The moment of the clock at which all is over. What fails less than a whole pause before is not
   * tried again: hardly begun, it could only say that it had no time. Default: there is none.
   */
  readonly giveUpAt?: Millis;
  /**
   * Each of them ends a pause at once. The try that follows is the last: what is thrown is what
   * giving up comes to there.
   */
  readonly signals?: readonly (AbortSignal | undefined)[];
  /** Whether another try may do better. What it throws is thrown in the place of the error. */
  mayPass(error: unknown): boolean;
}

/**
 * Tries something until it succeeds, or another try is of no use: then it throws what the last one
 * threw.
 *
 * @param attempt one try, told how many have failed before.
 */
export async function retry<T>(
  clock: Pick<Clock, "now" | "setTimer">,
  attempt: (failures: number) => Promise<T>,
  options: RetryOptions,
): Promise<T> {
  const { longestPauseMs = options.pauseMs, random, giveUpAt = Infinity, signals = [] } = options;
  let { pauseMs } = options;
  for (let failures = 0;; failures++) {
    try {
      return await attempt(failures);
    } catch (error) {
      const isOver = signals.some((signal) => signal?.aborted === true);
      if (isOver || !options.mayPass(error) || clock.now() + pauseMs >= giveUpAt) throw error;
    }
    const part = random === undefined ? 1 : randomBetween(random, 0.5, 1);
    await sleep(clock, pauseMs * part, ...signals);
    pauseMs = Math.min(2 * pauseMs, longestPauseMs);
  }
}

/**
 * Waits on a clock; an aborted signal ends the wait at once, without an error: the caller looks at
 * it.
 *
 * @param ms 0 waits for one turn of the event loop.
 * @param signals each may end it; one that is not there never does.
 */
export async function sleep(
  clock: Pick<Clock, "setTimer">,
  ms: Millis,
  ...signals: readonly (AbortSignal | undefined)[]
): Promise<void> {
  if (signals.some((signal) => signal?.aborted === true)) return;
  const { promise, resolve } = Promise.withResolvers<void>();
  const timer = clock.setTimer(ms, resolve);
  const stops = signals.map((signal) => onAbort(signal, resolve));
  await promise;
  timer.cancel();
  // A signal may live as long as the node, and every wait would leave its listener behind.
  for (const stop of stops) stop();
}

/** Answers after which it is looked whether the event loop has gone on: a look sets a timer. */
const ANSWERS_A_LOOK = 64;
/** Milliseconds for which a program may keep everybody else waiting. */
const LONGEST_TURN_MS: Millis = 8;

/**
 * Gives a node its turns of the event loop, whatever its program does.
 *
 * What a node answers by itself is there within the turn in which it was asked. So a program that
 * asks in a loop, as `while (await node.kv.get("ready") === undefined);` does, would never let
 * anything else happen: no message would come in, not even the one that it waits for.
 */
export class SharedTurns {
  readonly #clock: Pick<Clock, "now" | "setTimer">;
  #answers = 0;
  /** Since when the event loop has not gone on, as far as is known; `undefined`: it has. */
  #since: Millis | undefined;
  /**
   * The later turn that some wait for: those that come after them wait, too, so as not to overtake.
   */
  #later: Promise<void> | undefined;

  /**
   * Nobody has asked for anything yet.
   *
   * @param clock by which it is looked how long a turn takes.
   */
  constructor(clock: Pick<Clock, "now" | "setTimer">) {
    this.#clock = clock;
  }

  /**
   * Does what a program asks for: in a later turn when that has gone on for too long. What is asked
   * for first is begun first.
   */
  take<T>(work: () => Promise<T>): Promise<T> {
    const turn = this.#next();
    return turn === undefined ? work() : turn.then(work);
  }

  #next(): Promise<void> | undefined {
    if (this.#later !== undefined) return this.#later;
    if (++this.#answers < ANSWERS_A_LOOK) return undefined;
    this.#answers = 0;
    const now = this.#clock.now();
    if (this.#since === undefined) {
      this.#since = now;
      this.#clock.setTimer(0, () => this.#since = undefined);
    }
    if (now - this.#since < LONGEST_TURN_MS) return undefined;
    const later = this.#later = sleep(this.#clock, 0);
    // Before any of those who wait goes on.
    void later.then(() => this.#later = undefined);
    return later;
  }
}
