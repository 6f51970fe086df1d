/** The priority of a call that names none. */
export const USUAL_PRIORITY = 50;
/** The highest priority; the lowest is 1. */
export const HIGHEST_PRIORITY = 100;
/** One take in this many ignores priorities, which bounds the wait of the lowest. */
export const OLDEST_EVERY = 10;

interface Entry<Item> {
  readonly item: Item;
  readonly level: Level<Item>;
  readonly arrival: number;
  previous: Entry<Item> | undefined;
  next: Entry<Item> | undefined;
}

/** The items of one priority, as a linked list from the oldest. */
interface Level<Item> {
  readonly priority: number;
  first: Entry<Item> | undefined;
  last: Entry<Item> | undefined;
}

/**
 * A queue that serves higher priorities first, and equal ones in order of arrival. Every tenth take
 * serves the oldest item instead, so an item with n older ones leaves within 10(n + 1) takes.
 */
export class PriorityQueue<Item, Key = Item> {
  readonly #keyOf: (item: Item) => Key;
  /** In order of arrival. */
  readonly #entries = new Map<Key, Entry<Item>>();
  /** Highest first. Invariant: only the level of the usual priority may be empty. */
  readonly #levels: Level<Item>[] = [];
  #arrivals = 0;
  #takes = 0;

  /** `keyOf` identifies an item for `delete`. */
  constructor(keyOf: (item: Item) => Key) {
    this.#keyOf = keyOf;
  }

  /** The number of waiting items. */
  get size(): number {
    return this.#entries.size;
  }

  /** The items in order of arrival. They may be deleted meanwhile. */
  *[Symbol.iterator](): Generator<Item> {
    for (const { item } of this.#entries.values()) yield item;
  }

  /** Appends an item whose key is not in the queue. */
  add(item: Item, priority: number = USUAL_PRIORITY): void {
    const levels = this.#levels;
    let at = 0;
    while ((levels[at]?.priority ?? -Infinity) > priority) at++;
    if (levels[at]?.priority !== priority) {
      levels.splice(at, 0, { priority, first: undefined, last: undefined });
    }
    const level = levels[at] as Level<Item>;
    const entry = { item, level, arrival: this.#arrivals++, previous: level.last, next: undefined };
    if (level.last === undefined) level.first = entry;
    else level.last.next = entry;
    level.last = entry;
    this.#entries.set(this.#keyOf(item), entry);
  }

  /** Removes and returns the item whose turn it is, among those that `accepts` allows. */
  take(accepts?: (item: Item) => boolean): Item | undefined {
    const wantsOldest = this.#takes === OLDEST_EVERY - 1;
    let chosen: Entry<Item> | undefined;
    for (let { first: entry } of this.#levels) {
      while (entry !== undefined && accepts?.(entry.item) === false) entry = entry.next;
      if (entry === undefined) continue;
      if (chosen === undefined || entry.arrival < chosen.arrival) chosen = entry;
      if (!wantsOldest) break;
    }
    if (chosen === undefined) return undefined;
    this.#takes = wantsOldest ? 0 : this.#takes + 1;
    this.delete(this.#keyOf(chosen.item));
    return chosen.item;
  }

  /** Removes an item, and returns whether it was there. */
  delete(key: Key): boolean {
    const entry = this.#entries.get(key);
    if (entry === undefined) return false;
    this.#entries.delete(key);
    const { level, previous, next } = entry;
    if (previous === undefined) level.first = next;
    else previous.next = next;
    if (next === undefined) level.last = previous;
    else next.previous = previous;
    if (level.first === undefined && level.priority !== USUAL_PRIORITY) {
      this.#levels.splice(this.#levels.indexOf(level), 1);
    }
    // An item that finds the queue empty is the oldest, so a new count cannot starve it.
    if (this.#entries.size === 0) this.#takes = 0;
    return true;
  }
}
