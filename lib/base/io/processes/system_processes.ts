import {
  ClusterError,
  FRAME_BYTES,
  type ImageFeature,
  type IsolationOptions,
  maskedSecrets,
  Masker,
  onAbort,
  type OwnNetwork,
  type Processes,
  type ProcessFence,
  type ProcessHandler,
  PROGRAM_GRACE_MS,
  type ProgramEnd,
  type ProgramLease,
  type ProgramStart,
  type RunningProcess,
  type StopSignal,
  tryParseJson,
  type UsageOfGroups,
  type VolumeWriters,
  WRITE_CHUNK_BYTES,
  writerOf,
} from "../../core/mod.ts";
import { startCommand } from "./command_process.ts";
import { environmentOf } from "./environment.ts";
import { groupExit, KILL_WAIT_MS } from "./group_exit.ts";
import { GroupRecord } from "./group_record.ts";
import { killedNote, processOneNote } from "./init_complaints.ts";
import type { InnerLaunches, Launch } from "./launch.ts";
import { LogLines } from "./log_lines.ts";
import { LineSplitter } from "./line_splitter.ts";
import { checkMayRun, mayStart, notPermitted } from "./may_run.ts";
import { atMost, LEFTOVER_BYTES, LEFTOVER_MS, OutputPipe } from "./output_pipe.ts";
import { type GroupSignals, groupSignals } from "./process_group.ts";
import { killRemains, processUsage } from "./process_usage.ts";
import { readEnvFile } from "./read_env_file.ts";
import { processesWithoutInit, programIn } from "./sandbox_processes.ts";
import { type Spawned, Spawner } from "./spawner.ts";
import { takenPortNote } from "./taken_ports.ts";
import { TopDownStop } from "./top_down_stop.ts";
import { TreeMeter } from "./tree_meter.ts";
import { windowsScriptNote } from "./windows_scripts.ts";

/** Milliseconds within which even a busy machine has set up a sandbox. */
const SANDBOX_SETUP_MS = 2_000;
/** Milliseconds that a worker has to exit when our death closes its input, as in a normal stop. */
const INPUT_END_MS = 2_000;

