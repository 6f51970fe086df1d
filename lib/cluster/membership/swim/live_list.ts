import { type NodeId, type Random, randomBelow, shuffle } from "../../../base/core/mod.ts";

/**
 * The other live members, in shuffled order. `next` cycles through them, so that each is probed
 * within 2n - 1 periods (SWIM §4.3). `draw` picks random helpers and gossip targets.
 */
export class LiveList {
  readonly #random: Random;
  readonly #ids: NodeId[] = [];
  readonly #positions = new Map<NodeId, number>();
  /** The members before the cursor were probed in this round. 0 <= cursor <= ids.length. */
  #cursor = 0;

  /** Creates an empty list. */
  constructor(random: Random) {
    this.#random = random;
  }

  /** The number of members. */
  get size(): number {
    return this.#ids.length;
  }

  /** Their ids, in arbitrary order. The array changes with the list. */
  get ids(): readonly NodeId[] {
    return this.#ids;
  }

  /** Adds a member at a random position in the remainder of this round. */
  add(id: NodeId): void {
    if (this.#positions.has(id)) return;
    this.#ids.push(id);
    const place = this.#cursor + randomBelow(this.#random, this.#ids.length - this.#cursor);
    this.#swap(place, this.#ids.length - 1);
  }

  /** Removes a member. */
  remove(id: NodeId): void {
    let position = this.#positions.get(id);
    if (position === undefined) return;
    if (position < this.#cursor) {
      this.#cursor--;
      this.#swap(position, this.#cursor);
      position = this.#cursor;
    }
    this.#swap(position, this.#ids.length - 1);
    this.#ids.pop();
    this.#positions.delete(id);
  }

  /** The next member of the round. Each round has a new order. */
  next(): NodeId | undefined {
    if (this.#ids.length === 0) return undefined;
    if (this.#cursor >= this.#ids.length) {
      shuffle(this.#random, this.#ids);
      this.#ids.forEach((id, position) => this.#positions.set(id, position));
      this.#cursor = 0;
    }
    return this.#ids[this.#cursor++];
  }

  /**
   * Draws up to `count` distinct members that satisfy `isWanted`. In a large list it tries at most
   * `8 * count + 16`, and may miss some.
   */
  draw(count: number, isWanted: (id: NodeId) => boolean): NodeId[] {
    const drawn = new Set<NodeId>();
    const { size } = this;
    if (size <= 3 * count) {
      for (const id of shuffle(this.#random, this.ids.slice())) {
        if (drawn.size < count && isWanted(id)) drawn.add(id);
      }
      return [...drawn];
    }
    for (let tries = 8 * count + 16; tries > 0 && drawn.size < count; tries--) {
      const id = this.at(randomBelow(this.#random, size));
      if (isWanted(id)) drawn.add(id);
    }
    return [...drawn];
  }

  /** The member at a position, from 0 to `size - 1`. */
  protected at(place: number): NodeId {
    return this.#ids[place] as NodeId;
  }

  #swap(a: number, b: number): void {
    const idA = this.#ids[a] as NodeId;
    const idB = this.#ids[b] as NodeId;
    this.#ids[a] = idB;
    this.#ids[b] = idA;
    this.#positions.set(idB, a);
    this.#positions.set(idA, b);
  }
}
