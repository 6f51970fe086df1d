import { type Millis, type NodeId, RESERVED_TAG_PREFIX } from "../../base/core/mod.ts";
import {
  boolean,
  integer,
  nullable,
  object,
  reply,
  shape,
  singleService,
  string,
  type TypeOf,
  unchecked,
} from "../../base/core/shapes/mod.ts";
import type { PeerContact, PeerMember, RouteRedirect, SharedProgram } from "../web/mod.ts";
import {
  APPLICATIONS,
  type AppReply,
  type AppRequest,
  EXEC_OPERATION,
  needsOfAppRequest,
} from "./protocol/mod.ts";
import type { AppReport, Assignment } from "./rollout/mod.ts";

/**
 * The master's service for members that accept deploys. Its `Roster` validates their reports.
 *
 * @internal
 */
export const SYNC_SERVICE = singleService("muster.apps-sync", { from: "member" }, {
  request: unchecked<SyncRequest>(),
  reply: reply<SyncReply>(),
});

const relayed = object({
  request: shape<AppRequest>({}, (request) => void APPLICATIONS.parse(request)),
  principal: nullable(string),
  seesOutput: boolean,
  /** It marks the call as a long poll. */
  waitMs: integer(0),
}, {
  /** Set if the caller's token lacks `admin`. */
  isRestricted: boolean,
});

/** @internal An operator's request, as a member passes it on to the master. */
export type Relayed = TypeOf<typeof relayed>;

/** @internal The master's service for operators' requests. */
export const MASTER_SERVICE = singleService("muster.apps-master", { from: "member" }, {
  request: relayed,
  reply: reply<AppReply>(),
  rights: [{
    description: "those of `request`",
    needs: ({ request }) => needsOfAppRequest(request),
  }],
});

/** @internal The master's service that says whether a member may have an application's files. */
export const ACCESS_SERVICE = singleService("muster.apps-access", { from: "member" }, {
  request: object({ member: string, app: string }),
  reply: reply<boolean>(),
});

/** @internal A member's service for a command that a voter has authorized. */
export const COMMAND_SERVICE = singleService(
  "muster.apps-command",
  { from: "voter" },
  EXEC_OPERATION,
);

/**
 * As `COMMAND_SERVICE`, for a caller without `admin`: only a member that isolates serves it.
 *
 * @internal
 */
export const ISOLATED_COMMAND_SERVICE = singleService(
  "muster.apps-isolated-command",
  { from: "voter" },
  EXEC_OPERATION,
);

/** @internal A member's service that tells another how its proxy is reached. */
export const CONTACT_SERVICE = singleService("muster.apps-proxy", { from: "member" }, {
  request: unchecked<null>(),
  reply: reply<PeerContact | null>(),
});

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
  /** Absent if its stamp is current. */
  readonly changes?: {
    /** Those that it lacks, or as many of them as fit. */
    readonly assignments: readonly Assignment[];
    /** Once it lacks none: all its applications. It removes any other. */
    readonly apps?: readonly string[];
  };
  /** In the place of `changes` until every member runs 0.9.0: all its assignments. */
  readonly assignments?: readonly Assignment[] | undefined;
  /** Set if the member may not vote. Without a copy of the log, it could not tell. */
  readonly isUntrusted?: boolean;
  /** The members to fetch files from. */
  readonly sources: readonly NodeId[];
  /** Sent with either, if the member needs its proxy port. */
  readonly peers?: PeerDirectory | undefined;
  /** Sent with either, if a server has replaced a program in one of their projects. */
  readonly redirects?: readonly RouteRedirect[] | undefined;
}

/** Whose proxies a member's proxy works with. The member stores it, to start without a master. */
export interface PeerDirectory {
  /** The other members. */
  readonly members: readonly PeerMember[];
  /** Their rights. */
  readonly programs: readonly SharedProgram[];
}
