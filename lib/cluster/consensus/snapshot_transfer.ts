import {
  ClusterError,
  isInteger,
  isJsonObject,
  type Json,
  type JsonObject,
  type NodeId,
  type StoredSnapshot,
} from "../../base/core/mod.ts";
import { SNAPSHOT_CHUNKS, SNAPSHOT_CHUNKS_IN_FLIGHT } from "./limits.ts";
import type { MemberCalls } from "../../base/rpc/mod.ts";
import type { MachineReader } from "./replicated_machine.ts";

/** The service that receives a snapshot, chunk by chunk, over the data connection. */
export const SNAPSHOT_SERVICE = "muster.snapshot";

/** Milliseconds that one chunk may take. */
export const CHUNK_TIMEOUT_MS = 10_000;

/**
 * Sends a snapshot, one call per chunk and a few at a time, so a slow receiver is never flooded.
 *
 * @throws {ClusterError} if a chunk fails. The leader retries later.
 */
export async function sendSnapshot(
  rpc: MemberCalls,
  to: NodeId,
  term: number,
  snapshot: StoredSnapshot,
): Promise<void> {
  let part = 0;
  const send = (chunk: Json, isLast: boolean) =>
    rpc.call(to, {
      service: SNAPSHOT_SERVICE,
      body: { term, meta: snapshot.meta, part: part++, chunk, last: isLast },
      timeoutMs: CHUNK_TIMEOUT_MS,
    });
  const inFlight: Promise<Json>[] = [];
  for (const chunk of snapshot.chunks) {
    const sent = send(chunk, false);
    // Only the first failure is reported.
    sent.catch(() => {});
    inFlight.push(sent);
    // The first call opens the connection, which then keeps the others in order.
    if (part === 1 || inFlight.length >= SNAPSHOT_CHUNKS_IN_FLIGHT) await inFlight.shift();
  }
  await Promise.all(inFlight);
  await send(null, true);
}

/** A fully received snapshot, stored but not installed. */
export interface ReceivedSnapshot {
  /** The leader that sent it. */
  from: NodeId;
  /** That leader's term. */
  term: number;
  /** Its index, term and configuration. */
  meta: JsonObject;
  /** Replaces the applied state with it. */
  adopt: () => void;
}

/** Receives snapshots chunk by chunk, from one sender at a time. */
export class SnapshotReceiver {
  #term = 0;
  #coming: { from: NodeId; index: number; parts: number; reader: MachineReader } | undefined;
  readonly #begin: (index: number) => MachineReader;

  constructor(begin: (index: number) => MachineReader) {
    this.#begin = begin;
  }

  /** Drops a partial snapshot from any node other than the current leader. */
  follow(leader: NodeId): void {
    if (leader !== this.#coming?.from) this.#coming = undefined;
  }

  /**
   * Handles one chunk, and returns the snapshot after the last.
   *
   * @throws {ClusterError} `BAD_REQUEST` if the chunk is malformed or out of order, or the reader's
   * error. The transfer must then start again.
   */
  take(from: NodeId, body: Json): ReceivedSnapshot | undefined {
    if (!isJsonObject(body) || !isInteger(body["term"]) || !isInteger(body["part"])) {
      throw new ClusterError("BAD_REQUEST", "A snapshot's chunk needs a term and a part");
    }
    const { term, part, meta, chunk = null } = body;
    const index = isJsonObject(meta) ? meta["index"] : undefined;
    if (part === 0 && term >= this.#term && isInteger(index)) {
      this.#term = term;
      this.#coming = { from, index, parts: 0, reader: this.#begin(index) };
    }
    const coming = this.#coming;
    const isNext = from === coming?.from && term === this.#term && index === coming.index &&
      part === coming.parts;
    if (!isNext) {
      throw new ClusterError("BAD_REQUEST", `Chunk ${part} is not the next of this snapshot`);
    }
    this.#coming = undefined;
    const { reader } = coming;
    if (body["last"] === true) {
      return { from, term, meta: meta as JsonObject, adopt: reader.finish() };
    }
    if (part >= SNAPSHOT_CHUNKS) {
      throw new ClusterError("TOO_LARGE", `A snapshot has at most ${SNAPSHOT_CHUNKS} chunks`);
    }
    reader.take(chunk as Json);
    this.#coming = { ...coming, parts: part + 1 };
    return undefined;
  }
}
