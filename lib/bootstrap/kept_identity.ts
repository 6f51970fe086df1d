import {
  type Clock,
  ClusterError,
  type ClusterId,
  isId,
  isInteger,
  isJsonObject,
  type Json,
  type NodeId,
  type Store,
  type Timer,
} from "../core/mod.ts";
import { IDENTITY_SAVE_MS, REMEMBERED_MEMBERS } from "./limits.ts";
import { isLive, type MemberRecord, type Membership } from "../membership/swim/mod.ts";
import { readVoterNames, type VoterName, type VoterNames } from "../consensus/mod.ts";
import {
  checkEngine,
  type EngineIdentity,
  type NodeIdentity,
  parseEngine,
} from "../transport/mod.ts";

/** What a node must find again to take its place in its cluster. */
export interface KeptIdentity {
  /** Who it is. */
  id: NodeId;
  /** The cluster that it is of. */
  cluster: ClusterId;
  /**
   * Whether it founded the cluster: a founding that a crash cut short is finished at the restart.
   */
  isFounder: boolean;
  /** That of the last record of itself that it saved; its next life begins one above. */
  incarnation: number;
  /** Its last address, as `host:port`. */
  address: string;
  /** The others, as it knew them last, for finding them again; membership judges each of them. */
  members: unknown[];
  /** What the voters are called: the log has their ids alone. */
  voters: VoterName[];
  /** What keeps the state of its cluster; absent: the members do. */
  engine?: EngineIdentity;
  /** The services that had a route; absent if none did. */
  routed?: readonly string[];
  /** Certificate and keys, as security keeps them; absent in a plain cluster. */
  certified?: Json;
  /** What is known of the backup that the folder was made from, until a node starts with it. */
  restored?: {
    /** Whether that was of a secured cluster. */
    readonly isSecured: boolean;
    /** The roles of that. */
    readonly roles?: Json;
  };
}

/**
 * Reads who the node was.
 *
 * @returns `undefined` when the store is new, or keeps nothing.
 * @throws {ClusterError} `STORE_FAILED` when it is malformed, or there is a log without an
 * identity.
 */
export function readIdentity(store: Store): KeptIdentity | undefined {
  if (!store.isDurable) return undefined;
  const kept = identityIn(store);
  if (kept === undefined) {
    if (store.load() === undefined) return undefined;
    throw new ClusterError("STORE_FAILED", "The data directory has a log but no node identity");
  }
  const fields: Record<string, unknown> = isJsonObject(kept) ? kept : {};
  const { id, cluster, isFounder, incarnation, address, members, voters, routed } = fields;
  const isSound = isId(id) && isId(cluster) && isInteger(incarnation, 1) &&
    Array.isArray(members) &&
    typeof address === "string";
  if (!isSound) {
    throw new ClusterError("STORE_FAILED", "The data directory has no valid node identity");
  }
  const known = { voters: readVoterNames(voters), members };
  const certified = fields["certified"] as Json | undefined;
  const engine = parseEngine(fields["engine"]);
  return {
    ...{ id, cluster, isFounder: isFounder === true, incarnation, address, ...known },
    ...(Array.isArray(routed) ? { routed: routed.map(String) } : {}),
    ...(certified === undefined ? {} : { certified }),
    ...(engine === undefined ? {} : { engine }),
  };
}

/**
 * Whose a folder is; `undefined` when it is nobody's, as that of a machine that has asked to be let
 * into a secured cluster, and was not a member yet.
 */
export function identityIn(store: Pick<Store, "identity">): Json | undefined {
  const kept = store.identity();
  const isNobodys = isJsonObject(kept) && kept["id"] === undefined && "admitting" in kept;
  return isNobodys ? undefined : kept;
}

/** Whether a folder is of a node of a secured cluster: it comes back as one, whatever is said. */
export function isSecured(store: Store): boolean {
  const identity = store.isDurable ? store.identity() : undefined;
  return isJsonObject(identity) && identity["certified"] !== undefined;
}

/**
 * Whether a folder was made from a backup of a secured cluster, and no node has started with it:
 * whether the new cluster is open or secured has to be said.
 */
