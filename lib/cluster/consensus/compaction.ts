import {
  type Clock,
  ClusterError,
  type Store,
  type Timer,
  whenDurable,
} from "../../base/core/mod.ts";
import {
  BLOB_WRITE_BYTES,
  LOG_PIECE_BYTES,
  RECENT_BLOB_BYTES,
  RECENT_LOG_BYTES,
  RECLAIM_PAUSE_FACTOR,
  SPACE_CHECK_BYTES,
  UNSYNCED_SPILLS,
} from "./limits.ts";
import type { Consensus, ConsensusEffect, ConsensusInput } from "./raft/mod.ts";
import type { ReplicatedMachine } from "./replicated_machine.ts";
import type { Snapshots } from "./snapshots.ts";

/** What compaction needs of the Raft driver. */
export interface CompactionContext {
  readonly clock: Clock;
  readonly store: Pick<Store, "isDurable" | "whenDurable" | "flush">;
  readonly consensus: Pick<Consensus, "sinceSnapshot" | "isLeader" | "status">;
  readonly machine: ReplicatedMachine;
  readonly snapshots: Snapshots;
  /** The index of the last applied entry. */
  applied(): number;
  /** Passes an input to Raft. */
  step(input: ConsensusInput): void;
  /** Stops the node after a storage error. */
  fail(error: unknown): void;
}

/** Bounds a replica's log, memory and disk: it times snapshots, log trimming and blob writes. */
export class Compaction {
  readonly #context: CompactionContext;
  /** The index of the snapshot that is being taken. */
  #taking: number | undefined;
  /** Resolves when that snapshot is finished or abandoned. */
  #taken: Promise<void> = Promise.resolve();
  /** A snapshot that only frees space needs a later index and time than these. */
  #reclaimAfter = { index: 0, time: 0 };
  /** The bytes applied since the latest snapshot when the log was last trimmed. */
  #trimmedAtBytes = 0;
  #spilling: Timer | undefined;
  #unsyncedSpills = 0;
  #isStopped = false;

  constructor(context: CompactionContext) {
    this.#context = context;
  }

  /** Whether the store holds a log or dropped blobs that a snapshot and its cleanup would free. */
  get hasGarbage(): boolean {
    const { consensus, machine, snapshots } = this.#context;
    return consensus.sinceSnapshot.bytes >= SPACE_CHECK_BYTES ||
      snapshots.blobs.count > (machine.blobs?.savedCount ?? 0);
  }

  /** Starts a snapshot if the log has grown enough. */
  snapshotIfDue(): void {
    const { consensus, machine, snapshots } = this.#context;
    if (this.#taking !== undefined) return;
    if (snapshots.isDue(consensus.sinceSnapshot, machine)) this.#takeSnapshot();
  }

  /** Takes a snapshot early, so that the log and dropped blobs can be deleted. */
  reclaimSpace(): void {
    const { applied, clock, consensus } = this.#context;
    const { index, time } = this.#reclaimAfter;
    if (this.#isStopped || this.#taking !== undefined || applied() <= index) return;
    if (consensus.sinceSnapshot.entries > 0 && this.hasGarbage && clock.now() >= time) {
      this.#takeSnapshot();
    }
  }

  /** Sends a follower a snapshot that the log in memory continues. */
  sendSnapshot({ to, term, snapshot }: Extract<ConsensusEffect, { type: "send-snapshot" }>): void {
    const refresh = (): Promise<void> => this.#refreshSnapshot();
    void this.#stepAfter(this.#context.snapshots.send(to, term, snapshot, refresh));
  }

  /** Frees memory between snapshots: old entries and blobs are then only on disk. */
  limitMemory(): void {
    if (!this.#context.store.isDurable) return;
    this.#trimLog();
    this.#spillInTurns();
  }

  /** Writes blobs to disk, blocking, until at most that many bytes are only in memory. */
  spillDownTo(bytes: number): void {
    const { store, machine: { blobs }, snapshots } = this.#context;
    while (store.isDurable && blobs && blobs.unsavedBytes > bytes) {
      snapshots.spill(blobs);
      store.flush?.();
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#spilling?.cancel();
  }

  #trimLog(): void {
    const { consensus: { sinceSnapshot: { bytes } }, snapshots, step } = this.#context;
    if (Math.abs(bytes - this.#trimmedAtBytes) < LOG_PIECE_BYTES) return;
    this.#trimmedAtBytes = bytes;
    const { sending } = snapshots;
    step({ type: "trim-log", keepBytes: RECENT_LOG_BYTES, taking: this.#taking, sending });
  }

  /** Keeps a growing backlog out of memory between snapshots, which cost as much as its index. */
  #spillInTurns(): void {
    const { clock, fail, machine: { blobs }, snapshots, step, store } = this.#context;
    if (this.#isStopped || blobs === undefined || blobs.unsavedBytes <= RECENT_BLOB_BYTES) return;
    if (this.#unsyncedSpills >= UNSYNCED_SPILLS) return;
    try {
      snapshots.spill(blobs);
    } catch (error) {
      return fail(error);
    }
    step({ type: "bulk-write", bytes: BLOB_WRITE_BYTES });
    this.#unsyncedSpills++;
    whenDurable(store, () => {
      this.#unsyncedSpills--;
      if (this.#isStopped || blobs.unsavedBytes <= RECENT_BLOB_BYTES) return;
      this.#spilling ??= clock.setTimer(0, () => {
        this.#spilling = undefined;
        this.#spillInTurns();
      });
    });
  }

  /** Takes snapshots until the log in memory continues the latest one. */
  async #refreshSnapshot(): Promise<void> {
    const { consensus } = this.#context;
    while (!this.#isStopped && consensus.isLeader) {
      const { snapshot, firstIndex } = consensus.status();
      if ((snapshot?.index ?? 0) >= firstIndex - 1) return;
      if (this.#taking === undefined) this.#takeSnapshot();
      await this.#taken;
    }
    throw new ClusterError("NOT_MASTER", "The sender's term is over");
  }

  #takeSnapshot(): void {
    const { applied, clock, consensus, machine, snapshots, step } = this.#context;
    const [index, startedAt] = [applied(), clock.now()];
    // The same index would overwrite the snapshot.
    if (index <= (consensus.status().snapshot?.index ?? 0)) return;
    this.#taking = index;
    this.#taken = this.#stepAfter(snapshots.take(index, machine)).then(() => {
      const time = clock.now() + RECLAIM_PAUSE_FACTOR * (clock.now() - startedAt);
      this.#reclaimAfter = { index, time };
      this.#taking = undefined;
    });
    step({ type: "bulk-write", bytes: machine.bytes + (machine.blobs?.unsavedBytes ?? 0) });
  }

  /** Passes the result of background work to Raft. A failure stops the node. */
  async #stepAfter(work: Promise<ConsensusInput | undefined>): Promise<void> {
    try {
      const input = await work;
      if (input !== undefined) this.#context.step(input);
    } catch (error) {
      this.#context.fail(error);
    }
  }
}
