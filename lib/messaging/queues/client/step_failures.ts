import type { StepDivergence } from "./step_divergence.ts";
import { isCausedBy, restoreError, saveError } from "./step_errors.ts";
import type { StepKeys } from "./step_keys.ts";
import { type CaughtFailure, caughtNote, type StepNotes } from "./step_notes.ts";
import type { StepCall, StepScope } from "./step_scope.ts";

/** Decides which errors of steps without `attempts` a later run gets again. */
export class StepFailures {
  readonly #notes: StepNotes;
  readonly #keys: StepKeys;
  readonly #divergence: StepDivergence;

  constructor(notes: StepNotes, keys: StepKeys, divergence: StepDivergence) {
    this.#notes = notes;
    this.#keys = keys;
    this.#divergence = divergence;
  }

  /** Invariant "Failure replay": notes the error of a call that has no record. */
  save(call: StepCall, error: unknown): void {
    const note = caughtNote(call);
    const after = call.scope.usesOf(call.name).calls;
    if (this.#notes.read(note) === null) {
      const caught: CaughtFailure = { after, error: saveError(error, true) };
      this.#notes.write(note, caught);
    }
    this.#keys.release(call, after);
    call.scope.failed(call, error, note);
  }

  /** Invariant "Failure replay": throws what this call threw in an earlier run, if anything. */
  replay(call: StepCall): void {
    const note = caughtNote(call);
    const caught = this.#notes.read(note) as CaughtFailure | null;
    if (caught === null || this.#divergence.mustRerun(call)) return;
    this.#divergence.expectNextCall(call, caught);
    const error = restoreError(caught.error);
    this.#keys.release(call, caught.after);
    call.scope.failed(call, error, note);
    throw error;
  }

  /**
   * Invariant "Failure retraction": a scope has failed with `error`, so its next attempt runs the
   * steps again whose failures it has not recovered from.
   *
   * @param isReplaying whether it got further in an earlier run, which therefore caught `error`.
   */
  retract(scope: StepScope, error: unknown, isReplaying: boolean): void {
    const fatal = scope.failures.findLast((failure) => isCausedBy(error, failure.error));
    const recoveredBefore = Math.min(fatal?.call.at ?? 0, scope.lastSuccessAt);
    for (const failure of scope.failures) {
      const { note, at } = failure;
      if (note === undefined) continue;
      const hasParked = scope.outer === undefined && this.#notes.peek(note)?.precedesWait === true;
      if (!hasParked) {
        if (at > recoveredBefore) this.#notes.delete(note);
      } else if (isReplaying) {
        if (failure === fatal || at > scope.lastCallAt) this.#divergence.rerun(failure.call);
      } else if (fatal === undefined ? at > scope.lastSuccessAt : failure === fatal) {
        this.#notes.delete(note);
      }
    }
  }

  /** A cancelled job retries its compensation, but not the step that it compensates for. */
  retractLatest(scope: StepScope): void {
    const note = scope.failures.at(-1)?.note;
    if (note !== undefined && scope.hasJustFailed) this.#notes.delete(note);
  }
}
