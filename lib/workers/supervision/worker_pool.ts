import type { Millis } from "../../core/mod.ts";
import type { Context } from "./context.ts";
import type { WorkerNumber } from "./interface.ts";
import { START_SHARE_MS, STARTS_AT_ONCE, TRIAL_MS } from "./limits.ts";
import { Slot } from "./slot.ts";
import { WorkerProcess } from "./worker_process.ts";

/** A worker that makes room for a new one, which has to prove itself first. */
interface Replacement {
  readonly slot: Slot;
  /** The new one, once there is room for it. */
  successor?: WorkerProcess;
  /** The old one, from when the new one has taken its place. */
  leaver?: WorkerProcess;
}

/**
 * The workers of a program: those that fill its slots, one that is to replace another, and those
 * that are on their way out.
 */
export class WorkerPool {
  readonly workers = new Map<WorkerNumber, WorkerProcess>();
  slots: readonly Slot[] = [];
  /** Processes at once, beside one that replaces another. */
  most: number;
  readonly #context: Context;
  #replacement: Replacement | undefined;
  #lastWorker: WorkerNumber = 0;

  constructor(context: Context) {
    this.#context = context;
    this.most = context.options.workers[1];
  }

  /** Whether some worker is being replaced. */
  get isReplacing(): boolean {
    return this.#replacement !== undefined;
  }

  /** Whether some worker takes calls. */
  get isReady(): boolean {
    return this.workers.values().some(({ state }) => state === "ready");
  }

  /** Whether every slot has a worker that takes calls. */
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

  /** Where a worker works, unless it is on its way out or in. */
  slotOf(worker: WorkerProcess): Slot | undefined {
    return this.slots.find((slot) => slot.worker === worker);
  }

  /** Adds slots, or takes those out that are missed the least. */
  resize(count: number): void {
    const missing = count - this.slots.length;
    if (missing > 0) {
      const added = Array.from({ length: missing }, () => new Slot(this.#context));
      this.slots = [...this.slots, ...added];
      return;
    }
    while (this.slots.length > count) {
      const given = leastUsed(this.slots.filter((slot) => slot !== this.#replacement?.slot));
      this.slots = this.slots.filter((slot) => slot !== given);
      given.worker?.retire();
    }
  }

  /** Ends all workers in order, and has so many slots to be filled anew. */
  renew(count: number): void {
    this.#replacement = undefined;
    this.slots = [];
    for (const worker of this.workers.values()) worker.retire();
    this.resize(count);
  }

  /** Takes a worker out that is gone; says whether it was new and had not proved itself yet. */
  remove(worker: WorkerProcess): boolean {
    this.workers.delete(worker.id);
    const { successor, leaver } = this.#replacement ?? {};
    const wasOnTrial = successor === worker && leaver === undefined;
    if (wasOnTrial) this.#replacement = undefined;
    return wasOnTrial;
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

  /** Begins to replace the worker of a slot. */
  replace(slot: Slot): void {
    this.#replacement = { slot };
    // A program that nobody calls may hold a port that the new one needs; and one that is not ready
    // is of no use beside the new one.
    const isKept = slot.worker?.state === "ready" && this.#context.options.protocol !== "none";
    if (!isKept && slot.worker !== undefined) slot.fill(undefined)?.retire();
    this.reviewReplacement();
  }

  /** Starts the new worker, and lets it take over once it has proved itself. */
  reviewReplacement(): void {
    const replacement = this.#replacement;
    if (replacement === undefined) return;
    const { slot } = replacement;
    if (replacement.leaver === undefined) {
      if (replacement.successor === undefined && !this.#hasRoom) return;
      const successor = replacement.successor ??= this.#spawn(slot);
      // The old one may have gone by itself.
      if (slot.worker === undefined) slot.fill(successor);
      if (this.#context.now < provenAt(successor)) return;
      if (slot.worker !== successor) {
        replacement.leaver = slot.fill(successor) as WorkerProcess;
        replacement.leaver.retire();
      }
    }
    const { leaver } = replacement;
    if (leaver === undefined || !this.workers.has(leaver.id)) this.#replacement = undefined;
  }

  /** When a slot is to be filled, or a new worker has proved itself. */
  get dueAt(): Millis {
    const { successor, leaver } = this.#replacement ?? {};
    const dueAt = successor === undefined || leaver !== undefined ? Infinity : provenAt(successor);
    let vacantAt = Infinity;
    for (const slot of this.slots) {
      if (this.#isVacant(slot)) vacantAt = Math.min(vacantAt, slot.startAt);
    }
    return Math.min(dueAt, Math.max(vacantAt, this.#nextStartAt));
  }

  /** When another worker may be started, beside those that are getting ready. */
  get #nextStartAt(): Millis {
    const startedAt: Millis[] = [];
    for (const { state, since } of this.workers.values()) {
      if (state === "starting") startedAt.push(since);
    }
    // They stand in the order in which they were started.
    return (startedAt.at(-STARTS_AT_ONCE) ?? -Infinity) + START_SHARE_MS;
  }

  /** Whether a slot is to be filled, there is room for that, and nobody is on the way to it. */
  #isVacant(slot: Slot): boolean {
    const { slot: replaced, leaver } = this.#replacement ?? {};
    const isAwaited = slot === replaced && leaver === undefined;
    return slot.worker === undefined && !isAwaited && this.#hasRoom;
  }

  /** Whether another process may be started. */
  get #hasRoom(): boolean {
    // What may hold a port is not started beside the one that it follows.
    if (this.#context.options.protocol === "none") return this.workers.size < this.slots.length;
    const { slot, successor } = this.#replacement ?? {};
    const isBesideAnother = slot?.worker !== successor;
    return this.workers.size < this.most + (isBesideAnother ? 1 : 0);
  }

  #spawn(slot: Slot): WorkerProcess {
    const isAgain = slot.worker === undefined && slot.number !== undefined;
    if (isAgain) slot.restarts++;
    const number = isAgain ? slot.number as number : this.#freeNumber();
    const worker = new WorkerProcess(this.#context, ++this.#lastWorker, number, slot.restarts);
    this.workers.set(worker.id, worker);
    return worker;
  }

  /** The lowest number for people that no worker has, nor will have. */
  #freeNumber(): number {
    const taken = new Set(this.slots.map(({ number }) => number));
    for (const worker of this.workers.values()) taken.add(worker.number);
    let number = 1;
    while (taken.has(number)) number++;
    return number;
  }
}

/** When a new worker has lasted for long enough to take over. */
function provenAt({ state, since }: WorkerProcess): Millis {
  return state === "ready" ? since + TRIAL_MS : Infinity;
}

/** The slot that is missed the least: not ready, else with few calls, else long not used. */
function leastUsed(slots: readonly Slot[]): Slot {
  const unready = slots.find(({ worker }) => worker?.state !== "ready");
  if (unready !== undefined) return unready;
  const workerOf = ({ worker }: Slot) => worker as WorkerProcess;
  return slots.toSorted((a, b) =>
    workerOf(a).calls.size - workerOf(b).calls.size || workerOf(a).lastUsed - workerOf(b).lastUsed
  )[0] as Slot;
}
