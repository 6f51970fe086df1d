import type { NodeId } from "../../../base/core/mod.ts";
import type { CopyStatus } from "../../../base/wire/mod.ts";

/**
 * `single`: on one member. `perMember`: a separate one on each. `source`: the operator's mount.
 * `copies`: on several, which the program replicates.
 */
export type VolumeKind = "single" | "perMember" | "source" | "copies";

/** One of the copies of a volume with `copies`. */
export interface CopyView extends Omit<CopyStatus, "isPrimary"> {
  /** The copy's number, from 1. */
  readonly number: number;
  /** Where it is. */
  readonly member: { readonly id: NodeId; readonly name: string };
  /** `away`: its member is down or silent. `stopped`: by an operator, or as `note` says. */
  readonly role: "primary" | "standby" | "stopped" | "away";
  /** Its member has not reported to this master yet, so it may be ready, or even the primary. */
  readonly isUnreported?: boolean;
}

/** How a volume with `copies` is replicated. */
export interface ReplicationView {
  /** How many copies there should be. */
  readonly wanted: number;
  /** Set while it has one host and one copy by choice. The other copies follow the hosts. */
  readonly awaitsHosts?: true;
  /** The copies that have a member, in the order of their numbers. */
  readonly copies: readonly CopyView[];
  /**
   * Why there is no primary. `beginning`: a generation's first copy is starting. `stranded`: the
   * only copy's member does not match `on`. `stopped`: by `muster stop`.
   */
  readonly phase?: "beginning" | "stranded" | "stopped";
  /** What needs attention, apart from the volume's `problem`. */
  readonly warnings: readonly string[];
  /** The last time that a primary was replaced because it had failed. */
  readonly failover?: Failover;
}

/** How many copies must be ready for a volume to have no problem. */
export function expectedCopies(
  { wanted, awaitsHosts }: Pick<ReplicationView, "wanted" | "awaitsHosts">,
): number {
  return awaitsHosts ? 1 : wanted;
}

/** A change of primary that no operator has asked for. */
export interface Failover {
  /** When the master saw the new primary, in Unix milliseconds. */
  readonly at: number;
  /** The name of the old primary's member. */
  readonly from: string;
  /** The name of the new primary's member. */
  readonly to: string;
}

/** The copy of an application's volumes on a second member. */
export interface StandbyView {
  /** The member that keeps it; `null` while there is none. */
  readonly member: { readonly id: NodeId; readonly name: string } | null;
  /**
   * - `ready`: it would take over by itself.
   * - `filling`: it waits for its first round, or for the first after `migrate`.
   * - `behind`: it is older than `maxLossMs`, or not in sync, so only a command promotes it.
   * - `away`: its member is down or silent.
   * - `unplaced`: no other member can keep it.
   * - `taking-over`: the holder has failed, and its lease is running out.
   * - `undecided`: nothing runs until a command chooses a copy, as `problem` says.
   */
  readonly state:
    | "ready"
    | "filling"
    | "behind"
    | "away"
    | "unplaced"
    | "taking-over"
    | "undecided";
  /** Set if it is `unplaced` because the cluster has only ever had one host for it. */
  readonly awaitsHosts?: true;
  /** The time since the moment that its files are from; `null` if unknown. */
  readonly ageMs: number | null;
  /** For how long the last round paused the programs; `null` if unknown. */
  readonly pausedMs: number | null;
  /** With `wait`: whether it has every write that a response has acknowledged. */
  readonly isInSync?: boolean;
  /** Set if it has had a round, and has not been in sync for a while. */
  readonly staysBehind?: true;
  /** Why rounds fail or it cannot take over, and what to do, in one line. */
  readonly problem?: string;
  /** Set if the holder has failed, and only `muster volume adopt` would promote the standby. */
  readonly isPromotable?: true;
  /** The last time that a standby took over from a holder that had failed. */
  readonly failover?: StandbyFailover;
}

