import type { Millis, ProgramEnd } from "../../../base/core/mod.ts";

/**
 * What a program speaks on standard input and output: `messages` of the worker protocol, `plain`
 * JSON lines (a filter such as `jq`), or `none` (a daemon that serves no calls).
 */
export type WorkerProtocol = "messages" | "plain" | "none";

/** How a program is supervised, with the defaults filled in. */
export interface SupervisionOptions {
  /** Its protocol. */
  readonly protocol: WorkerProtocol;
  /**
   * Whether its workers serve HTTP. Their protocol is `none`, but they are checked, and drained
   * through the proxy, and may overlap because each has a port of its own.
   */
  readonly isWeb?: boolean;
  /** Whether the proxy relays connections to its `ports`, and drains them before a stop. */
  readonly isRelayed?: boolean;
  /**
   * Set for a checked daemon, and for some web programs in images. After one
   * failed check it is `failing`, and out of the rotation until one passes. It is replaced once it
   * has been failing for this long.
   */
  readonly checkRestartMs?: Millis;
  /** Whether each check starts a process, and so must not be frequent. */
  readonly hasCheckCommand?: boolean;
  /** Whether no worker may start while one that it replaces is still stopping. */
  readonly isStopFirst?: boolean;
  /** Whether flags configured it, which advice then names instead of fields. */
  readonly isFromFlags?: boolean;
  /** The minimum and maximum number of processes. Default: 1 and 1. */
  readonly workers: readonly [fewest: number, most: number];
  /** Concurrent calls per worker. Default: 1, which is also the maximum for `plain`. */
  readonly concurrency: number;
  /** The most queued calls; further calls fail with `OVERLOADED`. Default: 256. */
  readonly queue: number;
  /** Whether calls may wait at a busy worker, where a crash fails them. Default: false. */
  readonly sendsAhead?: boolean;
  /** The time for a worker to become ready. Default: 10,000. */
  readonly startTimeoutMs: Millis;
  /** The time for a stopping worker to finish its calls. Default: 30,000. */
  readonly drainTimeoutMs: Millis;
  /** Between SIGTERM and SIGKILL. Default 5,000. */
  readonly stopTimeoutMs: Millis;
  /**
   * The time past an unanswered call's deadline until its worker counts as hung. Default: 30,000.
   */
  readonly hungAfterMs: Millis;
  /** Whether `hungAfterMs` was configured. It then overrides a worker's `finishMs` of an hour. */
  readonly isHungAfterSet?: boolean;
  /**
   * Whether a worker may print nothing for a call, as filters do on bad input. Once that call is
   * abandoned and another is queued, the worker is replaced without counting a crash.
   */
  readonly maySkipCalls?: boolean;
  /**
   * Whether somebody is editing the program. A new worker is then found ready sooner, and one that
   * cannot start or keeps crashing is not restarted until the next `start`.
   */
  readonly isDevelopment?: boolean;
  /** The memory of a worker's process group above which it is replaced. Default: no limit. */
  readonly maxMemoryBytes?: number | undefined;
}

/** The shell's id for a call; never reused. */
export type CallNumber = number;

/** The id of a worker process. Unlike its slot number, it is never reused. */
export type WorkerNumber = number;

/** Operator commands. */
export type OperatorInput =
  /** Starts the program. Workers in backoff start at once. */
  | { type: "start" }
  /** Stops the program: running calls finish, and queued calls are rejected. */
  | { type: "stop" }
  /** Stops all workers gracefully, starts new ones, and resets the crash counts. */
  | { type: "restart" }
  /** Replaces the worker in one of `slotIds` by one that must last `minHealthyMs`. */
  | { type: "replace"; slot: number; minHealthyMs: Millis }
  /** Sets the minimum and maximum number of workers, and how many of them the next start has. */
  | { type: "scale"; workers: readonly [fewest: number, most: number]; initial?: number }
  /** Like `stop`, for a leaving node, which withdraws the services itself. */
  | { type: "leave" };

/** Whether a handler replied or threw. */
export type CallOutcome = "succeeded" | "failed";

/** A call that goes back to the queue. */
export interface ReturnedCall {
  /** The number under which it was dispatched. */
  readonly call: CallNumber;
  /** As in the input `call`. */
  readonly priority: number;
}

