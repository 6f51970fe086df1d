import {
  type BlobSet,
  type Clock,
  ClusterError,
  invariant,
  type Json,
  type JsonObject,
  type NodeId,
  sleep,
  SNAPSHOT_ENTRIES,
  type Store,
  type Timer,
  whenDurable,
} from "../../base/core/mod.ts";
import { sendBlobs } from "./blob_transfer.ts";
import {
  BLOB_WRITE_BYTES,
  LOG_EXPANSION,
  SNAPSHOT_BYTES,
  SNAPSHOT_ENTRIES_MOST,
  SNAPSHOT_TURN_MS,
} from "./limits.ts";
import type { ConsensusInput, SnapshotMeta } from "./raft/mod.ts";
import type { MemberCalls } from "../../base/rpc/mod.ts";
import {
  CHUNK_TIMEOUT_MS,
  type ReceivedSnapshot,
  sendSnapshot,
  SNAPSHOT_SERVICE,
} from "./snapshot_transfer.ts";
import type { MachineBlobs, MachineReader, ReplicatedMachine } from "./replicated_machine.ts";
import { batches, lostBlob, StoredBlobs, writeCost } from "./stored_blobs.ts";

/** Takes, restores, sends and receives snapshots of the replicated state. */
export class Snapshots {
  /** The blobs that snapshots refer to. */
  readonly blobs: StoredBlobs;
  /** The transfer to each node. In its last phase it needs the log after `index`. */
  readonly #transfers = new Map<NodeId, { index?: number }>();
  readonly #clock: Clock;
  readonly #store: Store;
  readonly #rpc: MemberCalls;
  /** Aborts the snapshot that is being written, whether local or received. */
  #writing: AbortController | undefined;
  /** The last received snapshot, until Raft installs or discards it. */
  #received: ReceivedSnapshot | undefined;
  /** The blobs of the snapshot that was last written in full. */
  #written: BlobSet | undefined;
  readonly #onFailure: (error: unknown) => void;
  #cleaning: Timer | undefined;
  #isStopped = false;

  /** @param onFailure stops the node when the store fails outside a call of this class. */
  constructor(
    clock: Clock,
    store: Store,
    rpc: MemberCalls,
    onFailure: (error: unknown) => void = () => {},
  ) {
    this.blobs = new StoredBlobs(store.blobs, onFailure);
    this.#onFailure = onFailure;
    this.#clock = clock;
    this.#store = store;
    this.#rpc = { call: (to, request) => rpc.call(to, request).catch(asRemoteFailure) };
  }

  /**
   * Restores the stored snapshot at startup.
   *
   * @throws {ClusterError} `BAD_MESSAGE` if it is incomplete.
   */
  restoreInto(machine: ReplicatedMachine): void {
    if (machine.blobs !== undefined) machine.blobs.source = this.blobs;
    const snapshot = this.#store.latestSnapshot();
    if (snapshot === undefined) return;
    const reader = machine.restore();
    for (const chunk of snapshot.chunks) reader.take(chunk);
    this.#finish(reader, lostBlob)();
    this.#adopted();
  }

