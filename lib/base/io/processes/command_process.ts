import {
  type CommandOptions,
  type CommandOutput,
  maskedSecrets,
  Masker,
  PROGRAM_GRACE_MS,
  type ProgramStart,
  type RunningCommand,
} from "../../core/mod.ts";
import type { Launch } from "./launch.ts";
import { LogLines } from "./log_lines.ts";
import { atMost, LEFTOVER_MS, OutputPipe } from "./output_pipe.ts";
import { PseudoTerminal } from "./pseudo_terminal.ts";
import type { Spawner } from "./spawner.ts";
import { windowsScriptNote } from "./windows_scripts.ts";

/** Reads one of a command's output pipes. */
interface PipeReader {
  read(): Promise<void>;
  /** Whether it has passed on output, or waited for its consumer, since the last call. */
  wasBusy?(): boolean;
  hurry?(): void;
  close(): void;
}

/** The running worker that a command starts in. */
export interface CommandHost {
  /** The host's process that stands for the command. */
  launchOf(start: ProgramStart): Launch;
}

/** See `Processes.startCommand`, and with `worker`, `RunningProcess.startCommand`. */
export async function startCommand(
  start: ProgramStart,
  output: CommandOutput,
  { window, lease }: CommandOptions = {},
  spawner: Spawner,
  worker?: CommandHost,
): Promise<RunningCommand> {
  const terminal = window && await PseudoTerminal.prepare(start, window);
  // An image may lack the tools for a terminal, so its sandbox brings them.
  const command = terminal && !start.isolation?.image && !worker ? terminal.command : start.command;
  const { stopTimeoutMs = PROGRAM_GRACE_MS } = start;
  const policy = {
    // Killing `script` hangs up its terminal, as when an SSH connection is lost. It blocks SIGHUP.
    // In a worker, the exec shell kills it.
    signal: window && !worker ? "SIGKILL" : start.stopSignal ?? "SIGTERM",
    stopTimeoutMs,
    mark: { MUSTER_EXEC_ID: crypto.randomUUID() },
    lease,
  } as const;
  const spawned = spawner.spawn({ ...start, command }, policy, window, worker?.launchOf);
  const { child, guard } = spawned;
  if (spawned.terminals !== undefined) terminal?.isIn(spawned.terminals);
  else if (start.isolation) terminal?.runsInSandbox(child.pid);
  const input = await spawned.input;
  const renew = () => void guard?.renew();
  // The lease may have changed during the wait.
  renew();
  const end = () => void input.close().catch(() => {});
  const masker = new Masker(Object.values(maskedSecrets(start)));
  const pipes: PipeReader[] = "line" in output
    ? [child.stdout, child.stderr]
      .map((stream) => new OutputPipe(stream, new LogLines(output.line, masker), true))
    : [
      new BytePipe(child.stdout, (bytes) => output.bytes("out", bytes)),
      new BytePipe(
        child.stderr,
        (bytes) => output.bytes("err", terminal?.readError(bytes) ?? bytes),
      ),
    ];
  const follow = async () => {
    const read = Promise.all(pipes.map((pipe) => pipe.read()));
    const { code, signal } = await child.status;
    terminal?.close();
    await guard?.stop();
    end();
    await Promise.all([drain(pipes, read), spawned.forget()]);
    const isLogged = "line" in output && !start.isProbe;
    const note = worker ? undefined : windowsScriptNote(start, code, isLogged);
    if (note !== undefined) await printNote(output, masker.mask(note), terminal ? "\r\n" : "\n");
    return { code, signal };
  };
  return {
    pid: child.pid,
    ended: follow(),
    write: (bytes) => input.write(bytes),
    end: terminal ? () => terminal.endInput(input) : end,
    renew,
    resize: (window) => terminal?.resize(window),
    stop: () => void guard?.stop(),
  };
}

async function printNote(output: CommandOutput, note: string, lineEnd: string): Promise<void> {
  if ("line" in output) return output.line(note);
  // The consumer may be gone.
  await output.bytes("err", new TextEncoder().encode(note + lineEnd)).catch(() => {});
}

/** Reads what is left, however slow the consumer. A process that escaped may keep a pipe open. */
async function drain(pipes: readonly PipeReader[], read: Promise<unknown>): Promise<void> {
  for (const pipe of pipes) pipe.hurry?.();
  // Twice: when the event loop was busy, the first timer is due before the pipes are read.
  for (let quiet = 0; quiet < 2;) {
    await atMost(LEFTOVER_MS, read);
    quiet = pipes.filter((pipe) => pipe.wasBusy?.()).length > 0 ? 0 : quiet + 1;
  }
  for (const pipe of pipes) pipe.close();
  await read;
}

/** Reads a pipe no faster than its bytes are taken. */
class BytePipe implements PipeReader {
  readonly #reader: ReadableStreamDefaultReader<Uint8Array>;
  readonly #take: (bytes: Uint8Array) => Promise<void>;
  #isTaking = false;
  #hasTaken = false;

  constructor(stream: ReadableStream<Uint8Array>, take: (bytes: Uint8Array) => Promise<void>) {
    this.#reader = stream.getReader();
    this.#take = take;
  }

  async read(): Promise<void> {
    try {
      for (let part = await this.#reader.read(); !part.done; part = await this.#reader.read()) {
        this.#isTaking = true;
        await this.#take(part.value).finally(() => this.#isTaking = false);
        this.#hasTaken = true;
      }
    } catch {
      // The consumer is gone, so further writes fail with SIGPIPE.
      this.close();
    }
  }

  wasBusy(): boolean {
    const wasBusy = this.#isTaking || this.#hasTaken;
    this.#hasTaken = false;
    return wasBusy;
  }

  close(): void {
    void this.#reader.cancel().catch(() => {});
  }
}
