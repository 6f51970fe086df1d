import { isInteger, type Millis, RenewedMap } from "../core/mod.ts";

/** A call with a deadline. */
export interface PendingCall {
  /** When it expires, on the monotonic clock. */
  readonly deadline: Millis;
}

/**
 * The calls that await a response on one connection, by id.
 *
 * A timer per call would halve throughput, so the owner sweeps at the earliest deadline. `earliest`
 * may be too early (that call may have been answered), but never too late.
 */
export class PendingCalls<T extends PendingCall> {
  readonly #calls = new RenewedMap<number, T>();
  #lastId = 0;
  #earliest: Millis = Infinity;

  /** The number of pending calls. */
  get size(): number {
    return this.#calls.size;
  }

  /** No call's deadline is before this. */
  get earliest(): Millis {
    return this.#earliest;
  }

  /** Allocates an id that is unique on this connection. */
  draw(): number {
    return ++this.#lastId;
  }

  /** Whether an id was ever allocated. */
  wasDrawn(id: unknown): boolean {
    return isInteger(id, 1, this.#lastId);
  }

  /** Adds a call, and returns its new id. */
  add(call: T): number {
    const id = ++this.#lastId;
    this.#calls.set(id, call);
    if (call.deadline < this.#earliest) this.#earliest = call.deadline;
    return id;
  }

  /** The pending calls, oldest first. */
  values(): IterableIterator<T> {
    return this.#calls.values();
  }

  /** The pending call with this id. */
  get(id: number): T | undefined {
    return this.#calls.get(id);
  }

  /** Removes and returns a call, if it is pending. */
  take(id: number): T | undefined {
    const call = this.#calls.get(id);
    this.#calls.delete(id);
    return call;
  }

  /** Removes and returns the expired calls, with their ids. */
  expire(now: Millis): Array<[number, T]> {
    const expired: Array<[number, T]> = [];
    this.#earliest = Infinity;
    for (const entry of this.#calls) {
      if (entry[1].deadline <= now) expired.push(entry);
      else if (entry[1].deadline < this.#earliest) this.#earliest = entry[1].deadline;
    }
    for (const [id] of expired) this.#calls.delete(id);
    return expired;
  }

  /** Removes and returns all calls. */
  takeAll(): T[] {
    const calls = [...this.#calls.values()];
    this.#calls.clear();
    this.#earliest = Infinity;
    return calls;
  }

  /** Removes and returns the calls that match. */
  takeSome(isMeant: (call: T) => boolean): T[] {
    const taken = [...this.#calls].filter(([, call]) => isMeant(call));
    for (const [id] of taken) this.#calls.delete(id);
    return taken.map(([, call]) => call);
  }
}
