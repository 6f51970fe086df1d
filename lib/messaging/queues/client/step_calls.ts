import { recordName } from "../protocol/mod.ts";
import { StepDivergence } from "./step_divergence.ts";
import { StepFailures } from "./step_failures.ts";
import { StepKeys } from "./step_keys.ts";
import { StepNotes } from "./step_notes.ts";
import { type StepCall, StepScope } from "./step_scope.ts";

/**
 * The replay state of one run. Each part keeps some of the "Replay invariants" in
 * scripts/spec/workflows.md, and has the same name in Python and Go.
 */
export class StepCalls {
  /** The handler's own calls. */
  readonly root: StepScope = new StepScope(this);
  /** Write-ahead notes. */
  readonly notes: StepNotes;
  /** Stable keys, key reuse, reserved inner keys. */
  readonly keys: StepKeys;
  /** Path check, rerun fallback, single warning. */
  readonly divergence: StepDivergence;
  /** Failure replay, failure retraction. */
  readonly failures: StepFailures;

  /** `onRead` is called with each note that the run uses. */
  constructor(onRead: (name: string) => void) {
    this.notes = new StepNotes(onRead);
    this.keys = new StepKeys(this.notes);
    this.divergence = new StepDivergence(this.notes, this.root);
    this.failures = new StepFailures(this.notes, this.keys, this.divergence);
  }

  /** Numbers the next step or wait with that name. */
  begin(name: string, scope: StepScope): StepCall {
    const slot = this.keys.take(name, scope);
    const followsFailure = scope.hasNewFailure;
    if (scope === this.root) this.divergence.noteNextCall(name);
    const at = scope.called(name);
    return { scope, name, slot, recorded: recordName(slot.key), at, followsFailure };
  }
}
