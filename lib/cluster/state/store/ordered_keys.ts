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
 * A sorted map: bounded chunks, found by binary search. An insert or removal shifts at most one
 * chunk, so 100,000 keys cost no more than 1,000. There is no hash index, which would take 50 bytes
 * per key and block the event loop whenever it is resized.
 */
export class OrderedKeys<Item extends Keyed> {
  /** Each chunk is sorted, and ends before the next begins. Only the first may be empty. */
  readonly #chunks: Item[][] = [[]];
  /** For each chunk, the lowest key that belongs in it. */
  readonly #starts: string[] = [""];
  /** The cursor: where the last key that was looked up is, or belongs. */
  #at = 0;
  #position = 0;

  /** The item with a key. Looking up the same key again, or the next one, needs no search. */
  get(key: string): Item | undefined {
    const chunk = this.#chunks[this.#at];
    if (chunk?.[this.#position + 1]?.key === key) return chunk[++this.#position];
    if (chunk?.[this.#position]?.key === key) return chunk[this.#position];
    this.#search(key);
    const item = this.#chunks[this.#at]?.[this.#position];
    return item?.key === key ? item : undefined;
  }

  /** Adds an item, and returns the one with the same key that it replaces. */
  set(item: Item): Item | undefined {
    const replaced = this.get(item.key);
    const chunk = this.#chunks[this.#at] as Item[];
    if (replaced !== undefined) {
      chunk[this.#position] = item;
      return replaced;
    }
    chunk.splice(this.#position, 0, item);
    if (chunk.length <= CHUNK_KEYS) return undefined;
    // Keys that arrive in order start a new chunk: an even split would leave chunks half empty.
    const isLast = this.#at === this.#chunks.length - 1 && this.#position === CHUNK_KEYS;
    const cut = isLast ? CHUNK_KEYS : CHUNK_KEYS / 2;
    // Both are copies, since an array keeps its spare capacity.
    this.#chunks.splice(this.#at, 1, chunk.slice(0, cut), chunk.slice(cut));
    this.#starts.splice(this.#at + 1, 0, (chunk[cut] as Item).key);
    return undefined;
  }

  /** Removes the item with a key, if there is one. */
  delete(key: string): void {
    if (this.get(key) === undefined) return;
    const chunk = this.#chunks[this.#at] as Item[];
    chunk.splice(this.#position, 1);
    if (chunk.length > 0 || this.#at === 0) return;
    this.#chunks.splice(this.#at, 1);
    this.#starts.splice(this.#at, 1);
  }

  /** Iterates from the key `from` on. The map must not change meanwhile. */
  *from(from: string, isExclusive = false): Generator<Item> {
    const isSkipped = this.get(from) !== undefined && isExclusive;
    let position = this.#position + Number(isSkipped);
    for (let at = this.#at; at < this.#chunks.length; at++, position = 0) {
      const chunk = this.#chunks[at] as Item[];
      for (; position < chunk.length; position++) yield chunk[position] as Item;
    }
  }

  /** The items with a prefix, in runs. Each run is found by bisection. */
  *runsWith(prefix: string): Generator<readonly Item[]> {
    this.#search(prefix);
    for (let at = this.#at, start = this.#position; at < this.#chunks.length; at++, start = 0) {
      const chunk = this.#chunks[at] as Item[];
      const hasPrefix = (at: number): boolean => (chunk[start + at] as Item).key.startsWith(prefix);
      const end = start + bisect(chunk.length - start, hasPrefix);
      yield chunk.slice(start, end);
      if (end < chunk.length) return;
    }
  }

  /** Moves the cursor to a key. */
  #search(key: string): void {
    const isBefore = orderFor(key);
    const starts = this.#starts;
    this.#at = bisect(starts.length, (at) => !isBefore(key, starts[at] as string)) - 1;
    const chunk = this.#chunks[this.#at] as Item[];
    this.#position = bisect(chunk.length, (at) => isBefore((chunk[at] as Item).key, key));
  }
}

/** The UTF-16 units whose order differs from that of code points. */
const HIGH_UNIT = /[\ud800-\uffff]/;

/** Compares with `key` as `compareKeys` does. If possible it uses `<`, which is much faster. */
function orderFor(key: string): (left: string, right: string) => boolean {
  return HIGH_UNIT.test(key) ? isBeforeByCodePoint : isBeforeByUnit;
}

function isBeforeByCodePoint(left: string, right: string): boolean {
  return compareKeys(left, right) < 0;
}

function isBeforeByUnit(left: string, right: string): boolean {
  return left < right;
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
