import { ClusterError, isJsonObject, type JsonObject, type Millis } from "../core/mod.ts";

/** The lock of a singleton or a singleton group is named by this prefix and its own name. */
export const GROUP_LOCK_PREFIX = "group/";

/** A worker's state. */
export type WorkerState =
  | "waiting"
  | "starting"
  | "ready"
  | "failing"
  | "standby"
  | "draining"
  | "stopping"
  | "ended";

/** One worker, as `ps` shows it. */
export interface WorkerView {
  /** Its number within the program, from 1. */
  readonly worker: number;
  /**
   * Its state. `waiting`: it will be restarted after its backoff. `standby`: it runs
   * the previous version, while the new one is on trial. `failing`: a daemon's latest check failed.
   */
  readonly state: WorkerState;
  /** Its process id; `null` without a process. */
  readonly pid: number | null;
  /** How often it was restarted after a crash. */
  readonly restarts: number;
  /** Milliseconds that it has been in its state. */
  readonly sinceMs: Millis;
  /** Calls in flight. */
  readonly busy: number;
  /** Its limit of calls in flight. */
  readonly concurrency: number;
  /** Calls that it has answered. */
  readonly calls: number;
  /** The program version that it reports, if any. */
  readonly version: string | null;
  /** Memory used by it and its child processes; `null` if the system does not report it. */
  readonly memoryBytes: number | null;
  /** CPU time used by it and its child processes; `null` if the system does not report it. */
  readonly cpuMs: Millis | null;
}

/** A web program's requests on one member. */
export interface TrafficView {
  /** The member's proxy process, and how often it has ended unexpectedly. */
  readonly proxy: {
    /** `down`: it is restarting, or cannot get this program's port back. */
    readonly state: "running" | "down";
    readonly pid: number | null;
    readonly restarts: number;
  };
  /** Requests that have finished since the port was opened. */
  readonly requests: number;
  /** Those requests by status class, from `1xx` to `5xx`, or `aborted` by their clients. */
  readonly statuses: Readonly<Record<string, number>>;
  /** Requests that are waiting or being served, including open WebSockets. */
  readonly inFlight: number;
  /** Requests per second, in the last ten seconds. */
  readonly requestsPerSecond: number;
  /** Responses with a 5xx status per second, likewise. */
  readonly errorsPerSecond: number;
  /** The median time to the response's headers, likewise; `null` without requests. */
  readonly p50Ms: Millis | null;
  /** That time, p99. */
  readonly p99Ms: Millis | null;
}

/** One program, as `ps` shows it. */
export interface ProgramView {
  /** The program's name: `APP/NAME` if it belongs to a deployed application. */
  readonly program: string;
  /** The application that it belongs to; absent for a local program. */
  readonly app?: string;
  /** That application's release. */
  readonly release?: number;
  /** The services that it offers. */
  readonly services: readonly string[];
  /**
   * `crash-looping`: its workers keep exiting. `stopped`: by an operator. `waiting`: its group runs
   * on another member, or see `reason`.
   */
  readonly state: "running" | "crash-looping" | "stopped" | "waiting";
  /** Why it has not started, if it waits for its secrets or for other programs. */
  readonly reason?: string;
  /** The description that a worker reports, if any. */
  readonly description: string | null;
  /** Its group, if it has one. */
  readonly group: string | null;
  /** Where its proxy listens, while a web program's port is open. Only `ps` adds `traffic`. */
  readonly http?: {
    readonly host: string;
    readonly port: number;
    readonly traffic?: TrafficView;
    /** Set, along with `traffic`, while its latest requests have all got a 5xx. */
    readonly isFailing?: boolean;
  };
  /** Where a worker of this version listened, such as `*:40312`; only if other machines reach it. */
  readonly exposedAt?: string;
  /** Set for a program with `tcp.primary`. */
  readonly copy?: CopyStatus;
  /** The `workers` of its configuration, such as `"2"` or `"1..8"`; only while it is scaled. */
  readonly configuredWorkers?: string;
  /** What an operator has scaled it to, likewise. */
  readonly scaledWorkers?: string;
  /** Calls that wait for a worker. */
  readonly waiting: number;
  /** Its workers, by their numbers. */
  readonly workers: readonly WorkerView[];
}

