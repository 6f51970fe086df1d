import { type Clock, type Millis, RateLimit, REJECTED_PER_SECOND } from "../core/mod.ts";
import type { EventSink } from "../wire/mod.ts";
import { OUT_OF_FILES_TOLD_MS } from "./limits.ts";

/**
 * Warnings about refused or closed links, at most `REJECTED_PER_SECOND`, since anyone can cause
 * them. The next warning says how many were suppressed.
 */
export class RateLimitedWarnings {
  readonly #clock: Pick<Clock, "now">;
  readonly #events: EventSink;
  readonly #limit = new RateLimit(REJECTED_PER_SECOND, 1_000);
  /** Warnings suppressed since the last one. */
  #leftOut = 0;

  /** Warns through the events of the node. */
  constructor(clock: Pick<Clock, "now">, events: EventSink) {
    this.#clock = clock;
    this.#events = events;
  }

  /** Emits a warning, unless there have been too many within a second. */
  warn(code: string, message: string): void {
    if (!this.#limit.take(this.#clock.now())) {
      this.#leftOut++;
      return;
    }
    const before = this.#leftOut === 0 ? "" : ` (${this.#leftOut} others before it were not shown)`;
    this.#leftOut = 0;
    this.#events.emit({ event: "warning", code, message: message + before });
  }
}

const OUT_OF_FILES =
  "This process has too many open files: new connections wait until others close. Close some, " +
  "or start it with a higher limit (ulimit -n)";

/** Warns, once a minute at most, that the process is out of file descriptors. */
export class OutOfFiles {
  readonly #clock: Pick<Clock, "now">;
  readonly #events: EventSink;
  #lastAt: Millis = -Infinity;
  readonly #limit = new RateLimit(1, OUT_OF_FILES_TOLD_MS);

  /** Warns through the events of the node. */
  constructor(clock: Pick<Clock, "now">, events: EventSink) {
    this.#clock = clock;
    this.#events = events;
  }

  /** Records that an accept failed for that reason. */
  report(): void {
    this.#lastAt = this.#clock.now();
    if (!this.#limit.take(this.#lastAt)) return;
    this.#events.emit({ event: "warning", code: "OVERLOADED", message: OUT_OF_FILES });
  }

  /** The notes for `status`: one, when it happened within the last minute. */
  notes(): string[] {
    const isPast = this.#clock.now() - this.#lastAt >= OUT_OF_FILES_TOLD_MS;
    return isPast ? [] : [OUT_OF_FILES];
  }
}
