import type { NodeId } from "../../base/core/mod.ts";
import type { SecretVersions } from "../secrets/mod.ts";
import type { Application } from "./config/mod.ts";
import type { ReleaseFiles } from "./files/mod.ts";
import { onHolders, type Placement } from "./placement/mod.ts";
import type {
  Author,
  Failover,
  MaintenanceView,
  Pause,
  ProjectChange,
  ReleaseImages,
  RolloutView,
  StandbyFailover,
  StoredChoices,
  VolumeKind,
} from "./protocol/mod.ts";

/** What a member needs to run a release. */
export interface ReleaseContents extends ReleaseImages {
  /** Counts the application's releases, from 1. */
  readonly number: number;
  /** Tells releases apart whose numbers repeat, as they do after a restore. */
  readonly id: string;
  /** The application file. */
  readonly application: Application;
  /** The hash of the manifest. The manifest itself stays out of the log. */
  readonly files: ReleaseFiles;
  /** Set if it shares an earlier release's directory: the number in that directory's name. */
  readonly base?: number;
  /** Set once a build's outputs are among the files. */
  readonly built?: {
    /** The id of the files without them. */
    readonly uploaded: string;
    /** The architecture and operating system that it ran on. */
    readonly platform: string;
  };
}

/** A row of the release table. */
export interface Release extends ReleaseContents {
  /** Who deployed it. */
  readonly by: Author;
  /** The message of the deploy. */
  readonly message: string;
  /** When it was deployed, in Unix milliseconds. */
  readonly deployedAt: number;
  /** Whether it has been live, and so has passed `migrate`. */
  readonly wasLive: boolean;
  /** With hooks: the secrets' versions at its deploy. A later rollout of secrets runs no hook. */
  readonly deployedSecrets?: SecretVersions;
}

/** A release, with the versions of the secrets that it runs with. */
export interface Target {
  /** The release's number. */
  readonly release: number;
  /** The version of each secret that it names. */
  readonly secrets: SecretVersions;
}

/** A rollout, in progress or finished. Its members are listed with the trusted ones first. */
export interface Rollout
  extends Omit<RolloutView, "app" | "version" | "from" | "to" | "live" | "notes"> {
  /** The id of the request that started it. */
  readonly id: string;
  /** What was live before. */
  readonly from: Target | null;
  /** What it switches to. */
  readonly to: Target | null;
  /** The trusted members that must hold the files before anything else happens. */
  readonly quorum: number;
  /** The member to which the files were uploaded, or which has built them. */
  readonly source?: NodeId;
  /** The new release, until `quorum` members hold its files and it becomes a row. */
  readonly pending?: Release | undefined;
  /** Schedules that it takes over from an operator. A failure must not delete them. */
  readonly adopted?: readonly string[];
  /**
   * The one process that may run `migrate`. It is committed before that process hears of it, and
   * never changes, so the hook runs at most once.
   */
  readonly migration?: { readonly node: NodeId; readonly boot: string };
  /** The members that have the volumes which `migrate` needs; absent if it needs none. */
  readonly migrateOn?: readonly NodeId[] | undefined;
  /**
   * The members whose copy of a volume was unready before it switched. The rollout does not fail if
   * those copies stay unready.
   */
  readonly unready?: readonly NodeId[];
  /**
   * Set if the primary was unready before it switched. Its successor may then be unready too,
   * because a cause such as too many clients moves to whichever copy is the primary.
   */
  readonly hadUnreadyPrimary?: true;
  /** Set by a restore or a forced cluster, which may have lost `migration`. */
  readonly isInterrupted?: true;
  /** Set once an operator has canceled it. */
  readonly canceledBy?: Author;
}

/** A run of `migrate` whose deploy has failed before it was seen to end. */
export interface StrayMigration {
  /** The member that may still be running it. */
  readonly node: NodeId;
  /** That member's name. */
  readonly name: string;
  /** The release that it belongs to. */
  readonly release: number;
  /** The id of its rollout. */
  readonly rollout: string;
  /** By when its time limit has ended it, in Unix milliseconds. */
  readonly endsBy: number;
  /** Whether an operator wants it stopped. Otherwise it may run to its end. */
  readonly isCanceled: boolean;
}

/** A member, with the name that it had when it was recorded. */
export interface NamedMember {
  /** Its id. */
  readonly id: NodeId;
  /** Its name. */
  readonly name: string;
}

