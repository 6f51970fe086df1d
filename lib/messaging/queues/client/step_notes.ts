import type { Json, Sendable } from "../../../base/core/mod.ts";
import type { SavedError } from "./step_errors.ts";
import type { StepCall } from "./step_scope.ts";

/** A note of an earlier run. */
export interface StepNote {
  readonly value: Json;
  /** Whether the job has parked since it was written. */
  readonly precedesWait: boolean;
  /** The first step or wait, other than a sleep or its step's inner steps, recorded after it. */
  readonly nextWork?: string | undefined;
  /** The checkpoint keeps no order, so such a note has no `nextWork`. */
  readonly isInCheckpoint?: boolean;
}

/** The value of a failure's note. */
export interface CaughtFailure {
  readonly after: number;
  readonly error: SavedError;
  /** The handler's next call, as its name and the calls that this name had before. */
  next?: [string, number];
}

/** Invariant "Write-ahead notes": a run reads the notes of earlier runs, and buffers its own. */
export class StepNotes {
  /** To store before the next action runs or the job parks. `null` deletes a note. */
  readonly unsaved: Map<string, Json> = new Map();
  /** The keys that earlier runs gave to inner steps. */
  readonly innerKeys: Set<string> = new Set();
  readonly #earlier = new Map<string, StepNote>();
  readonly #onRead: (name: string) => void;

  /** `onRead` is called with each note that the run uses. */
  constructor(onRead: (name: string) => void) {
    this.#onRead = onRead;
  }

  /** Adds a note of an earlier run, replacing one with that name. */
  add(name: string, note: StepNote): void {
    this.#earlier.set(name, note);
    if (typeof note.value === "string") this.innerKeys.add(note.value);
  }

  /** Returns a note of an earlier run, without marking it as used. */
  peek(name: string): StepNote | undefined {
    return this.#earlier.get(name);
  }

  /** Returns the value of an earlier run's note, or `null`, and marks the note as used. */
  read(name: string): Json {
    const value = this.peek(name)?.value ?? null;
    if (value !== null) this.#onRead(name);
    return value;
  }

  write(name: string, value: Sendable): void {
    this.unsaved.set(name, value);
  }

  /** Drops a note that is still unsaved, and otherwise overwrites it with `null`. */
  delete(name: string): void {
    if (this.unsaved.has(name) && this.unsaved.get(name) !== null) this.unsaved.delete(name);
    else this.write(name, null);
  }
}

/** Holds the key of a slot in the action of `outer`. */
export function innerNote(outer: StepCall, name: string, number: number): string {
  return `muster.inner:${outer.slot.nth}:${outer.recorded}#0/${name}#${number}#0`;
}

/** Holds a `CaughtFailure`. */
export function caughtNote({ slot, recorded }: StepCall): string {
  return `muster.caught:${slot.nth}:${recorded}#0`;
}

/** Says that the handler needs the step's own error, not a copy. */
export function rerunNote({ name }: StepCall): string {
  return `muster.rerun:${name}#0`;
}

/** Says that the step has succeeded after other work, and that a worker has reported it. */
export function divergedNote({ recorded }: StepCall): string {
  return `muster.diverged:${recorded}#0`;
}
