import type { NodeId } from "../../../base/core/mod.ts";
import { SYNC_SHARES } from "./limits.ts";
import type { MemberRecord } from "./record.ts";

/** The target number of records per share, as far as `SYNC_SHARES` allows. */
const RECORDS_PER_SHARE = 4;

/**
 * An order-independent hash of a view. Equal digests mean equal views, except with probability
 * 2^-53. It covers the fields that order records: id, incarnation, state and `forced`. The others
 * follow from these or need not agree.
 */
export class ViewDigest {
  #high: number;
  #low: number;

  /** Starts empty, or as a copy of another digest. */
  constructor(records?: ViewDigest) {
    this.#high = records === undefined ? 0 : records.#high;
    this.#low = records === undefined ? 0 : records.#low;
  }

  /** Adds a record, or removes one that was added. */
  toggle(record: MemberRecord): void {
    const { a, b } = digestOf(record);
    this.#low ^= a;
    this.#high ^= b;
  }

  /** The 53-bit digest. */
  get value(): number {
    return (this.#high & 0x1fffff) * 2 ** 32 + (this.#low >>> 0);
  }
}

/**
 * The 32-bit digest of each share (hash bucket of ids), for locating where two views differ.
 *
 * @param of the number of shares, a power of two. Default: chosen by the number of records.
 */
export function shareDigests(
  records: readonly MemberRecord[],
  of: number = suitableShares(records.length),
): number[] {
  const shares = new Array<number>(of).fill(0);
  for (const record of records) {
    const { first, a } = digestOf(record);
    const share = mix(first) & (of - 1);
    shares[share] = ((shares[share] as number) ^ a) >>> 0;
  }
  return shares;
}

/** A member's share, from 0 to `of - 1`. */
export function shareOf(id: NodeId, of: number): number {
  return mix(hash(0x811c9dc5, id)) & (of - 1);
}

/** A member's weight for `id` in rendezvous hashing: every node picks the highest. */
export function rankFor(id: NodeId, member: NodeId): number {
  return mix(hash(hash(0x811c9dc5, id), member));
}

function suitableShares(records: number): number {
  let of = 1;
  while (of < SYNC_SHARES && of * RECORDS_PER_SHARE < records) of *= 2;
  return of;
}

function digestOf(record: MemberRecord): { first: number; a: number; b: number } {
  const { id, incarnation, state, forced } = record;
  const belief = `${incarnation} ${state}${forced ? " forced" : ""}`;
  const first = hash(0x811c9dc5, id);
  const second = hash(0x9e3779b9, id);
  return { first, a: mix(hash(first, belief)), b: mix(hash(second, belief)) };
}

/** 32-bit FNV-1a (Fowler, Noll, Vo). `seed` is the hash of the preceding input. */
function hash(seed: number, text: string): number {
  let hashed = seed;
  for (let at = 0; at < text.length; at++) {
    hashed = Math.imul(hashed ^ text.charCodeAt(at), 0x01000193);
  }
  return hashed;
}

/** MurmurHash3's finalizer (Appleby). Unlike FNV-1a, it makes every bit depend on all others. */
function mix(hashed: number): number {
  let mixed = hashed ^ (hashed >>> 16);
  mixed = Math.imul(mixed, 0x85ebca6b);
  mixed ^= mixed >>> 13;
  mixed = Math.imul(mixed, 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}
