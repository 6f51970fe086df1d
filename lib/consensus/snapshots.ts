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
} from "../core/mod.ts";
import { sendBlobs } from "./blob_transfer.ts";
import {
  BLOB_WRITE_BYTES,
  SNAPSHOT_BYTES,
  SNAPSHOT_ENTRIES_MOST,
  SNAPSHOT_TURN_MS,
} from "./limits.ts";
import type { ConsensusInput, SnapshotMeta } from "./raft/mod.ts";
import type { MemberCalls } from "../rpc/mod.ts";
import {
  CHUNK_TIMEOUT_MS,
  type ReceivedSnapshot,
  sendSnapshot,
  SNAPSHOT_SERVICE,
} from "./snapshot_transfer.ts";
import type { MachineBlobs, MachineReader, ReplicatedMachine } from "./replicated_machine.ts";
import { batches, lostBlob, StoredBlobs, writeCost } from "./stored_blobs.ts";

/** The snapshots of what a node applied: taken, adopted, sent to others and received from them. */
export class Snapshots {
  /** The blobs that snapshots refer to. */
  readonly blobs: StoredBlobs;
  /** The transfer to each node. In its last phase it needs the log after `index`. */
  readonly #transfers = new Map<NodeId, { index?: number }>();
  readonly #clock: Clock;
  readonly #store: Store;
  readonly #rpc: MemberCalls;
  /** Abandons the one that is being written: taken here, or sent by another node. */
  #writing: AbortController | undefined;
  /** The last that arrived, until the consensus machine says what becomes of it. */
  #received: ReceivedSnapshot | undefined;
  /** The blobs of the snapshot that was last written in full. */
  #written: BlobSet | undefined;
  readonly #onFailure: (error: unknown) => void;
  #cleaning: Timer | undefined;
  #isStopped = false;

