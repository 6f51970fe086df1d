import type { ErrorData } from "../../../base/core/mod.ts";
import type { Author } from "../../apps/protocol/mod.ts";
import type { Activity } from "../../procedures/mod.ts";
import type { Loaded } from "../../procedures/postgres/mod.ts";
import type { Action } from "./steps.ts";

/** The kinds of *operation*: a change of a whole project, which the master runs in steps. */
export type OperationKind = "deploy" | "rollback" | "restore";

/** A line that a step has reported. */
export interface StepLine {
  /** Counts the step's lines, from 1. */
  readonly number: number;
  /** The line. */
  readonly text: string;
  /** Set for a warning. */
  readonly isWarning?: true;
}

/** What only those with the right to a step see of it. */
export interface StepOutput {
  /** See `Step.fingerprint`. */
  readonly fingerprint?: string | undefined;
  /** The latest lines. */
  readonly lines?: readonly StepLine[];
  /** Why it has failed, or why its last attempt has. */
  readonly error?: ErrorData | null;
  /** The outcome of a database's restore. */
  readonly loaded?: Loaded;
}

/** How far a step has got. */
export interface StepView extends StepOutput {
  /** What it does. */
  readonly type: Action["type"];
  /** The application that it does that to. */
  readonly app: string;
  /** The volume or database that it restores. */
  readonly name?: string;
  /** A step that was canceled is `pending` again. */
  readonly state: "pending" | "running" | "done" | "failed";
  /** The number of the rollout that it has started. */
  readonly rollout?: number;
  /** How often it has failed, and been retried only because the data is half restored. */
  readonly failures?: number;
}

/** What a restore was asked for. */
export interface RestoreSubject {
  /** The id of the backup. */
  readonly backup: string;
  /** When that began, in Unix milliseconds. */
  readonly backedUpAt: number;
  /** The applications that must not run meanwhile, clients first. */
  readonly apps: readonly string[];
  /** The `--at` that has selected the backup, as it was typed. */
  readonly at?: string;
}

/** An operator's wish to stop an operation. */
export interface Cancellation {
  /** Who has asked for it. */
  readonly by: Author;
  /** If only part of the data is restored: `serve` starts the project, `hold` keeps it paused. */
  readonly halfRestored?: "serve" | "hold";
}

/** An operation, in progress or ended. */
export interface OperationView {
  /** The project. */
  readonly project: string;
  /** Greater for a later operation, also after a restore of the cluster. */
  readonly number: number;
  /** Counts its changes. */
  readonly version: number;
  /** What it is for. */
  readonly kind: OperationKind;
  /** Who has started it. */
  readonly by: Author;
  /** In Unix milliseconds. */
  readonly startedAt: number;
  /** Likewise; `null` while it runs. */
  readonly endedAt: number | null;
  /** In dependency order: a step comes after those that it waits for. */
  readonly steps: readonly StepView[];
  /** Set for the kind `restore`. */
  readonly restore?: RestoreSubject;
  /** Set once it is to stop. */
  readonly canceled?: Cancellation;
  /** What it is doing now. That is not stored. */
  readonly activity?: Activity;
}

/** An operation without the output of the steps that the reader has no right to. */
export function withOutputOf(
  operation: OperationView,
  maySee: (step: StepView) => boolean,
): OperationView {
  const steps = operation.steps.map((step) => {
    if (maySee(step)) return step;
    const { fingerprint: _input, lines: _lines, error: _error, loaded: _loaded, ...rest } = step;
    return rest;
  });
  return { ...operation, steps };
}
