import type { Millis } from "../core/mod.ts";
import type { Scheduler } from "./scheduler.ts";

/**
 * - `running`;
 * - `paused`: events queue up, as under SIGSTOP;
 * - `killed`: its host resets its connections and refuses new ones;
 * - `silent`: its host is off or isolated, and nothing responds.
 */
export type ProcessState = "running" | "paused" | "killed" | "silent";

/** An event that the process has not handled yet. */
interface Waiting {
  readonly at: Millis;
  readonly run: () => void;
}

/** One run of a process: its state and its queued events. */
export class SimProcess {
  /** Where it runs: 1 for the first machine. */
  readonly number: number;
  /** 0 for the first process on its host, incremented by each restart. */
  readonly generation: number;
  /** Simulates a slow host: each event or message is delayed by 0 to this, uniformly. */
  slowMs: Millis = 0;
  /** Until when it is blocked in a system call, and handles no events. */
  protected blockedUntil: Millis = -Infinity;
  readonly #scheduler: Scheduler;
  #state: ProcessState = "running";
  #diedAt: Millis = Infinity;
  /** The time of the latest queued event: later ones must not overtake it. */
  #busyUntil: Millis = -Infinity;
  /** Queued events, in order. */
  readonly #inbox: Waiting[] = [];

  /** Starts running. */
  constructor(scheduler: Scheduler, number: number, generation: number) {
    this.#scheduler = scheduler;
    this.number = number;
    this.generation = generation;
  }

  /** Its state. */
  get state(): ProcessState {
    return this.#state;
  }

  /** Whether it runs. */
  get isRunning(): boolean {
    return this.#state === "running";
  }

  /** Whether it was killed or lost power. */
  get isDead(): boolean {
    return this.#state === "killed" || this.#state === "silent";
  }

  /** Whether its machine answers at all. */
  get isPowered(): boolean {
    return this.#state !== "silent";
  }

  /** When it was killed or lost its power; `Infinity` while it lives. */
  get diedAt(): Millis {
    return this.#diedAt;
  }

  /** Delivers an event, in order and no sooner than `delayMs` from now; never if it is dead. */
  perform(run: () => void, delayMs: Millis = 0): void {
    if (this.isDead) return;
    const { now } = this.#scheduler;
    this.#busyUntil = Math.max(this.#busyUntil, now + delayMs);
    const at = Math.max(this.#busyUntil, this.blockedUntil);
    if (this.#state === "running" && at <= now && this.#inbox.length === 0) return run();
    this.#inbox.push({ at, run });
    if (at > now) this.#scheduler.at(at, () => this.goOn());
  }

  /** SIGSTOP. */
  pause(): void {
    if (this.#state === "running") this.#state = "paused";
  }

  /** SIGCONT: it then handles the queued events. */
  resume(): void {
    if (this.#state !== "paused") return;
    this.#state = "running";
    this.goOn();
  }

  /** Ends it by `kill -9` or a power loss. Returns whether it was alive. */
  end(how: "killed" | "silent"): boolean {
    const lived = !this.isDead;
    // The host of a dead process can still lose power.
    if (lived || how === "silent") this.#state = how;
    if (!lived) return false;
    this.#diedAt = this.#scheduler.now;
    return true;
  }

  /** Handles the queued events that are due. */
  protected goOn(): void {
    const { now } = this.#scheduler;
    while (this.#state === "running" && this.blockedUntil <= now) {
      const next = this.#inbox[0];
      if (next === undefined || next.at > now) return;
      this.#inbox.shift();
      next.run();
    }
  }
}
