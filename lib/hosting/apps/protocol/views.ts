import type { CertificateView } from "../../certificates/mod.ts";
import type { NodeId } from "../../../base/core/mod.ts";
import type { PlanRemarks } from "./advice.ts";
import type { CronView } from "./cron_views.ts";
import type { AvailabilityView, HostLossView } from "./placement_views.ts";
import type { VolumeView } from "./volume_views.ts";
import type { ReleaseImage } from "./images.ts";

/** What started a rollout. `secrets` restarts the live release with changed secrets. */
export type RolloutKind = "deploy" | "rollback" | "secrets" | "undeploy";

/**
 * The step that a rollout is at, in order. `revert` follows a failure. A rollout ends as `done` or
 * `failed`. Only a build with outputs is a step, and `copy` is repeated after it.
 */
export type RolloutStep =
  | "copy"
  | "build"
  | "install"
  | "migrate"
  | "declare"
  | "switch"
  | "revert"
  | "done"
  | "failed";

/**
 * How far a member is in a rollout. An `away` member was down or silent: the rollout went on
 * without it, and it catches up by itself. An `unchanged` one had not switched when it failed.
 */
export type MemberProgress =
  | "copying"
  | "copied"
  | "building"
  | "installing"
  | "installed"
  | "migrating"
  | "switching"
  | "switched"
  | "reverting"
  | "reverted"
  | "unchanged"
  | "failed"
  | "away";

/** Who asked for something. */
export interface Author {
  /** The token as `client:TOKEN-ID`; `null` in an open cluster, or for a changed secret. */
  readonly principal: string | null;
  /** The name that the client gave itself, such as `ada@laptop`. Nothing verifies it. */
  readonly user: string | null;
}

/** Why a step failed. */
export interface Failure {
  /** The step. */
  readonly step: RolloutStep;
  /** The name of the member on which it failed; `null` if it was no particular one. */
  readonly member: string | null;
  /** A sentence that names the step and the member. */
  readonly message: string;
  /** The last lines of output, with secrets masked. Empty without `operate` or `deploy`. */
  readonly output: readonly string[];
}

/** What the hooks of a step printed, on the first member on which they succeeded. */
export interface HookOutput {
  /** `install`, which includes `build`, or `migrate`. */
  readonly step: RolloutStep;
  /** The member's name. */
  readonly member: string;
  /** The last lines, each after its hook's name, with secrets masked. */
  readonly lines: readonly string[];
}

/** A member in a rollout. */
export interface RolloutMember {
  /** Its id. */
  readonly id: NodeId;
  /** Its name. */
  readonly name: string;
  /** Whether it may vote. Other members never run `migrate`, and cannot fail the rollout. */
  readonly isTrusted: boolean;
  /** How far it is. */
  readonly state: MemberProgress;
  /** Why it is `failed`, or which groups went untried because it was `away`, in one line. */
  readonly problem?: string;
  /** Set if the outcome of its migration is unknown, or it could not revert. */
  readonly leftIn?: "migrate" | "revert";
}

/** A rollout, in progress or finished. */
export interface RolloutView {
  /** The application. */
  readonly app: string;
  /** Counts the application's rollouts, from 1. */
  readonly number: number;
  /** Changes whenever the view does: pass it to `follow` as `seen`. */
  readonly version: number;
  /** What started it. */
  readonly kind: RolloutKind;
  /** The release that was live before; `null` if none. */
  readonly from: number | null;
  /** The release that it switches to; `null` for an undeploy. */
  readonly to: number | null;
  /** The release that is live as a result: `to` once it is `done`, and `from` otherwise. */
  readonly live: number | null;
  /** Its step. */
  readonly step: RolloutStep;
  /** Who started it. */
  readonly by: Author;
  /** When it started, in Unix milliseconds. */
  readonly startedAt: number;
  /** When it ended; `null` while it is in progress. */
  readonly endedAt: number | null;
  /** Its members, in the order in which they switch, except that new replicas go first. */
  readonly members: readonly RolloutMember[];
  /** The programs whose processes keep running; absent if there are none. */
  readonly kept?: readonly string[] | undefined;
  /** Once it is done: the members that it missed, and that may serve without a new access rule. */
  readonly unguarded?: readonly string[] | undefined;
  /** Why it failed; set from the step `revert` on. */
  readonly failure: Failure | null;
  /** Absent without `operate` or `deploy`, if no hook printed, and once another starts. */
  readonly hooks?: readonly HookOutput[] | undefined;
  /** What an operator should know; only in the reply that starts a rollback. */
  readonly notes?: readonly string[] | undefined;
}

