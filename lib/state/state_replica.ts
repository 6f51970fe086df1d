import { type Clock, type Json, MachineRunner, type Millis, type Timer } from "../core/mod.ts";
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
 * This node's copy of the state. The log of consensus changes it, and makes it the same on every
 * node; watches wait for its changes.
 *
 * While this node leads, it also proposes what only a leader may: the end of leases and sessions
 * whose time is over, and the compaction of old history.
 */
export class StateReplica implements ReplicatedMachine {
  readonly #clock: Clock;
  readonly #consensus: ConsensusService;
  readonly #lessor = new Lessor((lease) => this.#state.leaseKeyCount(lease));
  #sweeping: Timer | undefined;
  readonly #leases: MachineRunner<LessorInput, ProposeExpire>;
  /** By the id of a watch: called when it has changes to take, or has to look again. */
  readonly #wakers = new Map<string, () => void>();
  readonly tables: readonly string[];
  readonly #registry: TableRegistry;
  #state: State;
  readonly #watches: Watches;

  /**
   * Attaches the copy to the log of consensus.
   *
   * @param registry the tables of the state.
   */
  constructor(clock: Clock, consensus: ConsensusService, registry: TableRegistry) {
    this.tables = registry.further;
    this.#registry = registry;
    this.#state = new State(registry);
    this.#watches = new Watches(this.#state);
    this.#clock = clock;
    this.#consensus = consensus;
    this.#leases = new MachineRunner(
      clock,
      this.#lessor,
      { type: "tick" },
      ({ command }) => this.#propose(command as unknown as Json),
    );
    consensus.onLeading.subscribe((isLeading) =>
      this.#leases.input(
        isLeading ? { type: "elected", alive: this.#state.expirables() } : { type: "deposed" },
      )
    );
    consensus.onApplied.subscribe(() => this.#compact());
    consensus.attach(this);
  }

  /** The clock of this node. */
  get clock(): Clock {
    return this.#clock;
  }

  /** The state, as far as this node has applied the log: it may be behind. */
  get state(): State {
    return this.#state;
  }

  /** The watches of the state. */
  get watches(): Watches {
    return this.#watches;
  }

  /** How long a lease has left; `undefined` where this node does not lead, or there is none. */
  leaseLeftMs(lease: number): Millis | undefined {
    return this.#lessor.leaseLeftMs(this.#clock.now(), lease);
  }

  /**
   * Has `woken` called whenever the watch of that id has changes, or has to look again.
   *
   * @param woken `undefined` ends that.
   */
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
    for (const change of expiry) this.#leases.input(change);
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
    if (compaction !== undefined) this.#propose(compaction as unknown as Json);
  }

  /**
   * Proposes a command without waiting. If it is not committed, the next leader proposes it again.
   */
  #propose(command: Json): void {
    this.#consensus.raft.propose(command).catch(() => {});
  }

  #wake(ids: readonly string[]): void {
    for (const id of ids) this.#wakers.get(id)?.();
  }
}
