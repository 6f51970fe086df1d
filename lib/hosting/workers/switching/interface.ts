import type { JsonObject, Millis } from "../../../base/core/mod.ts";
import type { SupervisionOptions } from "../supervision/mod.ts";

/** One version of a program, with the part of its `ProgramPlan` that decides how it is switched. */
export interface Version {
  /** Versions with the same `name` belong to one program. */
  readonly plan: {
    readonly name: string;
    readonly after: readonly string[];
    readonly namedPrograms?: readonly string[];
    readonly group: string | undefined;
    readonly replace?: "stop-first";
    readonly minHealthyMs?: Millis;
    readonly watchMs?: readonly [Millis, Millis];
    readonly http?: { readonly port: number };
    readonly tcp?: { readonly port: number };
    readonly supervision: Pick<SupervisionOptions, "protocol" | "isRelayed" | "checkRestartMs">;
  };
  /** Why it would not run here: an operator has stopped it, or another member holds its group. */
  readonly idle: "stopped" | "waiting" | undefined;
}

/** Why a step or a worker failed. */
export interface Failure {
  /** Absent if the switch was cancelled. */
  readonly program?: string;
  /** A clause, such as "it exited with code 1". */
  readonly reason: string;
  /** Has the worker's last output in `log`. */
  readonly details?: JsonObject | undefined;
}

/**
 * After a failure, the old versions were never touched (`unchanged`), are back (`reverted`) but for
 * those that are `down`, or keep the workers that were not yet replaced (`halted`).
 */
export type Outcome =
  | { result: "switched"; untried: { program: string; reason: "stopped" | "waiting" }[] }
  | { result: "unchanged" | "reverted" | "halted"; failure: Failure; down: Failure[] };

/** The machine's effects. */
export type Step<V> =
  /** Calls the version's method of that name: see `RunningProgram`. */
  | { type: "start" | "check" | "suspend" | "retire" | "leave"; version: V }
  /** Opens a web program's port before it starts. */
  | { type: "open"; version: V }
  /** Replaces all workers at once. */
  | { type: "restart"; version: V }
  /** Replaces the worker in one slot by one that must last `minHealthyMs`. */
  | { type: "replace"; version: V; slot: number; minHealthyMs: Millis }
  /** Keeps these ports open, and their requests waiting, until another `hold` or the verdict. */
  | { type: "hold"; versions: readonly V[] }
  /** Moves all calls and requests in one event-loop turn. */
  | { type: "take-over"; from: readonly V[]; to: readonly V[] }
  /** The trial is over, and nothing is reverted any more. */
  | { type: "commit" }
  | { type: "verdict"; outcome: Outcome };

/** The machine's inputs. The first `tick` begins the switch. */
export type SwitchInput<V> =
  | { type: "tick" }
  | { type: "done"; step: Step<V>; failure?: Failure | undefined }
  /** A new version's worker has crashed, or the switch was cancelled. */
  | { type: "failed"; failure: Failure };

/**
 * Lasts `durationMs`, or as long as the start of a `watched` version took, within its `watchMs`.
 */
export interface Pause<V> {
  /** Tells it from a step. */
  type: "wait";
  /** The least time. */
  durationMs: Millis;
  /** The versions on trial. */
  watched?: readonly V[];
}

/** A step, or a pause. It waits for the earlier steps of its stage on the versions in `after`. */
export type Task<V> = (Step<V> | Pause<V>) & { after?: readonly V[] };

/** What a policy makes of one switch. */
export interface Procedure<V> {
  /** A stage begins when the one before has finished. */
  readonly stages: readonly (readonly Task<V>[])[];
  /** The new versions, which a revert retires. */
  readonly fresh: readonly V[];
  /** The old versions, which a revert starts again if they were suspended. */
  readonly outgoing: readonly V[];
  /** Whether a program's failure ends the switch. Otherwise only cancelling it does. */
  readonly isTried: boolean;
}