/** A release of an application. */
export interface ReleaseView {
  /** Counts the application's releases, from 1. */
  readonly number: number;
  /** A `previous` release has been live, and can be rolled back to. A `failed` one never was. */
  readonly state: "live" | "previous" | "deploying" | "failed";
  /** Whether `muster postgres` has deployed it. */
  readonly kind: "application" | "postgres";
  /** Who deployed it. */
  readonly by: Author;
  /** The message of the deploy, or an empty string. */
  readonly message: string;
  /** When it was deployed, in Unix milliseconds. */
  readonly deployedAt: number;
  /** The SHA-256 of its manifest, and the number and total size of its files. */
  readonly files: { readonly id: string; readonly count: number; readonly bytes: number };
  /** Set if it was deployed without `admin`. Only members with `--isolate` run it. */
  readonly needsIsolation?: true;
  /** If those include a build's outputs: the id of the others, and where it ran. */
  readonly built?: { readonly uploaded: string; readonly platform: string };
  /** With `image` or `runtime`: where that came from, its digest and the size of its layers. */
  readonly image?: ImageView;
  /** The same for the images that programs name, each under the first of its programs. */
  readonly programImages?: Readonly<Record<string, ImageView>>;
}

/** An image of a release. */
export interface ImageView {
  /** Its full name in a registry, or the path of an archive or Dockerfile. */
  readonly source: string;
  /** `sha256:…`. */
  readonly digest: string;
  /** The size of its layers. */
  readonly bytes: number;
}

/** What a member that accepts deploys runs of an application. */
export interface AppMemberView {
  /** Its id. */
  readonly id: NodeId;
  /** Its name. */
  readonly name: string;
  /**
   * `current`: it runs what it should. `behind`: it is catching up. `away`: it is down or silent.
   * `unapproved`: it may not vote, and gets nothing until it is approved. `switching` and
   * `reverting`: it is its turn in a rollout.
   */
  readonly state: "current" | "switching" | "reverting" | "behind" | "away" | "unapproved";
  /** The release that it runs, or ran when it last reported; `null` if none, or unknown. */
  readonly release: number | null;
  /** The programs of the live release that are placed on it. */
  readonly programs: readonly string[];
  /** Whether it has `--isolate`. Absent until it has reported to this master. */
  readonly isolates?: boolean | undefined;
  /** Set while it answers with the maintenance page, as it last reported. */
  readonly isInMaintenance?: true;
  /** Why it is behind, or which program is crash-looping, in one line. */
  readonly problem?: string;
}

/** Where a web program is served. */
export interface SiteView {
  /** The program, without the application's name. */
  readonly program: string;
  /** Its port; 0 if each member picks one. */
  readonly port: number;
  /** The host names that it serves; empty for any. */
  readonly hosts: readonly string[];
  /** Its path prefix, if it has one. */
  readonly path?: string;
  /** Whether it is served over HTTPS. */
  readonly isTls: boolean;
  /** With `forward`: the members that are up and serve it, whether or not they run it. */
  readonly forwarders?: readonly { readonly id: NodeId; readonly name: string }[];
  /** The address that it listens on, unless that is each node's own. */
  readonly bind?: string;
}

/** A host name by which an application reaches a program of its project. */
export interface NameView {
  /** The host name. */
  readonly name: string;
  /** The program, as `APP/PROGRAM`. */
  readonly program: string;
  /** The ports that the name leads to. */
  readonly ports: readonly number[];
}

