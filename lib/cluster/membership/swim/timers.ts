import type { Millis } from "../../../base/core/mod.ts";
import { BinaryHeap } from "../../../base/std/data_structures/binary_heap.ts";

/** A timer of the machine. It runs once, unless `isCancelled` is set before. */
export interface MachineTimer {
  /** When it is due, on the node's monotonic clock. */
  at: Millis;
  /** Set to cancel it. */
  isCancelled: boolean;
  /** The callback. */
  readonly run: () => void;
}

/** The machine's timers, in a min-heap. Cancelled ones are dropped when they reach the top. */
export class Timers {
  readonly #heap = new BinaryHeap((a: MachineTimer, b: MachineTimer) => a.at - b.at);

  set(at: Millis, run: () => void): MachineTimer {
    const timer: MachineTimer = { at, isCancelled: false, run };
    this.#heap.push(timer);
    return timer;
  }

  /** When the next timer is due. */
  next(): Millis | undefined {
    while (this.#heap.peek()?.isCancelled) this.#heap.pop();
    return this.#heap.peek()?.at;
  }

  /** Runs the due timers in order. Timers that they set wait for the next call. */
  runDue(now: Millis): void {
    const due: MachineTimer[] = [];
    for (let at = this.next(); at !== undefined && at <= now; at = this.next()) {
      due.push(this.#heap.pop() as MachineTimer);
    }
    for (const timer of due) if (!timer.isCancelled) timer.run();
  }

  /** Postpones all timers equally, which preserves the heap order. */
  shift(lateness: Millis): void {
    for (const timer of this.#heap.toArray()) timer.at += lateness;
  }

  clear(): void {
    this.#heap.clear();
  }
}