  /**
   * Takes and has none yet.
   *
   * @param onFailure stops the node when the store fails outside a call of this class.
   */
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
   * Puts the stored snapshot in its place, for a restart to begin with.
   *
   * @throws {ClusterError} `BAD_MESSAGE` when the stored snapshot is not whole.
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
        if (!collecting.next().done || hasRows) this.#cleaning = this.#clock.setTimer(0, step);
      } catch (error) {
        this.#onFailure(error);
      }
    };
    this.#cleaning = this.#clock.setTimer(0, step);
  }

  /**
   * Whether it is time for the next one. Each costs as much as the state is large, so there has to
   * be as much to gain: it waits until the log since the last one has as many bytes (D §5.1.2).
   *
   * @param since what was applied since the last one.
   */
  isDue(
    since: { readonly entries: number; readonly bytes: number },
    machine: Pick<ReplicatedMachine, "bytes">,
  ): boolean {
    const { snapshotEntries } = this.#store;
    if (snapshotEntries !== undefined) return since.entries >= snapshotEntries;
    if (since.bytes >= SNAPSHOT_BYTES || since.entries >= SNAPSHOT_ENTRIES_MOST) return true;
    return since.entries >= SNAPSHOT_ENTRIES && since.bytes >= machine.bytes;
  }

  /** One at a time: what the next one writes first removes what is on disk of another. */
  #begin(): AbortSignal {
    this.abandon();
    this.#writing = new AbortController();
    return this.#writing.signal;
  }

  /**
   * Takes a snapshot.
   *
   * @param index the place in the log up to which the machine is told.
   * @returns the input for the consensus machine once all of it is on disk; `undefined` when it was
   * abandoned.
   * @throws what the disk threw.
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
      await sleep(this.#clock, 0, signal);
      if (signal.aborted) return undefined;
      this.blobs.put(batch);
      blobs?.markSaved(batch);
    }
    if (!await writeSnapshot(this.#clock, this.#store, index, chunks, signal)) return undefined;
    this.#written = live;
    // Whatever was applied meanwhile: the index says which state is on disk.
    return { type: "snapshot-taken", index, sending: this.sending };
  }

  /** Moves the oldest blobs from memory to the store, ahead of the next snapshot. */
  spill(blobs: MachineBlobs): void {
    const [batch = []] = batches(blobs.unsaved(), BLOB_WRITE_BYTES, writeCost);
    this.blobs.put(batch);
    blobs.markSaved(batch);
  }

  /**
   * Makes the snapshot that was taken the latest. The store needs no entry that it covers: slow
   * followers are fed from the log in memory.
   */
  accept(snapshot: SnapshotMeta): void {
    this.#store.compact(snapshot.index, stored(snapshot));
    this.#adopted();
  }

  /**
   * Begins to take in what another node sends. Each chunk is read and on disk before the next
   * comes: a large state takes seconds, and a node that is not heard of for so long is taken for
   * dead.
   *
   * @param applied the place in the log up to which the machine is told: what is not behind it is
   * of no use, and the snapshot on disk may be of the same index.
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

  /** Holds a snapshot that another node sent; returns the input for the consensus machine. */
  received(received: ReceivedSnapshot): ConsensusInput {
    this.#received = received;
    const { from, term, meta } = received;
    return { type: "snapshot-received", from, term, snapshot: meta as unknown as SnapshotMeta };
  }

  /** What was received is of no use. */
  discard(): void {
    this.#received = undefined;
  }

  /**
   * Puts what was received in the place of the stored snapshot and log, and of what was applied.
   */
  install(snapshot: SnapshotMeta): void {
    const received = this.#received;
    this.#received = undefined;
    invariant(received?.meta["index"] === snapshot.index, "what is installed is what arrived last");
    this.#store.install(stored(snapshot));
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
   * @returns the input that tells the consensus machine how it went; `undefined` if a later
   * transfer to that node has replaced this one.
   * @throws {ClusterError} `STORE_FAILED` when it cannot be read: trying again would never end.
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
        { meta: meta as unknown as Json, chunks: [] };
      const { index } = snapshot.meta as unknown as SnapshotMeta;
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
      // A version without blobs: the chunks will tell it that the cluster is newer.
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

  /** Abandons the one that is being written, if there is one. */
  abandon(): void {
    this.#writing?.abort();
  }
}

/** The receiver's disk has failed, not ours: this node must not stop for it. */
function asRemoteFailure(error: unknown): never {
  if (!(error instanceof ClusterError) || error.code !== "STORE_FAILED") throw error;
  throw new ClusterError("UNREACHABLE", error.message, { cause: error });
}

type StoredMeta = Parameters<Store["install"]>[0];

function stored(snapshot: SnapshotMeta): StoredMeta {
  return snapshot as unknown as StoredMeta;
}

/**
 * Writes a state to disk over many turns of the event loop, so that the node keeps answering. Each
 * turn writes for about as long as other work took before it: at one chunk a turn, the log of a
 * busy node would grow far beyond its limit meanwhile.
 *
 * @param index the place in the log that the state is of.
 * @param chunks of the state as of `index`, whatever is applied while they are read.
 * @param signal abandons it: what is on disk by then counts for nothing.
 * @returns whether all of it is on disk: `false` when it was abandoned.
 * @throws what making or storing a chunk threw.
 */
export async function writeSnapshot(
  clock: Pick<Clock, "now" | "setTimer">,
  store: Pick<Store, "saveChunks">,
  index: number,
  chunks: Iterable<Json>,
  signal: AbortSignal,
): Promise<boolean> {
  const iterator = chunks[Symbol.iterator]();
  for (let part = 0;;) {
    const pausedAt = clock.now();
    await sleep(clock, 0, signal);
    if (signal.aborted) return false;
    const deadline = clock.now() + Math.min(clock.now() - pausedAt, SNAPSHOT_TURN_MS);
    do {
      const { done, value } = iterator.next();
      if (done) return true;
      store.saveChunks(index, part++, [value]);
    } while (clock.now() < deadline);
  }
}
