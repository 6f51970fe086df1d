import { type Random, randomId } from "../../base/core/mod.ts";
import type { ConsensusService } from "../consensus/mod.ts";
import type { RequestWindow } from "./access/mod.ts";
import { namingOlder } from "./state_errors.ts";
import type { StateReplica } from "./state_replica.ts";
import { EPOCH_TABLE, epochOf, type TableKind } from "./store/mod.ts";

/** What a part needs of the Raft log besides its own table. */
export class MasterLog {
  /** Paces this member's requests to the master, also when that is itself. */
  readonly window: RequestWindow;
  readonly #replica: StateReplica;
  readonly #consensus: ConsensusService;
  readonly #random: Random;

  /** Works on that replica of the state. */
  constructor(
    replica: StateReplica,
    consensus: ConsensusService,
    random: Random,
    window: RequestWindow,
  ) {
    this.window = window;
    this.#replica = replica;
    this.#consensus = consensus;
    this.#random = random;
  }

  /** The cluster's epoch in this node's replica, if one has been drawn. */
  get epoch(): string | undefined {
    return epochOf(this.#replica.state);
  }

  /** Whether this node is the master, and is not handing over. */
  get isWritable(): boolean {
    return this.#consensus.raft.acceptsProposals;
  }

  /** Returns the cluster's epoch, and draws it first if there is none. */
  async beginEpoch(): Promise<string> {
    const epoch = randomId(this.#random).toString(36).padStart(8, "0").slice(-8);
    const { name } = EPOCH_TABLE;
    await this.#consensus.raft.propose({ type: "epoch-begin", epoch }, name).catch((error) => {
      throw namingOlder(error, name, (node) => this.#consensus.nameOf(node));
    });
    return this.epoch as string;
  }

  /** Passes a `featureGate`. All members know it, so a replica that is down is no obstacle. */
  async enable(gate: TableKind): Promise<void> {
    if (!this.#replica.hasUsed(gate.name)) {
      await this.#consensus.raft.propose({ type: `${gate.name}-enable` }, gate.name, true);
    }
  }

  /**
   * Checks that the replicas can store that many more bytes of blobs.
   *
   * @throws {ClusterError} `NO_SPACE`.
   */
  checkRoom(bytes: number): void {
    this.#consensus.checkRoom(bytes);
  }
}
