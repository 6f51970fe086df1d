import { invariant } from "../../core/mod.ts";

/**
 * Compares two keys by Unicode code points, which is the order of their UTF-8 bytes.
 *
 * JavaScript compares UTF-16 units, in which the surrogates of U+10000 and above come before
 * U+E000.
 */
export function compareKeys(left: string, right: string): number {
  const length = Math.min(left.length, right.length);
  for (let i = 0; i < length; i++) {
    const a = left.charCodeAt(i);
    const b = right.charCodeAt(i);
    if (a === b) continue;
    return a >= 0xd800 && b >= 0xd800 ? rank(a) - rank(b) : a - b;
  }
  return left.length - right.length;
}

/** Moves the surrogates above the rest of the basic plane. */
function rank(unit: number): number {
  return unit < 0xe000 ? unit + 0x2000 : unit - 0x800;
}

/** Keys per chunk before it is split: shifting its tail stays cheaper than finding it. */
const CHUNK_KEYS = 512;

/** An item that is ordered by its key. */
export interface Keyed {
  /** The key. */
  readonly key: string;
}

/**
 * A sorted set: bounded chunks, found by binary search. An insert or removal shifts at most one
 * chunk, so 100,000 keys cost no more than 1,000.
 */
export class OrderedKeys<Item extends Keyed> {
  /** No chunk is empty, each is sorted, and each ends before the next begins. */
  readonly #chunks: Item[][] = [];

  /** Adds an item whose key is not present. */
  add(item: Item): void {
    const { key } = item;
    const end = this.#chunks.at(-1);
    if (end === undefined) {
      this.#chunks.push([item]);
      return;
    }
    // Keys that arrive in order, as from a snapshot, need no search.
    const isBehind = compareKeys((end.at(-1) as Item).key, key) < 0;
    const at = isBehind ? this.#chunks.length - 1 : Math.max(0, this.#chunkOf(key));
    const chunk = this.#chunks[at] as Item[];
    chunk.splice(isBehind ? chunk.length : lowerBound(chunk, key), 0, item);
    if (chunk.length <= CHUNK_KEYS) return;
    // Keys that arrive in order start a new chunk: an even split would leave chunks half empty.
    const isLast = at === this.#chunks.length - 1 && chunk.at(-1) === item;
    this.#chunks.splice(at + 1, 0, chunk.splice(isLast ? CHUNK_KEYS : CHUNK_KEYS / 2));
  }

  /** Removes items. A run of adjacent ones, as from a prefix delete, takes one search. */
  removeAll(items: readonly Item[]): void {
    for (let done = 0; done < items.length;) {
      const { key } = items[done] as Item;
      const at = this.#chunkOf(key);
      const chunk = this.#chunks[at] ?? [];
      const position = lowerBound(chunk, key);
      let count = 0;
      while (position + count < chunk.length && chunk[position + count] === items[done + count]) {
        count++;
      }
      invariant(count > 0, "what is removed is there");
      chunk.splice(position, count);
      if (chunk.length === 0) this.#chunks.splice(at, 1);
      done += count;
    }
  }

  /** Iterates from the key `from` on. The set must not change meanwhile. */
  *from(from: string, isExclusive = false): Generator<Item> {
    let at = Math.max(0, this.#chunkOf(from));
    let chunk = this.#chunks[at];
    if (chunk === undefined) return;
    let position = lowerBound(chunk, from);
    if (isExclusive && chunk[position]?.key === from) position++;
    for (; chunk !== undefined; chunk = this.#chunks[++at], position = 0) {
      for (; position < chunk.length; position++) yield chunk[position] as Item;
    }
  }

  /** The items with a prefix, in runs. Each run is found by bisection. */
  *runsWith(prefix: string): Generator<readonly Item[]> {
    for (let at = Math.max(0, this.#chunkOf(prefix)); at < this.#chunks.length; at++) {
      const chunk = this.#chunks[at] as Item[];
      const [start, end] = prefixRange(chunk, prefix);
      yield chunk.slice(start, end);
      if (end < chunk.length) return;
    }
  }

  /** The last chunk that does not begin after the key; -1 when there is none. */
  #chunkOf(key: string): number {
    let low = 0;
    let high = this.#chunks.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const first = this.#chunks[middle]?.[0] as Item;
      if (compareKeys(first.key, key) <= 0) low = middle + 1;
      else high = middle;
    }
    return low - 1;
  }
}

/** The position of the first key that is not less than the one given. */
export function lowerBound(items: readonly Keyed[], key: string): number {
  let low = 0;
  let high = items.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (compareKeys((items[middle] as Keyed).key, key) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Where the keys with a prefix start and end among sorted items. */
export function prefixRange(items: readonly Keyed[], prefix: string): [number, number] {
  const start = lowerBound(items, prefix);
  const hasPrefix = (at: number): boolean => (items[start + at] as Keyed).key.startsWith(prefix);
  return [start, start + bisect(items.length - start, hasPrefix)];
}

/** The first position below `length` at which `isBefore` turns false, or else `length`. */
export function bisect(length: number, isBefore: (position: number) => boolean): number {
  let low = 0;
  let high = length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}
