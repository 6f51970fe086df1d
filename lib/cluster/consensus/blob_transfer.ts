import {
  ClusterError,
  isInteger,
  type Json,
  type JsonObject,
  type StoredBlob,
  utf8Bytes,
} from "../../base/core/mod.ts";
import { BLOB_BATCH_IDS, BLOB_CALL_BYTES, BLOB_CALLS_IN_FLIGHT } from "./limits.ts";
import { batches, type StoredBlobs } from "./stored_blobs.ts";

/**
 * Copies the latest snapshot's blobs from an id on, skipping those that the receiver has. Neither
 * side keeps a transfer's state, so it resumes after a restart or under another leader.
 *
 *     {offer: [id, …]}          ─► [checksum | null, …]
 *     {blobs: [[id, text], …]}  ─► null, once they are durable
 *
 * @returns the id to continue from if a newer snapshot was taken meanwhile.
 * @throws what `call` throws.
 */
export async function sendBlobs(
  stored: StoredBlobs,
  firstId: number,
  call: (body: JsonObject) => Promise<Json>,
): Promise<number> {
  const { latest } = stored;
  const offers = batches(latest.ids.range(firstId), BLOB_BATCH_IDS, () => 1);
  // When one sender fails it closes the shared generator, which ends the others.
  const sendOffers = async (): Promise<void> => {
    for (const offer of offers) {
      const theirs = await call({ offer }) as (number | null)[];
      const wanted = offer.values()
        .filter((id, at) => theirs[at] === null || theirs[at] !== stored.checksum(id))
        .filter((id) => stored.latest.ids.has(id))
        .map((id): StoredBlob => [id, stored.read(id)]);
      for (const blobs of batches(wanted, BLOB_CALL_BYTES, wireBytes)) await call({ blobs });
    }
  };
  const results = await Promise.allSettled(
    Array.from({ length: BLOB_CALLS_IN_FLIGHT }, sendOffers),
  );
  for (const result of results) if (result.status === "rejected") throw result.reason;
  return latest.nextId;
}

/** Whether a request is one of {@linkcode sendBlobs}. */
export function isBlobRequest(body: JsonObject): boolean {
  return "offer" in body || "blobs" in body;
}

/**
 * Answers a request of {@linkcode sendBlobs}.
 *
 * @throws {ClusterError} `BAD_MESSAGE` when it is malformed, `STORE_FAILED`.
 */
export function receiveBlobs(stored: StoredBlobs, { offer, blobs }: JsonObject): Json {
  if (isBatchOf(offer, isId)) return offer.map((id) => stored.checksum(id));
  if (!isBatchOf(blobs, isBlob)) throw new ClusterError("BAD_MESSAGE", "Malformed blob transfer");
  stored.put(blobs);
  return null;
}

function wireBytes(blob: StoredBlob): number {
  return utf8Bytes(JSON.stringify(blob)) + 1;
}

function isBatchOf<T>(value: unknown, isItem: (item: unknown) => item is T): value is T[] {
  return Array.isArray(value) && value.length <= BLOB_BATCH_IDS && value.every(isItem);
}

function isId(value: unknown): value is number {
  return isInteger(value, 1);
}

function isBlob(value: unknown): value is StoredBlob {
  return Array.isArray(value) && isId(value[0]) && typeof value[1] === "string";
}