/** Events of a worker. */
export type WorkerInput =
  /** Its process was spawned. */
  | { type: "spawned"; worker: WorkerNumber; pid: number | null }
  /** It could not be started. */
  | { type: "not-spawned"; worker: WorkerNumber; reason: string }
  /** It accepts calls. `isPinged`: it answers `ping`. `finishMs`: see `RunningCalls`. */
  | {
    type: "ready";
    worker: WorkerNumber;
    concurrency?: number;
    isPinged?: boolean;
    finishMs?: Millis;
    /** It queues the calls that are sent ahead, and returns them on `recall`. */
    takesAhead?: boolean;
    /** It answers `pause`. */
    canPause?: boolean;
  }
  /** The result of a `check`. */
  | { type: "checked"; worker: WorkerNumber; failure: string | undefined }
  /**
   * The result of a `healthcheck` that is only shown: the worker keeps running, and its traffic.
   */
  | { type: "health"; worker: WorkerNumber; failure: string | undefined }
  /** After `drain`, a web worker has no request in flight. */
  | { type: "drained"; worker: WorkerNumber }
  /** What it has `served` on the direct path, and the mean number of calls in flight there. */
  | {
    type: "direct";
    worker: WorkerNumber;
    hasTickets: boolean;
    load: number;
    served: readonly { service: string; calls: number; busyMs: Millis }[];
  }
  /** It starts no direct call until `resume`, and still runs that many which are not adopted. */
  | { type: "paused"; worker: WorkerNumber; round: number; running: number }
  /** One of its direct calls has become a call of the node. */
  | { type: "adopted"; worker: WorkerNumber; call: CallNumber; deadline: Millis; service: string }
  /** It serves only these of the program's services; `undefined`: all, as at its start. */
  | { type: "serves"; worker: WorkerNumber; services: ReadonlySet<string> | undefined }
  /** It answered a call. An error that is not the handler's own has no `outcome`. */
  | { type: "answered"; worker: WorkerNumber; call: CallNumber; outcome?: CallOutcome | undefined }
  /** It has not started these calls, and never will. */
  | { type: "returned"; worker: WorkerNumber; calls: readonly ReturnedCall[] }
  /** It sent something, so it is alive. */
  | { type: "heard"; worker: WorkerNumber }
  /** Too much of its input is unread. */
  | { type: "stalled"; worker: WorkerNumber }
  /** Its input has drained. */
  | { type: "writable"; worker: WorkerNumber }
  /**
   * It broke the protocol, and is stopped as if it had crashed. `answered` names a call that the
   * shell has already failed for this; its other calls fail now.
   */
  | { type: "faulty"; worker: WorkerNumber; reason: string; answered?: CallNumber }
  /**
   * It will not answer a call, which the shell has failed. It is replaced without counting a crash.
   */
  | { type: "skipped"; worker: WorkerNumber; call: CallNumber }
  /** It wants to exit, and is drained first. It keeps its slot, so its end counts as a crash. */
  | { type: "quits"; worker: WorkerNumber }
  /** Its process has exited, and others of its group still run. */
  | { type: "leader-ended"; worker: WorkerNumber; how: ProgramEnd }
  /** Its process is gone. */
  | { type: "ended"; worker: WorkerNumber; how: ProgramEnd }
  /** The memory use of its process group. */
  | { type: "memory"; worker: WorkerNumber; residentBytes: number };

/** The inputs of a program's state machine. */
export type ProgramInput =
  /** `nextDeadline()` was reached. Harmless at any other time. */
  | { type: "tick" }
  /** A call has arrived. `isPlain`: it may be sent ahead. */
  | {
    type: "call";
    call: CallNumber;
    deadline: Millis;
    service?: string;
    priority?: number;
    isPlain?: boolean;
  }
  /** A dispatched call keeps its slot for a transaction, until it is `answered`. */
  | { type: "hold"; worker: WorkerNumber; call: CallNumber; until: Millis }
  /** A call of that transaction: it runs in the held slot, also while the worker drains. */
  | { type: "pinned"; worker: WorkerNumber; call: CallNumber; deadline: Millis }
  /** The caller has stopped waiting. */
  | { type: "cancel"; call: CallNumber }
  /** A sample of a web program's requests in flight, which decides when to scale. */
  | { type: "traffic"; requests: number }
  | OperatorInput
  | WorkerInput;

/** Why a call of a program failed without an answer, as codes of `ClusterError`. */
export type CallFailureCode =
  | "OVERLOADED"
  | "SHUTTING_DOWN"
  | "TIMEOUT"
  | "UNAVAILABLE"
  | "WORKER_LOST";

