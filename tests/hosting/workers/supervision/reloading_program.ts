import type { Millis } from "../../../../lib/base/core/mod.ts";
import {
  Program,
  type ProgramEffect,
  type ProgramInput,
} from "../../../../lib/hosting/workers/supervision/mod.ts";
import {
  rolling,
  type Step,
  Switch,
  type SwitchInput,
  type Version,
} from "../../../../lib/hosting/workers/switching/mod.ts";

export type Input = ProgramInput | { type: "reload"; minHealthyMs?: Millis };
export type Effect = ProgramEffect | { type: "done"; of: "reload"; error: string | undefined };

/** Supervision below the `rolling` policy of the switch machine, as a node combines them. */
export class ReloadingProgram {
  readonly program: Program;
  #reload: { machine: Switch<Version>; step?: Step<Version> } | undefined;

  constructor(...given: ConstructorParameters<typeof Program>) {
    this.program = new Program(...given);
  }

  /** A second reload takes the place of the first, and they share one outcome. */
  handle(now: Millis, input: Input): Effect[] {
    if (input.type !== "reload") {
      const effects = this.program.handle(now, input);
      // `flatMap` is slow, and a simulation gets here millions of times.
      if (!effects.some(({ type }) => type === "done")) return effects;
      return effects.flatMap((effect) => {
        if (effect.type !== "done" || effect.of !== "replace") return [effect];
        const failure = effect.error === undefined ? undefined : { reason: effect.error };
        return this.#switch(now, { type: "done", step: this.#reload!.step!, failure });
      });
    }
    const version = { plan: { minHealthyMs: input.minHealthyMs } } as Version;
    this.#reload = { machine: new Switch(rolling(version, this.program.slotIds)) };
    return this.#switch(now, { type: "tick" });
  }

  #switch(now: Millis, input: SwitchInput<Version>): Effect[] {
    const reload = this.#reload!;
    return reload.machine.handle(now, input).flatMap((step): Effect[] => {
      reload.step = step;
      if (step.type === "replace") return this.handle(now, step);
      if (step.type !== "verdict") return this.#switch(now, { type: "done", step });
      const error = "failure" in step.outcome ? step.outcome.failure.reason : undefined;
      return [{ type: "done", of: "reload", error }];
    });
  }
}