/** A promotion of a standby that may have lost writes. `from` and `to` are the two holders. */
export interface StandbyFailover extends Failover {
  /** Writes after this moment may be missing. In Unix milliseconds, by the old holder's clock. */
  readonly lostSince: number;
  /** Set if no response has acknowledged any of those writes. */
  readonly wasInSync?: true;
  /** What the old holder has reported of its files, such as `are missing`, if it still answered. */
  readonly loss?: string;
}

/** A member's directory for a volume. */
export interface VolumeCopyView {
  /** The member. */
  readonly member: { readonly id: NodeId; readonly name: string };
  /**
   * `current`: programs use it. `old`: a move has left it behind. `unclaimed`: it is not in use,
   * and no newer one is known. `missing`: the member should have the volume, and does not. `away`:
   * it should, but is down or gone.
   */
  readonly state: "current" | "old" | "unclaimed" | "missing" | "away";
  /** Its disk space when that was last counted; `null` if unknown, or for a `source`. */
  readonly bytes: number | null;
  /** Its absolute path on the member; `null` if unknown. */
  readonly directory: string | null;
  /** The path of the newest of the `previousCopies` on that member. */
  readonly previous?: string;
}

/** A copy that a restore, move or failover has set aside. It stays until an operator deletes it. */
export interface PreviousCopyView extends Pick<VolumeCopyView, "member" | "bytes" | "directory"> {
  /**
   * When it was set aside, like `20260102T030405Z`, or `undated`. A round that a standby keeps for
   * some days has `-emptied` or `-crash` after the time.
   */
  readonly id: string;
}

/** A volume of an application. */
export interface VolumeView {
  /** The application, which may be undeployed. */
  readonly app: string;
  /** The application's project, if it has one. */
  readonly project?: string;
  /** Its name. */
  readonly name: string;
  /** Where it is kept. */
  readonly kind: VolumeKind;
  /** Set if its files have their own owners, for `"users": "image"`. */
  readonly hasImageUsers?: true;
  /** Where it appears in the live release; `null` if that does not declare it. */
  readonly path: string | null;
  /** Its directories, by member name. */
  readonly copies: readonly VolumeCopyView[];
  /** By member name, newest first. Absent if there are none. */
  readonly previousCopies?: readonly PreviousCopyView[];
  /** Set for the kind `copies`. */
  readonly replication?: ReplicationView;
  /** Set for each default volume of a live release with `standby`. It is the same for all. */
  readonly standby?: StandbyView;
  /** Without `standby`: the last failover from when it had one. */
  readonly pastFailover?: StandbyFailover;
  /** The name of the member that it is being moved to. */
  readonly movingTo?: string;
  /** Set while the programs still run during that move: what their stop is waiting for. */
  readonly moveAwaits?: "copy" | "commands";
  /** Why the last move failed. */
  readonly moveFailure?: string;
  /** When a backup last replaced its files, in Unix milliseconds. */
  readonly restoredAt?: number;
  /** When it was last moved or replaced, in Unix milliseconds. */
  readonly movedAt?: number;
  /** Why it cannot be used, in one line. */
  readonly problem?: string;
}

/** The reply to a request about volumes. */
export interface VolumeList {
  /** By application and name. */
  readonly volumes: readonly VolumeView[];
  /** The members that accept deploys and did not answer, by name. */
  readonly silent: readonly string[];
  /** After an adoption, what may keep programs from using the files. */
  readonly warnings?: readonly string[];
  /** After the adoption of one of several copies, the replication position of each. */
  readonly positions?: readonly string[];
}

/** The first volume that keeps a member from running a command. It checks again at the start. */
export function volumeLacking(
  { volumes = [] }: { readonly volumes?: readonly VolumeView[] },
  member: NodeId,
): VolumeView | undefined {
  // A busy member may have missed the survey.
  const mayUse = (copy: VolumeCopyView) =>
    copy.member.id === member && (copy.state === "current" || copy.state === "away");
  return volumes.find(({ kind, path, copies, movingTo, moveAwaits }) =>
    path !== null && kind !== "perMember" && ((movingTo && !moveAwaits) || !copies.some(mayUse))
  );
}