/** Says which directory is a volume. Only `muster volume delete` removes it. */
export interface VolumeRecord {
  /** Where it is kept. That never changes. */
  readonly kind: VolumeKind;
  /** Where it appeared in the last release that was deployed with it. */
  readonly path: string;
  /** Whether that release had `"backup": false`. */
  readonly isLeftOut?: boolean;
  /** Tells it from any other volume of that name, and from an empty directory. */
  readonly id: string;
  /** Grows with each move and adoption. */
  readonly epoch: number;
  /** Set if its files have their own owners, for `"users": "image"`. Never for a `source`. */
  readonly hasImageUsers?: true;
  /** The member that has a `single` volume. With `copies`, the member of the last known primary. */
  readonly holder?: NamedMember;
  /** Set for the kind `copies`. */
  readonly copies?: CopySet;
  /** While it is set, nothing runs on the volume, unless the move is still being prepared. */
  readonly movingTo?: NamedMember & { readonly isPreparing?: true };
  /** Set if that member has the files already. */
  readonly replacement?: Replacement;
  /** The id of the last request for one. Repeating it must not swap the copies again. */
  readonly replacedBy?: string;
  /** When a backup last replaced its files, in Unix milliseconds. */
  readonly restoredAt?: number;
  /**
   * When a move or a replacement last ended, in Unix milliseconds, and the epoch after it. It is
   * outdated in a later epoch, which a promotion may begin.
   */
  readonly moved?: { readonly at: number; readonly epoch: number };
  /** Why the last move failed. */
  readonly moveFailure?: string;
  /** The epoch that began with the last promotion of its standby. */
  readonly promotedEpoch?: number;
}

/** The ids and epochs of some volumes, by name. */
export type Markers = Readonly<
  Record<string, Pick<VolumeRecord, "id" | "epoch" | "hasImageUsers">>
>;

/** The state of an application's standby: see `standby/mod.ts`. */
export interface StandbyRecord {
  /** The generation: the live release's default volumes. A promotion moves them all. */
  readonly volumes: Markers;
  /** The only member that gets the lease. */
  readonly holder: NamedMember;
  /** The member that gets the rounds. */
  readonly member?: NamedMember | undefined;
  /**
   * The record's version at the last change that calls for a new round. The holder labels each
   * round with the barrier that it knew at the start, which proves that the round began later.
   */
  readonly barrier: number;
  /** Whether `member` has had a round. That also shows that all writers are under the lease. */
  readonly hasRound: boolean;
  /** Whether `member` has a round that is recent enough for a promotion without a command. */
  readonly isEligible: boolean;
  /** Set while `member` has every change that was made before a released response. */
  readonly isInSync?: true | undefined;
  /** Set from the start of `migrate` until a round has followed its end. */
  readonly migration?: "running" | "ended" | undefined;
  /** While it is set, no lease is granted. */
  readonly takeover?: "automatic" | "commanded" | undefined;
  /** A planned promotion. In `prepare` the programs still run, and in `stop` none may start. */
  readonly handover?: {
    readonly step: "prepare" | "stop";
    readonly cause: "drain" | "move";
    /** The standby that the target has replaced, if the target was a third member. */
    readonly displaced?: NamedMember | undefined;
  } | undefined;
  /**
   * Set if `member` is the former holder, whose own files serve as a first round: when it handed
   * over, in Unix milliseconds, and the number of its last round.
   */
  readonly handedOver?: { readonly at: number; readonly round: number } | undefined;
  /** Why the last handover or commanded takeover failed. */
  readonly failure?: string | undefined;
  /** Set after the cluster's state has gone back, and so may have lost a promotion. */
  readonly needsAdoption?: true;
  /** The last takeover. Only views and alerts depend on it. */
  readonly failover?: StandbyFailover | undefined;
}

/** The directories of a volume with `copies`. */
export interface CopySet {
  /** How many there should be. It only grows. */
  readonly wanted: number;
  /**
   * Identifies the generation: the epoch of its first copy, from which the others get their data.
   */
  readonly generation: number;
  /** Whether the first copy has become the primary. Until then, no other copy is added. */
  readonly hasBegun: boolean;
  /** The copies in the order of their numbers, each on a different member. */
  readonly placed: readonly CopyRecord[];
  /** The member that an operator wants the next copy on. */
  readonly next?: NodeId;
  /** Set while it is unknown which copy is the latest. Nothing runs on any then. */
  readonly needsAdoption?: true;
  /** The last unplanned change of primary. Only alerts depend on it. */
  readonly failover?: Failover;
}

