import {
  ClusterError,
  isInteger,
  isJsonObject,
  type Json,
  type JsonObject,
  type NodeId,
  type StoredSnapshot,
} from "../core/mod.ts";
import { SNAPSHOT_CHUNKS, SNAPSHOT_CHUNKS_IN_FLIGHT } from "./limits.ts";
import type { MemberCalls } from "../rpc/mod.ts";
import type { MachineReader } from "./replicated_machine.ts";

/** The service by which a snapshot reaches a member, chunk by chunk over the data link. */
export const SNAPSHOT_SERVICE = "muster.snapshot";

/** Milliseconds that one chunk may take. */
export const CHUNK_TIMEOUT_MS = 10_000;

/**
 * Sends a snapshot, one call per chunk and a few at a time, so a slow receiver is never flooded.
 *
 * @throws {ClusterError} when a chunk was not taken; the leader tries again later.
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

/** A snapshot that arrived whole, and is on disk. */
export interface ReceivedSnapshot {
  /** Which leader sent it. */
  from: NodeId;
  /** That leader's term. */
  term: number;
  /** What it covers. */
  meta: JsonObject;
  /** Puts it in the place of what was applied. */
  adopt: () => void;
}

/** Reads the snapshots that leaders send: one sender at a time, chunk by chunk. */
export class SnapshotReceiver {
  #term = 0;
  #coming: { from: NodeId; index: number; parts: number; reader: MachineReader } | undefined;
  readonly #begin: (index: number) => MachineReader;

  /** @param begin what reads a snapshot of that index. */
  constructor(begin: (index: number) => MachineReader) {
    this.#begin = begin;
  }

  /** That member leads: what another has sent a part of, nobody sends the rest of. */
  follow(leader: NodeId): void {
    if (leader !== this.#coming?.from) this.#coming = undefined;
  }

  /**
   * Takes one chunk.
   *
   * @returns the snapshot, with its last chunk.
   * @throws {ClusterError} `BAD_REQUEST` when the chunk is malformed or out of order, and what the
   * reader throws: then the snapshot has to come anew.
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
