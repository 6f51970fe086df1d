import {
  type CarriedPaths,
  type Clock,
  type Json,
  MachineRunner,
  type Millis,
  type Sendable,
  type Timer,
} from "../../base/core/mod.ts";
import type { ConsensusService, MachineReader, ReplicatedMachine } from "../consensus/mod.ts";
import {
  type Blobs,
  Lessor,
  type LessorInput,
  type Outcome,
  proposeCompaction,
  type ProposeExpire,
  SnapshotReader,
  State,
  type TableRegistry,
  Watches,
} from "./store/mod.ts";

/**
 * This node's replica: applies the Raft log to the state, and wakes watches. On the leader it also
 * proposes the expiry of leases and sessions, and compaction.
 */
export class StateReplica implements ReplicatedMachine {
  readonly #clock: Clock;
  readonly #consensus: ConsensusService;
  readonly #lessor = new Lessor((lease) => this.#state.leaseKeyCount(lease));
  #sweeping: Timer | undefined;
  readonly #leases: MachineRunner<LessorInput, ProposeExpire>;
  /** Callbacks by watch id: see `wakeOnNews`. */
  readonly #wakers = new Map<string, () => void>();
  readonly tables: readonly string[];
  readonly carried: CarriedPaths;
  readonly #registry: TableRegistry;
  #state: State;
  readonly #watches: Watches;

  constructor(clock: Clock, consensus: ConsensusService, registry: TableRegistry) {
    this.tables = registry.further;
    this.carried = registry.carried;
    this.#registry = registry;
    this.#state = new State(registry);
    this.#watches = new Watches(this.#state);
    this.#clock = clock;
    this.#consensus = consensus;
    this.#leases = new MachineRunner(
      clock,
      this.#lessor,
      { type: "tick" },
      ({ command }) => this.#propose(command),
    );
    consensus.onLeading.subscribe((isLeading) =>
      this.#leases.input(
        isLeading ? { type: "elected", alive: this.#state.expirables() } : { type: "deposed" },
      )
    );
    consensus.onApplied.subscribe(() => this.#compact());
    consensus.attach(this);
  }

  get clock(): Clock {
    return this.#clock;
  }

  /** The state as applied on this node, which may lag. */
  get state(): State {
    return this.#state;
  }

  get watches(): Watches {
    return this.#watches;
  }

  /** A lease's remaining time; `undefined` on a follower, or if there is no such lease. */
  leaseLeftMs(lease: number): Millis | undefined {
    return this.#lessor.leaseLeftMs(this.#clock.now(), lease);
  }

  /** Sets or clears the callback for when a watch has changes or must be checked again. */
  wakeOnNews(id: string, woken: (() => void) | undefined): void {
    if (woken === undefined) this.#wakers.delete(id);
    else this.#wakers.set(id, woken);
  }

  hasUsed(table: string): boolean {
    return this.#state.hasUsed(table);
  }

  apply(index: number, command: Json, table?: string): Outcome {
    const { outcome, expiry, events, bulkDeletes, hasAdvanced } = this.#state.apply(
      index,
      command,
      table,
    );
    if (this.#lessor.isLeader) { for (const change of expiry) this.#leases.input(change); }
    this.#wake(this.#watches.feed(events, bulkDeletes));
    this.#sweepSoon();
    if (hasAdvanced) this.#wake(this.#watches.rebase(this.#state));
    return outcome;
  }

  get bytes(): number {
    const state = this.#state;
    return this.tables.reduce(
      (sum, name) => sum + (state.table(name)?.indexBytes ?? 0),
      state.status().bytes,
    );
  }

  get blobs(): Blobs {
    return this.#state.blobs;
  }

  snapshot(): Iterable<Json> {
    return this.#state.snapshotWithoutBlobs() as Iterable<Json>;
  }

  restore(): MachineReader {
    const reader = new SnapshotReader(this.#registry);
    const finish = () => {
      const state = State.of(reader);
      return () => {
        this.#state = state;
        this.#wake(this.#watches.rebase(state));
      };
    };
    return { take: (chunk) => reader.take(chunk), finish, blobs: reader.blobs };
  }

  /** Wakes all watches, which then end, and stops proposing. */
  stop(): void {
    this.#leases.stop();
    this.#sweeping?.cancel();
    for (const woken of [...this.#wakers.values()]) woken();
  }

  #sweepSoon(): void {
    if (!this.#state.sweeper.needsSweep) return;
    this.#sweeping ??= this.#clock.setTimer(0, () => {
      this.#sweeping = undefined;
      this.#state.sweeper.sweep();
      this.#sweepSoon();
    });
  }

  #compact(): void {
    if (!this.#consensus.raft.isLeader) return;
    const compaction = proposeCompaction(this.#state);
    if (compaction !== undefined) this.#propose(compaction);
  }

  /** Proposes without waiting. If the command is not committed, the next leader proposes it. */
  #propose(command: Sendable): void {
    this.#consensus.raft.propose(command).catch(() => {});
  }

  #wake(ids: readonly string[]): void {
    for (const id of ids) this.#wakers.get(id)?.();
  }
}
