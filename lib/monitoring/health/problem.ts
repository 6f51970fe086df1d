/** The result of the rules, which every view renders. Times are in Unix milliseconds. */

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
 * the master's samples of the last minutes.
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
  /** A stable identifier, like `MEMBER_DOWN:ada`, on every member and at any time. */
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
  /** When it began, or the master first saw it; `null` if neither is known. */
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

/** The state of the cluster, or of something in it, in a few words. */
export interface State {
  /** It completes "NAME is …", except in a verdict. */
  readonly text: string;
  /** How to color it. `gone` is for what is not in use. */
  readonly tone: "bad" | "doubtful" | "good" | "gone";
}

/** The health of a member. */
export interface HostHealth {
  /** Its id. */
  readonly id: string;
  /** Its name. */
  readonly name: string;
  /** Such as `ok`, `down` or `drained`. */
  readonly state: State;
}

/** The health of an application. */
export interface AppHealth {
  /** Its name. */
  readonly name: string;
  /** Such as `ok`, `failing` or `stopped`. */
  readonly state: State;
  /** The instances of all its programs, like `5 of 6`; `null` if none should run. */
  readonly running: string | null;
  /** The hosts whose failure would stop all or part of it until they return. */
  readonly essentialHosts: readonly string[];
}

/** A program that no member serves. */
export interface DownProgram extends Pick<Problem, "sources"> {
  /** `NAME` or `APP/NAME`. */
  readonly program: string;
  /** Whether planned work explains that, or the program may be starting or on a silent member. */
  readonly isExpected: boolean;
}

/** What is wrong with a cluster. */
export interface Findings {
  /** When the snapshot was taken, by the contacted member's clock. */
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

/** The health of a cluster. */
export interface Health extends Findings {
  /** The most important finding, as one sentence. */
  readonly verdict: State;
  /** The members that are up, and those whose absence is a problem. */
  readonly hosts: readonly HostHealth[];
  /** The deployed applications. */
  readonly apps: readonly AppHealth[];
  /** The programs that no member serves. */
  readonly down: readonly DownProgram[];
}

/** Whether a problem is a root cause, and more than advice. */
export function needsAttention({ cause, severity }: Problem): boolean {
  return cause === undefined && severity !== "advice";
}

/** A problem's message with its detail. */
export function problemText(
  { message, detail }: { message: string; detail?: string | undefined },
): string {
  return detail === undefined ? message : `${message}: ${detail}`;
}

/** Whether a problem is known to be over: it is not listed, and none of its sources is missing. */
export function isOver(
  { id, sources }: Pick<Problem, "id" | "sources">,
  list: Findings,
): boolean {
  return !sources.some((source) => list.missing.includes(source)) &&
    !list.problems.some((problem) => problem.id === id);
}
