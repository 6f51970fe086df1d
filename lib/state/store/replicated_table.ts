import type { JsonObject } from "../../core/mod.ts";
import type { CommandError } from "./checks.ts";
import type { CommandExecutor, Tables } from "./command_executor.ts";
import type { SnapshotContents, SnapshotHeader, SnapshotSection } from "./snapshot_chunk.ts";

/** What is known of a type of command before it is in the log. */
export interface CommandRule {
  /** Who may propose it: any client, or only the leader itself. Default: `leader`. */
  readonly proposedBy?: "clients" | "leader";
  /**
   * Whether doing it twice is harmless, so that it needs no session and sequence. Default: false.
   */
  readonly isRepeatable?: true;
  /** Whether the leader adds a random id, `drawnId`, when it proposes it. Default: false. */
  readonly drawsId?: true;
  /**
   * Checks a command.
   *
   * @returns what is wrong with it, if anything: on every replica the same, whatever the state
   * holds.
   */
  parse(data: JsonObject): CommandError | undefined;
}

/**
 * A kind of replicated table: its commands, and how one is made. To add one, write such an object
 * and register it: see `mod.ts`.
 */
export interface TableKind {
  /**
   * The name of the table. The commands of an added table begin with it: `NAME-…`. Nodes tell each
   * other which added tables they have by these names.
   */
  readonly name: string;
  /**
   * Whether backups leave it out: a program that may read keys may not read this. Default: false.
   */
  readonly isSecret?: true;
  /** What the first line of a backup says of a secret table all the same. Default: nothing. */
  readonly inBackups?: (table: ReplicatedTable) => JsonObject;
  /** The types of its items in a snapshot, in their order there. */
  readonly sections: readonly string[];
  /**
   * What its keys begin with, when all that it holds are keys: then it works also where another
   * program keeps them. Default: it holds more.
   */
  readonly livesUnder?: string;
  /** Its commands, by their `type`. */
  readonly commands: Readonly<Record<string, CommandRule>>;
  /**
   * Makes an empty table.
   *
   * @param tables the first four tables of the same state, which it may read.
   */
  make(tables: Tables): ReplicatedTable;
}

/**
 * A table of the replicated state. Only committed commands change it, and on every replica alike:
 * it draws nothing at random, and reads no clock.
 */
export interface ReplicatedTable {
  /** What it counts against `STATE_BYTES`. Default: 0. */
  readonly bytes?: number;
  /**
   * Does a command that `parse` found nothing wrong with: all of it, or nothing and an error.
   *
   * @returns the result: JSON whose `type` tells it apart.
   */
  apply(command: { readonly type: string }, executor: CommandExecutor): object | CommandError;
  /** About what it adds to a snapshot beyond `bytes`, not counting blobs. Default: 0. */
  readonly indexBytes?: number;
  /** Called by `advance`: a restore or a forced cluster may have lost acknowledged writes. */
  advanced?(): void;
  /**
   * What a snapshot of this moment holds of the table, by `sections`. It must not change when later
   * commands are applied while it is read.
   */
  snapshot(): readonly SnapshotSection[];
  /**
   * Takes some items of a snapshot as they come, so that a table that may be large is filled piece
   * by piece; `restore` comes afterwards and finds none of them. Default: `restore` gets them all.
   *
   * @param type which of the `sections` they are of; the sections come in order.
   * @throws {ClusterError} `BAD_MESSAGE` when they are not what `snapshot` gave.
   */
  fill?(type: string, items: readonly unknown[], header: SnapshotHeader): void;
  /**
   * Fills an empty table from a snapshot. The tables that were registered before this one are
   * filled already.
   *
   * @throws {ClusterError} `BAD_MESSAGE` when the contents are not what `snapshot` gave.
   */
  restore(contents: SnapshotContents): void;
}
