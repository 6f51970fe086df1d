import { NUMBERED_STEP } from "../protocol/mod.ts";
import { innerNote, type StepNotes } from "./step_notes.ts";
import type { StepCall, StepScope, StepSlot } from "./step_scope.ts";

/** Gives each call the key that it had in earlier runs. */
export class StepKeys {
  readonly #notes: StepNotes;
  readonly #counts = new Map<string, number>();

  constructor(notes: StepNotes) {
    this.#notes = notes;
  }

  /** Invariant "Key reuse": a call takes the lowest free slot of its name, or else a new one. */
  take(name: string, scope: StepScope): StepSlot {
    const uses = scope.usesOf(name);
    const free = uses.released.findIndex(({ after }) => after <= uses.calls);
    if (free >= 0) return uses.released.splice(free, 1)[0] as StepSlot;
    const number = ++uses.slots;
    const key = scope.outer ? this.#innerKey(scope.outer, name, number) : this.#nextKey(name);
    return { number, key, nth: 1, after: 0 };
  }

  /** Frees the slot of a failed call, once its name has had `after` calls. */
  release({ scope, name, slot }: StepCall, after: number): void {
    const { released } = scope.usesOf(name);
    const index = released.findLastIndex(({ number }) => number < slot.number) + 1;
    released.splice(index, 0, { ...slot, nth: slot.nth + 1, after });
  }

  /** Invariant "Reserved inner keys": a replay skips the outer action, so a note holds the key. */
  #innerKey(outer: StepCall, name: string, number: number): string {
    const note = innerNote(outer, name, number);
    const known = this.#notes.read(note);
    if (typeof known === "string") return known;
    const key = this.#nextKey(name);
    this.#notes.write(note, key);
    return key;
  }

  /** Invariant "Stable keys": a key depends only on the order of the calls with its name. */
  #nextKey(name: string): string {
    while (true) {
      const count = (this.#counts.get(name) ?? 0) + 1;
      this.#counts.set(name, count);
      const isPlain = count === 1 && name !== "__proto__" && !name.startsWith(NUMBERED_STEP);
      const key = isPlain ? name : `${NUMBERED_STEP}${name}#${count}`;
      if (this.#notes.innerKeys.size === 0 || !this.#notes.innerKeys.has(key)) return key;
    }
  }
}
