import type { Millis } from "../../../base/core/mod.ts";
import { SortedRows } from "./sorted_rows.ts";

/** 104 bits that stand for a string. */
export type Digest = readonly [number, number];

/**
 * Hashes a string with HalfSipHash's rounds, extended to four output words. Ids often come from end
 * users, and a collision would drop a job: the random `salt` keeps them from preparing one.
 */
export function digestOf(text: string, salt: number): Digest {
  let v0 = salt | 0;
  let v1 = (salt / 2 ** 32) | 0;
  let v2 = v0 ^ 0x6c796765;
  let v3 = v1 ^ 0x74656462;
  const words = (text.length + 1) >> 1;
  const output: number[] = [];
  for (let step = 0; output.length < 4; step++) {
    let word = step === words ? text.length : 0;
    if (step < words) word = text.charCodeAt(2 * step) | text.charCodeAt(2 * step + 1) << 16;
    if (step > words) v2 ^= 0xee;
    v3 ^= word;
    for (let rounds = step > words ? 4 : 2; rounds > 0; rounds--) {
      v0 = (v0 + v1) | 0;
      v1 = rotate(v1, 5) ^ v0;
      v2 = (v2 + v3) | 0;
      v3 = rotate(v3, 8) ^ v2;
      v0 = (rotate(v0, 16) + v3) | 0;
      v3 = rotate(v3, 7) ^ v0;
      v2 = (v2 + v1) | 0;
      v1 = rotate(v1, 13) ^ v2;
      v2 = rotate(v2, 16);
    }
    v0 ^= word;
    if (step > words) output.push((v1 ^ v3) >>> 0);
  }
  const [a = 0, b = 0, c = 0, d = 0] = output;
  return [a * 2 ** 20 + (b >>> 12), c * 2 ** 20 + (d >>> 12)];
}

function rotate(word: number, bits: number): number {
  return word << bits | word >>> (32 - bits);
}

/** Entries inspected with each insertion: about one in this many is expired and still stored. */
const SWEEP_ROWS = 6;

/** A remembered id. */
export type DedupRow = [high: number, low: number, job: number, expiresAt: Millis];

/**
 * Remembers for a while which job each id produced. There is no index by time: digests are random,
 * so each insertion samples its neighbours and removes the expired ones.
 */
export class DedupWindow {
  /** The entries, by digest. */
  readonly rows: SortedRows<DedupRow> = new SortedRows(4, 2);
  /** When the last entry expires. */
  lastExpiry: Millis = 0;
  readonly #isPinned: (job: number) => boolean;

  /** Entries outlive their time while `isPinned` holds for their job. */
  constructor(isPinned: (job: number) => boolean = () => false) {
    this.#isPinned = isPinned;
  }

  /** The job of an id that has not expired. */
  find(digest: Digest, now: Millis): number | undefined {
    const row = this.rows.get(digest[0], digest[1]);
    return row !== undefined && this.#isLive(row, now) ? row[2] : undefined;
  }

  /** Remembers an id. */
  add(digest: Digest, job: number, expiresAt: Millis, now: Millis): void {
    this.#sweep(digest[0], SWEEP_ROWS, now);
    this.rows.set([digest[0], digest[1], job, expiresAt]);
    this.lastExpiry = Math.max(this.lastExpiry, expiresAt);
  }

  /** Whether `count` more entries fit, if necessary after a sweep that begins at `from`. */
  makeRoom(count: number, limit: number, from: Digest, now: Millis): boolean {
    if (this.rows.size + count > limit) this.#sweep(from[0], 1_000 + SWEEP_ROWS * count, now);
    return this.rows.size + count <= limit;
  }

  #sweep(from: number, count: number, now: Millis): void {
    const rows = this.rows.range(count, from);
    if (rows.length < count) rows.push(...this.rows.range(count - rows.length));
    for (const row of rows) if (!this.#isLive(row, now)) this.rows.delete(row[0], row[1]);
  }

  #isLive(row: DedupRow, now: Millis): boolean {
    return row[3] > now || this.#isPinned(row[2]);
  }
}
