/** A queue whose `shift` stays cheap however long it gets. */
export class Fifo<Item> {
  #arriving: Item[] = [];
  /** Older than `#arriving`, and reversed. */
  #ready: Item[] = [];

  /** Adds an item at the end. */
  push(item: Item): void {
    this.#arriving.push(item);
  }

  /** Takes all items, the oldest first. */
  takeAll(): Item[] {
    const all = this.#ready.reverse().concat(this.#arriving);
    [this.#ready, this.#arriving] = [[], []];
    return all;
  }

  /** Takes the oldest item. */
  shift(): Item | undefined {
    if (this.#ready.length === 0) {
      [this.#ready, this.#arriving] = [this.#arriving.reverse(), this.#ready];
    }
    return this.#ready.pop();
  }
}
