import { BulkDelete, type KeyChange } from "./key_history.ts";
import type { Version } from "./key_value.ts";
import { bisect, prefixRange } from "./ordered_keys.ts";

/** A change, with everything that compaction needs to update sizes without reading any key. */
export interface LoggedChange {
  readonly change: KeyChange;
  readonly revision: number;
  readonly isPut: boolean;
  /** The number of versions that it stands for, and their size. */
  readonly count: number;
  readonly bytes: number;
  /** The size of the puts that it supersedes: one for each version, or none. */
  readonly supersededBytes: number;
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
  push(change: KeyChange, supersededBytes: number): void {
    const isBulk = change instanceof BulkDelete;
    const { bytes } = change;
    const { revision } = isBulk ? change : change.event;
    const isPut = !isBulk && change.event.type === "put";
    const count = isBulk ? change.keys.length : 1;
    this.#changes.push({ change, revision, isPut, count, bytes, supersededBytes });
    this.#ends.push((this.#ends.at(-1) ?? 0) + bytes);
    this.bytes += bytes;
    this.count += count;
  }

  /** Drops the changes below a revision. Returns them, followed by those at the revision. */
  compact(revision: number): LoggedChange[] {
    const through = this.#changes.slice(0, this.#positionOf(revision + 1));
    const end = this.#positionOf(revision);
    this.#ends.splice(0, end);
    for (const { bytes, count } of this.#changes.splice(0, end)) {
      this.bytes -= bytes;
      this.count -= count;
    }
    return through;
  }

  /** The first revision from which on the log holds at most `bytes`. */
  revisionLeaving(bytes: number): number | undefined {
    const cut = (this.#ends.at(-1) ?? 0) - bytes;
    const first = bisect(this.#changes.length, (at) => {
      const { change } = this.#changes[at] as LoggedChange;
      const last = change instanceof BulkDelete ? change.keys.at(-1)?.tombstoneBytes : change.bytes;
      return (this.#ends[at] as number) - (last ?? 0) < cut;
    });
    return this.#changes[first]?.revision;
  }

  /** The versions with a prefix from a revision on, without the first `skip` of that revision. */
  since(revision: number, prefix: string, skip: number): Generator<Version> {
    return versionsOf(this.#changes, this.#positionOf(revision), prefix, revision, skip);
  }

  /** All versions as of now. Later changes do not affect the result. */
  capture(): Generator<Version> {
    return versionsOf(this.#changes.slice(), 0, "", 0, 0);
  }

  #positionOf(revision: number): number {
    const changes = this.#changes;
    return bisect(changes.length, (at) => (changes[at] as LoggedChange).revision < revision);
  }
}

function* versionsOf(
  changes: readonly LoggedChange[],
  first: number,
  prefix: string,
  skipRevision: number,
  skip: number,
): Generator<Version> {
  for (let at = first, toSkip = skip; at < changes.length; at++) {
    const { change, revision } = changes[at] as LoggedChange;
    if (revision !== skipRevision) toSkip = 0;
    if (change instanceof BulkDelete) {
      const [start, end] = prefixRange(change.keys, prefix);
      yield* change.versions(start + Math.max(0, toSkip), end);
      toSkip -= end - start;
    } else if (change.event.key.startsWith(prefix) && toSkip-- <= 0) yield change;
  }
}
