import { hasOwnClass } from "./step_errors.ts";
import {
  type CaughtFailure,
  caughtNote,
  divergedNote,
  rerunNote,
  type StepNotes,
} from "./step_notes.ts";
import type { StepCall, StepScope } from "./step_scope.ts";

/** Deals with a handler that treats the copy of an error differently from the original. */
export class StepDivergence {
  readonly #notes: StepNotes;
  readonly #root: StepScope;
  /** What the handler called after each replayed error that may have lost its class. */
  #expected: { readonly call: StepCall; readonly next: [string, number] }[] = [];

  constructor(notes: StepNotes, root: StepScope) {
    this.#notes = notes;
    this.#root = root;
  }

  /** Invariant "Path check": adds the handler's call to the note of the failure that it follows. */
  noteNextCall(name: string): void {
    if (!this.#root.hasNewFailure) return;
    const note = this.#root.failures.at(-1)?.note ?? "";
    const caught = this.#notes.unsaved.get(note) as CaughtFailure | null | undefined;
    if (caught && hasOwnClass(caught.error)) caught.next = [name, this.#root.usesOf(name).calls];
  }

  /** The handler is about to get a copy of this call's error. */
  expectNextCall(call: StepCall, { next }: CaughtFailure): void {
    if (next !== undefined) this.#expected.push({ call, next });
  }

  /** A step whose replayed error has not yet been followed by the call that followed it before. */
  get unfollowed(): StepCall | undefined {
    if (this.#expected.length === 0) return undefined;
    this.#expected = this.#expected
      .filter(({ next: [name, calls] }) => this.#root.usesOf(name).calls <= calls);
    return this.#expected[0]?.call;
  }

  /** Invariant "Rerun fallback": later runs call the step's action, to get the original error. */
  rerun(call: StepCall): void {
    this.#notes.write(rerunNote(call), true);
  }

  mustRerun(call: StepCall): boolean {
    return this.#notes.read(rerunNote(call)) !== null;
  }

  /** Invariant "Single warning": the call has a value. Returns whether to warn of that. */
  claimWarning(call: StepCall): boolean {
    if (!this.#isReplaced(call) || this.#notes.read(divergedNote(call)) !== null) return false;
    this.#notes.write(divergedNote(call), true);
    return true;
  }

  /** Whether an earlier run caught this call's error and did other work. */
  #isReplaced(call: StepCall): boolean {
    const note = this.#notes.peek(caughtNote(call));
    const caught = note?.value as CaughtFailure | null | undefined;
    if (note === undefined || !caught) return false;
    return note.isInCheckpoint
      ? (caught.next?.[0] ?? call.name) !== call.name
      : (note.nextWork ?? call.recorded) !== call.recorded;
  }
}
