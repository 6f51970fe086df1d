import { crc32 } from "node:zlib";
import type { Json } from "../../core/mod.ts";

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

/** A CRC-32 of a row's key and content. */
export function checksumOf(place: string, text: string): number {
  return crc32(text, crc32(place));
}
