import { type Clock, MachineRunner, type Millis, type PendingSync } from "../core/mod.ts";
import type { Consensus, ConsensusEffect, ConsensusInput, Entry } from "./raft/mod.ts";

type SingleInput = Exclude<ConsensusInput, { type: "batch" }>;

const TICK = { type: "tick" } as const;
/** Inputs that might as well have arrived later. Any other ends a wait for the disk first. */
const MAY_WAIT: ReadonlySet<string> = new Set(["message", "batch", "propose", "read"]);
/** Effects that change neither the role nor the configuration, which `status()` shows at once. */
const ROUTINE: ReadonlySet<string> = new Set(["send", "accepted", "refused", "read-ready"]);

/** What the runner needs of the Raft driver. */
export interface RaftDriver {
  /** Performs an effect to its end. */
  perform(effect: ConsensusEffect): void;
  /** Appends entries. Returns their sync, unless they are durable already. */
  append(entries: readonly Entry[]): PendingSync | undefined;
  /** Called, after the runner has stopped, with what either of these or a sync has thrown. */
  failed(error: unknown): void;
}

/** A turn whose remaining effects wait for the disk. */
interface HeldTurn {
  readonly sync: PendingSync;
  readonly effects: Iterator<ConsensusEffect>;
  /** When to finish it, blocking if need be. */
  finishAt: Millis;
}

/**
 * Runs Raft, and frees the thread while appended commands are synced.
 *
 * Raft cannot tell this from a blocking sync: it gets no input, and no later effect is performed,
 * until the entries are durable. A sync that takes longer than `holdMs` blocks after all. That
 * bounds the waiting inputs, and keeps a node with a stalled disk from acting as a healthy master.
 */
export class RaftRunner {
  readonly #clock: Clock;
  readonly #consensus: Consensus;
  readonly #driver: RaftDriver;
  readonly #holdMs: Millis;
  readonly #runner: MachineRunner<ConsensusInput, never>;
  #held: HeldTurn | undefined;
  /** Invariant: empty unless a turn is held. */
  #waiting: SingleInput[] = [];
  #isStopped = false;

  constructor(
    clock: Clock,
    consensus: Consensus,
    driver: RaftDriver,
    holdMs: Millis,
  ) {
    this.#clock = clock;
    this.#consensus = consensus;
    this.#driver = driver;
    this.#holdMs = holdMs;
    const machine = {
      handle: (now: Millis, input: ConsensusInput) => (this.#take(now, input), []),
      nextDeadline: () => this.#held?.finishAt ?? consensus.nextDeadline(),
    };
    this.#runner = new MachineRunner<ConsensusInput, never>(clock, machine, TICK, () => {});
  }

  input(input: ConsensusInput): void {
    this.#runner.input(input);
  }

  /** Drops a held turn, as a crash would. */
  stop(): void {
    this.#isStopped = true;
    this.#runner.stop();
  }

  #take(now: Millis, input: ConsensusInput): void {
    const held = this.#held;
    if (held === undefined) this.#turn(now, input, true);
    else if (input.type === "tick") {
      if (now >= held.finishAt) this.#resume(held, true);
    } else if (MAY_WAIT.has(input.type)) {
      for (const each of input.type === "batch" ? input.inputs : [input]) this.#waiting.push(each);
    } else {
      this.#resume(held, false);
      this.#turn(this.#clock.now(), input, true);
    }
  }

  #resume({ sync, effects }: HeldTurn, mayHold: boolean): void {
    let inputs = this.#waiting;
    this.#waiting = [];
    this.#held = undefined;
    try {
      sync.finish();
    } catch (error) {
      return this.#fail(error);
    }
    this.#perform(effects);
    if (this.#consensus.isLeader) {
      // In one turn, what these replies commit would wait for the sync of the new proposals.
      const others = inputs.filter(({ type }) => type !== "propose");
      if (others[0]) this.#turn(this.#clock.now(), { type: "batch", inputs: others }, false);
      inputs = inputs.filter(({ type }) => type === "propose");
    }
    const now = this.#clock.now();
    // Under constant load every timer fires during some sync.
    if (now >= (this.#consensus.nextDeadline() ?? Infinity)) inputs.push(TICK);
    if (inputs[0]) this.#turn(now, { type: "batch", inputs }, mayHold);
  }

  #turn(now: Millis, input: ConsensusInput, mayHold: boolean): void {
    if (this.#isStopped) return;
    const effects = this.#consensus.handle(now, input);
    this.#perform(effects[Symbol.iterator](), mayHold && effects.every(isRoutine));
  }

  #perform(effects: Iterator<ConsensusEffect>, mayHold = false): void {
    try {
      while (!this.#isStopped) {
        const { done, value: effect } = effects.next();
        if (done) return;
        if (effect.type === "persist" && mayHold) {
          const sync = this.#driver.append(effect.entries ?? []);
          if (sync !== undefined) return this.#hold(sync, effects);
        } else this.#driver.perform(effect);
      }
    } catch (error) {
      this.#fail(error);
    }
  }

  #hold(sync: PendingSync, effects: Iterator<ConsensusEffect>): void {
    // A held leader cannot step down, and must not act as master once another may be elected.
    const finishAt = Math.min(this.#clock.now() + this.#holdMs, this.#consensus.stepsDownAt);
    const held = this.#held = { sync, effects, finishAt };
    sync.onReturn(() => {
      held.finishAt = -Infinity;
      if (this.#held === held) this.#runner.input(TICK);
    });
  }

  /** Raft assumes that a write has succeeded, so no later effect may run. */
  #fail(error: unknown): void {
    this.stop();
    this.#driver.failed(error);
  }
}

function isRoutine(effect: ConsensusEffect): boolean {
  if (effect.type === "persist") {
    if ((effect.vote ?? effect.snapshot ?? effect.truncateFrom) !== undefined) return false;
  } else if (effect.type !== "apply") return ROUTINE.has(effect.type);
  return effect.entries?.every(({ type }) => type === "command") === true;
}
