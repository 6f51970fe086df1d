import { encodedLength, invariant } from "../../../base/core/mod.ts";
import type { Entry, Index, Term } from "./entry.ts";

/** Bytes that an entry takes on the wire in addition to its data. */
const ENTRY_OVERHEAD_BYTES = 56;

/**
 * The in-memory log. Entries up to the base index are compacted; only the base's term is kept.
 *
 * Invariant: indexes are consecutive from `baseIndex + 1`, and terms never decrease.
 */
export class RaftLog {
  #baseIndex: Index;
  #baseTerm: Term;
  #entries: Entry[] = [];
  /** The size of each entry, parallel to `#entries`. */
  #bytes: number[] = [];

  constructor(baseIndex: Index = 0, baseTerm: Term = 0, entries: readonly Entry[] = []) {
    this.#baseIndex = baseIndex;
    this.#baseTerm = baseTerm;
    this.append(entries);
  }

  /** The first index that is not compacted. The entry may not exist yet. */
  get firstIndex(): Index {
    return this.#baseIndex + 1;
  }

  get lastIndex(): Index {
    return this.#baseIndex + this.#entries.length;
  }

  get lastTerm(): Term {
    return this.#entries.at(-1)?.term ?? this.#baseTerm;
  }

  /** The term of an entry; `undefined` when it is compacted or not there yet. */
  termAt(index: Index): Term | undefined {
    if (index === this.#baseIndex) return this.#baseTerm;
    return this.#entries[index - this.#baseIndex - 1]?.term;
  }

  /** The approximate wire size of an entry; 0 if it is not in the log. */
  bytesAt(index: Index): number {
    return this.#bytes[index - this.#baseIndex - 1] ?? 0;
  }

  /** The sum of `bytesAt` over an inclusive range. */
  bytesBetween(from: Index, through: Index): number {
    let bytes = 0;
    for (let index = from; index <= through; index++) bytes += this.bytesAt(index);
    return bytes;
  }

  append(entries: readonly Entry[]): void {
    for (const entry of entries) {
      invariant(entry.index === this.lastIndex + 1, "a log has no gaps");
      invariant(entry.term >= this.lastTerm, "terms in a log never decrease");
      this.#entries.push(entry);
      this.#bytes.push(ENTRY_OVERHEAD_BYTES + encodedLength(entry.data));
    }
  }

  /** Removes the entry at `index` and all later ones. */
  truncateFrom(index: Index): void {
    invariant(index > this.#baseIndex, "what is compacted cannot be truncated");
    this.#entries.length = Math.min(this.#entries.length, index - this.#baseIndex - 1);
    this.#bytes.length = this.#entries.length;
  }

  /** Removes everything up to and including `index`, which is in the log. */
  compactThrough(index: Index): void {
    if (index <= this.#baseIndex) return;
    const term = this.termAt(index);
    invariant(term !== undefined, "only what is in the log can be compacted");
    this.#entries = this.#entries.slice(index - this.#baseIndex);
    this.#bytes = this.#bytes.slice(index - this.#baseIndex);
    this.#baseIndex = index;
    this.#baseTerm = term;
  }

  /** Drops all entries and restarts the log after a snapshot. */
  reset(baseIndex: Index, baseTerm: Term): void {
    this.#baseIndex = baseIndex;
    this.#baseTerm = baseTerm;
    this.#entries = [];
    this.#bytes = [];
  }

  /** Entries starting at `from`, within `bounds`. The first entry may exceed `bounds.bytes`. */
  slice(from: Index, bounds: { through?: Index; entries?: number; bytes?: number } = {}): Entry[] {
    const start = from - this.#baseIndex - 1;
    invariant(start >= 0, "what is compacted cannot be read");
    const { through = this.lastIndex, entries = Infinity, bytes = Infinity } = bounds;
    const limit = Math.min(through - this.#baseIndex, start + entries, this.#entries.length);
    let end = start;
    let total = 0;
    while (end < limit) {
      total += this.#bytes[end] as number;
      if (total > bytes && end > start) break;
      end++;
    }
    return this.#entries.slice(start, end);
  }

  /** The first index of the longest run of entries that ends at `index` and fits `bounds`. */
  startOfTail(index: Index, bounds: { entries: number; bytes: number }): Index {
    const first = Math.max(this.firstIndex, index - bounds.entries + 1);
    let start = index + 1;
    for (let bytes = this.bytesAt(index); start > first && bytes <= bounds.bytes;) {
      start--;
      bytes += this.bytesAt(start - 1);
    }
    return start;
  }

  /**
   * The last index up to `index` whose term is at most `term`. A log that has `term` at `index`
   * cannot match this one any later, so the search can skip whole terms (D §3.5).
   */
  findAtMost(index: Index, term: Term): Index {
    let low = this.#baseIndex;
    let high = Math.min(index, this.lastIndex);
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      if ((this.termAt(middle) as Term) <= term) low = middle;
      else high = middle - 1;
    }
    return low;
  }
}
