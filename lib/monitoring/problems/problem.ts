/**
 * The types of the list of problems that `muster status`, the console and alerts share. Each
 * survey, a poll of the whole cluster, produces one list. Times are in Unix milliseconds.
 */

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
  /**
   * The name as commands accept it, such as `shop/web`. If a kind has only one subject, like
   * `cluster`, the name is the kind.
   */
  readonly name: string;
  /** The application that it belongs to; for an application, its own name. */
  readonly app?: string;
}

/**
 * The data in which a problem was found. `member:NAME` is that member's metrics, and `counters` are
 * the samples kept from earlier surveys.
 */
export type Source =
  | "members"
  | "master"
  | "apps"
  | "backups"
  | "archives"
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
  /** One line that names the subject. It contains no program output and no secrets. */
  readonly message: string;
  /** The command that an operator should run to investigate or fix it. */
  readonly next: string;
  /** The id of its root cause, which is a problem in the same list. */
  readonly cause?: string;
}

/** Something that is wrong now. */
export interface Problem extends Finding {
  /**
   * When it began or was first seen. It is `null` if that is unknown and this survey is the first
   * to find it.
   */
  readonly since: number | null;
  /** Details, which may quote a program's output. Alerts must therefore never include them. */
  readonly detail?: string;
  /** The reports that show it. */
  readonly sources: readonly Source[];
  /** Set, for a limited time, while planned work explains the problem. It does not alert then. */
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
  /** When the reports were gathered, by the clock of the member that the survey connected to. */
  readonly time: number;
  /** The root causes by descending severity, each followed by its effects. */
  readonly problems: readonly Problem[];
  /** The recent events. */
  readonly events: readonly ProblemEvent[];
  /** The reports that could not be fetched, or are incomplete. */
  readonly missing: readonly Source[];
  /** Whether the cluster was restored from a backup, and is waiting for `muster resume`. */
  readonly isHeld: boolean;
}

/** The state of alerting, as an input to the list of problems. */
export interface ChannelsReport {
  /** `error` is set while deliveries fail, and contains no part of the URL. */
  readonly channels: readonly {
    readonly name: string;
    readonly isHeartbeat?: boolean | undefined;
    readonly failingSince?: number | undefined;
    readonly error?: string | undefined;
    /** Set if its URL was stored under a CA key that was later declared stolen. */
    readonly isExposed?: boolean | undefined;
  }[];
  /** When the master first saw each open problem, by id. */
  readonly since: Readonly<Record<string, number>>;
  /** The silences, which may have ended. A `null` subject means all. */
  readonly silences: readonly { readonly subject: string | null; readonly until: number }[];
}

/** Whether a problem is known to be over: it is not listed, and none of its sources is missing. */
export function isOver(
  { id, sources }: Pick<Problem, "id" | "sources">,
  list: ProblemList,
): boolean {
  return !sources.some((source) => list.missing.includes(source)) &&
    !list.problems.some((problem) => problem.id === id);
}
