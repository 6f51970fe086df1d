import { type Millis, type NodeId, RESERVED_TAG_PREFIX } from "../../base/core/mod.ts";
import type { PeerMember, RouteRedirect, SharedProgram } from "../web/mod.ts";
import type { AppReport, Assignment } from "./rollout/mod.ts";

/** The master's service for members that accept deploys: it takes a {@linkcode SyncRequest}. */
export const SYNC_SERVICE = "muster.apps-sync";
/** The master's service for operators' requests: it takes `{request, principal}`. */
export const MASTER_SERVICE = "muster.apps-master";
/** The master's service that says whether a member may have files: it takes `{node, app}`. */
export const ACCESS_SERVICE = "muster.apps-access";
/** A member's service for a command that a voter has authorized: it takes an `ExecRequest`. */
export const COMMAND_SERVICE = "muster.apps-command";
/** As `COMMAND_SERVICE`, for a caller without `admin`: only a member that isolates serves it. */
export const ISOLATED_COMMAND_SERVICE = "muster.apps-isolated-command";
/** A member's service for the master's requests about volumes: it takes a `VolumeRequest`. */
export const VOLUMES_SERVICE = "muster.apps-volumes";
/** The master's service for holders of volumes with a standby: it takes a `HolderReport`. */
export const LEASE_SERVICE = "muster.apps-lease";
/** A member's service as a standby: it takes a `StandbyRequest`. */
export const STANDBY_SERVICE = "muster.apps-standby";
/** A member's service for a pull that a voter has authorized: it takes a `PullOrder`. */
export const PULL_SERVICE = "muster.apps-pull";
/** A member's service that tells another how its proxy is reached: a `PeerContact`, or `null`. */
export const CONTACT_SERVICE = "muster.apps-proxy";
/** Among the reported tags of a member that isolates. */
export const ISOLATES_TAG: string = `${RESERVED_TAG_PREFIX}isolates`;
export { DEPLOYS_TAG } from "./protocol/mod.ts";

/** A member's report. It sends one whenever something has changed, or the last was answered. */
export interface SyncRequest {
  /** Identifies its process. */
  readonly boot: string;
  /** Counts that process's reports, which may overtake each other. */
  readonly sequence: number;
  /** Its tags, which unlike those in gossip no other member can forge. */
  readonly tags: Readonly<Record<string, string>>;
  /** The stamp of the assignments that it has; `null` before the first. */
  readonly stamp: string | null;
  /** How long the answer may wait. */
  readonly waitMs: Millis;
  /** Its applications. */
  readonly reports: readonly AppReport[];
  /** What is wrong with proxy ports. Absent if nothing is. */
  readonly portProblems?: readonly string[];
}

/** The master's answer, which waits for a while if the member's stamp is current. */
export interface SyncReply {
  /** The stamp of the member's assignments. */
  readonly stamp: string;
  /** All its assignments, unless it has them. It removes any other application. */
  readonly assignments?: readonly Assignment[] | undefined;
  /** Set if the member may not vote. Without a copy of the log, it could not tell. */
  readonly isUntrusted?: boolean;
  /** The members to fetch files from. */
  readonly sources: readonly NodeId[];
  /** Sent with the assignments, if the member needs its proxy port. */
  readonly peers?: PeerDirectory | undefined;
  /** Sent with the assignments, if a server has replaced a program in one of their projects. */
  readonly redirects?: readonly RouteRedirect[] | undefined;
}

/** Whose proxies a member's proxy works with. The member stores it, to start without a master. */
export interface PeerDirectory {
  /** The other members. */
  readonly members: readonly PeerMember[];
  /** Their rights. */
  readonly programs: readonly SharedProgram[];
}