/** A program's port that host names can reach, or that is published. */
export interface PortView {
  /** The program, without the application's name. */
  readonly program: string;
  /** The port inside the image; `null` for a `tcp` program without `listen`. */
  readonly listen: number | null;
  /** Where every host listens for it. */
  readonly published: readonly { readonly bind: string; readonly port: number }[];
}

/** A rollout that has failed, and that no later one has put right. */
export interface FailedRollout {
  /** What started it. */
  readonly kind: RolloutKind;
  /** The release that it was about. */
  readonly release: number | null;
  /** Whether an operator has canceled it. */
  readonly isCanceled: boolean;
}

/** How a project's operation in progress is getting on. */
export interface OperationProgress {
  /** Whether it is a restore, and not a deploy or rollback. */
  readonly isRestore: boolean;
  /** Whether one of its steps keeps failing. */
  readonly isFailing: boolean;
  /** The time since a step last began, ended or reported something new. */
  readonly idleMs: number;
  /** An application whose rollout it waits for. */
  readonly rollingOut?: string | undefined;
}

/** What keeps an application paused. */
export interface PauseView {
  /** Whether a restore may have replaced only some of its project's data. */
  readonly isHalfRestored: boolean;
  /** Absent if its project has no operation in progress. */
  readonly operation?: OperationProgress | undefined;
}

/** Whether a release is a database's. */
export function isPostgresRelease({ kind }: ReleaseView): boolean {
  return kind === "postgres";
}

/** The start of an application's maintenance. */
export interface MaintenanceView {
  /** When it began, in Unix milliseconds. */
  readonly since: number;
}

/** An application. */
export interface AppView extends AvailabilityView {
  /** Its name. */
  readonly name: string;
  /** Its project, if it has one. */
  readonly project?: string;
  /** Set for an environment, such as `staging` of `shop`. */
  readonly environment?: { readonly of: string; readonly name: string };
  /** The others among an application and its environments; absent if there are none. */
  readonly siblings?: readonly string[];
  /** The live release; `null` if none. */
  readonly live: number | null;
  /** Set while it is held after a restore. */
  readonly isHeld?: true;
  /** Whether it has only ever had the cluster's one host. */
  readonly awaitsHosts: boolean;
  /** The applications that start before it, by the last deploy of its Compose file. */
  readonly needs?: readonly string[];
  /** Set while an operation on its project has paused it. */
  readonly isPaused?: true;
  /** What becomes of that pause. A master of the previous release omits it. */
  readonly pause?: PauseView;
  /** Set while no member that is up has the files of the live release. */
  readonly lacksFiles?: true;
  /** The programs that it has replaced, as `APP/PROGRAM`. Their host names lead to it. */
  readonly serves?: readonly string[];
  /** Set while it is in maintenance. */
  readonly maintenance?: MaintenanceView;
  /** The releases that are kept, newest first. */
  readonly releases: readonly ReleaseView[];
  /** The latest rollout. */
  readonly rollout: RolloutView | null;
  /** The members that accept deploys, by name. */
  readonly members: readonly AppMemberView[];
  /** The members that may not vote and are approved for it. */
  readonly approved: readonly { readonly id: NodeId; readonly name: string }[];
  /** Its programs with `cron`; absent if it has none. In `list` they are a few seconds old. */
  readonly cron?: readonly CronView[];
  /** Its volumes; absent if it has none. */
  readonly volumes?: readonly VolumeView[];
  /** The names with `"tls": "auto"`; absent if there are none. */
  readonly certificates?: readonly CertificateView[];
  /** What an operator should know, such as that it must be deployed again after a restore. */
  readonly notes: readonly string[];
  /** Likely mistakes in the live release's file; absent if there are none. */
  readonly warnings?: readonly string[];
  /** The web programs of the live release. */
  readonly sites: readonly SiteView[];
  /** The live release's host names; absent if it has none, and in `list`. */
  readonly names?: readonly NameView[];
  /** The live release's `ports` and published ports; absent if it has none. */
  readonly ports?: readonly PortView[];
  /** The live release's programs with `once`; absent if it has none. */
  readonly once?: readonly string[];
  /** Newest first. A master of the previous release omits them. */
  readonly failedRollouts?: readonly FailedRollout[];
}

