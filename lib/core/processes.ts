import { ClusterError } from "./errors.ts";

/** How a program is started. */
export interface ProgramStart {
  /** The program, and what it is given. */
  readonly command: readonly string[];
  /** Where it runs; absent: where we do. */
  readonly cwd?: string;
  /** What it finds in its environment beside ours. */
  readonly env?: Readonly<Record<string, string>>;
  /** Whether its standard output is a log, like its standard error. Default: it carries replies. */
  readonly isDaemon?: boolean;
  /** From SIGTERM to SIGKILL, should it outlive its node: see {@linkcode Processes.recover}. */
  readonly stopTimeoutMs?: number;
}

/** How a program ended: an exit code, or the signal that ended it. */
export interface ProgramEnd {
  /** What it said as it ended; `null` when a signal ended it. */
  readonly code: number | null;
  /** As `SIGKILL`; `null` when it ended by itself. */
  readonly signal: string | null;
}

/** What a running program's owner is told. Exactly one `ended` is the last of it. */
export interface ProcessHandler {
  /** It wrote a whole line to its standard output; `isMalformed`: with invalid UTF-8. */
  line(text: string, isMalformed?: boolean): void;
  /** It wrote a line past the bound; that line is lost, up to its end. */
  tooLong(characters: number): void;
  /** It wrote a line to its standard error; a long line comes in pieces. */
  errorLine(text: string): void;
  /** It has taken all that it was sent, after a `write` that said `false`. */
  writable(): void;
  /**
   * The process has exited, but others of its group still run. The owner is to end them with
   * `kill`; without this method they are killed at once.
   */
  leaderEnded?(how: ProgramEnd): void;
  /** Its whole group is gone, and what it left behind in its pipes has been read. */
  ended(how: ProgramEnd): void;
}

/** A program that runs, with its standard input and output in our hands. */
export interface RunningProcess {
  /** Its process id, which is that of its group where the system has groups. */
  readonly pid: number;
  /**
   * Sends it a line.
   *
   * @returns `false` when it has not taken yet what it was sent before: the line waits, and
   * `writable` follows.
   */
  write(line: string): boolean;
  /** Ends its input, behind what waits. */
  end(): void;
  /** Signals it, and what it started, as far as our permissions reach. */
  kill(signal: "TERM" | "KILL"): void;
}

/** What a process group takes of the machine. */
export interface ProcessUsage {
  /** Bytes of memory that are resident, of all of its processes together. */
  readonly residentBytes: number;
  /** Milliseconds of processor time since each of them started, together. */
  readonly cpuMs: number;
}

/** What groups take, by the process id of their leader. */
export type UsageOfGroups = ReadonlyMap<number, ProcessUsage>;

/** Programs of this machine. */
export interface Processes {
  /**
   * Makes sure that a program may and can be started; never asks a person for it.
   *
   * @param cwd where it will run: there a program is looked for that is named by a relative path.
   * @param env its own variables, of which `PATH` says where to look for it.
   * @returns what a person should know: what signals will not reach.
   * @throws {ClusterError} `NOT_PERMITTED`, naming the permission that is missing.
   * @throws {CannotRun} when there is no such program, or it is not one.
   */
  check(program: string, cwd?: string, env?: ProgramStart["env"]): string | undefined;
  /**
   * Ends the programs that a crashed node with this data directory left running, and records there
   * the programs started from now on.
   *
   * @param warn told what an operator should know.
   * @param done called once, when nothing of them is left.
   */
  recover?(directory: string, warn: (message: string) => void, done: () => void): void;
  /**
   * Starts a program, as the leader of a group of its own where the system has groups.
   *
   * @throws {ClusterError} `NOT_PERMITTED`, naming the permission that is missing.
   * @throws {CannotRun} when it cannot be started.
   */
  spawn(start: ProgramStart, handler: ProcessHandler): RunningProcess;
  /**
   * Tells what groups take, by the process id of their leader; one that is gone is left out.
   *
   * @param told once; a `NOT_PERMITTED` when it cannot be told here, saying what that takes.
   */
  usage(leaders: readonly number[], told: (usage: UsageOfGroups | ClusterError) => void): void;
}

/** A program that somebody runs with our standard input and output. */
export interface ChildProgram {
  /**
   * Calls back once, when it and all that it started (as far as we reach that) have ended, with its
   * exit code; 128 and the number of the signal that ended it.
   */
  onEnd(callback: (exitCode: number) => void): void;
  /** Sends it, and what it started, a signal, unless they have ended. */
  signal(signal: string): void;
}

/** A program cannot be run: the exit code is the one that shells give, 127 or 126. */
export class CannotRun extends ClusterError {
  /** 127: there is no such program; 126: it is there, and cannot be executed. */
  readonly exitCode: 126 | 127;

  /**
   * Says which program could not be run, and why.
   *
   * @param cause what the system said.
   */
  constructor(program: string, why: string, exitCode: 126 | 127, cause: unknown) {
    super("NOT_PERMITTED", `Cannot run ${program}: ${why}`, { cause });
    this.exitCode = exitCode;
  }
}

/** Separates a command from its leading `NAME=value` words, as a shell does. */
export function splitAssignments(
  words: readonly string[],
): { command: readonly string[]; env: Record<string, string> } {
  const start = Math.max(0, words.findIndex((word) => !/^[A-Za-z_]\w*=/.test(word)));
  const env = Object.fromEntries(words.slice(0, start).map((word) => word.split(/=(.*)/s)));
  return { command: words.slice(start), env };
}
