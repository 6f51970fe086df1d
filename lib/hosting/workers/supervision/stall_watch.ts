import type { Machine, Millis } from "../../../base/core/mod.ts";
import type { ProgramEffect, ProgramInput } from "./interface.ts";
import { NODE_STALL_MS, STALL_CHECK_MS } from "./limits.ts";
import type { Program } from "./program.ts";

/** Wraps a `Program`, and tells it when the node itself was stalled, which a late timer shows. */
export class StallWatch implements Machine<ProgramInput, ProgramEffect> {
  readonly #program: Program;
  #dueAt: Millis | undefined;

  /** Watches while that program has a deadline. */
  constructor(program: Program) {
    this.#program = program;
  }

  /** Takes one input. */
  handle(now: Millis, input: ProgramInput): ProgramEffect[] {
    const program = this.#program;
    const stalledMs = now - (this.#dueAt ?? now);
    if (stalledMs >= NODE_STALL_MS) program.excuse(stalledMs);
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
