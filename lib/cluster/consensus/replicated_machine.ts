import type { BlobSet, CarriedPaths, Json, StoredBlob } from "../../base/core/mod.ts";

/**
 * The state machine that Raft replicates. A higher layer attaches it before the node joins.
 *
 * It receives only committed commands, in log order, and must be deterministic: two nodes that
 * applied the same entries have the same state.
 */
export interface ReplicatedMachine {
  /**
   * The supported tables that are newer than protocol 1. A command for one is proposed only once
   * every replica has reported support for it.
   */
  readonly tables: readonly string[];
  /** Where `apply` takes large values of a command as `EncodedJson`. Default: nowhere. */
  readonly carried?: CarriedPaths;
  /** Whether a command of a table was ever applied. From then on every replica must support it. */
  hasUsed(table: string): boolean;
  /**
   * Applies a committed command, and returns the result for its proposer.
   *
   * @param table the command's table, if it is newer than protocol 1.
   * @throws {ClusterError} `NEWER_CLUSTER` for an unknown command. The node must then stop.
   */
  apply(index: number, command: Json, table?: string): unknown;
  /** The approximate size of the state, and so the cost of a snapshot. */
  readonly bytes: number;
  /** Its blobs, which `bytes` and `snapshot` leave out. Another object after a restore. */
  readonly blobs?: MachineBlobs;
  /** The current state in chunks, unaffected by commands applied during iteration. */
  snapshot(): Iterable<Json>;
  /**
   * Starts reading a snapshot, leaving the current state intact. Each chunk is cheap, so the node
   * stays responsive between them.
   */
  restore(): MachineReader;
}

/** Reads the chunks that `snapshot` produced. */
export interface MachineReader {
  /** The blobs that the chunks refer to. */
  readonly blobs?: MachineBlobs;
  /**
   * Reads the next chunk.
   *
   * @throws {ClusterError} `BAD_MESSAGE` if it is malformed, `NEWER_CLUSTER` for an unknown table.
   */
  take(chunk: Json): void;
  /**
   * Ends the snapshot. Returns a function that replaces the state with it.
   *
   * @throws {ClusterError} `BAD_MESSAGE` if it is incomplete.
   */
  finish(): () => void;
}

/** The strings that a machine holds in memory only until the next snapshot. */
export interface MachineBlobs {
  /** Whether it ever had one. */
  readonly isUsed: boolean;
  /** How many it reads from `source`. */
  readonly savedCount: number;
  /** The approximate size of those in memory. */
  readonly unsavedBytes: number;
  /** Where it reads saved blobs. */
  source: { read(id: number): string } | undefined;
  /** The ids that exist now. */
  live(): BlobSet;
  /** Those in memory, oldest first. */
  unsaved(): Iterable<StoredBlob>;
  /** Frees the memory of blobs that `source` has now. */
  markSaved(blobs: readonly StoredBlob[]): void;
}
