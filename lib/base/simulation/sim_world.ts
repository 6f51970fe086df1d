import type { Millis, Random } from "../core/mod.ts";
import { BinaryHeap } from "../std/data_structures/binary_heap.ts";
import { CALM, type Conditions, transit } from "./conditions.ts";
import type { Scheduler, SimEvent } from "./scheduler.ts";

/** Simulated time, randomness and network paths, deterministic for a given seed. */
export class SimWorld implements Scheduler {
  /** The only source of randomness. */
  readonly random: Random;
  /** How the network behaves; it may be changed while the world runs. */
  readonly conditions: Conditions;
  /** Network partitions, by process number. */
  readonly cuts: Cuts = new Cuts();
  readonly #queue = new EventQueue<SimEvent>();
  #now: Millis;
  #events = 0;

  /** `conditions` override {@linkcode CALM}, and `startsAt` is the initial time. */
  constructor(random: Random, conditions: Partial<Conditions> = {}, startsAt: Millis = 0) {
    this.random = random;
    this.conditions = { ...CALM, ...conditions };
    this.#now = startsAt;
  }

  /** Simulated milliseconds. */
  get now(): Millis {
    return this.#now;
  }

  /** Events that have happened. */
  get events(): number {
    return this.#events;
  }

  /** Schedules an event. A time in the past means now. */
  at(time: Millis, event: SimEvent): void {
    this.#queue.add(Math.max(time, this.#now), event);
  }

  /** Schedules an event after a delay. */
  after(delay: Millis, event: SimEvent): void {
    this.at(this.#now + delay, event);
  }

  /** The duration of one transmission between two processes; `undefined` if it is lost. */
  transit(from: number, to: number): Millis | undefined {
    return this.cuts.reaches(from, to) ? transit(this.random, this.conditions) : undefined;
  }

  /** Sends a datagram or a TCP control packet once, without retransmission. */
  signal(from: number, to: number, arrive: () => void): void {
    const transitMs = this.transit(from, to);
    if (transitMs !== undefined) this.after(transitMs, arrive);
  }

  /** Runs the next event if it is due by `end`. Otherwise advances to `end` and returns false. */
  step(end: Millis): boolean {
    while (this.#queue.nextAt <= end) {
      const { at, event } = this.#queue.take() as { at: Millis; event: SimEvent };
      this.#now = at;
      if (typeof event === "function") event();
      else if (!event.wake(at)) continue;
      this.#events++;
      return true;
    }
    this.#now = end;
    return false;
  }

  /** Lets time pass. */
  advance(durationMs: Millis): void {
    const end = this.#now + durationMs;
    while (this.step(end));
  }

  /** Runs until `isDone`, checked after each event. Returns the time taken, unless it times out. */
  advanceUntil(isDone: () => boolean, withinMs: Millis): Millis | undefined {
    const start = this.#now;
    const end = start + withinMs;
    if (isDone()) return 0;
    while (this.step(end)) if (isDone()) return this.#now - start;
    return undefined;
  }
}

interface Item<Event> {
  readonly at: Millis;
  readonly order: number;
  readonly event: Event;
}

/** Events by time, and in insertion order for equal times. */
export class EventQueue<Event> {
  readonly #heap = new BinaryHeap((a: Item<Event>, b: Item<Event>) =>
    a.at - b.at || a.order - b.order
  );
  #order = 0;

  /** Events that are still to come. */
  get size(): number {
    return this.#heap.length;
  }

  /** When the next event is due; `Infinity` for none. */
  get nextAt(): Millis {
    return this.#heap.peek()?.at ?? Infinity;
  }

  /** Adds an event. */
  add(at: Millis, event: Event): void {
    this.#heap.push({ at, order: this.#order++, event });
  }

  /** Takes the next event out. */
  take(): { at: Millis; event: Event } | undefined {
    return this.#heap.pop();
  }
}

/**
 * Network partitions and one-way cuts. A cut either drops packets, like a pulled cable, or rejects
 * them, like a firewall that refuses new connections and resets open ones.
 */
export class Cuts<Id extends number | string = number> {
  /** Each member's side of the partition. A member on no side reaches all others. */
  readonly #parts = new Map<Id, number>();
  /** One-way cuts, as `from>to`. */
  readonly #ways = new Set<string>();
  /** The one-way cuts that reject. */
  readonly #refusing = new Set<string>();
  #isPartitionRefusing = false;

  /** Whether what `from` sends arrives at `to`. */
  reaches(from: Id, to: Id): boolean {
    if (this.#ways.size > 0 && this.#ways.has(`${from}>${to}`)) return false;
    if (this.#parts.size === 0) return true;
    const part = this.#parts.get(from);
    const other = this.#parts.get(to);
    return part === undefined || other === undefined || part === other;
  }

  /** Whether packets from `from` to `to` are rejected rather than delivered or dropped. */
  refuses(from: Id, to: Id): boolean {
    if (this.reaches(from, to)) return false;
    return this.#isPartitionRefusing || this.#refusing.has(`${from}>${to}`);
  }

  /** Replaces any partition with a new one, which rejects packets if `isRefusing`. */
  partition(parts: readonly (readonly Id[])[], isRefusing = false): void {
    this.#parts.clear();
    this.#isPartitionRefusing = isRefusing;
    parts.forEach((members, part) => members.forEach((member) => this.#parts.set(member, part)));
  }

  /** Cuts one direction; what is sent is lost. */
  cut(from: Id, to: Id): void {
    this.#ways.add(`${from}>${to}`);
  }

  /** Cuts one direction; what is sent is refused. */
  refuse(from: Id, to: Id): void {
    this.cut(from, to);
    this.#refusing.add(`${from}>${to}`);
  }

  /** Restores one direction. */
  mend(from: Id, to: Id): void {
    this.#ways.delete(`${from}>${to}`);
    this.#refusing.delete(`${from}>${to}`);
  }

  /** Ends the partition. One-way cuts remain. */
  unite(): void {
    this.#parts.clear();
    this.#isPartitionRefusing = false;
  }

  /** Removes the partition and all cuts. */
  heal(): void {
    this.unite();
    this.#ways.clear();
    this.#refusing.clear();
  }
}
