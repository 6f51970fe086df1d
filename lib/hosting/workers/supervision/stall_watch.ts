import type { Machine, Millis } from "../../../base/core/mod.ts";
import type { ProgramEffect, ProgramInput } from "./interface.ts";
import { NODE_STALL_MS, STALL_CHECK_MS } from "./limits.ts";
import type { Program } from "./program.ts";

/**
 * Keeps workers from timing out because the node itself was stalled, as in a paused virtual
 * machine. It wraps the supervisor's state machine, and sets a timer at least every
 * `STALL_CHECK_MS`. If that fires much too late, the workers' deadlines are extended by the delay.
 * They are also extended while the node pauses the workers to copy their volumes.
 */
export class StallWatch implements Machine<ProgramInput, ProgramEffect> {
  readonly #program: Program;
  readonly #pausedMs: () => Millis;
  #excusedPausesMs: Millis = 0;
  /** When the next tick should arrive. */
  #dueAt: Millis | undefined;

  /** No timer runs while `program` has no deadline, since nothing can time out then. */
  constructor(program: Program, pausedMs: () => Millis) {
    this.#pausedMs = pausedMs;
    this.#program = program;
  }

  /** Extends the workers' deadlines by any stall (`excuse`), and then passes the input on. */
  handle(now: Millis, input: ProgramInput): ProgramEffect[] {
    const program = this.#program;
    const stalledMs = now - (this.#dueAt ?? now);
    const pausedMs = this.#pausedMs() - this.#excusedPausesMs;
    this.#excusedPausesMs += pausedMs;
    const lostMs = Math.max(pausedMs, stalledMs >= NODE_STALL_MS ? stalledMs : 0);
    if (lostMs > 0) program.excuse(lostMs);
    // A tick before the program's own deadline only serves to detect stalls.
    const isEarly = input.type === "tick" && now < (program.nextDeadline() ?? Infinity);
    const effects = isEarly ? [] : program.handle(now, input);
    const deadline = program.nextDeadline();
    this.#dueAt = deadline === undefined
      ? undefined
      : Math.max(now, Math.min(deadline, now + STALL_CHECK_MS));
    return effects;
  }

  /** When the next timer is due. */
  nextDeadline(): Millis | undefined {
    return this.#dueAt;
  }
}