/** One member's directory of a volume with `copies`. */
export interface CopyRecord {
  /** Counts from 1. A copy that replaces another takes over its number. */
  readonly number: number;
  /**
   * The epoch in the directory's marker file when the copy was recorded. It is unique to the copy.
   */
  readonly epoch: number;
  /** Where it is. */
  readonly member: NamedMember;
}

/** A copy that takes the place of a volume's current one. */
export interface Replacement {
  /**
   * The id of a copy from a backup or a conversion; `previous-ID`, or `previous` for the newest; or
   * `own`.
   */
  readonly copy: string;
  /** Set if the member first makes that copy from the current one. */
  readonly conversion?: Conversion;
  /** Set once no program runs on the current copy. It can then no longer be canceled. */
  readonly isDecided: boolean;
  /** Why the member has been failing to swap the copies. It is asked until it succeeds. */
  readonly problem?: string;
}

/** How a copy of a volume is made to suit another `users`. */
export interface Conversion {
  /** What the copy is for. */
  readonly users: "image" | "one";
  /** The `UID:GID` that gets every file. The node's own user is `0:0`. */
  readonly owner: string;
}

/** An application's volumes, by name. */
export type VolumeRecords = Readonly<Record<string, VolumeRecord>>;

/** Where an application is reached. */
export interface Addresses {
  /** Its host names with `"tls": "auto"`. */
  readonly hosts: readonly string[];
  /** Its private ports. */
  readonly ports: readonly number[];
}

/** Says that a server has replaced one of an application's programs: see `redirects.ts`. */
export interface Redirect {
  /** The replaced program, as `APP/PROGRAM`. */
  readonly program: string;
  /** The server's program, likewise. */
  readonly target: string;
  /** When it was replaced, in Unix milliseconds. */
  readonly since: number;
  /** The application's `lastRelease` at that time. */
  readonly lastRelease: number;
  /** Set once an admin has ended it. It then only keeps a move from overwriting the server. */
  readonly isEnded?: true;
}

/** All that the cluster stores about an application. */
export interface AppRecord {
  /** The application's name. */
  readonly name: string;
  /** The `project` of the live release, or else of the latest deploy. It outlasts an undeploy. */
  readonly project?: string | null;
  /** Counts the changes of this record. */
  readonly version: number;
  /** The highest release number so far. */
  readonly lastRelease: number;
  /** What members run, unless a rollout has switched them. Its release is in `releases`. */
  readonly live: Target | null;
  /** Newest first. */
  readonly releases: readonly Release[];
  /** Newest first. Only the first can be in progress. */
  readonly rollouts: readonly Rollout[];
  /** The members that may not vote, but may run it. */
  readonly approved: readonly NamedMember[];
  /** The versions of secrets whose rollout failed, and is not repeated. */
  readonly failedSecrets: SecretVersions;
  /** The secrets that it had before a restore, until each is set again or deleted. */
  readonly lostSecrets?: readonly string[];
  /** While it is set, no other `migrate` starts. */
  readonly strayMigration?: StrayMigration | null;
  /** Set while it is in maintenance. */
  readonly maintenance?: MaintenanceView | null;
  /** While it is set, members run nothing of it, and it takes no new release. */
  readonly pause?: Pause | null;
  /** The applications that start before it. It is no part of a release, so it restarts nothing. */
  readonly needs?: readonly string[];
  /** What a rollback of its project undoes, with the versions of the secrets before it. */
  readonly change?: ProjectChange & { readonly secrets: SecretVersions };
  /** Absent until it has had a volume. */
  readonly volumes?: VolumeRecords;
  /** Set while the live release has `standby`. */
  readonly standby?: StandbyRecord | null;
  /** The last failover of a standby that has ended. The old holder may still have its files. */
  readonly pastFailover?: StandbyFailover;
  /** The digest of the image that was live at the last undeploy, and so has written `volumes`. */
  readonly undeployedDigest?: string | null;
  /** The same for the programs that had their own image. */
  readonly undeployedDigests?: Readonly<Record<string, string>> | null;
  /** The choices of the release that was live then, if it had made any. */
  readonly undeployedChoices?: StoredChoices | null;
  /** While it is in effect, `live` is `null`. */
  readonly redirect?: Redirect | null;
  /** The addresses that it had at its last undeploy, for a later purge. */
  readonly formerAddresses?: Addresses;
  /** By number, for the live release and that of a rollout, unless tags alone decide. */
  readonly placements?: Readonly<Record<number, Placement>>;
  /** Set once it has had a standby, a second copy or a second replica. Only views depend on it. */
  readonly wasRedundant?: true;
}