/** The programs of this machine. */
export class SystemProcesses implements Processes {
  /** See `Processes.startCommand`. */
  readonly startCommand: Processes["startCommand"] = (start, output, options) =>
    startCommand(start, output, options, this.#spawner);
  /** The leaders of the groups of isolated programs. */
  readonly #sandboxes = new Set<number>();
  readonly #spawner = new Spawner();
  readonly #meter = new TreeMeter();

  /** See `Processes.check`. */
  check(program: string, cwd?: string, env?: ProgramStart["env"]): string | undefined {
    return checkMayRun(program, true, cwd, env);
  }

  /** See `Processes.readEnvFile`. */
  readEnvFile(path: string, cwd?: string, isolation?: ProgramStart["isolation"]): Uint8Array {
    return readEnvFile(path, cwd, isolation);
  }

  /** Ends what a crashed node left running, and records what is started from now on. */
  recover(directory: string, warn: (message: string) => void, done: () => void): void {
    if (Deno.build.os === "windows") return done();
    this.#spawner.record = new GroupRecord(directory, warn);
    void this.#spawner.record.endOrphans().then(done);
  }

  /** See `Processes.isolate`. */
  async isolate(data: string, options: IsolationOptions): Promise<readonly string[]> {
    this.#spawner.sandbox = await (await import("./sandbox.ts")).Sandbox.open(data, options);
    return this.#spawner.sandbox.warnings;
  }

  /** See `Processes.openFence`. */
  openFence(name: string, lease: ProgramLease): ProcessFence {
    return this.#spawner.fences.open(name, lease);
  }

  /** See `Processes.setFence`. */
  setFence(pid: number, name: string | undefined): Promise<void> {
    return this.#spawner.fences.move(pid, name);
  }

  /** See `Processes.writersOf`. */
  writersOf(app: string): VolumeWriters {
    return this.#spawner.fences.writersOf(app);
  }

  /** See `Processes.pausedMs`. */
  pausedMs(start: Pick<ProgramStart, "isolation" | "env">): number {
    const app = writerOf(start);
    return app === undefined ? 0 : this.#spawner.fences.writersOf(app).pausedMs;
  }

  /** See `Processes.enableImages`. */
  async enableImages(field: ImageFeature): Promise<void> {
    const { sandbox } = this.#spawner;
    if (sandbox === undefined) throw new ClusterError("NOT_SUPPORTED", "Images need --isolate");
    await sandbox.images.enable(field);
  }

  /** See `Processes.writableLayers`. */
  writableLayers(): ReadonlyMap<string, string> {
    return this.#spawner.sandbox?.images.layers.owners() ?? new Map();
  }

  /** See `Processes.leftInMemory`. */
  leftInMemory(): ReadonlySet<string> {
    return this.#spawner.sandbox?.images.layers.leftInMemory() ?? new Set();
  }

  /** See `Processes.checkListening`. */
  async checkListening(pid: number, network: OwnNetwork): Promise<string | undefined> {
    return await (await import("./images/mod.ts")).checkListening(pid, network);
  }

  /** See `Processes.listeningPorts`. */
  async listeningPorts(pid: number, network: OwnNetwork): Promise<ReadonlySet<number>> {
    return await (await import("./images/mod.ts")).listeningPorts(pid, network);
  }

  /** Starts a program, with our pipes, in a group of its own. */
  spawn(start: ProgramStart, handler: ProcessHandler, lease?: ProgramLease): RunningProcess {
    const { command: [program = ""], isDaemon, stopTimeoutMs = PROGRAM_GRACE_MS } = start;
    if (!mayStart(program, environmentOf(start))) throw notPermitted(program);
    const delayMs = isDaemon ? 0 : Math.min(INPUT_END_MS, stopTimeoutMs);
    const spawned = this.#spawner.spawn(start, {
      delayMs,
      signal: start.stopSignal ?? "SIGTERM",
      stopTimeoutMs,
      ...lease && { lease, mark: { MUSTER_GUARD_ID: crypto.randomUUID() } },
    });
    const unsubscribe = lease?.onRenewed.subscribe(() => void spawned.guard?.renew());
    const { pid } = spawned.child;
    if (start.isolation !== undefined) this.#sandboxes.add(pid);
    const gone = new AbortController();
    const process = new SystemProcess(spawned, handler, start, () => {
      gone.abort();
      this.#sandboxes.delete(pid);
      unsubscribe?.();
      return spawned.forget();
    });
    const { inner } = spawned;
    const check = inner?.check;
    if (check) process.startCheck = (handler) => this.#startCheck(check, start, handler);
    if (inner) process.startCommand = this.#commandsIn(inner, start, gone.signal);
    return process;
  }

  /** A command dies with its worker. `gone` also ends one that was still waiting to start. */
  #commandsIn(
    inner: InnerLaunches,
    worker: ProgramStart,
    gone: AbortSignal,
  ): NonNullable<RunningProcess["startCommand"]> {
    return async (start, output, options) => {
      const host = { launchOf: (marked: ProgramStart) => inner.command(marked, options) };
      const masked = { ...start, secrets: maskedSecrets(worker) };
      const command = await startCommand(masked, output, options, this.#spawner, host);
      if (gone.aborted) command.stop();
      else void command.ended.finally(onAbort(gone, () => command.stop()));
      return command;
    };
  }

  /** The worker's secrets mask the check's output. */
  #startCheck(
    check: Launch,
    worker: ProgramStart,
    handler: ProcessHandler,
  ): RunningProcess {
    const start = { command: check.command, isDaemon: true, isProbe: true };
    const policy = { signal: "SIGKILL", stopTimeoutMs: 0 } as const;
    const spawned = this.#spawner.spawn(start, policy, undefined, () => check);
    const secrets = maskedSecrets(worker);
    return new SystemProcess(spawned, handler, { ...start, secrets }, spawned.forget);
  }

  /** Measures the memory and CPU usage of groups. */
  usage(leaders: readonly number[], told: (usage: UsageOfGroups | ClusterError) => void): void {
    processUsage(leaders, this.#sandboxes, this.#meter).catch((error) => ClusterError.from(error))
      .then(told);
  }

  /** See `Processes.killRemains`. */
  async killRemains(leader: number): Promise<void> {
    await killRemains(this.#meter, leader).catch(() => {});
  }
}

class SystemProcess implements RunningProcess {
  startCheck?: (handler: ProcessHandler) => RunningProcess;
  startCommand?: NonNullable<RunningProcess["startCommand"]>;
  readonly #child: Deno.ChildProcess;
  readonly #group: GroupSignals | undefined = groupSignals();
  readonly #input: InputPipe;
  readonly #forget: () => Promise<void>;
  readonly #isIsolated: boolean;
  readonly #stopSignal: StopSignal | undefined;
  readonly #stopsTopDown: boolean;
  readonly #isProcessOne: boolean;
  readonly #handler: ProcessHandler;
  /** Set for a process 1, which may wait for all its children, including the exec shell. */
  readonly #dismissInner: InnerLaunches["dismiss"] | undefined;
  #dismissing: Promise<unknown> | undefined;
  #topDown: TopDownStop | undefined;
  #startedAt = Infinity;
  #terminating: Promise<void> | undefined;
  #isGone = false;
  #hasLeaderEnded = false;
  #wasTerminated = false;
  #killedAt = Infinity;

  constructor(
    { child, input, inner, isProcessOne }: Spawned,
    handler: ProcessHandler,
    start: ProgramStart,
    forget: () => Promise<void>,
  ) {
    const { isDaemon = false, isolation, stopSignal } = start;
    this.#child = child;
    this.#forget = forget;
    this.#stopSignal = stopSignal;
    this.#stopsTopDown = isProcessOne || isolation?.image?.stopsTopDown === true;
    this.#isProcessOne = isProcessOne;
    this.#handler = handler;
    this.#dismissInner = isProcessOne ? inner?.dismiss : undefined;
    this.#isIsolated = isolation !== undefined;
    void input.then(() => this.#startedAt = performance.now());
    this.#input = new InputPipe(input, () => handler.writable());
    const masker = new Masker(Object.values(maskedSecrets(start)));
    const image = isolation?.image;
    let hint: string | undefined;
    const logTo = (stream: "line" | "errorLine") =>
      new LogLines((text) => {
        handler[stream](text);
        if (image?.network === undefined || hint !== undefined) return;
        hint = takenPortNote(text, image.network) ?? processOneNote(text, image);
        if (hint !== undefined) handler.errorLine(hint);
      }, masker);
    const output = isDaemon ? logTo("line") : messageLines(handler, masker);
    void this.#follow(handler, [
      new OutputPipe(child.stdout, output, isDaemon, () => handler.isFlooding ?? false),
      new OutputPipe(child.stderr, logTo("errorLine"), isDaemon),
    ]).then((how) => {
      const note = windowsScriptNote(start, how.code, isDaemon && !start.isProbe);
      if (note !== undefined) handler.errorLine(masker.mask(note));
      handler.ended(how);
    });
  }

  get pid(): number {
    return this.#child.pid;
  }

  write(line: string): boolean {
    return this.#input.write(line);
  }

  end(): void {
    this.#input.end();
  }

  kill(signal: "TERM" | "KILL"): void {
    // A second SIGTERM means "at once" to many programs.
    if (signal === "TERM" && this.#wasTerminated) return;
    const isUnheeded = this.#wasTerminated && this.#killedAt === Infinity && !this.#hasLeaderEnded;
    if (isUnheeded && this.#isProcessOne) this.#handler.errorLine(killedNote(this.#stopSignal));
    if (signal === "TERM") this.#wasTerminated = true;
    else this.#killedAt = Math.min(this.#killedAt, performance.now());
    if (signal === "TERM" && this.#stopsTopDown && !this.#hasLeaderEnded) {
      return this.#stopTopDown();
    }
    const mayBeStarting = this.#isIsolated && !this.#hasLeaderEnded &&
      performance.now() - this.#startedAt < SANDBOX_SETUP_MS;
    if (signal === "KILL" || !mayBeStarting) return this.#signal(signal);
    // A sandbox that is being set up would miss SIGTERM, and start its program afterwards.
    this.#terminating = programIn(this.pid).catch(() => this.pid)
      .then((program) => this.#signal(program === undefined ? "KILL" : "TERM"));
  }

  #stopTopDown(): void {
    this.#dismissing = this.#dismissInner?.().catch(() => {});
    const topDown = new TopDownStop(this.pid, this.#stopSignal ?? "SIGTERM");
    this.#topDown = topDown;
    this.#terminating = topDown.begin().then(
      async (hasProgram) => {
        this.#send(hasProgram ? "SIGCONT" : "SIGKILL");
        // If this fails, the kill after the timeout still ends it.
        if (hasProgram && this.#isProcessOne) await topDown.passShell().catch(() => {});
      },
      () => this.#signal("TERM"),
    );
  }

  #signal(signal: "TERM" | "KILL"): void {
    if (signal === "KILL" || this.#stopSignal === undefined) return this.#send(`SIG${signal}`);
    this.#send(this.#stopSignal);
    // A suspended program could not shut down cleanly.
    this.#send("SIGCONT");
  }

  #send(signal: Deno.Signal): void {
    // Its process id may have been reused.
    if (this.#isGone) return;
    if (this.#group !== undefined) return void this.#group.send(this.pid, signal);
    try {
      this.#child.kill(signal);
    } catch {
      // It has ended already.
    }
  }

  /** Waits for the group to end, not the pipes: a process that left the group may hold them. */
  async #follow(handler: ProcessHandler, pipes: readonly OutputPipe[]): Promise<ProgramEnd> {
    const read = Promise.all(pipes.map((pipe) => pipe.read()));
    const { code, signal } = await this.#child.status;
    this.#hasLeaderEnded = true;
    const how = signal === null ? { code, signal } : { code: null, signal };
    if (this.#group !== undefined && await this.#group.send(this.pid, "SIGCONT")) {
      // Read its last replies first.
      for (const pipe of pipes) pipe.hurry(LEFTOVER_BYTES);
      await atMost(LEFTOVER_MS, read);
      if (handler.leaderEnded === undefined) this.kill("KILL");
      else handler.leaderEnded(how);
      const deadline = () => this.#killedAt + KILL_WAIT_MS;
      if (this.#isIsolated) {
        await groupExit(this.#group, this.pid, deadline, async () => {
          const rows = await processesWithoutInit();
          this.#topDown?.signalOrphans(rows);
          return rows;
        });
        this.kill("KILL");
      }
      await groupExit(this.#group, this.pid, deadline);
    }
    this.#isGone = true;
    const forgotten = this.#forget();
    for (const pipe of pipes) pipe.hurry();
    // Twice: when the event loop was busy, the first timer is due before the pipes are read.
    await atMost(LEFTOVER_MS, read);
    await atMost(LEFTOVER_MS, read);
    for (const pipe of pipes) pipe.close();
    this.#input.end();
    await Promise.all([read, forgotten, this.#terminating, this.#dismissing]);
    return how;
  }
}

/** Splits a worker's output. A message that its death cut short is logged, and not an answer. */
function messageLines(handler: ProcessHandler, masker: Masker): LineSplitter {
  const lines: LineSplitter = new LineSplitter(FRAME_BYTES, {
    line(text, isMalformed) {
      if (lines.hasEnded && isTruncatedObject(text)) {
        const beginning = masker.mask(text).slice(0, 200);
        handler.errorLine(`The output ended in the middle of a message: ${beginning}`);
      } else handler.line(text, isMalformed);
    },
    tooLong: (beginning) => handler.tooLong(beginning.length),
  });
  return lines;
}

function isTruncatedObject(text: string): boolean {
  return text.startsWith("{") && tryParseJson(text) === undefined;
}

/** The input of a program: lines wait here while its pipe is full. */
export class InputPipe {
  readonly #writer: Spawned["input"];
  readonly #writable: () => void;
  readonly #encoder = new TextEncoder();
  #waiting = "";
  #isWriting = false;
  #isOver = false;
  /** Whether a `write` has returned `false`. */
  #owesWritable = false;

  /** `writable` is called when the pipe has drained, after a `write` that returned `false`. */
  constructor(writer: Spawned["input"], writable: () => void) {
    this.#writer = writer;
    this.#writable = writable;
  }

  /** Queues a line. Returns `false` for back-pressure. */
  write(line: string): boolean {
    if (this.#isOver) return true;
    this.#waiting += line;
    this.#waiting += "\n";
    if (!this.#isWriting) void this.#pump();
    else this.#owesWritable = true;
    return !this.#owesWritable;
  }

  /** Closes the input after the queued lines. */
  end(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    if (!this.#isWriting) void this.#close();
  }

  async #pump(): Promise<void> {
    this.#isWriting = true;
    try {
      // The lines of one turn share a write.
      const writer = await this.#writer;
      while (this.#waiting !== "") {
        const bytes = this.#encoder.encode(this.#waiting);
        this.#waiting = "";
        for (let from = 0; from < bytes.length; from += WRITE_CHUNK_BYTES) {
          await writer.write(bytes.subarray(from, from + WRITE_CHUNK_BYTES));
        }
      }
    } catch {
      this.#waiting = "";
    }
    this.#isWriting = false;
    if (this.#isOver) return void this.#close();
    if (!this.#owesWritable) return;
    this.#owesWritable = false;
    this.#writable();
  }

  async #close(): Promise<void> {
    try {
      await (await this.#writer).close();
    } catch {
      // The program has closed it, or exited.
    }
  }
}
