import type { ConsensusService } from "../consensus/mod.ts";
import { type AskOptions, resultOf, type StateEngine } from "./access/mod.ts";
import { namingOlder } from "./state_errors.ts";
import type { StateReplica } from "./state_replica.ts";
import type { Command as StateCommand, Outcome, ReplicatedTable, TableKind } from "./store/mod.ts";

/**
 * A part's handle on its extension table.
 *
 * Any member can `apply` the commands that clients may propose. Only the leader proposes the
 * others: a part calls its counterpart on the leader (`LeaderCalls`), which decides.
 */
export interface AgreedTable<Table extends ReplicatedTable, Command extends object> {
  /** The local copy, possibly stale. Do not keep it: the object can be replaced. */
  readonly copy: Table;
  /**
   * Returns the local copy once it has everything committed so far.
   *
   * @throws {ClusterError} `NOT_MASTER` or `NO_QUORUM` if this node cannot confirm that.
   */
  read(): Promise<Table>;
  /**
   * Executes a client command exactly once, from any member.
   *
   * @throws {ClusterError} `NO_QUORUM`, `NOT_READY` while a voter does not support the table, or
   * the table's own error.
   */
  apply(command: Command, options?: AskOptions): Promise<unknown>;
  /**
   * Executes a command on the leader. Throws like `apply`, or `NOT_MASTER`.
   *
   * @param isKnown whether the cluster version shows that all members have the table. Its first
   * command then succeeds although a replica is down.
   */
  propose(command: Command, isKnown?: boolean): Promise<unknown>;
}

/** An `AgreedTable` replicated through the Raft log. */
export class PartTable<Table extends ReplicatedTable, Command extends object>
  implements AgreedTable<Table, Command> {
  readonly #kind: TableKind;
  readonly #replica: StateReplica;
  readonly #consensus: ConsensusService;
  readonly #engine: StateEngine;

  /** Throws a `TypeError` if the table was not registered. */
  constructor(
    kind: TableKind,
    replica: StateReplica,
    consensus: ConsensusService,
    engine: StateEngine,
  ) {
    if (!replica.tables.includes(kind.name)) {
      throw new TypeError(
        `The state has no table "${kind.name}": give it to compose, or startNode, in "tables"`,
      );
    }
    this.#kind = kind;
    this.#replica = replica;
    this.#consensus = consensus;
    this.#engine = engine;
  }

  /** The local copy: possibly stale, empty on a non-replica, and replaced by a snapshot. */
  get copy(): Table {
    // Invariant: the registry creates a table of every registered kind.
    return this.#replica.state.table(this.#kind.name) as Table;
  }

  /** See {@linkcode AgreedTable.read}. */
  async read(): Promise<Table> {
    await this.#consensus.raft.read();
    return this.copy;
  }

  /** See {@linkcode AgreedTable.apply}. */
  async apply(command: Command, options?: AskOptions): Promise<unknown> {
    const outcome: Outcome = await this.#engine.apply(command as StateCommand, options);
    return resultOf<unknown>(outcome);
  }

  /** See {@linkcode AgreedTable.propose}. Resolves once the command is applied here. */
  async propose(command: Command, isKnown = false): Promise<unknown> {
    const { name } = this.#kind;
    try {
      const outcome = await this.#consensus.raft.propose(command, name, isKnown);
      return resultOf<unknown>(outcome as Outcome);
    } catch (error) {
      throw namingOlder(error, name, (node) => this.#consensus.nameOf(node));
    }
  }
}
