import type { Millis } from "../../../base/core/mod.ts";
import type { QueueOptions } from "../protocol/mod.ts";
import { SortedRows } from "./sorted_rows.ts";

/** A slot is a priority, the highest first: ten for jobs without records, then ten for the rest. */
export const PRIORITIES = 10;
/** Slots that a group has room for in a line's number. */
const SLOTS = 32;
/** Turns sort by slot, then by this counter. */
const TURNS = 2 ** 48;
/** Buckets in a rate's period: the achieved rate is at most one part in this many too low. */
const BUCKETS = 64;
/** The keys of `#counters`. */
const LAST_TURN = 0, REVIEW_FROM = 1;

/** The options that limit each group. */
export type GroupLimits = Pick<QueueOptions, "groupConcurrency" | "groupRate">;

/** The first job of a line, and what ranks it among the others. */
export type Head = [priority: number, turn: number, position: number, serial: number];

/** `filled` and `listed` are sets of slots: those with jobs, and those that are in `#turns`. */
type GroupRow = [
  group: number,
  turn: number,
  filled: number,
  listed: number,
  running: number,
  started: number,
];

/**
 * The lines of one queue's ready jobs that have a group or records, one for each group and slot.
 * Only the lines of groups below their limits are listed in turn order, so finding the next job
 * costs the same however many groups there are. Group 0 stands for no group, and has no limits.
 */
export class Groups {
  readonly #lines = new SortedRows<[line: number, position: number, serial: number]>(3, 2);
  readonly #turns = new SortedRows<[rank: number, group: number]>(2, 2);
  /** Group 0, and the groups that have ready or running jobs, or recent starts. */
  readonly #groups = new SortedRows<GroupRow>(6, 1);
  readonly #starts = new SortedRows<[expiresAt: Millis, group: number, count: number]>(3, 2);
  readonly #counters = new SortedRows(2, 1);
  /** Everything that a snapshot holds, in its order there. */
  readonly rows: readonly SortedRows[] = [
    this.#lines,
    this.#turns,
    this.#groups,
    this.#starts,
    this.#counters,
  ];
  readonly #limits: () => GroupLimits;

  /** `limits` returns the queue's current options. */
  constructor(limits: () => GroupLimits) {
    this.#limits = limits;
  }

  /** The number of jobs in all lines. */
  get size(): number {
    return this.#lines.size;
  }

  /** Adds a job to its line. Call `refresh` afterwards, as after `leave` and `countRunning`. */
  enter(group: number, slot: number, position: number, serial: number): void {
    this.#lines.set([group * SLOTS + slot, position, serial]);
    const row = this.#rowOf(group);
    row[2] |= 1 << slot;
    this.#groups.set(row);
  }

