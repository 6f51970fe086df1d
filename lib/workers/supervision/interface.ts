import type { Millis, ProgramEnd } from "../../core/mod.ts";

/**
 * What a program speaks on its standard input and output: `messages` of the worker protocol,
 * `plain` bodies (a filter such as `jq`), or `none` (it is only kept running).
 */
export type WorkerProtocol = "messages" | "plain" | "none";

/** How one program is supervised, with every default in its place. */
export interface SupervisionOptions {
  /** What it speaks. */
  readonly protocol: WorkerProtocol;
  /** Processes: at least, and at most when calls wait. Default 1 and 1. */
  readonly workers: readonly [fewest: number, most: number];
  /** Calls at once in one worker. Default 1; `plain` takes no more. */
  readonly concurrency: number;
  /** Calls that wait for a worker; past it they are `OVERLOADED`. Default 256. */
  readonly queue: number;
  /** Until a worker says that it is ready. Default 10,000. */
  readonly startTimeoutMs: Millis;
  /** For the calls that are under way in a worker that is to end. Default 30,000. */
  readonly drainTimeoutMs: Millis;
  /** Between SIGTERM and SIGKILL. Default 5,000. */
  readonly stopTimeoutMs: Millis;
  /** From the deadline of a call without an answer to when its worker is hung. Default 30,000. */
  readonly hungAfterMs: Millis;
  /**
   * Whether a worker may print nothing for a call, as filters do on bad input. It is then replaced
   * as soon as that call is given up and another waits, and that is not counted as a crash.
   */
  readonly maySkipCalls?: boolean;
  /** Memory of a worker and all that it started, past which it is replaced. Default: no bound. */
  readonly maxMemoryBytes?: number | undefined;
}

/** The shell's number for a call that it serves; never used twice by one process. */
export type CallNumber = number;

/** A process of a program; never used twice, while its slot may be another process's later. */
export type WorkerNumber = number;

/** What operators want of a program. */
export type OperatorInput =
  /** It is to run; workers that wait for their back-off are started at once. */
  | { type: "start" }
  /** It is to stop: calls under way are finished, those that wait are refused. */
  | { type: "stop" }
  /** Every worker is ended in order and started anew; what was counted of crashes is forgotten. */
  | { type: "restart" }
  /** Each worker is replaced by a new one that is ready before the old one is drained. */
  | { type: "reload" }
  /** So many workers are wanted from now on, at least and at most. */
  | { type: "scale"; workers: readonly [fewest: number, most: number] }
  /** The node leaves: as `stop`, but services stay offered until the node withdraws them. */
  | { type: "leave" };

/** What a worker does. */
export type WorkerInput =
  /** It was started, as that process. */
  | { type: "spawned"; worker: WorkerNumber; pid: number }
  /** It could not be started. */
  | { type: "not-spawned"; worker: WorkerNumber; reason: string }
  /** It says that it takes calls: so many at once, and whether it answers a `ping`. */
  | { type: "ready"; worker: WorkerNumber; concurrency?: number; isPinged?: boolean }
  /** It answered a call. */
  | { type: "answered"; worker: WorkerNumber; call: CallNumber }
  /** It said something: it lives. */
  | { type: "heard"; worker: WorkerNumber }
  /** Its input is full: it has not taken what it was sent. */
  | { type: "stalled"; worker: WorkerNumber }
  /** It has taken all that it was sent. */
  | { type: "writable"; worker: WorkerNumber }
  /**
   * It broke the protocol so that nothing it says can be trusted: it is ended, as a crash. A call
   * that the shell has answered for that reason is named in `answered`; the others fail.
   */
  | { type: "faulty"; worker: WorkerNumber; reason: string; answered?: CallNumber }
  /** It will not answer a call, which the shell has failed: it is replaced, and not as a crash. */
  | { type: "skipped"; worker: WorkerNumber; call: CallNumber }
  /** Its process has exited, and others of its group still run. */
  | { type: "leader-ended"; worker: WorkerNumber; how: ProgramEnd }
  /** Its process is gone. */
  | { type: "ended"; worker: WorkerNumber; how: ProgramEnd }
  /** What its process group has of the machine's memory. */
  | { type: "memory"; worker: WorkerNumber; residentBytes: number };

