/** What a problem is, and what a list of them says. Times are in Unix milliseconds. */

/** `critical`: something is down. `warning`: somebody should look. `advice`: nothing has failed. */
export type Severity = "critical" | "warning" | "advice";

/** What a problem is about. */
export interface Subject {
  /** What `name` refers to. */
  readonly kind:
    | "cluster"
    | "member"
    | "app"
    | "program"
    | "volume"
    | "certificate"
    | "backups"
    | "queue"
    | "schedule"
    | "transactions"
    | "channel";
  /** As commands take it, such as `ada` or `shop/web`. The kind, if there is only one of it. */
  readonly name: string;
  /** The application that it is, or belongs to. */
  readonly app?: string;
}

/** A report that shows problems. `member:NAME` is a member's own; `counters` are earlier looks. */
export type Source =
  | "members"
  | "master"
  | "apps"
  | "backups"
  | "channels"
  | "counters"
  | `member:${string}`;

/** What problems and events have in common. Names in its strings are not sanitized. */
export interface Finding {
  /** A stable identifier, like `MEMBER_DOWN:ada`, on every member and in every survey. */
  readonly id: string;
  /** Its kind, such as `MEMBER_DOWN`. */
  readonly code: string;
  /** What is affected. */
  readonly subject: Subject;
  /** How urgent it is. */
  readonly severity: Severity;
  /** One line that names the subject. It quotes neither programs nor secrets. */
  readonly message: string;
  /** The command to run next. */
  readonly next: string;
  /** The id of the listed problem that explains it, which has no cause itself. */
  readonly cause?: string;
}

/** Something that is wrong now. */
export interface Problem extends Finding {
  /** When it began, or else when it was first seen; `null` if this is the first sight of it. */
  readonly since: number | null;
  /** More about it, which may quote a program. It must not leave the cluster. */
  readonly detail?: string;
  /** The reports that show it. */
  readonly sources: readonly Source[];
  /** Set while planned work accounts for it, which is for a bounded time. */
  readonly planned?: PlannedWork;
}

/** Work that an operator has asked for. A `restart` is any clean stop, as in an upgrade. */
export interface PlannedWork {
  /** What is being done. */
  readonly kind: "deploy" | "drain" | "restart" | "maintenance";
  /** What it is done to. */
  readonly subject: Subject;
  /** When it began, in Unix milliseconds. */
  readonly since: number;
}

/** Something that has happened once. It stays listed for a while, under the same id. */
export interface ProblemEvent extends Finding {
  /** When it happened, in Unix milliseconds. */
  readonly at: number;
}

/** What is wrong with a cluster. */
export interface ProblemList {
  /** When the reports were gathered, by the contacted member's clock. */
  readonly time: number;
  /** The worst first, and each cause directly before what it explains. */
  readonly problems: readonly Problem[];
  /** The recent events. */
  readonly events: readonly ProblemEvent[];
  /** The reports that could not be had, or are incomplete. */
  readonly missing: readonly Source[];
  /** Whether the cluster is held after a restore. */
  readonly isHeld: boolean;
}

/** What the sender of alerts reports. */
export interface ChannelsReport {
  /** `error` is set while deliveries fail, and contains no part of the URL. */
  readonly channels: readonly {
    readonly name: string;
    readonly isHeartbeat?: boolean | undefined;
    readonly failingSince?: number | undefined;
    readonly error?: string | undefined;
    /** Set if the thief of the CA key may have its URL. */
    readonly isExposed?: boolean | undefined;
  }[];
  /** When it first saw each open problem, by id. */
  readonly since: Readonly<Record<string, number>>;
}

/** Whether an earlier problem is known to have ended. A missing report resolves nothing. */
export function isOver(
  { id, sources }: Pick<Problem, "id" | "sources">,
  list: ProblemList,
): boolean {
  return !sources.some((source) => list.missing.includes(source)) &&
    !list.problems.some((problem) => problem.id === id);
}
