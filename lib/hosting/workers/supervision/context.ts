import type { Millis, Random } from "../../../base/core/mod.ts";
import { CallTimes } from "./call_times.ts";
import type { ProgramEffect, SupervisionOptions } from "./interface.ts";

/** The state that the parts of one supervision machine share. */
export class Context {
  readonly options: SupervisionOptions;
  readonly random: Random;
  /** A worker's concurrency, unless it asks for less. */
  readonly concurrency: number;
  readonly times = new CallTimes();
  /** The time of the input that is being handled. */
  now: Millis = 0;
  #effects: ProgramEffect[] = [];

  constructor(options: SupervisionOptions, random: Random) {
    this.options = options;
    this.random = random;
    this.concurrency = options.protocol === "plain" ? 1 : options.concurrency;
  }

  emit(effect: ProgramEffect): void {
    this.#effects.push(effect);
  }

  /** Returns and clears the emitted effects. */
  takeEffects(): ProgramEffect[] {
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }
}