/** What the shell tells the machine of one program. */
export type ProgramInput =
  /** The time of `nextDeadline()` has come (harmless at any other time). */
  | { type: "tick" }
  /** A call has come. */
  | { type: "call"; call: CallNumber; deadline: Millis }
  /** A dispatched call keeps its slot for a transaction, until it is `answered`. */
  | { type: "hold"; worker: WorkerNumber; call: CallNumber; until: Millis }
  /** A call of that transaction: it runs in the held slot, also while the worker drains. */
  | { type: "pinned"; worker: WorkerNumber; call: CallNumber; deadline: Millis }
  /** Nobody waits for its answer any more. */
  | { type: "cancel"; call: CallNumber }
  | OperatorInput
  | WorkerInput;

/** Why a call of a program failed without an answer, as codes of `ClusterError`. */
export type CallFailureCode =
  | "OVERLOADED"
  | "SHUTTING_DOWN"
  | "TIMEOUT"
  | "UNAVAILABLE"
  | "WORKER_LOST";

/** What the machine tells people of a program: a line of the log each, never one a call. */
export type ProgramNews =
  /** A worker takes calls. */
  | { news: "ready"; worker: WorkerNumber }
  /** A worker ended that nobody had asked to. */
  | { news: "crashed"; worker: WorkerNumber; reason: string; againInMs: number }
  /** Told once, until the program has been healthy again. */
  | { news: "crash-looping"; crashes: number }
  /** A worker hangs: it is ended. */
  | { news: "hung"; worker: WorkerNumber; reason: string }
  /** A worker has too much memory: it is replaced, or killed when it has far too much. */
  | { news: "too-large"; worker: WorkerNumber; residentBytes: number };

/** What the machine wants done, in order. */
export type ProgramEffect =
  /** Starts a process; `slot` is its number for people, from 1, and free for it alone. */
  | { type: "spawn"; worker: WorkerNumber; slot: number }
  /** Hands a call to a worker. */
  | { type: "dispatch"; worker: WorkerNumber; call: CallNumber }
  /** Tells a worker that nobody waits for that answer any more. */
  | { type: "cancel"; worker: WorkerNumber; call: CallNumber; reason: "cancelled" | "timeout" }
  /**
   * Answers a call with an error; `isUnstarted`: no worker has seen anything of it. A call is
   * answered once: by this, or by its worker.
   */
  | {
    type: "fail";
    call: CallNumber;
    code: CallFailureCode;
    reason: string;
    isUnstarted: boolean;
  }
  /** Asks a worker whether it lives. */
  | { type: "ping"; worker: WorkerNumber }
  /** Tells a worker that no calls follow. */
  | { type: "drain"; worker: WorkerNumber }
  /** Ends a worker's input: it is to end. */
  | { type: "end-input"; worker: WorkerNumber }
  /** Signals a worker, and what it started. */
  | { type: "kill"; worker: WorkerNumber; signal: "TERM" | "KILL" }
  /** The program's services are offered from now on, or withdrawn. */
  | { type: "offer"; isOffered: boolean }
  /** What `start`, `stop`, `restart` or `reload` asked for is done; `error`: why it is not. */
  | { type: "done"; of: "start" | "stop" | "restart" | "reload"; error: string | undefined }
  /** Tells people. */
  | { type: "tell"; news: ProgramNews };

/** What the machine knows of one worker. */
export interface SupervisedWorker {
  /** Its process, as inputs and effects name it; `null` while it waits to be started again. */
  readonly id: WorkerNumber | null;
  /** Its number for people: the first worker of a program is 1. */
  readonly worker: number;
  /** How it is; `waiting`: it is started again after its back-off. */
  readonly state: "waiting" | "starting" | "ready" | "draining" | "stopping";
  /** Its process, while there is one. */
  readonly pid: number | null;
  /** How often its slot was started again after a crash. */
  readonly restarts: number;
  /** Milliseconds that it has been in its state. */
  readonly sinceMs: Millis;
  /** Calls that it has now. */
  readonly busy: number;
  /** Calls that it takes at once. */
  readonly concurrency: number;
  /** Calls that it has answered. */
  readonly calls: number;
}

/** What the machine knows of its program. */
export interface SupervisedProgram {
  /** `running`; `crash-looping`: its workers end again and again; `stopped` by an operator. */
  readonly state: "running" | "crash-looping" | "stopped";
  /** Calls that wait for a worker. */
  readonly waiting: number;
  /** Its workers, by their numbers. */
  readonly workers: readonly SupervisedWorker[];
}
