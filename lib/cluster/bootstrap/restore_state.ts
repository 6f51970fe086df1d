import {
  ClusterError,
  invariant,
  isInteger,
  isJsonObject,
  type Json,
  type Millis,
  type NodeId,
  type Ports,
  REGAINED_REVISIONS,
  REGAINED_TERMS,
  type Store,
} from "../../base/core/mod.ts";
import { SnapshotReader, State, type TableKind, TableRegistry } from "../state/store/mod.ts";
import { identityIn, type KeptIdentity } from "./kept_identity.ts";
import { CLOCK_LATEST_MS, RESTORED_REVISIONS_PER_S, RESTORED_TERMS_PER_S } from "./limits.ts";
import { checkRegainable, regainedTerm } from "./regain.ts";

/** The contents of a backup. */
export interface BackedUpState {
  /** The term at the time of the backup. A backup of a cluster on etcd has none. */
  readonly term: unknown;
  /** The chunks of its snapshot, in order. */
  readonly chunks: readonly Json[];
  /** Whether it came from a secured cluster. Default: false. */
  readonly isSecured?: boolean;
  /** That cluster's roles, for securing the new cluster. */
  readonly roles?: unknown;
  /** Whether the new cluster starts nothing until `muster resume`. Default: false. */
  readonly isHeld?: boolean;
}

/** Makes a state that of a held cluster. It takes knowledge of the tables above this layer. */
export type HoldState = (state: State, wallTime: number) => void;

/** The result of a restore. */
export interface RestoredNode {
  /** The new node's id. */
  id: NodeId;
  /** The new cluster's id. */
  cluster: string;
  /** The revision at which the new cluster begins. */
  revision: number;
  /** The revision of the state in the backup. */
  backupRevision: number;
  /** The term after which the new cluster's elections begin. */
  term: number;
  /** Whether the old cluster was secured. If so, the new one is unsecured only on request. */
  isSecured: boolean;
  /** Present if the cluster used queues: they and the schedules start paused. */
  queuesPaused?: true;
}

/**
 * Writes a backup into an empty store, as the state of a new cluster's only voter.
 *
 * Clients may have seen writes made after the backup. So terms and revisions jump far above
 * anything reached since, and no watch continues across the gap. They also start above a value
 * derived from the wall clock, so a second restore of one backup never repeats the first one's lock
 * tokens.
 */
export class Restore {
  readonly #store: Store;
  readonly #ports: Pick<Ports, "ids" | "clock">;
  readonly #reader: SnapshotReader;
  readonly #hold: HoldState | undefined;
  #backupRevision = 0;

  /**
   * Begins a restore.
   *
   * @param tables the state tables beyond the four built-in ones. Default: none.
   * @throws {ClusterError} `BAD_REQUEST` if the store already belongs to a node.
   */
  constructor(
    store: Store,
    ports: Pick<Ports, "ids" | "clock">,
    tables: readonly TableKind[] = [],
    hold?: HoldState,
  ) {
    if (identityIn(store) !== undefined || store.load() !== undefined) {
      throw new ClusterError(
        "BAD_REQUEST",
        "The data directory already belongs to a node: restore into an empty one",
      );
    }
    this.#store = store;
    this.#ports = ports;
    this.#hold = hold;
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
    this.#saveBlobs();
  }

  #saveBlobs(): void {
    const blobs = [...this.#reader.blobs.unsaved()];
    if (blobs.length > 0) this.#store.blobs.put(blobs);
    this.#reader.blobs.markSaved(blobs);
  }

  /**
   * Completes the restore after the last chunk.
   *
   * @throws {ClusterError} `BAD_REQUEST` if the term or revision is too large to advance,
   * `BAD_MESSAGE` if the state is incomplete.
   */
  finish(
    { term: backupTerm, isSecured = false, roles, isHeld = false }: Omit<BackedUpState, "chunks">,
  ): RestoredNode {
    const store = this.#store;
    const { ids, clock } = this.#ports;
    const backupRevision = this.#backupRevision;
    const state = State.of(this.#reader);
    checkRegainable(backupRevision);
    const now = clock.wallTime();
    if (isHeld) {
      invariant(this.#hold !== undefined, "a held restore can hold its tables");
      this.#hold(state, Math.floor(now));
    }
    const index = state.appliedIndex + 1;
    state.apply(index, { type: "advance", revisions: REGAINED_REVISIONS });
    // Ending the attempts that were running has added to their jobs' timelines.
    this.#saveBlobs();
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
    // The identity is written last, and marks the restore as complete.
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
  hold?: HoldState,
): RestoredNode {
  const restore = new Restore(store, ports, tables, hold);
  for (const chunk of backup.chunks) restore.take(chunk);
  return restore.finish(backup);
}

/**
 * The seconds since 1970, times `perSecond`. A clock past `CLOCK_LATEST_MS` gives 0, since it would
 * use up the safe integers.
 */
function timely(wallTimeMs: Millis, perSecond: number): number {
  return wallTimeMs < CLOCK_LATEST_MS ? Math.floor(wallTimeMs / 1_000 * perSecond) : 0;
}

/**
 * The backup's term. For backups without one, the revision shows how many earlier recoveries have
 * advanced it.
 */
function termOf(term: unknown, revision: number): number {
  const regained = Math.floor(revision / REGAINED_REVISIONS) * REGAINED_TERMS;
  return isInteger(term) ? Math.max(term, regained) : regained;
}