/** All applications. */
export interface AppList {
  /** By name. */
  readonly apps: AppView[];
  /** Set if a request with `after` has left some out: the `after` of the next page. */
  readonly next?: string;
  /** Set while the cluster is held after a restore. */
  readonly isHeld?: true;
  /** The ids of the members that have `--isolate`; absent if there are none. */
  readonly isolating?: readonly NodeId[];
  /** The members that are drained; absent if there are none. */
  readonly drained?: readonly {
    readonly id: NodeId;
    readonly name: string;
    /** Set if the drain keeps sites, as that of `muster machine reboot` does. */
    readonly keepSites?: true;
  }[];
}

/** Names by what a deploy does to them. */
export interface Changes {
  /** Not in the live release. */
  readonly added: readonly string[];
  /** Defined differently in the live release. */
  readonly changed: readonly string[];
  /** Only in the live release. A queue is never deleted. */
  readonly removed: readonly string[];
}

/** What a deploy would do. */
export interface DeployPlan {
  /** The application. */
  readonly app: string;
  /** The number of its latest rollout, or 0: pass it to `deploy`. */
  readonly after: number;
  /** Where several members match: that of the default volumes, for the deploy to name. */
  readonly volumeOn?: NodeId;
  /** The number that the release would get. */
  readonly release: number;
  /** The live release; `null` if none. */
  readonly live: ReleaseView | null;
  /** With `image` or `runtime`: the live release's image, and the version of the login. */
  readonly image?: {
    readonly live?: ReleaseImage;
    /** The images that the live release's programs name. */
    readonly liveOthers?: readonly ReleaseImage[];
    readonly loginVersion?: number;
    /** If its volumes have outlasted an undeploy, the digest of the image that wrote them. */
    readonly undeployedDigest?: string;
    /** The same for the programs that had their own image. */
    readonly undeployedDigests?: Readonly<Record<string, string>>;
    /** The application's siblings, such as `shop` for `shop-staging`, which may have its layers. */
    readonly siblings?: readonly string[];
  };
  /**
   * Whether every member that is up runs the live release, with this application file and the
   * latest secrets, no program is crash-looping, and its queues and schedules exist. A deploy of
   * the same files would then change nothing.
   */
  readonly isCurrent: boolean;
  /** The members that would take part. Upload to one that is trusted and not away. */
  readonly members: readonly {
    readonly id: NodeId;
    readonly name: string;
    readonly address: string;
    readonly isTrusted: boolean;
    readonly isAway: boolean;
    readonly isolates?: boolean | undefined;
    readonly programs: readonly string[];
  }[];
  /** The programs, compared with the live release. */
  readonly programs: Changes;
  /**
   * The programs whose processes would keep running, if the request had `files`. It is absent until
   * every member runs 0.9.0.
   */
  readonly kept?: readonly string[];
  /** The members that may still serve without an access rule of the live release. */
  readonly unguarded?: readonly string[];
  /** The queues, compared with the live release. */
  readonly queues: Changes;
  /** The schedules, likewise. */
  readonly schedules: Changes;
  /** Likely mistakes in the file. */
  readonly warnings: readonly string[];
  /** What the loss of a host would do. */
  readonly hostLoss: HostLossView;
  /** What an operator should know, such as which members are not approved. */
  readonly notes: readonly string[];
  /** The notes, warnings and advice as data. */
  readonly remarks: PlanRemarks;
}

/** What one `resume` request has done. Items are `queue:NAME` or `schedule:NAME`. */
export interface ResumeView {
  /** The items that were blocked, and now run with the caller's rights. */
  readonly bound: string[];
  /** The items that stay paused. */
  readonly paused: string[];
  /** What an operator should know, such as what is still held. */
  readonly notes: string[];
}
