import type { Clock, Millis } from "../../../base/core/mod.ts";
import { PARALLEL_FILES, TURN_MS } from "./limits.ts";

/**
 * Returns a function to await in a long loop. Now and then it waits for a timer: while file
 * operations keep completing, the runtime polls its sockets only rarely.
 */
export function pacer(clock: Clock, turnMs: Millis = TURN_MS): () => Promise<void> | undefined {
  let pausedAt: Millis = clock.now();
  return () => {
    if (clock.now() - pausedAt < turnMs) return undefined;
    return new Promise((resolve) =>
      clock.setTimer(0, () => {
        pausedAt = clock.now();
        resolve();
      })
    );
  };
}

/** Runs a few file operations at once, and makes their producer wait. */
export class FileTasks implements AsyncDisposable {
  readonly #running = new Set<Promise<void>>();
  readonly #pace: () => Promise<void> | undefined;
  #failure: { readonly error: unknown } | undefined;
  #onFree: (() => void) | undefined;

  /** The clock paces the producer. */
  constructor(clock: Clock, turnMs?: Millis) {
    this.#pace = pacer(clock, turnMs);
  }

  /** Starts a task once fewer than `limit` run. It throws if an earlier one has failed. */
  async add(task: () => Promise<void>, limit: number = PARALLEL_FILES): Promise<void> {
    await this.#pace();
    while (this.#running.size >= limit) {
      await new Promise<void>((resolve) => this.#onFree = resolve);
    }
    if (this.#failure !== undefined) throw this.#failure.error;
    const running = task().catch((error) => void (this.#failure ??= { error })).then(() => {
      this.#running.delete(running);
      this.#onFree?.();
    });
    this.#running.add(running);
  }

  /** Waits for all tasks, and throws the first error. */
  async finish(): Promise<void> {
    await Promise.all(this.#running);
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  /** Waits for all tasks, so that none outlives a producer that has failed. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#running);
  }
}
