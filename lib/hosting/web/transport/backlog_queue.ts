import { BACKLOG_REST_MS, BACKLOG_TURN_MS } from "../limits.ts";

/**
 * Gives turns to the connections whose input was too costly to parse at once.
 *
 * Deno seldom polls its sockets while a timer or an immediate is due. If each such connection had a
 * timer of its own, a few of them would always be due, and other clients would wait for seconds.
 * So they share one timer, which rests for as long as they have worked.
 */
export class BacklogQueue {
  readonly #waiting = new Set<() => void>();
  #isScheduled = false;

  /** Calls `task` once, after those that already wait. */
  add(task: () => void): void {
    this.#waiting.add(task);
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    setTimeout(() => this.#runTurn());
  }

  #runTurn(): void {
    const startedAt = performance.now();
    try {
      for (const task of this.#waiting) {
        this.#waiting.delete(task);
        task();
        if (performance.now() - startedAt >= BACKLOG_TURN_MS) break;
      }
    } finally {
      // The tasks' output is written in microtasks, and counts as their work.
      queueMicrotask(() => this.#rest(performance.now() - startedAt));
    }
  }

  #rest(workedMs: number): void {
    this.#isScheduled = this.#waiting.size > 0;
    if (this.#isScheduled) setTimeout(() => this.#runTurn(), Math.min(workedMs, BACKLOG_REST_MS));
  }
}
