import { Deletion, type StoredPut, tombstoneBytes } from "./key_history.ts";
import type { Selector, Version } from "./key_value.ts";
import { bisect } from "./ordered_keys.ts";

/** A committed change. */
export type LoggedChange = StoredPut | Deletion;

/** The number of versions that a change stands for. */
export function countOf(change: LoggedChange): number {
  return change instanceof Deletion ? change.keys.length : 1;
}

/** The changes of all keys since the last compaction, in order. */
export class ChangeLog {
  #changes: LoggedChange[] = [];
  /** For each change, the cumulative size of all changes ever logged up to and including it. */
  #ends: number[] = [];
  /** The size of its versions. */
  bytes = 0;
  /** The number of its versions. */
  count = 0;

  /** The revision of the latest change. */
  get lastRevision(): number | undefined {
    return this.#changes.at(-1)?.revision;
  }

  /** Adds a change whose revision is not below the last one's. */
  push(change: LoggedChange): void {
    this.#changes.push(change);
    this.#ends.push((this.#ends.at(-1) ?? 0) + change.bytes);
    this.bytes += change.bytes;
    this.count += countOf(change);
  }

  /** Drops the changes below a revision. Returns them, followed by those at the revision. */
  compact(revision: number): LoggedChange[] {
    const through = this.#changes.slice(0, this.#positionOf(revision + 1));
    const end = this.#positionOf(revision);
    this.#ends.splice(0, end);
    for (const change of this.#changes.splice(0, end)) {
      this.bytes -= change.bytes;
      this.count -= countOf(change);
    }
    return through;
  }

  /** The first revision from which on the log holds at most `bytes`. */
  revisionLeaving(bytes: number): number | undefined {
    const cut = (this.#ends.at(-1) ?? 0) - bytes;
    const first = bisect(this.#changes.length, (at) => {
      const change = this.#changes[at] as LoggedChange;
      const lastBytes = change instanceof Deletion
        ? tombstoneBytes(change.keys.at(-1) as string)
        : change.bytes;
      return (this.#ends[at] as number) - lastBytes < cut;
    });
    return this.#changes[first]?.revision;
  }

  /** The versions with a prefix from a revision on, without the first `skip` of that revision. */
  since(revision: number, prefix: string, skip: number): Generator<Version> {
    return versionsOf(this.#changes, this.#positionOf(revision), { prefix }, revision, skip);
  }

  /** The version of a key that a revision wrote, if any. */
  at(revision: number, key: string): Generator<Version> {
    const changes = this.#changes.slice(this.#positionOf(revision), this.#positionOf(revision + 1));
    return versionsOf(changes, 0, { key }, 0, 0);
  }

  /** All versions as of now. Later changes do not affect the result. */
  capture(): Generator<Version> {
    return versionsOf(this.#changes.slice(), 0, { prefix: "" }, 0, 0);
  }

  #positionOf(revision: number): number {
    const changes = this.#changes;
    return bisect(changes.length, (at) => (changes[at] as LoggedChange).revision < revision);
  }
}

function* versionsOf(
  changes: readonly LoggedChange[],
  first: number,
  selector: Selector,
  skipRevision: number,
  skip: number,
): Generator<Version> {
  const { key, prefix } = selector;
  for (let at = first, toSkip = skip; at < changes.length; at++) {
    const change = changes[at] as LoggedChange;
    if (change.revision !== skipRevision) toSkip = 0;
    if (change instanceof Deletion) {
      const [start, end] = change.rangeOf(selector);
      if (start < end) yield* change.versions(start + Math.max(0, toSkip), end);
      toSkip -= end - start;
    } else {
      const isSelected = prefix === undefined ? change.key === key : change.key.startsWith(prefix);
      if (isSelected && toSkip-- <= 0) yield change;
    }
  }
}