  /** Finishes reading a snapshot, and checks that all of its blobs are stored. */
  #finish(reader: MachineReader, errorOf: (missing: number) => ClusterError): () => void {
    const adopt = reader.finish();
    const live = reader.blobs?.live();
    const missing = this.blobs.firstMissing(live);
    if (missing !== undefined) throw errorOf(missing);
    if (reader.blobs !== undefined) reader.blobs.source = this.blobs;
    this.#written = live;
    return adopt;
  }

  #adopted(): void {
    this.blobs.latest = this.#written ?? this.blobs.latest;
    this.cleanUp();
  }

  /** Deletes what the latest snapshot has made obsolete, a little in each event-loop turn. */
  cleanUp(): void {
    this.#cleaning?.cancel();
    if (this.#isStopped || (this.#store.cleanUp === undefined && this.blobs.count === 0)) return;
    const collecting = this.blobs.collect();
    const step = (): void => {
      try {
        const hasRows = this.#store.cleanUp?.() === true;
        if (collecting.next().done && !hasRows) return;
        const current = this.#cleaning;
        whenDurable(this.#store, () => {
          if (this.#isStopped || this.#cleaning !== current) return;
          this.#cleaning = this.#clock.setTimer(0, step);
        });
      } catch (error) {
        this.#onFailure(error);
      }
    };
    this.#cleaning = this.#clock.setTimer(0, step);
  }

  /**
   * Whether the next snapshot is due. Its cost is proportional to the state, so within limits it
   * waits until the log since the last one is as large as the state, or on disk several times as
   * large (D §5.1.2).
   */
  isDue(
    since: { readonly entries: number; readonly bytes: number },
    machine: Pick<ReplicatedMachine, "bytes">,
  ): boolean {
    const { snapshotEntries } = this.#store;
    if (snapshotEntries !== undefined) return since.entries >= snapshotEntries;
    if (since.bytes >= SNAPSHOT_BYTES || since.entries >= SNAPSHOT_ENTRIES_MOST) return true;
    const factor = this.#store.isDurable ? LOG_EXPANSION : 1;
    return since.entries >= SNAPSHOT_ENTRIES && since.bytes >= factor * machine.bytes;
  }

  /** Aborts any snapshot in progress: the next one's first write deletes its chunks. */
  #begin(): AbortSignal {
    this.abandon();
    this.#writing = new AbortController();
    return this.#writing.signal;
  }

  /**
   * Takes a snapshot of a machine that has applied up to `index`. Resolves to the input for Raft
   * once it is stored, or to `undefined` if it was aborted. Rejects with the store's error.
   */
  async take(
    index: number,
    machine: Pick<ReplicatedMachine, "snapshot" | "blobs">,
  ): Promise<ConsensusInput | undefined> {
    const signal = this.#begin();
    const { blobs } = machine;
    const chunks = machine.snapshot();
    const live = blobs?.live();
    // The log that this snapshot replaces is the only durable copy of these blobs.
    for (const batch of batches([...blobs?.unsaved() ?? []], BLOB_WRITE_BYTES, writeCost)) {
      await nextTurn(this.#clock, this.#store, signal);
      if (signal.aborted) return undefined;
      this.blobs.put(batch);
      blobs?.markSaved(batch);
    }
    if (!await writeSnapshot(this.#clock, this.#store, index, chunks, signal)) return undefined;
    this.#written = live;
    // The snapshot is of `index`, even if more was applied meanwhile.
    return { type: "snapshot-taken", index, sending: this.sending };
  }

  /** Moves the oldest blobs from memory to the store, ahead of the next snapshot. */
  spill(blobs: MachineBlobs): void {
    const [batch = []] = batches(blobs.unsaved(), BLOB_WRITE_BYTES, writeCost);
    this.blobs.put(batch);
    blobs.markSaved(batch);
  }

  /**
   * Makes the snapshot just taken the latest, and deletes the stored entries that it covers. Slow
   * followers are served from the log in memory.
   */
  accept(snapshot: SnapshotMeta): void {
    this.#store.compact(snapshot.index, snapshot);
    this.#adopted();
  }

  /**
   * Starts receiving a snapshot. Each chunk is parsed and stored as it arrives: a large state takes
   * seconds, and a node that blocked for that long would be declared dead.
   *
   * @param applied the applied index. A snapshot that is not newer is ignored, since it could
   * overwrite the stored one of the same index.
   */
  receive(
    index: number,
    applied: number,
    machine: Pick<ReplicatedMachine, "restore">,
  ): MachineReader {
    if (index <= applied) return { take: () => {}, finish: () => () => {} };
    const signal = this.#begin();
    const reader = machine.restore();
    const check = () => {
      if (!signal.aborted) return;
      throw new ClusterError("BAD_REQUEST", "Another snapshot has started");
    };
    let part = 0;
    const take = (chunk: Json) => {
      check();
      reader.take(chunk);
      this.#store.saveChunks(index, part++, [chunk]);
    };
    const finish = () => {
      check();
      return this.#finish(
        reader,
        (id) => new ClusterError("BAD_REQUEST", `The snapshot came without blob ${id}`),
      );
    };
    return { take, finish };
  }

  /** Holds a received snapshot, and returns the input for Raft. */
  received(received: ReceivedSnapshot): ConsensusInput {
    this.#received = received;
    const { from, term, meta } = received;
    return { type: "snapshot-received", from, term, snapshot: meta as SnapshotMeta };
  }

  discard(): void {
    this.#received = undefined;
  }

  /** Replaces the stored snapshot, the log and the applied state with the received snapshot. */
  install(snapshot: SnapshotMeta): void {
    const received = this.#received;
    this.#received = undefined;
    invariant(received?.meta["index"] === snapshot.index, "what is installed is what arrived last");
    this.#store.install(snapshot);
    received.adopt();
    this.#adopted();
  }

  /** The indexes after which transfers need the log. */
  get sending(): number[] {
    return [...this.#transfers.values()].flatMap(({ index }) => index ?? []);
  }

  /**
   * Sends the latest snapshot to a node. Its blobs go first, and those of any snapshot taken
   * meanwhile, so the log has to be kept only for the newest blobs and the much smaller chunks.
   *
   * @param refresh takes a newer snapshot if the log was trimmed past the latest.
   * @returns the outcome as an input for Raft; `undefined` if a later transfer replaced this one.
   * @throws {ClusterError} `STORE_FAILED` if it cannot be read, which no retry would fix.
   */
  async send(
    to: NodeId,
    term: number,
    meta: SnapshotMeta,
    refresh?: () => Promise<void>,
  ): Promise<ConsensusInput | undefined> {
    const transfer: { index?: number } = {};
    this.#transfers.set(to, transfer);
    const isCurrent = (): boolean => this.#transfers.get(to) === transfer;
    const rpc: MemberCalls = {
      call: (node, request) =>
        isCurrent()
          ? this.#rpc.call(node, request)
          : Promise.reject(new ClusterError("CANCELLED", "Another transfer has started")),
    };
    try {
      let nextId = 1;
      while (nextId < this.blobs.latest.nextId) {
        nextId = await this.#sendBlobs(rpc, to, term, nextId);
      }
      transfer.index = 0;
      await refresh?.();
      while (nextId < this.blobs.latest.nextId) {
        nextId = await this.#sendBlobs(rpc, to, term, nextId);
      }
      // A cluster that has taken no snapshot yet starts from an empty state at index 0.
      const snapshot = this.#store.latestSnapshot() ??
        { meta, chunks: [] };
      const { index } = snapshot.meta as SnapshotMeta;
      transfer.index = index;
      await sendSnapshot(rpc, to, term, snapshot);
      return isCurrent() ? { type: "snapshot-sent", to, index } : undefined;
    } catch (error) {
      if (error instanceof ClusterError && error.code === "STORE_FAILED") throw error;
      return isCurrent() ? { type: "snapshot-failed", to } : undefined;
    } finally {
      if (isCurrent()) this.#transfers.delete(to);
    }
  }

  async #sendBlobs(rpc: MemberCalls, to: NodeId, term: number, firstId: number): Promise<number> {
    const call = (body: JsonObject): Promise<Json> =>
      rpc.call(to, {
        service: SNAPSHOT_SERVICE,
        body: { ...body, term },
        timeoutMs: CHUNK_TIMEOUT_MS,
      });
    try {
      return await sendBlobs(this.blobs, firstId, call);
    } catch (error) {
      // A receiver whose version has no blobs learns from the chunks that the cluster is newer.
      if (error instanceof ClusterError && error.code === "BAD_REQUEST") return Infinity;
      throw error;
    }
  }

  /** Stops writing to the store. */
  stop(): void {
    this.#isStopped = true;
    this.#cleaning?.cancel();
    this.abandon();
  }

  /** Aborts the snapshot that is being written, if any. */
  abandon(): void {
    this.#writing?.abort();
  }
}

/** The receiver's disk has failed, not ours: this node must not stop for it. */
function asRemoteFailure(error: unknown): never {
  if (!(error instanceof ClusterError) || error.code !== "STORE_FAILED") throw error;
  throw new ClusterError("UNREACHABLE", error.message, { cause: error });
}

/**
 * Writes a state to disk over many turns of the event loop, so that the node keeps answering. Each
 * turn writes for about as long as other work took before it: at one chunk a turn, the log of a
 * busy node would grow far beyond its limit meanwhile.
 *
 * @returns `false` if `signal` aborted it. The store then ignores the chunks written so far.
 */
export async function writeSnapshot(
  clock: Pick<Clock, "now" | "setTimer">,
  store: Pick<Store, "saveChunks" | "whenDurable">,
  index: number,
  chunks: Iterable<Json>,
  signal: AbortSignal,
): Promise<boolean> {
  const iterator = chunks[Symbol.iterator]();
  for (let part = 0;;) {
    const pausedAt = clock.now();
    await nextTurn(clock, store, signal);
    if (signal.aborted) return false;
    const deadline = clock.now() + Math.min(clock.now() - pausedAt, SNAPSHOT_TURN_MS);
    do {
      const { done, value } = iterator.next();
      if (done) return true;
      store.saveChunks(index, part++, [value]);
    } while (clock.now() < deadline);
  }
}

/** Yields to other work, and waits for the disk, so that unsynced writes do not pile up. */
async function nextTurn(
  clock: Pick<Clock, "now" | "setTimer">,
  store: Pick<Store, "whenDurable">,
  signal: AbortSignal,
): Promise<void> {
  const durable = new Promise<void>((resolve) => whenDurable(store, resolve));
  await sleep(clock, 0, signal);
  await durable;
}
