/** The minimum of insertions between rebuilds: few, because an entry may hold a large body. */
const FEWEST_ENTRIES = 64;
/** Insertions per copied entry, which keeps the amortized cost of rebuilds small. */
const ENTRIES_PER_COPY = 4;

/**
 * A map for high-churn entries, such as calls in flight.
 *
 * When V8 replaces a `Map`'s table, the old table points to the new one. An old table that survives
 * two minor collections keeps all its successors and their entries alive until the next full one,
 * and minor collections then take tens of milliseconds instead of under one. Rebuilding the map
 * periodically breaks that chain.
 */
export class RenewedMap<K, V> {
  #map = new Map<K, V>();
  /** Insertions until the next rebuild. */
  #left = FEWEST_ENTRIES;

  /** How many entries there are. */
  get size(): number {
    return this.#map.size;
  }

  /** Whether there is an entry of that key. */
  has(key: K): boolean {
    return this.#map.has(key);
  }

  /** The value of that key; `undefined` when there is none. */
  get(key: K): V | undefined {
    return this.#map.get(key);
  }

  /** Adds an entry, or changes its value. */
  set(key: K, value: V): void {
    if (--this.#left < 0) this.#renew();
    this.#map.set(key, value);
  }

  /** Removes an entry, and returns whether it existed. */
  delete(key: K): boolean {
    return this.#map.delete(key);
  }

  /** Removes all entries. */
  clear(): void {
    this.#map = new Map();
    this.#left = FEWEST_ENTRIES;
  }

  /** The keys, oldest first. Entries may be deleted during iteration, but not added. */
  keys(): MapIterator<K> {
    return this.#map.keys();
  }

  /** The values, likewise. */
  values(): MapIterator<V> {
    return this.#map.values();
  }

  /** The entries, likewise. */
  [Symbol.iterator](): MapIterator<[K, V]> {
    return this.#map.entries();
  }

  #renew(): void {
    this.#map = new Map(this.#map);
    this.#left = Math.max(FEWEST_ENTRIES, ENTRIES_PER_COPY * this.#map.size);
  }
}
