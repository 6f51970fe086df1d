import type { CarriedPaths, JsonObject } from "../../../base/core/mod.ts";
import type { CommandError } from "./checks.ts";
import type { CommandExecutor, Tables } from "./command_executor.ts";
import type { SnapshotContents, SnapshotHeader, SnapshotSection } from "./snapshot_chunk.ts";

/** How a command type is proposed and validated. */
export interface CommandRule {
  /** Who may propose it: any client, or only the leader itself. Default: `leader`. */
  readonly proposedBy?: "clients" | "leader";
  /** Whether it is safe to repeat, and so needs no session and sequence. Default: false. */
  readonly isRepeatable?: true;
  /** Whether the leader adds a random id, `drawnId`, when it proposes it. Default: false. */
  readonly drawsId?: true;
  /**
   * Where `parse` and `apply` take large values as `EncodedJson`, such as `jobs[].body`. Replicas
   * may get different forms, so both must give the same result. Default: nowhere.
   */
  readonly carried?: CarriedPaths;
  /** Validates a command. Must be deterministic, and independent of the state. */
  parse(data: JsonObject): CommandError | undefined;
}

/** The definition of a replicated table. See `mod.ts` for how to add one. */
export interface TableKind {
  /** An extension table's commands are named `NAME-…`. Nodes advertise their tables by name. */
  readonly name: string;
  /** Whether backups omit it, since the right to read keys does not cover it. Default: false. */
  readonly isSecret?: true;
  /** What a backup's header line includes of a secret table. Default: nothing. */
  readonly inBackups?: (table: ReplicatedTable) => JsonObject;
  /** The names of its snapshot sections, in order. */
  readonly sections: readonly string[];
  /** The prefix of its keys, if it stores only keys. Such a table also works with etcd. */
  readonly livesUnder?: string;
  /** Its commands, by their `type`. */
  readonly commands: Readonly<Record<string, CommandRule>>;
  /** Creates an empty table, which may read the built-in `tables` of the same state. */
  make(tables: Tables): ReplicatedTable;
}

/** A table that only committed commands change. It is deterministic: no randomness, no clock. */
export interface ReplicatedTable {
  /** Its size, counted against `STATE_BYTES`. Default: 0. */
  readonly bytes?: number;
  /** Applies a validated command atomically. Returns JSON with a `type`, or an error. */
  apply(command: { readonly type: string }, executor: CommandExecutor): object | CommandError;
  /** About what it adds to a snapshot beyond `bytes`, not counting blobs. Default: 0. */
  readonly indexBytes?: number;
  /** Called by `advance`: a restore or a forced cluster may have lost acknowledged writes. */
  advanced?(): void;
  /** The table's sections as of now. Later commands must not affect them while they are read. */
  snapshot(): readonly SnapshotSection[];
  /**
   * Loads snapshot items as they arrive, section by section, for tables that may be large. If it is
   * defined, `restore` is still called but gets no items.
   *
   * @throws {ClusterError} `BAD_MESSAGE` if the items are malformed.
   */
  fill?(type: string, items: readonly unknown[], header: SnapshotHeader): void;
  /**
   * Fills an empty table from a snapshot, after the tables registered before it.
   *
   * @throws {ClusterError} `BAD_MESSAGE` if the contents are malformed.
   */
  restore(contents: SnapshotContents): void;
}