  /** Removes a job from its line. */
  leave(group: number, slot: number, position: number): void {
    const line = group * SLOTS + slot;
    this.#lines.delete(line, position);
    if (this.#lines.first(line)?.[0] === line) return;
    const row = this.#rowOf(group);
    row[2] &= ~(1 << slot);
    this.#groups.set(row);
  }

  /** Counts a job that begins or ceases to run. */
  countRunning(group: number, change: 1 | -1): void {
    const row = this.#rowOf(group);
    row[4] += change;
    this.#groups.set(row);
  }

  /** Lists a group's lines if it is below its limits, and forgets it if it is idle. */
  refresh(group: number): void {
    const row = this.#groups.get(group);
    if (row !== undefined) this.#store(row);
  }

  /** Counts a start, and sends the group to the back. */
  served(group: number, now: Millis): void {
    if (group === 0 && this.#groups.first(1) === undefined) return;
    const row = this.#rowOf(group);
    this.#list(row, 0);
    row[1] = this.#nextTurn();
    const { groupRate } = this.#limits();
    if (groupRate && group !== 0) {
      const bucketMs = Math.ceil(groupRate.perMs / BUCKETS);
      const expiresAt = Math.ceil(now / bucketMs) * bucketMs + groupRate.perMs;
      this.#starts.set([expiresAt, group, (this.#starts.get(expiresAt, group)?.[2] ?? 0) + 1]);
      row[5]++;
    }
    this.#store(row);
  }

  /** The limit that a group has reached, if any. */
  limitOf(group: number): "group-concurrency" | "group-rate" | undefined {
    const row = this.#groups.get(group);
    return row && this.#limitOf(row);
  }

  /** The turn of the jobs without a group. */
  get ungroupedTurn(): number {
    return this.#groups.get(0)?.[1] ?? 0;
  }

  /** The job whose turn it is among those with records, or among those without. */
  head(hasRecords: boolean): Head | undefined {
    const [row] = this.#listed(hasRecords, 1);
    if (row === undefined) return undefined;
    const slot = Math.floor(row[0] / TURNS);
    const [, position, serial] = this.#lines.first(row[1] * SLOTS + slot) as [0, number, number];
    return [slot % PRIORITIES, row[0] % TURNS, position, serial];
  }

  /** At least how many such jobs could be delivered, counted up to `limit`; 0 only if none. */
  deliverable(hasRecords: boolean, limit: number): number {
    let count = 0;
    for (const [rank, group] of this.#listed(hasRecords, limit)) {
      count += group === 0 ? this.#lines.of(Math.floor(rank / TURNS), limit).length : 1;
    }
    return Math.min(count, limit);
  }

  /** The limits have changed: `advance` will look at every group again. */
  review(): void {
    if (this.#groups.size > 0) this.#counters.set([REVIEW_FROM, 0]);
  }

  /** Milliseconds until `advance` has something to do; at most 0 if it has now. */
  dueInMs(now: Millis): Millis {
    if (this.#groups.size === 0) return Infinity;
    if (this.#counters.get(REVIEW_FROM) !== undefined || this.#staleStart(now)) return 0;
    return (this.#starts.first()?.[0] ?? Infinity) - now;
  }

  /** Forgets up to `limit` old starts, and continues a review with as many groups. */
  advance(now: Millis, limit: number): void {
    for (let left = limit; left > 0 && this.#starts.size > 0; left--) {
      const start = this.#staleStart(now);
      if (start === undefined) break;
      this.#starts.delete(start[0], start[1]);
      const row = this.#rowOf(start[1]);
      row[5] -= start[2];
      this.#store(row);
    }
    const from = this.#counters.get(REVIEW_FROM)?.[1];
    if (from === undefined) return;
    const rows = this.#groups.range(limit + 1, from);
    for (const row of rows) this.#store(row);
    if (rows.length > limit) this.#counters.set([REVIEW_FROM, (rows.at(-1) as GroupRow)[0]]);
    else this.#counters.delete(REVIEW_FROM);
  }

  /** Starts far in the future are stale too: the clock was set back, or the period shortened. */
  #staleStart(now: Millis): [Millis, number, number] | undefined {
    const first = this.#starts.first();
    if (first === undefined || first[0] <= now) return first;
    return this.#starts.first(now + 3 * (this.#limits().groupRate?.perMs ?? 0));
  }

  #listed(hasRecords: boolean, limit: number): [number, number][] {
    const from = hasRecords ? PRIORITIES * TURNS : 0;
    return this.#turns.range(limit, from).filter(([rank]) => rank < from + PRIORITIES * TURNS);
  }

  #limitOf([group, , , , running, started]: GroupRow): ReturnType<Groups["limitOf"]> {
    if (group === 0) return undefined;
    const { groupConcurrency, groupRate } = this.#limits();
    if (running >= (groupConcurrency ?? Infinity)) return "group-concurrency";
    return started >= (groupRate?.limit ?? Infinity) ? "group-rate" : undefined;
  }

  /** A new group joins at the back, so that a stream of new ones starves none. */
  #rowOf(group: number): GroupRow {
    return this.#groups.get(group) ?? [group, group === 0 ? 0 : this.#nextTurn(), 0, 0, 0, 0];
  }

  #nextTurn(): number {
    const turn = (this.#counters.get(LAST_TURN)?.[1] ?? 0) + 1;
    this.#counters.set([LAST_TURN, turn]);
    return turn;
  }

  #store(row: GroupRow): void {
    const [group, , filled, , running, started] = row;
    this.#list(row, this.#limitOf(row) === undefined ? filled : 0);
    if (group !== 0 && filled + running + started === 0) this.#groups.delete(group);
    else this.#groups.set(row);
  }

  #list(row: GroupRow, slots: number): void {
    const [group, turn, , listed] = row;
    for (let changed = slots ^ listed, slot = 0; changed !== 0; changed >>= 1, slot++) {
      if ((changed & 1) === 0) continue;
      if (slots >> slot & 1) this.#turns.set([slot * TURNS + turn, group]);
      else this.#turns.delete(slot * TURNS + turn, group);
    }
    row[3] = slots;
  }
}
