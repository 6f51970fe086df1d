import type { Millis } from "../../core/mod.ts";
import { PROFILES, rehearsalBytes } from "../../rehearsal/mod.ts";
import type { RehearsalPlan } from "./rehearsal_flags.ts";
import { UsageError } from "../exit_code.ts";

/** The share of its memory past which a process does little but collect garbage. */
const FULL_SHARE = 0.55;
/** The share of it that may come to be used before it is worth to see how much is garbage. */
const GARBAGE_SHARE = 0.15;
const MEGABYTE = 1_048_576;

/**
 * Refuses a rehearsal that would end for want of memory, or be slowed down by it.
 *
 * @param memoryBytes how much this process may use.
 * @throws {UsageError} saying how much it would take, what would fit, and how to give it more.
 */
export function checkMemory(plan: RehearsalPlan, memoryBytes: number): void {
  const bytes = bytesOf(plan);
  if (bytes <= memoryBytes) return;
  const { nodes, durationMs } = plan;
  const fits = (change: Partial<RehearsalPlan>) => bytesOf({ ...plan, ...change }) <= memoryBytes;
  const fewer = largest(nodes, (nodes) => nodes >= 2 && fits({ nodes }));
  const seconds = largest(durationMs / 1_000, (seconds) => fits({ durationMs: seconds * 1_000 }));
  const ways = [
    ...fewer >= 2 ? [`use fewer members (--nodes ${fewer})`] : [],
    ...seconds >= 1 ? [`shorten the run (--for ${seconds}s)`] : [],
    moreThan(bytes),
  ];
  throw new UsageError(
    `${nodes} members for ${durationMs / 1_000} s need about ${gigabytes(bytes)} of memory, and ` +
      `this process may use ${gigabytes(memoryBytes)}: ${ways.join(", or ")}`,
  );
}

/** How much memory this process uses, and may use. */
export interface Heap {
  /** How much it may use. */
  readonly limitBytes: number;
  /** How much is in use, garbage too. */
  usedBytes(): number;
  /** Collects all garbage now. */
  collect(): void;
}

/** The memory of this process. */
export async function ownHeap(): Promise<Heap> {
  const [{ default: v8 }, { default: vm }] = await Promise.all([
    import("node:v8"),
    import("node:vm"),
  ]);
  v8.setFlagsFromString("--expose-gc");
  return {
    limitBytes: v8.getHeapStatistics().heap_size_limit,
    usedBytes: () => v8.getHeapStatistics().used_heap_size,
    collect: vm.runInNewContext("gc") as () => void,
  };
}

/**
 * Ends a rehearsal that takes more than was reckoned, before the process does nothing but collect
 * garbage.
 */
export class MemoryWatch {
  readonly #heap: Heap;
  /** How much may be in use until it is known again how much of it is garbage. */
  #lookAtBytes: number;

  /** Has looked at nothing yet. */
  constructor(heap: Heap) {
    this.#heap = heap;
    this.#lookAtBytes = FULL_SHARE * heap.limitBytes;
  }

  /**
   * Looks whether there is room to go on.
   *
   * @param now simulated milliseconds.
   * @throws {UsageError} when hardly any is left.
   */
  look(now: Millis): void {
    const { limitBytes } = this.#heap;
    if (this.#heap.usedBytes() < this.#lookAtBytes) return;
    this.#heap.collect();
    const keptBytes = this.#heap.usedBytes();
    if (keptBytes > FULL_SHARE * limitBytes) {
      throw new UsageError(
        `After ${(now / 1_000).toFixed(1)} s the simulation has ${gigabytes(keptBytes)} in ` +
          `memory, and this process may use ${gigabytes(limitBytes)}: reduce --nodes or --for, ` +
          `or ${moreThan(2 * limitBytes)}`,
      );
    }
    // Collecting takes a while: it pays only when there may be much.
    this.#lookAtBytes = Math.max(FULL_SHARE * limitBytes, keptBytes + GARBAGE_SHARE * limitBytes);
  }
}

function bytesOf({ profile, ...plan }: RehearsalPlan): number {
  return rehearsalBytes({ ...plan, profile: PROFILES[profile] });
}

/** The largest number below `end` that fits, in two digits; 0 when none does. */
function largest(end: number, fits: (number: number) => boolean): number {
  let [low, high] = [0, Math.ceil(end)];
  while (high - low > 1) {
    const middle = (low + high) >> 1;
    if (fits(middle)) low = middle;
    else high = middle;
  }
  const step = 10 ** Math.max(0, String(low).length - 2);
  return Math.floor(low / step) * step;
}

function moreThan(bytes: number): string {
  return `raise the limit (DENO_V8_FLAGS=--max-old-space-size=${
    Math.ceil(1.1 * bytes / MEGABYTE)
  })`;
}

function gigabytes(bytes: number): string {
  return `${(bytes / 1e9).toFixed(bytes < 1e9 ? 2 : 1)} GB`;
}
