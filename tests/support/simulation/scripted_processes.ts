import {
  CannotRun,
  type CommandOptions,
  type CommandOutput,
  type Millis,
  type Processes,
  type ProcessHandler,
  type ProcessUsage,
  type ProgramEnd,
  type ProgramLease,
  type ProgramStart,
  type Random,
  type RunningCommand,
  type RunningProcess,
  type UsageOfGroups,
} from "../../../lib/base/core/mod.ts";
import type { HostProcess } from "./host_world.ts";

/** Milliseconds that a line takes through a pipe. */
const PIPE_MS = 0.01;
/** Milliseconds that the system takes to start a program, or to report its exit. */
const START_MS = 1;
/** Exit statuses by signal. */
const SIGNALLED = {
  TERM: { code: null, signal: "SIGTERM" },
  KILL: { code: null, signal: "SIGKILL" },
} as const;

/** The environment of a scripted program. */
export interface ScriptWorld {
  /** How it was started. */
  readonly start: ProgramStart;
  /** Its random number generator. */
  readonly random: Random;
  /** Simulated milliseconds. */
  readonly now: Millis;
  /** Whether it is still running. */
  readonly isRunning: boolean;
  /** Writes lines to its standard output, in one piece. */
  say(...lines: string[]): void;
  /** Writes a line to its standard error. */
  sayError(line: string): void;
  /** Schedules a callback, which is skipped if the program has exited. */
  after(delay: Millis, run: () => void): void;
  /** Stops or resumes reading its input. */
  setReading(isReading: boolean): void;
  /** Exits. */
  exit(code: number): void;
}

/** What a scripted program does. */
export interface Script {
  /** Handles a line of input. */
  line(text: string): void;
  /** Handles the end of input. Default: exit with 0. */
  inputEnded?(): void;
  /** Handles SIGTERM. Default: die. */
  terminated?(): void;
  /** Its memory use in bytes. Default: 10 MB. */
  residentBytes?(): number;
}

/** Script factories by program name. */
export type Scripts = Readonly<Record<string, (world: ScriptWorld) => Script>>;

/** An implementation of `Processes` that runs scripts. */
export class ScriptedProcesses implements Processes {
  /** The running programs, by process id. */
  readonly #running = new Map<number, ScriptedProcess>();
  readonly #owner: HostProcess;
  readonly #scripts: Scripts;
  #lastPid = 0;

