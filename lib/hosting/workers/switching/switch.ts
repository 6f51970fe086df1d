import type { Machine, Millis } from "../../../base/core/mod.ts";
import { CHECK_INTERVAL_MS, FAILED_CHECKS } from "../supervision/mod.ts";
import type { Failure, Pause, Procedure, Step, SwitchInput, Task, Version } from "./interface.ts";
import { dependentsFirst, oneByOne } from "./policies.ts";

/** Runs one switch. See `mod.ts`. */
export class Switch<V extends Version> implements Machine<SwitchInput<V>, Step<V>> {
  readonly #procedure: Procedure<V>;
  /** The tasks that have not finished. */
  #stages: Set<Task<V>>[];
  /** The tasks that have begun, in that order, each with the time at which it ends by itself. */
  readonly #begun = new Map<Task<V>, Millis>();
  /** When the start of each version began, and ended. */
  readonly #starts = new Map<V, { readonly from: Millis; to: Millis }>();
  readonly #down: Failure[] = [];
  #failedChecks = 0;
  #phase: "trial" | "committed" | "reverting" = "trial";

  /** Emits nothing before its first input. */
  constructor(procedure: Procedure<V>) {
    this.#procedure = procedure;
    this.#stages = procedure.stages.map((stage) => new Set(stage));
  }

  handle(now: Millis, input: SwitchInput<V>): Step<V>[] {
    if (input.type === "failed") this.#fail(input.failure);
    else if (input.type === "done") this.#done(now, input.step, input.failure);
    else if (now >= (this.nextDeadline() ?? Infinity)) this.#stages.shift();
    while (this.#stages[0]?.size === 0) this.#stages.shift();
    const due = [...this.#stages[0] ?? []].filter((task, at, stage) =>
      !this.#begun.has(task) &&
      !stage.slice(0, at).some((each) => "version" in each && task.after?.includes(each.version))
    );
    for (const task of due) {
      this.#begun.set(task, task.type === "wait" ? now + this.#durationOf(task) : Infinity);
      if (task.type === "start") this.#starts.set(task.version, { from: now, to: now });
      if (task.type === "commit") this.#phase = "committed";
    }
    return due.filter((task) => task.type !== "wait");
  }

  /** A pause has a stage of its own. */
  nextDeadline(): Millis | undefined {
    const [task] = this.#stages[0] ?? [];
    return task?.type === "wait" ? this.#begun.get(task) : undefined;
  }

  #durationOf({ durationMs, watched = [] }: Pause<V>): Millis {
    const watchesMs = watched.map((version) => {
      const { from = 0, to = 0 } = this.#starts.get(version) ?? {};
      return Math.min(to - from, version.plan.watchMs?.[1] ?? 0);
    });
    return Math.max(durationMs, ...watchesMs);
  }

  #done(now: Millis, step: Step<V>, failure: Failure | undefined): void {
    const start = step.type === "start" ? this.#starts.get(step.version) : undefined;
    if (start !== undefined) start.to = now;
    if (!this.#stages[0]?.delete(step) || failure === undefined) return;
    if (this.#phase === "reverting") this.#down.push(failure);
    else if (step.type === "check" && ++this.#failedChecks < FAILED_CHECKS) {
      const pause = { type: "wait", durationMs: CHECK_INTERVAL_MS } as const;
      const checks = [step, ...this.#stages[0]].map((check) => ({ ...check }));
      this.#stages.splice(0, 1, new Set([pause]), new Set(checks));
    } else this.#fail(failure);
  }

  /** Replaces the remaining steps by those that undo what has begun. */
  #fail(failure: Failure): void {
    const { fresh, outgoing, isTried } = this.#procedure;
    if (this.#phase !== "trial" || (failure.program !== undefined && !isTried)) return;
    this.#phase = "reverting";
    const begun = [...this.#begun.keys()];
    const taken = begun.filter((task) => task.type === "take-over");
    const suspended = outgoing.filter((version) =>
      begun.some((task) => task.type === "suspend" && task.version === version)
    );
    const isInPlace = begun.some(({ type }) => type === "replace" || type === "restart");
    const result = isInPlace ? "halted" : taken[0]?.from.length ? "reverted" : "unchanged";
    const stages: Task<V>[][] = [
      taken.map(({ type, from, to }) => ({ type, from: to, to: from })),
      // Suspending a version again waits for the first time to finish.
      [...dependentsFirst("retire", fresh), ...dependentsFirst("suspend", suspended)],
      ...oneByOne("start", suspended),
      [{ type: "verdict", outcome: { result, failure, down: this.#down } }],
    ];
    this.#stages = stages.map((stage) => new Set(stage));
  }
}
