import type { Millis } from "../../../base/core/mod.ts";
import type { Context } from "./context.ts";
import type { WorkerNumber } from "./interface.ts";
import { START_SHARE_MS, STARTS_AT_ONCE, TRIAL_MS } from "./limits.ts";
import { Slot } from "./slot.ts";
import { WorkerProcess } from "./worker_process.ts";

/** The replacement of a slot's worker by a new one, which must first pass its trial. */
interface Replacement {
  readonly slot: Slot;
  /** How long the new worker must stay ready. */
  readonly trialMs: Millis;
  /** The new worker, once there is room to spawn it. */
  successor?: WorkerProcess;
  /** The old worker, once the new one has taken its slot. */
  leaver?: WorkerProcess;
}

/** A program's workers: those in slots, at most one on trial, and those that are stopping. */
export class WorkerPool {
  readonly workers = new Map<WorkerNumber, WorkerProcess>();
  slots: readonly Slot[] = [];
  /** The most processes at once, not counting one on trial. */
  most: number;
  readonly #context: Context;
  readonly #isTaken: (number: number) => boolean;
  #replacement: Replacement | undefined;
  #lastWorker: WorkerNumber = 0;
  #lastSlot = 0;

  constructor(context: Context, isTaken: (number: number) => boolean) {
    this.#isTaken = isTaken;
    this.#context = context;
    this.most = context.options.workers[1];
  }

  get isReplacing(): boolean {
    return this.#replacement !== undefined;
  }

  /** Whether any worker is ready. */
  get isReady(): boolean {
    return this.workers.values().some(({ state }) => state === "ready");
  }

  /** Whether every slot has a ready worker. */
  get isComplete(): boolean {
    return this.slots.every(({ worker }) => worker?.state === "ready");
  }

  /** When the latest worker became ready; `Infinity` while one is starting. */
  get grownAt(): Millis {
    let grownAt = -Infinity;
    for (const { state, since } of this.workers.values()) {
      if (state === "starting") return Infinity;
      if (state === "ready") grownAt = Math.max(grownAt, since);
    }
    return grownAt;
  }

  /** A worker's slot; `undefined` if it has left it or is on trial beside the old worker. */
  slotOf(worker: WorkerProcess): Slot | undefined {
    return this.slots.find((slot) => slot.worker === worker);
  }