  /** When `owner` dies, its programs see the end of their input. */
  constructor(owner: HostProcess, scripts: Scripts) {
    this.#owner = owner;
    this.#scripts = scripts;
    const { onDeath } = owner;
    owner.onDeath = () => {
      onDeath();
      for (const process of this.#running.values()) process.orphan();
    };
  }

  /** How many run. */
  get count(): number {
    return this.#running.size;
  }

  /** A program can be started when there is a script of its name. */
  check(program: string): undefined {
    if (this.#scripts[program] !== undefined) return;
    throw new CannotRun(program, "there is no such program", 127, undefined);
  }

  /** Scripts need no sandbox. */
  isolate(): Promise<readonly string[]> {
    return Promise.resolve([]);
  }

  /** Starts a script. */
  spawn(start: ProgramStart, handler: ProcessHandler, lease?: ProgramLease): RunningProcess {
    const [program = ""] = start.command;
    this.check(program);
    const script = this.#scripts[program] as Scripts[string];
    const pid = ++this.#lastPid;
    const unsubscribe = lease?.onRenewed.subscribe(() => process.renew(lease));
    const gone = () => {
      unsubscribe?.();
      this.#running.delete(pid);
    };
    const process = new ScriptedProcess(this.#owner, pid, start, handler, gone);
    this.#running.set(pid, process);
    process.renew(lease);
    this.#owner.world.after(START_MS, () => process.begin(script));
    return process;
  }

  /** Starts a script without input. It sees the end of that only when its owner dies. */
  startCommand(
    start: ProgramStart,
    output: CommandOutput,
    { lease }: CommandOptions = {},
  ): Promise<RunningCommand> {
    const { promise: ended, resolve } = Promise.withResolvers<Awaited<RunningCommand["ended"]>>();
    const print = (stream: "out" | "err") => (text: string) =>
      "line" in output
        ? output.line(text)
        : void output.bytes(stream, new TextEncoder().encode(`${text}\n`)).catch(() => {});
    const ignore = () => {};
    const child = this.spawn(start, {
      line: print("out"),
      errorLine: print("err"),
      tooLong: ignore,
      writable: ignore,
      ended: ({ code, signal }) =>
        resolve({ code: code ?? (signal === "SIGKILL" ? 137 : 143), signal }),
    }) as ScriptedProcess;
    const renew = () => child.renew(lease);
    renew();
    const stop = () => {
      child.kill("TERM");
      child.after(start.stopTimeoutMs ?? 0, () => child.kill("KILL"));
    };
    const input = { write: () => Promise.resolve(), end: ignore, resize: ignore };
    return Promise.resolve({ pid: child.pid, ended, renew, stop, ...input });
  }

  /** Reports the resource use of those `leaders` that are running. */
  usage(leaders: readonly number[], told: (usage: UsageOfGroups) => void): void {
    const usage = new Map<number, ProcessUsage>();
    for (const pid of leaders) {
      const process = this.#running.get(pid);
      if (process !== undefined) {
        usage.set(pid, { residentBytes: process.residentBytes, cpuMs: 0 });
      }
    }
    told(usage);
  }

  /** Kills a program from outside, like `kill -9`. Returns whether it was running. */
  kill(pid: number): boolean {
    const process = this.#running.get(pid);
    process?.end(SIGNALLED.KILL);
    return process !== undefined;
  }

  /** The ids of the running programs. */
  get pids(): number[] {
    return [...this.#running.keys()];
  }
}

class ScriptedProcess implements RunningProcess, ScriptWorld {
  readonly pid: number;
  readonly start: ProgramStart;
  readonly random: Random;
  readonly #owner: HostProcess;
  readonly #handler: ProcessHandler;
  readonly #gone: () => void;
  #script: Script | undefined;
  /** Unread input. */
  #input: string[] = [];
  #isInputOver = false;
  #isReading = true;
  #isOver = false;
  /** Whether the owner saw back-pressure, and is waiting for `writable`. */
  #owesWritable = false;
  #renewals = 0;

  constructor(
    owner: HostProcess,
    pid: number,
    start: ProgramStart,
    handler: ProcessHandler,
    gone: () => void,
  ) {
    this.#owner = owner;
    this.pid = pid;
    this.start = start;
    this.random = owner.world.random;
    this.#handler = handler;
    this.#gone = gone;
  }

  get now(): Millis {
    return this.#owner.world.now;
  }

  get isRunning(): boolean {
    return !this.#isOver;
  }

  get residentBytes(): number {
    return this.#script?.residentBytes?.() ?? 10_000_000;
  }

  begin(script: (world: ScriptWorld) => Script): void {
    if (this.#isOver) return;
    this.#script = script(this);
    this.#read();
  }

  // The owner's side:

  write(line: string): boolean {
    if (this.#isOver) return true;
    this.#input.push(line);
    if (this.#isReading) this.after(PIPE_MS, () => this.#read());
    else this.#owesWritable = true;
    return this.#isReading;
  }

  end(how?: ProgramEnd): void {
    if (how !== undefined) return this.#finish(how);
    this.#isInputOver = true;
    this.after(PIPE_MS, () => this.#read());
  }

  kill(signal: "TERM" | "KILL"): void {
    this.after(PIPE_MS, () => {
      if (signal === "TERM" && this.#script?.terminated !== undefined) this.#script.terminated();
      else this.#finish(SIGNALLED[signal]);
    });
  }

  /** Kills it when the lease runs out, as a guard does even while the owner is frozen. */
  renew(lease: CommandOptions["lease"]): void {
    const renewal = ++this.#renewals;
    if (lease) this.after(lease.leftMs, () => renewal === this.#renewals && this.kill("KILL"));
  }

  /** The owner has died. */
  orphan(): void {
    this.end();
  }

  // The script's side:

  say(...lines: string[]): void {
    this.#tell(() => {
      for (const line of lines) this.#handler.line(line);
    });
  }

  sayError(line: string): void {
    this.#tell(() => this.#handler.errorLine(line));
  }

  after(delay: Millis, run: () => void): void {
    this.#owner.world.after(delay, () => {
      if (!this.#isOver) run();
    });
  }

  setReading(isReading: boolean): void {
    this.#isReading = isReading;
    this.#read();
  }

  exit(code: number): void {
    this.#finish({ code, signal: null });
  }

  #read(): void {
    if (this.#script === undefined) return;
    while (this.#isReading && !this.#isOver) {
      const line = this.#input.shift();
      if (line !== undefined) {
        this.#script.line(line);
        continue;
      }
      if (this.#owesWritable) {
        this.#owesWritable = false;
        this.#tell(() => this.#handler.writable());
      }
      if (!this.#isInputOver) return;
      this.#isInputOver = false;
      if (this.#script.inputEnded === undefined) this.exit(0);
      else this.#script.inputEnded();
    }
  }

  #finish(how: ProgramEnd): void {
    // Earlier output reaches the owner before the exit does.
    this.#tell(() => this.#handler.ended(how), START_MS);
    this.#isOver = true;
    this.#gone();
  }

  /** Notifies the owner, once it can run. */
  #tell(run: () => void, delayMs: Millis = PIPE_MS): void {
    if (this.#isOver) return;
    this.#owner.world.after(delayMs, () => this.#owner.perform(run));
  }
}
