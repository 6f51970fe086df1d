import type { BlobSet, Json, StoredBlob } from "../core/mod.ts";

/**
 * What the log makes the same on every node: a part above consensus fills it, before the node
 * joins.
 *
 * It is told only what is committed, in the order of the log. Whatever a node is asked meanwhile it
 * answers from what it was told, so that two nodes that applied the same entries are the same.
 */
export interface ReplicatedMachine {
  /**
   * The tables that it knows beyond those that every node of protocol 1 knows: a command of one is
   * proposed only when every node has said that it knows it.
   */
  readonly tables: readonly string[];
  /**
   * Whether a command of a table was ever applied: every node that takes part has to know it from
   * then on.
   */
  hasUsed(table: string): boolean;
  /**
   * Applies a committed command.
   *
   * @param index the command's place in the log, above that of every command before.
   * @param table the table that it is of, unless every node of protocol 1 knows that.
   * @returns the answer to its proposer.
   * @throws {ClusterError} `NEWER_CLUSTER` when it does not know the command: then the node must
   * stop.
   */
  apply(index: number, command: Json, table?: string): unknown;
  /** Bytes of all of it, about: what a snapshot costs. */
  readonly bytes: number;
  /** Its blobs, which `bytes` and `snapshot` leave out. Another object after a restore. */
  readonly blobs?: MachineBlobs;
  /** All of it as of now, chunk by chunk, whatever is applied while the chunks are read. */
  snapshot(): Iterable<Json>;
  /**
   * Begins to read a snapshot, beside what there is. Each chunk costs little, so that a node that
   * gets them one by one answers in between.
   */
  restore(): MachineReader;
}

/** Reads what `snapshot` gave. */
export interface MachineReader {
  /** The blobs that the chunks refer to. */
  readonly blobs?: MachineBlobs;
  /**
   * Reads the next chunk.
   *
   * @throws {ClusterError} `BAD_MESSAGE` when it is not one of a snapshot, `NEWER_CLUSTER` when it
   * is of a table that the machine does not know.
   */
  take(chunk: Json): void;
  /**
   * All chunks were read.
   *
   * @returns what puts the snapshot in the place of what the machine has: nothing changes before.
   * @throws {ClusterError} `BAD_MESSAGE` when it is not whole.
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
