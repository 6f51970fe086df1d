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
  whenDurable,
} from "../../base/core/mod.ts";
import { IDENTITY_SAVE_MS, REMEMBERED_MEMBERS } from "./limits.ts";
import { isLive, type MemberRecord, type Membership } from "../membership/swim/mod.ts";
import { readVoterNames, type VoterName, type VoterNames } from "../consensus/mod.ts";
import {
  checkEngine,
  type EngineIdentity,
  type NodeIdentity,
  parseEngine,
} from "../../base/transport/mod.ts";

/** What a node stores to resume its place in the cluster after a restart. */
export interface KeptIdentity {
  /** The node's id. */
  id: NodeId;
  /** The cluster's id. */
  cluster: ClusterId;
  /** Whether it created the cluster. If a crash interrupted that, the restart completes it. */
  isFounder: boolean;
  /** Its last saved incarnation. The next run starts one higher. */
  incarnation: number;
  /** Its last address, as `host:port`. */
  address: string;
  /** The last known records of other members, for finding them again. Membership validates them. */
  members: unknown[];
  /** The voters' names, since the log has only their ids. */
  voters: VoterName[];
  /** The record of `FormerMembers`, which validates it. Absent while that is empty. */
  former?: unknown;
  /** The external state backend; absent with the embedded one. */
  engine?: EngineIdentity;
  /** The services that had a route; absent if none did. */
  routed?: readonly string[];
  /** Set if the node admitted only its own user, so that no other wrote its state. See `OwnUser`. */
  ownUser?: true;
  /** The certificate and keys, in the security part's format; absent in an unsecured cluster. */
  certified?: Json;
  /**
   * Describes the backup that the directory was restored from, until a node first starts with it.
   */
  restored?: {
    /** Whether the backup came from a secured cluster. */
    readonly isSecured: boolean;
    /** That cluster's roles. */
    readonly roles?: Json;
  };
}

/**
 * Reads the stored identity; `undefined` if the store is new or not durable.
 *
 * @throws {ClusterError} `STORE_FAILED` if it is malformed, or there is a log without an identity.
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
  const { former } = fields;
  const engine = parseEngine(fields["engine"]);
  return {
    ...{ id, cluster, isFounder: isFounder === true, incarnation, address, ...known },
    ...(Array.isArray(routed) ? { routed: routed.map(String) } : {}),
    ...(fields["ownUser"] === true ? { ownUser: true } : {}),
    ...(certified === undefined ? {} : { certified }),
    ...(former === undefined ? {} : { former }),
    ...(engine === undefined ? {} : { engine }),
  };
}

/**
 * The raw stored identity. `undefined` if there is none, including when the node has only applied
 * to a secured cluster and was never a member.
 */
export function identityIn(store: Pick<Store, "identity">): Json | undefined {
  const kept = store.identity();
  const isNobodys = isJsonObject(kept) && kept["id"] === undefined && "admitting" in kept;
  return isNobodys ? undefined : kept;
}

/** Whether a data directory belongs to a secured cluster, which overrides the start options. */
export function isSecured(store: Store): boolean {
  const identity = store.isDurable ? store.identity() : undefined;
  return isJsonObject(identity) && identity["certified"] !== undefined;
}

/**
 * Whether a data directory was restored from a secured cluster's backup and is still unused. The
 * operator must then choose whether the new cluster is secured.
 */
export function wasSecured(store: Store): boolean {
  const identity = store.isDurable ? store.identity() : undefined;
  const restored = isJsonObject(identity) ? identity["restored"] : undefined;
  return isJsonObject(restored) && restored["isSecured"] === true;
}

/**
 * Checks that a node starts with the same state backend as its data directory's cluster.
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

/** Builds the identity to store from the node's current state. */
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
    // A restarted node saves its identity before it has met any member, so keep the old list.
    members: others.length > 0 ? others : kept?.members ?? [],
    voters: names.merge(voters, (id) => membership.member(id)),
  };
}

/** The members to store: live ones first, and none that left voluntarily. */
export function worthRemembering(records: readonly MemberRecord[], self: NodeId): MemberRecord[] {
  const others = records.filter(({ id, state, forced }) =>
    id !== self && (state !== "left" || forced === true)
  );
  const live = others.filter(({ state }) => isLive(state));
  const gone = others.filter(({ state }) => !isLive(state));
  return [...live, ...gone].slice(0, REMEMBERED_MEMBERS);
}

/**
 * Saves the node's identity. Changes are batched for `IDENTITY_SAVE_MS`, as they come in bursts.
 */
export class IdentityKeeper {
  readonly #store: Store;
  readonly #clock: Clock;
  readonly #read: () => KeptIdentity | undefined;
  readonly #failed: (error: unknown) => void;
  #timer: Timer | undefined;
  #isStopped = false;

  /**
   * Creates the keeper.
   *
   * @param read returns the current identity, or `undefined` before the node is a member.
   * @param failed stops the node when a save fails.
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

  /** Saves now, and by default blocks until that is durable. Throws the store's error. */
  save({ blocks = true }: { blocks?: boolean } = {}): void {
    const identity = this.#read();
    if (identity !== undefined) this.#store.saveIdentity(identity as unknown as Json);
    if (blocks) this.#store.flush?.();
  }

  /** Schedules a save. */
  changed(): void {
    if (!this.#store.isDurable || this.#isStopped || this.#timer !== undefined) return;
    const save = (): void => {
      this.#timer = undefined;
      if (!this.#isStopped) this.saveOrStop({ blocks: false });
    };
    // Saves must not pile up behind a stalled disk.
    this.#timer = this.#clock.setTimer(IDENTITY_SAVE_MS, () => whenDurable(this.#store, save));
  }

  /** Saves now, and stops the node if that fails. */
  saveOrStop(options: { blocks?: boolean } = {}): void {
    try {
      this.save(options);
    } catch (error) {
      this.#failed(error);
    }
  }

  /** Saves one last time, ignoring errors. */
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
