import { LEASE_STEP_MS, type Machine, type Millis } from "../../../base/core/mod.ts";
import { BinaryHeap } from "../../../base/std/data_structures/binary_heap.ts";
import { EXPIRE_BATCH, EXPIRE_RETRY_MS, EXPIRE_WINDOW_MS, LEASE_KEYS } from "./limits.ts";
import type { Expire, Expired } from "./command.ts";
import type { ExpiryChange } from "./command_result.ts";

/** A lease or session that was granted or kept alive. */
export type ExpiryAlive = Extract<ExpiryChange, { type: "alive" }>;

/** The inputs of the {@linkcode Lessor}. */
export type LessorInput =
  | { type: "tick" }
  /** This node became leader: every lease and session gets its full TTL again. */
  | { type: "elected"; alive: Iterable<ExpiryAlive> }
  /** This node no longer leads. */
  | { type: "deposed" }
  | ExpiryChange;

/** The only effect: propose the expiry of leases and sessions. */
export interface ProposeExpire {
  /** The effect type. */
  type: "propose";
  /** The command to propose. */
  command: Expire;
}

/** A live lease or session. */
interface Timed {
  readonly kind: "lease" | "session";
  readonly id: number;
  counter: number;
  /** When its expiry is next proposed. Never decreases. */
  deadline: Millis;
}

/**
 * `at <= timed.deadline`: a keep-alive moves only the deadline, and the entry is reinserted when it
 * reaches the top of the heap.
 */
interface HeapEntry {
  readonly at: Millis;
  readonly timed: Timed;
}

/** Stale heap entries tolerated before the heap is rebuilt. */
const HEAP_SLACK = 1_024;

/**
 * The leader's timer for leases and sessions. It only proposes their expiry: the committed command
 * ends them, unless they were renewed in the meantime.
 *
 * Its own time follows the node's clock, but by at most `LEASE_STEP_MS` per input: after a clock
 * jump or a pause, holders have had no chance to renew.
 */
export class Lessor implements Machine<LessorInput, ProposeExpire> {
  #isLeader = false;
  /** The node's time at the latest input. */
  #lookedAt: Millis = -Infinity;
  /** The lessor's own time then. All deadlines use this time. */
  #time: Millis = 0;
  readonly #timed = new Map<number, Timed>();
  /** One entry for each of `#timed`, plus stale ones. */
  readonly #heap = new BinaryHeap((a: HeapEntry, b: HeapEntry) => a.at - b.at);
  readonly #keyCount: (lease: number) => number;
  /** How many keys the expiries of the current window delete, and when it ends. */
  #window = { keys: 0, end: 0 };

  /**
   * Starts as a follower.
   *
   * @param keyCount how many keys a lease has: large leases expire one after another.
   */
  constructor(keyCount: (lease: number) => number = () => 0) {
    this.#keyCount = keyCount;
  }

  /** Whether it keeps time. A follower's needs no changes, since `elected` lists everything. */
  get isLeader(): boolean {
    return this.#isLeader;
  }

  handle(now: Millis, input: LessorInput): ProposeExpire[] {
    this.#time += Math.max(0, Math.min(now - this.#lookedAt, LEASE_STEP_MS));
    this.#lookedAt = now;
    switch (input.type) {
      case "elected":
        this.#clear();
        this.#isLeader = true;
        for (const alive of input.alive) this.#keep(alive);
        break;
      case "deposed":
        this.#clear();
        this.#isLeader = false;
        break;
      case "alive":
        if (this.#isLeader) this.#keep(input);
        break;
      case "ended":
        this.#timed.delete(keyOf(input));
        this.#prune();
        break;
      case "tick":
        break;
    }
    return this.#due();
  }

  nextDeadline(): Millis | undefined {
    const first = this.#heap.peek();
    if (first === undefined) return undefined;
    return this.#lookedAt + Math.min(first.at - this.#time, LEASE_STEP_MS / 2);
  }

  /** A lease's remaining time; `undefined` on a follower, or if there is no such lease. */
  leaseLeftMs(now: Millis, id: number): Millis | undefined {
    const timed = this.#timed.get(keyOf({ kind: "lease", id }));
    if (timed === undefined) return undefined;
    const since = Math.max(0, Math.min(now - this.#lookedAt, LEASE_STEP_MS));
    return Math.max(0, timed.deadline - this.#time - since);
  }

  #clear(): void {
    this.#timed.clear();
    this.#heap.clear();
  }

  #keep(alive: ExpiryAlive): void {
    const key = keyOf(alive);
    const deadline = this.#time + alive.ttlMs;
    const known = this.#timed.get(key);
    if (known !== undefined) {
      known.counter = alive.counter;
      known.deadline = Math.max(known.deadline, deadline);
      return;
    }
    const timed: Timed = { kind: alive.kind, id: alive.id, counter: alive.counter, deadline };
    this.#timed.set(key, timed);
    this.#heap.push({ at: deadline, timed });
  }

  #due(): ProposeExpire[] {
    const now = this.#time;
    const due: Timed[] = [];
    for (let top = this.#heap.peek(); top !== undefined && top.at <= now; top = this.#heap.peek()) {
      this.#heap.pop();
      const { timed } = top;
      if (this.#timed.get(keyOf(timed)) !== timed) continue;
      if (timed.deadline <= now && !this.#fitsWindow(timed)) timed.deadline = this.#window.end;
      if (timed.deadline <= now) {
        due.push(timed);
        timed.deadline = now + EXPIRE_RETRY_MS;
      }
      this.#heap.push({ at: timed.deadline, timed });
    }
    const effects: ProposeExpire[] = [];
    for (let i = 0; i < due.length; i += EXPIRE_BATCH) {
      effects.push({ type: "propose", command: expireOf(due.slice(i, i + EXPIRE_BATCH)) });
    }
    return effects;
  }

  #fitsWindow({ kind, id }: Timed): boolean {
    if (kind === "session") return true;
    if (this.#time >= this.#window.end) {
      this.#window = { keys: 0, end: this.#time + EXPIRE_WINDOW_MS };
    }
    if (this.#window.keys >= LEASE_KEYS) return false;
    this.#window.keys += this.#keyCount(id);
    return true;
  }

  #prune(): void {
    const isEmpty = this.#timed.size === 0;
    if (!isEmpty && this.#heap.length <= 2 * this.#timed.size + HEAP_SLACK) return;
    this.#heap.clear();
    for (const timed of this.#timed.values()) this.#heap.push({ at: timed.deadline, timed });
  }
}

function expireOf(due: readonly Timed[]): Expire {
  const of = (kind: Timed["kind"]): Expired[] =>
    due.filter((timed) => timed.kind === kind).map(({ id, counter }) => ({ id, counter }));
  return { type: "expire", leases: of("lease"), sessions: of("session") };
}

/** A map key that needs no string: ids are positive. */
function keyOf({ kind, id }: { kind: "lease" | "session"; id: number }): number {
  return kind === "lease" ? id : -id;
}
