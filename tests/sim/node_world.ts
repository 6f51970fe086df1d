import { crc32 } from "node:zlib";
import { type Millis, SeededRandom } from "../../lib/base/core/mod.ts";
import { type Conditions, HostWorld } from "../support/simulation/mod.ts";

/**
 * Turns of the microtask queue after each event. A chain of promises that is longer goes on after
 * the next event: a little later, but in every run alike, because nothing else runs in between.
 */
const TURNS = 13;
/** Waited for, it takes one turn, and makes no promise anew. */
const SETTLED = Promise.resolve();
/** Characters of a trace that wait at the most until they are in the digest. */
const TRACED_CHARACTERS = 16_384;
/** One seed of so many reads its messages from their text. */
const DECODING_SEEDS = 4;

/**
 * The simulated world with real nodes in it: between two events their promises take their turns.
 */
export class NodeWorld extends HostWorld {
  readonly seed: number;
  #turnsLeft = 0;
  #digest = 0;
  /** When everything was said that was traced. */
  #times = 0;
  /** What was traced and is not in the digest yet. */
  #traced = "";
  #violation: unknown;

  constructor(
    seed: number,
    conditions: Partial<Conditions> = {},
    isDecoding = seed % DECODING_SEEDS === 0,
  ) {
    super(new SeededRandom(seed), conditions, isDecoding);
    this.seed = seed;
  }

  /** A number that two runs share only if they went the same way. */
  get digest(): number {
    this.#digestTraced();
    return (this.#digest ^ this.#times) >>> 0;
  }

  /**
   * A promise was not kept: the run ends with this step. Thrown in place, a node might catch it.
   */
  fail(violation: unknown): void {
    this.#violation ??= violation;
  }

  /** Adds to the digest, many texts at one time: a call for each costs more than reading it. */
  override trace(text: string): void {
    this.#times = (Math.imul(this.#times, 31) + Math.round(this.now * 1_000)) | 0;
    this.#traced += text;
    if (this.#traced.length > TRACED_CHARACTERS) this.#digestTraced();
  }

  #digestTraced(): void {
    this.#digest = crc32(this.#traced, this.#digest);
    this.#traced = "";
  }

  /** Delays the next event, for code that relies on promises settling before a timer of 0 ms. */
  allowTurns(turns: number): void {
    this.#turnsLeft = Math.max(this.#turnsLeft, turns);
  }

  /** Runs on for a while. */
  async run(durationMs: Millis): Promise<void> {
    await this.runUntil(() => false, durationMs);
  }

  /** Runs until `isDone`, looked at after each event; says how long it took, if it was in time. */
  async runUntil(isDone: () => boolean, withinMs: Millis): Promise<Millis | undefined> {
    const start = this.now;
    const end = start + withinMs;
    let hasHappened = false;
    do {
      // Not in a function of its own: that would be one more promise for each event.
      for (this.#turnsLeft = TURNS; this.#turnsLeft > 0; this.#turnsLeft--) await SETTLED;
      if (this.#violation !== undefined) throw this.#violation;
      if (isDone()) return hasHappened ? this.now - start : 0;
      hasHappened = this.step(end);
    } while (hasHappened);
    return undefined;
  }

  /** Runs until a promise is settled, and gives what it gives. */
  async complete<T>(promise: Promise<T>, withinMs: Millis, what: string): Promise<T> {
    let isSettled = false;
    const end = () => isSettled = true;
    promise.then(end, end);
    const tookMs = await this.runUntil(() => isSettled, withinMs);
    if (tookMs === undefined) throw new Error(`${what} took more than ${withinMs} ms`);
    return await promise;
  }
}