/** The number in the name of a release's directory: see `restarts.ts`. */
export function baseOf({ base, number }: Pick<ReleaseContents, "base" | "number">): number {
  return base ?? number;
}

/**
 * What a member keeps of a release: the indexes under its number, and the directory of its base.
 */
export function partsOf(
  { number, base, files }: ReleaseContents,
): Pick<ReleaseContents, "number" | "files">[] {
  return [{ number, files }, ...base === undefined ? [] : [{ number: base, files }]];
}

/** The rollout in progress, if any. */
export function rolloutOf({ rollouts: [latest] }: AppRecord): Rollout | undefined {
  return latest?.endedAt === null ? latest : undefined;
}

/** Ends the rollout in progress as failed. */
export function afterFailure(record: AppRecord, rollout: Rollout, wallTime: number): AppRecord {
  const { kind, from, to } = rollout;
  const tried = Object.entries(kind === "secrets" ? to?.secrets ?? {} : {})
    .filter(([name, version]) => version !== from?.secrets[name]);
  const failedSecrets = { ...record.failedSecrets, ...Object.fromEntries(tried) };
  // A failed release displaces only the failed one before it.
  const latest = record.releases.find(({ wasLive }) => !wasLive);
  const releases = record.releases.filter((release) => release.wasLive || release === latest);
  const failed = { ...rollout, step: "failed", endedAt: wallTime } as const;
  return { ...record, releases, failedSecrets, rollouts: record.rollouts.with(0, failed) };
}

/** The release of a target, which may still be pending. */
export function releaseOf(record: AppRecord, target: Target | null): Release | undefined {
  if (target === null) return undefined;
  const pending = rolloutOf(record)?.pending;
  if (pending?.number === target.release) return pending;
  return record.releases.find(({ number }) => number === target.release);
}

/** The committed placement of a target, in which its programs follow their volumes. */
export function placementOf(record: AppRecord, target: Target | null): Placement | undefined {
  if (target === null) return undefined;
  const application = releaseOf(record, target)?.application;
  const programs = Object.keys(application?.programs ?? {});
  return onHolders(programs, holdersOf(record, application), record.placements?.[target.release]);
}

/** Whether an application has had a rollout, and has not been undeployed since. */
export function isDeployed({ rollouts: [latest] }: AppRecord): boolean {
  return latest !== undefined && (latest.kind !== "undeploy" || latest.step !== "done");
}

/** The record in a release's project. A write cannot remove a field, so none is `null`. */
export function inProjectOf(record: AppRecord, application: Application | undefined): AppRecord {
  const project = application?.project ?? null;
  return project === (record.project ?? null) ? record : { ...record, project };
}

/** Whether an application has volumes, which outlast an undeploy. */
export function hasVolumes(record: AppRecord | undefined): boolean {
  return Object.keys(record?.volumes ?? {}).length > 0;
}

/** The members that hold an application's copies, or else its default volumes. */
export function holdersOf(
  { volumes = {} }: Pick<AppRecord, "volumes">,
  application: Application | undefined,
): NamedMember[] {
  if (application?.volumes === undefined) return [];
  const all = Object.keys(application.volumes).flatMap((name) => {
    const { copies, holder = [] } = volumes[name] ?? {};
    return copies?.placed[0] ? copies.placed.map(({ member }) => member) : holder;
  });
  return [...new Map(all.map((holder) => [holder.id, holder])).values()];
}

/** Whether a member may have an application's files and secrets. */
export function isAdmitted(
  { approved }: AppRecord,
  member: { readonly id: NodeId; readonly isTrusted: boolean },
): boolean {
  return member.isTrusted || approved.some(({ id }) => id === member.id);
}