  /** Adds slots, or removes the least used. */
  resize(count: number): void {
    const missing = count - this.slots.length;
    if (missing > 0) {
      const added = Array.from(
        { length: missing },
        () => new Slot(this.#context, ++this.#lastSlot),
      );
      this.slots = [...this.slots, ...added];
      return;
    }
    while (this.slots.length > count) {
      const given = leastUsed(this.slots.filter((slot) => slot !== this.#replacement?.slot));
      this.slots = this.slots.filter((slot) => slot !== given);
      given.worker?.retire();
    }
  }

  /** Stops all workers gracefully, and creates `count` empty slots. */
  renew(count: number): void {
    this.#replacement = undefined;
    this.slots = [];
    for (const worker of this.workers.values()) worker.retire();
    this.resize(count);
  }

  /** Removes a worker that has ended, and returns whether it was on trial. */
  remove(worker: WorkerProcess): boolean {
    this.workers.delete(worker.id);
    const wasOnTrial = this.isOnTrial(worker);
    if (wasOnTrial) this.#replacement = undefined;
    return wasOnTrial;
  }

  isOnTrial(worker: WorkerProcess): boolean {
    const { successor, leaver } = this.#replacement ?? {};
    return successor === worker && leaver === undefined;
  }

  /** Ends a ready worker so that its slot is filled again, without counting a crash. */
  discard(worker: WorkerProcess, reason: string): void {
    if (worker.state !== "ready") return;
    this.slotOf(worker)?.fill(undefined);
    worker.condemn(reason);
    const replacement = this.#replacement;
    if (replacement?.successor !== worker || replacement.leaver !== undefined) return;
    // A bad call is no fault of new code, and under steady bad calls no trial would ever finish.
    this.#replacement = undefined;
    replacement.slot.fill(undefined)?.retire();
  }

  /** Starts the workers that are missing. */
  fill(): void {
    const { now } = this.#context;
    for (const slot of this.slots) {
      if (slot.startAt > now || !this.#isVacant(slot)) continue;
      if (this.#nextStartAt > now) return;
      slot.fill(this.#spawn(slot));
    }
  }

  replace(slot: Slot, minHealthyMs: Millis = 0): void {
    this.#replacement = { slot, trialMs: Math.max(TRIAL_MS, minHealthyMs) };
    // A daemon may hold a port that the new one needs, and an unready worker is not worth keeping.
    const mayOverlap = !this.#isDaemon && !this.#context.options.isStopFirst;
    const isKept = slot.worker?.state === "ready" && mayOverlap;
    if (!isKept && slot.worker !== undefined) slot.fill(undefined)?.retire();
    this.reviewReplacement();
  }

  /** Starts the new worker, and lets it take over once it has passed its trial. */
  reviewReplacement(): void {
    const replacement = this.#replacement;
    if (replacement === undefined) return;
    const { slot, trialMs } = replacement;
    if (replacement.leaver === undefined) {
      if (replacement.successor === undefined && !this.#hasRoom) return;
      const successor = replacement.successor ??= this.#spawn(slot);
      // The old worker may have ended meanwhile.
      if (slot.worker === undefined) slot.fill(successor);
      if (this.#context.now < provenAt(successor, trialMs)) return;
      if (slot.worker !== successor) {
        replacement.leaver = slot.fill(successor) as WorkerProcess;
        replacement.leaver.retire();
      }
    }
    const { leaver } = replacement;
    if (leaver === undefined || !this.workers.has(leaver.id)) this.#replacement = undefined;
  }

  /** When a slot is next to be filled, or a trial ends. */
  get dueAt(): Millis {
    const { successor, leaver, trialMs = 0 } = this.#replacement ?? {};
    const dueAt = successor === undefined || leaver !== undefined
      ? Infinity
      : provenAt(successor, trialMs);
    let vacantAt = Infinity;
    for (const slot of this.slots) {
      if (this.#isVacant(slot)) vacantAt = Math.min(vacantAt, slot.startAt);
    }
    return Math.min(dueAt, Math.max(vacantAt, this.#nextStartAt));
  }

  /** The earliest time of the next spawn, given the limit on concurrent starts. */
  get #nextStartAt(): Millis {
    const startedAt: Millis[] = [];
    for (const { state, since } of this.workers.values()) {
      if (state === "starting") startedAt.push(since);
    }
    // The map is in start order.
    return (startedAt.at(-STARTS_AT_ONCE) ?? -Infinity) + START_SHARE_MS;
  }

  /** Whether a slot is empty, expects no successor, and can be filled now. */
  #isVacant(slot: Slot): boolean {
    const { slot: replaced, leaver } = this.#replacement ?? {};
    const isAwaited = slot === replaced && leaver === undefined;
    return slot.worker === undefined && !isAwaited && this.#hasRoom;
  }

  /** Whether another process may be started. */
  get #hasRoom(): boolean {
    if (this.#context.options.isStopFirst) {
      return this.workers.size === this.slots.filter(({ worker }) => worker).length;
    }
    // A daemon may hold a port, so it never overlaps with its predecessor.
    if (this.#isDaemon) return this.workers.size < this.slots.length;
    // An unhealthy web worker may drain for long, and its successor must not wait for that.
    if (this.#context.options.isWeb) return this.workers.size <= 2 * this.most;
    const { slot, successor } = this.#replacement ?? {};
    const isBesideAnother = slot?.worker !== successor;
    return this.workers.size < this.most + (isBesideAnother ? 1 : 0);
  }

  get #isDaemon(): boolean {
    const { protocol, isWeb } = this.#context.options;
    return protocol === "none" && isWeb !== true;
  }

  #spawn(slot: Slot): WorkerProcess {
    const isAgain = slot.worker === undefined && slot.number !== undefined;
    if (isAgain) slot.restarts++;
    const number = isAgain ? slot.number as number : this.#freeNumber();
    const worker = new WorkerProcess(this.#context, ++this.#lastWorker, number, slot.restarts);
    this.workers.set(worker.id, worker);
    return worker;
  }

  /** The lowest display number that is neither in use nor reserved for a restart. */
  #freeNumber(): number {
    const taken = new Set(this.slots.map(({ number }) => number));
    for (const worker of this.workers.values()) taken.add(worker.number);
    let number = 1;
    while (taken.has(number) || this.#isTaken(number)) number++;
    return number;
  }
}

/** When a new worker passes its trial. */
function provenAt({ state, since }: WorkerProcess, trialMs: Millis): Millis {
  return state === "ready" ? since + trialMs : Infinity;
}

/** The best slot to remove: unready, or else with the fewest calls, or else least recently used. */
function leastUsed(slots: readonly Slot[]): Slot {
  const unready = slots.find(({ worker }) => worker?.state !== "ready");
  if (unready !== undefined) return unready;
  const workerOf = ({ worker }: Slot) => worker as WorkerProcess;
  return slots.toSorted((a, b) =>
    workerOf(a).calls.size - workerOf(b).calls.size || workerOf(a).lastUsed - workerOf(b).lastUsed
  )[0] as Slot;
}
