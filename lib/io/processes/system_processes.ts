import {
  ClusterError,
  FRAME_BYTES,
  Masker,
  type Processes,
  type ProcessHandler,
  PROGRAM_GRACE_MS,
  type ProgramStart,
  type RunningProcess,
  type UsageOfGroups,
  WRITE_CHUNK_BYTES,
} from "../../core/mod.ts";
import { startCommand } from "./command_process.ts";
import { environmentOf } from "./environment.ts";
import { groupExit, KILL_WAIT_MS } from "./group_exit.ts";
import { GroupRecord } from "./group_record.ts";
import { LogLines } from "./log_lines.ts";
import { LineSplitter } from "./line_splitter.ts";
import { cannotRun, checkMayRun, mayStart, notPermitted } from "./may_run.ts";
import { atMost, LEFTOVER_BYTES, LEFTOVER_MS, OutputPipe } from "./output_pipe.ts";
import { type GroupSignals, groupSignals } from "./process_group.ts";
import { processUsage } from "./process_usage.ts";
import { readEnvFile } from "./read_env_file.ts";

/** The programs of this machine. */
export class SystemProcesses implements Processes {
  /** See `Processes.startCommand`. */
  readonly startCommand: Processes["startCommand"] = startCommand;
  #record: GroupRecord | undefined;

  /** See `Processes.check`. */
  check(program: string, cwd?: string, env?: ProgramStart["env"]): string | undefined {
    return checkMayRun(program, true, cwd, env);
  }

  /** See `Processes.readEnvFile`. */
  readEnvFile(path: string, cwd?: string): Uint8Array {
    return readEnvFile(path, cwd);
  }

  /** Ends what a crashed node left running, and records what is started from now on. */
  recover(directory: string, warn: (message: string) => void, done: () => void): void {
    if (Deno.build.os === "windows") return done();
    this.#record = new GroupRecord(directory, warn);
    void this.#record.endOrphans().then(done);
  }

  /** Starts a program, with our pipes, in a group of its own. */
  spawn(start: ProgramStart, handler: ProcessHandler): RunningProcess {
    const [program = "", ...args] = start.command;
    const options = environmentOf(start);
    if (!mayStart(program, options)) throw notPermitted(program);
    let child: Deno.ChildProcess;
    try {
      child = new Deno.Command(program, {
        args,
        ...options,
        stdin: "piped",
        stdout: "piped",
        stderr: "piped",
        // Keep Ctrl-C from reaching the workers directly: the node drains them.
        detached: Deno.build.os !== "windows",
      }).spawn();
    } catch (error) {
      throw cannotRun(program, error, start.cwd);
    }
    this.#record?.add(child.pid, start.stopTimeoutMs ?? PROGRAM_GRACE_MS);
    return new SystemProcess(child, handler, start, this.#record);
  }

  /** Measures the memory and CPU usage of groups. */
  usage(leaders: readonly number[], told: (usage: UsageOfGroups | ClusterError) => void): void {
    processUsage(leaders).catch((error) => ClusterError.from(error)).then(told);
  }
}

class SystemProcess implements RunningProcess {
  readonly #child: Deno.ChildProcess;
  readonly #group: GroupSignals | undefined = groupSignals();
  readonly #input: InputPipe;
  readonly #record: GroupRecord | undefined;
  #isGone = false;
  #wasTerminated = false;
  #killedAt = Infinity;

  constructor(
    child: Deno.ChildProcess,
    handler: ProcessHandler,
    { isDaemon = false, secrets = {} }: ProgramStart,
    record?: GroupRecord,
  ) {
    this.#child = child;
    this.#record = record;
    this.#input = new InputPipe(child.stdin, () => handler.writable());
    const masker = new Masker(Object.values(secrets));
    const output = isDaemon
      ? new LogLines((text) => handler.line(text), masker)
      : messageLines(handler, masker);
    void this.#follow(handler, [
      new OutputPipe(child.stdout, output, isDaemon, () => handler.isFlooding ?? false),
      new OutputPipe(
        child.stderr,
        new LogLines((text) => handler.errorLine(text), masker),
        isDaemon,
      ),
    ]);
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
    // Its process id may have been reused.
    if (this.#isGone) return;
    // A second SIGTERM means "at once" to many programs.
    if (signal === "TERM" && this.#wasTerminated) return;
    if (signal === "TERM") this.#wasTerminated = true;
    else this.#killedAt = Math.min(this.#killedAt, performance.now());
    if (this.#group !== undefined) return void this.#group.send(this.pid, `SIG${signal}`);
    try {
      this.#child.kill(`SIG${signal}`);
    } catch {
      // It has ended already.
    }
  }

  /** Waits for the group to end, not the pipes: a process that left the group may hold them. */
  async #follow(handler: ProcessHandler, pipes: readonly OutputPipe[]): Promise<void> {
    const read = Promise.all(pipes.map((pipe) => pipe.read()));
    const { code, signal } = await this.#child.status;
    const how = signal === null ? { code, signal } : { code: null, signal };
    if (this.#group !== undefined && await this.#group.send(this.pid, "SIGCONT")) {
      // Read its last replies first.
      for (const pipe of pipes) pipe.hurry(LEFTOVER_BYTES);
      await atMost(LEFTOVER_MS, read);
      if (handler.leaderEnded === undefined) this.kill("KILL");
      else handler.leaderEnded(how);
      await groupExit(this.#group, this.pid, () => this.#killedAt + KILL_WAIT_MS);
    }
    this.#isGone = true;
    const forgotten = this.#record?.remove(this.pid);
    for (const pipe of pipes) pipe.hurry();
    // Twice: when the event loop was busy, the first timer is due before the pipes are read.
    await atMost(LEFTOVER_MS, read);
    await atMost(LEFTOVER_MS, read);
    for (const pipe of pipes) pipe.close();
    this.#input.end();
    await Promise.all([read, forgotten]);
    handler.ended(how);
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
  try {
    JSON.parse(text);
    return false;
  } catch {
    return text.startsWith("{");
  }
}

/** The input of a program: lines wait here while its pipe is full. */
export class InputPipe {
  readonly #writer: WritableStreamDefaultWriter<Uint8Array>;
  readonly #writable: () => void;
  readonly #encoder = new TextEncoder();
  #waiting = "";
  #isWriting = false;
  #isOver = false;
  /** Whether a `write` has returned `false`. */
  #owesWritable = false;

  /** `writable` is called when the pipe has drained, after a `write` that returned `false`. */
  constructor(stream: WritableStream<Uint8Array>, writable: () => void) {
    this.#writer = stream.getWriter();
    this.#writable = writable;
    // Ignore a broken pipe: the program's exit is reported separately.
    this.#writer.closed.catch(() => {});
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
      await undefined;
      while (this.#waiting !== "") {
        const bytes = this.#encoder.encode(this.#waiting);
        this.#waiting = "";
        for (let from = 0; from < bytes.length; from += WRITE_CHUNK_BYTES) {
          await this.#writer.write(bytes.subarray(from, from + WRITE_CHUNK_BYTES));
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
      await this.#writer.close();
    } catch {
      // The program has closed it, or exited.
    }
  }
}
