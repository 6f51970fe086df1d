import {
  ClusterError,
  isInteger,
  isJsonObject,
  type Json,
  type Millis,
  type NodeId,
  type Ports,
  REGAINED_REVISIONS,
  REGAINED_TERMS,
  type Store,
} from "../core/mod.ts";
import { SnapshotReader, State, type TableKind, TableRegistry } from "../state/store/mod.ts";
import { identityIn, type KeptIdentity } from "./kept_identity.ts";
import { CLOCK_LATEST_MS, RESTORED_REVISIONS_PER_S, RESTORED_TERMS_PER_S } from "./limits.ts";
import { checkRegainable, regainedTerm } from "./regain.ts";

/** A state as a backup holds it. */
export interface BackedUpState {
  /** The term of that moment; a backup of an earlier version does not say. */
  readonly term: unknown;
  /** The chunks of its snapshot, in order. */
  readonly chunks: readonly Json[];
  /** Whether it is of a secured cluster. Default: false. */
  readonly isSecured?: boolean;
  /** The roles of that, for the program that secures the new cluster. */
  readonly roles?: unknown;
}

/** The node that a restored folder is of. */
export interface RestoredNode {
  /** Its new id. */
  id: NodeId;
  /** The new cluster's id. */
  cluster: string;
  /** The revision at which the new cluster begins. */
  revision: number;
  /** The revision of the state in the backup. */
  backupRevision: number;
  /** The term after which the new cluster's elections begin. */
  term: number;
  /** Whether the cluster before was secured: the new one is not open without a word. */
  isSecured: boolean;
  /** Present if the cluster used queues: they and the schedules start paused. */
  queuesPaused?: true;
}

/**
 * Puts a state into a new store, as that of the only voter of a new cluster: a node that starts
 * with it is the master.
 *
 * What was written after the backup is not there, and may have been seen: so the terms and
 * revisions go on far above all that can have been reached since, and no watch goes on over the
 * gap. They also go on above the time of day, as a number: so a second restore of one backup begins
 * higher than the first has come meanwhile, and no lock token is given twice.
 */
export class Restore {
  readonly #store: Store;
  readonly #ports: Pick<Ports, "ids" | "clock">;
  readonly #reader: SnapshotReader;
  #backupRevision = 0;

  /**
   * Begins a restore.
   *
   * @param tables those beyond the first four that every node has. Default: none.
   * @throws {ClusterError} `BAD_REQUEST` when the store belongs to a node already.
   */
  constructor(
    store: Store,
    ports: Pick<Ports, "ids" | "clock">,
    tables: readonly TableKind[] = [],
  ) {
    if (identityIn(store) !== undefined || store.load() !== undefined) {
      throw new ClusterError(
        "BAD_REQUEST",
        "The data directory already belongs to a node: restore into an empty one, or remove it " +
          "first",
      );
    }
    this.#store = store;
    this.#ports = ports;
    this.#reader = new SnapshotReader(new TableRegistry(tables));
  }

  /**
   * Reads the next chunk. Blobs go straight to the store.
   *
   * @throws {ClusterError} `BAD_MESSAGE` when it is malformed.
   */
  take(chunk: Json): void {
    if (isJsonObject(chunk) && chunk["type"] === "header" && isInteger(chunk["revision"], 1)) {
      this.#backupRevision = chunk["revision"];
      const lowest = timely(this.#ports.clock.wallTime(), RESTORED_REVISIONS_PER_S);
      this.#reader.take({ ...chunk, revision: Math.max(this.#backupRevision, lowest) });
    } else this.#reader.take(chunk);
    const blobs = [...this.#reader.blobs.unsaved()];
    if (blobs.length > 0) this.#store.blobs.put(blobs);
    this.#reader.blobs.markSaved(blobs);
  }

  /**
   * Makes the store that of the new cluster's first node, once every chunk was read.
   *
   * @throws {ClusterError} `BAD_REQUEST` when the revisions leave no room to go on, `BAD_MESSAGE`
   * when the state is incomplete.
   */
  finish(
    { term: backupTerm, isSecured = false, roles }: Omit<BackedUpState, "chunks">,
  ): RestoredNode {
    const store = this.#store;
    const { ids, clock } = this.#ports;
    const backupRevision = this.#backupRevision;
    const state = State.of(this.#reader);
    checkRegainable(backupRevision);
    const now = clock.wallTime();
    const index = state.appliedIndex + 1;
    state.apply(index, { type: "advance", revisions: REGAINED_REVISIONS });
    const before = termOf(backupTerm, backupRevision);
    const term = regainedTerm(Math.max(before, timely(now, RESTORED_TERMS_PER_S)));
    const id = ids.next();
    const cluster = ids.next();
    store.persist({ vote: { term, votedFor: null } });
    let part = 0;
    for (const chunk of state.snapshotWithoutBlobs()) {
      store.saveChunks(index, part++, [chunk as unknown as Json]);
    }
    store.install({ index, term, config: { voters: [id], learners: [] } });
    // What comes last says that all is there.
    const identity: KeptIdentity = {
      id,
      cluster,
      isFounder: true,
      incarnation: 1,
      address: "127.0.0.1:8001",
      members: [],
      voters: [],
      restored: { isSecured, ...roles === undefined ? {} : { roles: roles as Json } },
    };
    store.saveIdentity(identity as unknown as Json);
    return {
      id,
      cluster,
      revision: state.revision,
      backupRevision,
      term,
      isSecured,
      ...state.hasUsed("queues") && { queuesPaused: true },
    };
  }
}

/** Does a whole {@linkcode Restore} from chunks that are in memory. */
export function restoreState(
  store: Store,
  ports: Pick<Ports, "ids" | "clock">,
  backup: BackedUpState,
  tables: readonly TableKind[] = [],
): RestoredNode {
  const restore = new Restore(store, ports, tables);
  for (const chunk of backup.chunks) restore.take(chunk);
  return restore.finish(backup);
}

/**
 * The seconds since 1970, times what a cluster reaches in one at most. A clock that is more than a
 * century ahead counts for nothing: it would use up the numbers that are exact in JSON.
 */
function timely(wallTimeMs: Millis, perSecond: number): number {
  return wallTimeMs < CLOCK_LATEST_MS ? Math.floor(wallTimeMs / 1_000 * perSecond) : 0;
}

/**
 * A backup that does not say its term: it is of a cluster that regained its revisions so often, and
 * its terms.
 */
function termOf(term: unknown, revision: number): number {
  const regained = Math.floor(revision / REGAINED_REVISIONS) * REGAINED_TERMS;
  return isInteger(term) ? Math.max(term, regained) : regained;
}
