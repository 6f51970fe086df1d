import { invariant } from "../../../base/core/mod.ts";
import { LOCK_WAITERS } from "./limits.ts";
import type { Batch } from "./batch.ts";
import type { LockAcquire } from "./command.ts";
import type { LockResult } from "./command_result.ts";
import { CommandError } from "./checks.ts";

/** The prefix of the keys that show who holds and who waits for a lock. */
export const LOCK_PREFIX = "$lock/";

/** The place of a lease in the queue of a lock. */
interface Claim {
  readonly lease: number;
  readonly key: string;
}

/** The queues of all locks: an index over the keys under `LOCK_PREFIX`. */
export class LockTable {
  /** By lock name: the holder, then the waiters in FIFO order. No queue is empty. */
  readonly #queues = new Map<string, Claim[]>();

  /** How many locks are held. */
  get size(): number {
    return this.#queues.size;
  }

  /** The leases that hold or wait for a lock, the holder first. */
  leases(name: string): number[] {
    return (this.#queues.get(name) ?? []).map((claim) => claim.lease);
  }

  /** Acquires a lock for a lease, or queues for it. The keys change in the batch. */
  acquire(request: LockAcquire, batch: Batch): LockResult | CommandError {
    const { name, lease, wait = false } = request;
    const queue = this.#queues.get(name) ?? [];
    const place = queue.findIndex((claim) => claim.lease === lease);
    if (place >= 0) return this.#standing(name, queue, place, batch);
    if (queue.length > 0 && !wait) return this.#standing(name, queue, -1, batch, lease);
    if (queue.length > LOCK_WAITERS) {
      return new CommandError("TOO_MANY", `Lock "${name}" already has ${LOCK_WAITERS} waiters`);
    }
    const key = lockKey(name, lease);
    batch.put(key, { state: queue.length === 0 ? "held" : "waiting" }, lease);
    this.insert(name, lease);
    const joined = this.#queues.get(name) ?? [];
    return this.#standing(name, joined, joined.length - 1, batch);
  }

  /** Adds a lease at the end of a queue. */
  insert(name: string, lease: number): void {
    const claim: Claim = { lease, key: lockKey(name, lease) };
    const queue = this.#queues.get(name);
    if (queue === undefined) this.#queues.set(name, [claim]);
    else queue.push(claim);
  }

  /**
   * Removes leases from a queue, passing the lock on if the holder is among them. Stages the key
   * changes in `batch`, and returns whether any lease was queued.
   */
  withdraw(name: string, leases: ReadonlySet<number>, batch: Batch): boolean {
    const queue = this.#queues.get(name) ?? [];
    const left = queue.filter((claim) => !leases.has(claim.lease));
    if (left.length === queue.length) return false;
    for (const claim of queue) if (leases.has(claim.lease)) batch.delete(claim.key);
    const [first] = left;
    if (first === undefined) this.#queues.delete(name);
    else {
      this.#queues.set(name, left);
      if (first !== queue[0]) batch.put(first.key, { state: "held" }, first.lease);
    }
    return true;
  }

  #standing(name: string, queue: Claim[], place: number, batch: Batch, asking = 0): LockResult {
    const holder = queue[0];
    invariant(holder !== undefined, "a lock that is asked for has a holder");
    const result: LockResult = {
      type: "lock",
      name,
      key: queue[place]?.key ?? lockKey(name, asking),
      state: place < 0 ? "none" : place === 0 ? "held" : "waiting",
      ahead: place < 0 ? queue.length : place,
      holder: holder.lease,
    };
    const token = batch.read(holder.key)?.event.revision;
    if (place === 0 && token !== undefined) result.token = token;
    return result;
  }
}

/** The key that shows the claim of a lease to a lock. */
export function lockKey(name: string, lease: number): string {
  return `${LOCK_PREFIX}${name}/${lease}`;
}

/** The name of the lock in a key of `lockKey`; `undefined` for other keys. */
export function lockOf(key: string): string | undefined {
  return key.startsWith(LOCK_PREFIX)
    ? key.slice(LOCK_PREFIX.length, key.lastIndexOf("/"))
    : undefined;
}
