import { Buffer } from "node:buffer";
import { crc32 } from "node:zlib";
import { EncodedJson, type Json, piecesBytes, writePieces } from "../../core/mod.ts";

/** The latest snapshot, as the `meta` table has it. */
export type SnapshotRow = {
  meta: Json & { index: number };
  /** The number of chunks; 0 for a new cluster's initial snapshot. */
  chunks: number;
};

/** Some consecutive entries that were made durable together. */
export interface LogRow {
  first: number;
  last: number;
  entries: string;
  checksum: number;
}

/**
 * A value's JSON for a row. With `EncodedJson` in it, that is UTF-8, so that nothing is decoded.
 * Insert it with `CAST(? AS TEXT)`.
 */
export function rowJson(value: unknown): string | Uint8Array {
  const pieces = EncodedJson.split(value);
  if (typeof pieces === "string") return pieces;
  const bytes = Buffer.allocUnsafe(piecesBytes(pieces));
  return bytes.subarray(0, writePieces(pieces, bytes));
}

/** A CRC-32 of a row's key and content. */
export function checksumOf(place: string, text: string | Uint8Array): number {
  return crc32(text, crc32(place));
}