/** Supervision events, each logged as one line. None occurs per call. */
export type ProgramNews =
  /** A worker accepts calls. */
  | { news: "ready"; worker: WorkerNumber }
  /** A daemon that was ready has failed a check. `ready` follows if it recovers. */
  | { news: "failing"; worker: WorkerNumber; reason: string; restartInMs: Millis }
  /** A worker ended unexpectedly. */
  | { news: "crashed"; worker: WorkerNumber; reason: string; againInMs: number }
  /** Reported once, until the program has been healthy again. */
  | { news: "crash-looping"; crashes: number }
  /** A worker is hung, and is being stopped. */
  | { news: "hung"; worker: WorkerNumber; reason: string }
  /** A worker is over its memory limit. It is replaced, or killed if it is far over. */
  | { news: "too-large"; worker: WorkerNumber; residentBytes: number };

/** Effects, which the shell performs in order. */
export type ProgramEffect =
  /**
   * Starts a process. `slot` is the number that users see: from 1, and unique among live workers.
   */
  | { type: "spawn"; worker: WorkerNumber; slot: number }
  /** Hands a call to a worker. `isAhead`: it must wait there for the earlier ones. */
  | { type: "dispatch"; worker: WorkerNumber; call: CallNumber; isAhead?: true }
  /** Asks a worker to return the calls that it has not started. */
  | { type: "recall"; worker: WorkerNumber }
  /** Asks a worker to start no direct calls. It answers `paused`. */
  | { type: "pause"; worker: WorkerNumber; round: number }
  /** Ends that pause. */
  | { type: "resume"; worker: WorkerNumber }
  /** Tells a worker that a call was abandoned. */
  | { type: "cancel"; worker: WorkerNumber; call: CallNumber; reason: "cancelled" | "timeout" }
  /**
   * Fails a call; `isUnstarted` if no worker has seen it. A call is answered once, either by this
   * or by its worker.
   */
  | {
    type: "fail";
    call: CallNumber;
    code: CallFailureCode;
    reason: string;
    isUnstarted: boolean;
  }
  /** Checks that a worker is alive. */
  | { type: "ping"; worker: WorkerNumber }
  /** Runs a worker's health check. */
  | { type: "check"; worker: WorkerNumber }
  /** Adds a web worker to the rotation, or removes it. A worker that ends is removed anyway. */
  | { type: "route"; worker: WorkerNumber; isRouted: boolean }
  /** Tells a worker that no calls follow. */
  | { type: "drain"; worker: WorkerNumber }
  /** Closes a worker's standard input, so that it exits. */
  | { type: "end-input"; worker: WorkerNumber }
  /** Signals a worker's process group. */
  | { type: "kill"; worker: WorkerNumber; signal: "TERM" | "KILL" }
  /** Offers or withdraws the program's services. */
  | { type: "offer"; isOffered: boolean }
  /** An operator command has completed, or failed with `error`. */
  | { type: "done"; of: "start" | "stop" | "restart" | "replace"; error: string | undefined }
  /** Reports a supervision event. */
  | { type: "tell"; news: ProgramNews };

/** A worker's status. */
export interface SupervisedWorker {
  /** Its id in inputs and effects; `null` while it waits for a restart. */
  readonly id: WorkerNumber | null;
  /** The number that users see, from 1. */
  readonly worker: number;
  /** Its state; `waiting` is the backoff before a restart. */
  readonly state: "waiting" | "starting" | "ready" | "failing" | "draining" | "stopping";
  /** Its process id, while it has one. */
  readonly pid: number | null;
  /** Restarts of its slot after crashes. */
  readonly restarts: number;
  /** Milliseconds that it has been in its state. */
  readonly sinceMs: Millis;
  /** Its calls in flight. */
  readonly busy: number;
  /** Its limit of concurrent calls. */
  readonly concurrency: number;
  /** Calls that it has answered. */
  readonly calls: number;
}

/** A program's status. */
export interface SupervisedProgram {
  /** `crash-looping` if its workers keep crashing; `stopped` if it is not meant to run. */
  readonly state: "running" | "crash-looping" | "stopped";
  /** Calls that wait for a worker. */
  readonly waiting: number;
  /** Its workers, by their numbers. */
  readonly workers: readonly SupervisedWorker[];
}