export function wasSecured(store: Store): boolean {
  const identity = store.isDurable ? store.identity() : undefined;
  const restored = isJsonObject(identity) ? identity["restored"] : undefined;
  return isJsonObject(restored) && restored["isSecured"] === true;
}

/**
 * Checks that a node is started with what keeps the state of its folder's cluster.
 *
 * @throws {ClusterError} `ENGINE_MISMATCH`, which says how to start the node.
 */
export function checkKeptEngine(
  store: Store,
  kept: EngineIdentity | undefined,
  node: EngineIdentity | undefined,
): void {
  const identity = store.identity();
  const isRestored = isJsonObject(identity) && identity["restored"] !== undefined;
  if (!isRestored || node === undefined) return checkEngine(kept, node);
  throw new ClusterError(
    "ENGINE_MISMATCH",
    "This directory was restored from a backup and contains the state: start the node without " +
      `--state. To back up and restore state in ${node.kind}, use its own snapshots`,
    { details: { cluster: null, node } },
  );
}

/** What a node is known by, now: to be kept for its next life. */
export function identityOf({ self, cluster, isFounder, membership, voters, names, kept }: {
  self: NodeIdentity;
  cluster: ClusterId;
  isFounder: boolean;
  membership: Membership;
  voters: readonly NodeId[];
  names: VoterNames;
  kept: KeptIdentity | undefined;
}): KeptIdentity {
  // A stopped voter is still needed. Saved as dead, it is dialled after a restart until it answers.
  const records = membership.snapshot().map((record): MemberRecord =>
    record.state === "left" && record.forced !== true && voters.includes(record.id)
      ? { ...record, state: "dead" }
      : record
  );
  const others = worthRemembering(records, self.id);
  return {
    id: self.id,
    cluster,
    isFounder,
    incarnation: membership.selfRecord().incarnation,
    address: self.address,
    // A node that comes back saves its identity before it has met anybody: a crash then must not
    // make it forget the others.
    members: others.length > 0 ? others : kept?.members ?? [],
    voters: names.merge(voters, (id) => membership.member(id)),
  };
}

/**
 * The members worth remembering: the live ones first, and not those that left of their own will.
 */
export function worthRemembering(records: readonly MemberRecord[], self: NodeId): MemberRecord[] {
  const others = records.filter(({ id, state, forced }) =>
    id !== self && (state !== "left" || forced === true)
  );
  const live = others.filter(({ state }) => isLive(state));
  const gone = others.filter(({ state }) => !isLive(state));
  return [...live, ...gone].slice(0, REMEMBERED_MEMBERS);
}

/**
 * Saves the identity when it changes, at most once in `IDENTITY_SAVE_MS`: members come and go in
 * swarms.
 */
export class IdentityKeeper {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #read: () => KeptIdentity | undefined;
  readonly #failed: (error: unknown) => void;
  #timer: Timer | undefined;
  #isStopped = false;

  /**
   * Keeps nothing yet.
   *
   * @param read who the node is now; `undefined` while it belongs to no cluster.
   * @param failed told when saving fails: the node must stop.
   */
  constructor(
    store: Store,
    clock: Clock,
    read: () => KeptIdentity | undefined,
    failed: (error: unknown) => void,
  ) {
    this.#store = store;
    this.#clock = clock;
    this.#read = read;
    this.#failed = failed;
  }

  /** Saves now; what it throws is the store's. */
  save(): void {
    const identity = this.#read();
    if (identity !== undefined) this.#store.saveIdentity(identity as unknown as Json);
  }

  /** Something changed: it is saved soon. */
  changed(): void {
    if (!this.#store.isDurable || this.#isStopped || this.#timer !== undefined) return;
    this.#timer = this.#clock.setTimer(IDENTITY_SAVE_MS, () => {
      this.#timer = undefined;
      this.saveOrStop();
    });
  }

  /** Saves now. When that fails, the node stops: its caller could do nothing about it. */
  saveOrStop(): void {
    try {
      this.save();
    } catch (error) {
      this.#failed(error);
    }
  }

  /** Saves a last time, as well as it goes. */
  stop(): void {
    if (this.#isStopped) return;
    this.#isStopped = true;
    this.#timer?.cancel();
    try {
      this.save();
    } catch {
      // The node stops anyway; an older identity only costs a refutation at the next start.
    }
  }
}