/** Characters of a copy's note: one line of `muster status`. */
export const COPY_NOTE_CHARACTERS = 240;

/** What a program with `tcp.primary` says about its copy of a volume. */
export interface CopyStatus {
  /** The copy's id. */
  readonly id: string;
  /** Whether it answers that it is the primary. */
  readonly isPrimary: boolean;
  /** Whether it serves, or follows the primary. */
  readonly isReady: boolean;
  /** Whether it would become the primary if that stopped now. */
  readonly canTakeOver: boolean;
  /** Set while it is unready because an attempt has failed, and not because one takes long. */
  readonly isFailing?: boolean;
  /** How far it is behind the primary. */
  readonly lagBytes?: number;
  /** Set while it runs software that an update of the host has replaced. */
  readonly needsRestart?: boolean;
  /** What it is waiting for, or what else needs attention. */
  readonly note?: string;
  /** Set if the note only says that writes have one copy, which a cluster's first host expects. */
  readonly noteCode?: "ONE_COPY";
}

/** The order in which copies are stopped: the unready ones first, and the primary last. */
export function stopRank(copy: CopyStatus | undefined): number {
  return copy?.isPrimary ? 3 : Number(copy?.isReady ?? 0) + Number(copy?.canTakeOver ?? 0);
}

/** Why none of the copies of `title` should be stopped now. `unreadyText` describes one. */
export function stopObstacle<Copy extends CopyStatus>(
  title: string,
  copies: readonly Copy[],
  unreadyText: (copy: Copy) => string,
): string | undefined {
  const unready = copies.find(({ isReady }) => !isReady);
  if (unready !== undefined) return unreadyText(unready);
  if (copies.filter(({ isPrimary }) => isPrimary).length !== 1) return `${title} has no primary`;
  const isCovered = copies.length === 1 || copies.some(({ canTakeOver }) => canTakeOver);
  return isCovered ? undefined : `no copy of ${title} can take over yet`;
}

/** The warning about a program's `exposedAt`, to follow its name. */
export function exposureText(address: string): string {
  return `listens on all interfaces (${address}), where clients can bypass the proxy, its TLS ` +
    "and its access checks: make it listen on 127.0.0.1:$PORT, or on Linux enable " +
    "muster-worker-ports.service, as muster machine upgrade does";
}

/** The warning about a program's `http.isFailing`. */
export function failingText(program: string): string {
  return `${program} has failed its latest requests with 5xx: see its log`;
}

/** The well-formed programs in a `muster.serving` reply. */
export function readPrograms(answer: unknown): ProgramView[] {
  const programs = isJsonObject(answer) ? answer["programs"] : undefined;
  return Array.isArray(programs) ? programs.filter(isProgram) : [];
}

/**
 * Resolves a program's or group's name among `known`: `NAME` also stands for `APP/NAME`, unless a
 * local one has that name. An unknown name is returned as it is.
 *
 * @throws {ClusterError} `BAD_REQUEST` if several applications have it.
 */
export function fullName(name: string, known: readonly string[]): string {
  if (known.includes(name)) return name;
  const found = [...new Set(known.filter((each) => each.slice(each.indexOf("/") + 1) === name))];
  if (found.length <= 1) return found[0] ?? name;
  throw new ClusterError("BAD_REQUEST", `"${name}" is ambiguous: use ${found.join(" or ")}`);
}

function isProgram(view: unknown): view is ProgramView {
  if (!isJsonObject(view)) return false;
  const { program, services, workers }: JsonObject = view;
  return typeof program === "string" && Array.isArray(services) && Array.isArray(workers) &&
    workers.every(isJsonObject);
}
