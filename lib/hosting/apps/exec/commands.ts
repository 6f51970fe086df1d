import { posix } from "node:path";
import {
  CannotRun,
  ClusterError,
  type CommandOutput,
  type Json,
  maskedSecrets,
  Masker,
  onAbort,
  type Processes,
  type RunningCommand,
  sleep,
} from "../../../base/core/mod.ts";
import { startIn } from "../../workers/mod.ts";
import type { NodeContext } from "../../../base/part/mod.ts";
import type { ServedCall } from "../../../base/rpc/mod.ts";
import { ChunkWriter } from "../../../base/streams/mod.ts";
import type { LiveCommand } from "../live_command.ts";
import {
  base64Pieces,
  type ExecRequest,
  type ExecResult,
  parseExecInput,
  type TunnelResult,
} from "../protocol/mod.ts";
import {
  ATTACHED_COMMANDS,
  COMMAND_CHECK_MS,
  COMMAND_GRACE_MS,
  COMMANDS_PER_MEMBER,
  LOGGED_COMMAND_CHARACTERS,
} from "./limits.ts";
import type { CommandSource } from "./source.ts";
import { Tunnels } from "./tunnels.ts";
import { ChosenWorker, onlyProgramOf } from "./worker_commands.ts";

/** The commands that operators run on this member. */
export class Commands {
  readonly #node: NodeContext;
  readonly #processes: Processes;
  readonly #source: CommandSource;
  readonly #tunnels: Tunnels;
  readonly #over = new AbortController();
  readonly #running = new Set<Promise<unknown>>();
  /** Stops each command that has started, by `APP/RUN`, and waits for its end. */
  readonly #stoppers = new Map<string, (reason: ClusterError) => Promise<unknown>>();

  /** Starts without any. */
  constructor(node: NodeContext, processes: Processes, source: CommandSource) {
    this.#node = node;
    this.#processes = processes;
    this.#source = source;
    this.#tunnels = new Tunnels(source, this.#over.signal);
  }

  /** Runs a command for a caller that is authorized. A detached one is answered at its start. */
  serve(request: ExecRequest, call: ServedCall): Promise<ExecResult | TunnelResult> {
    const { phase, self: { name } } = this.#node;
    if (phase !== "member" || this.#over.signal.aborted) throw this.#stopping();
    if (request.tunnel) return this.#tunnels.serve(request, call).then(({ port }) => ({ port }));
    if (request.stop !== undefined) return this.#stopRun(request, call);
    if (this.#running.size >= COMMANDS_PER_MEMBER - (request.detach ? ATTACHED_COMMANDS : 0)) {
      const reason = `${name} is already running ${this.#running.size} commands`;
      throw new ClusterError("OVERLOADED", reason);
    }
    const { promise, resolve, reject } = Promise.withResolvers<ExecResult>();
    const running = this.#run(request, call, () => resolve({ code: 0 })).then(resolve, reject)
      .finally(() => this.#running.delete(running));
    this.#running.add(running);
    return promise;
  }

  /** Ends all commands, including the detached ones. */
  async stop(): Promise<void> {
    this.#over.abort(this.#stopping());
    await Promise.all(this.#running);
  }

  async #stopRun({ app, stop: run }: ExecRequest, { principal }: ServedCall): Promise<ExecResult> {
    const stop = this.#stoppers.get(`${app}/${run}`);
    if (stop === undefined) {
      const reason = `${this.#node.self.name} is not running a command ${run} of ${app}`;
      throw new ClusterError("BAD_REQUEST", `${reason}: see muster logs ${app}/exec`);
    }
    await stop(new ClusterError("CANCELLED", `${principal ?? "anonymous"} used --stop`));
    return { code: 0 };
  }

  #stopping(): ClusterError {
    return new ClusterError("SHUTTING_DOWN", `${this.#node.self.name} is stopping`);
  }

  async #run(request: ExecRequest, call: ServedCall, detached: () => void): Promise<ExecResult> {
    const { app, command, window, term, detach = false } = request;
    const program = this.#programOf(request);
    const { pipe } = call;
    if (pipe === undefined) throw new ClusterError("BAD_REQUEST", "A command needs a stream");
    const signal = AbortSignal.any([call.signal, this.#over.signal]);
    using live = await this.#source.command(app, { program }, signal);
    signal.throwIfAborted();
    const { workers } = this.#source;
    const worker = request.worker && workers &&
      new ChosenWorker(workers, `${app}/${program}`, request.worker, this.#node.self.name);
    const { release } = live;
    const run = this.#node.ports.ids.next().slice(-8);
    const line = (text: string) => this.#source.log({ app, release, source: "exec", run, text });
    const note = (level: "info" | "warning", text: string) =>
      this.#source.log({ app, release, source: "exec", run, level, text });
    const writer = new ChunkWriter(pipe, pipe.output);
    const output: CommandOutput = detach ? { line } : {
      async bytes(stream, bytes) {
        for (const piece of base64Pieces(bytes)) await writer.write({ [stream]: piece });
      },
    };
    const env: Record<string, string> = term === undefined ? {} : { TERM: term };
    const invocation = {
      command,
      env,
      isDaemon: detach,
      stopTimeoutMs: COMMAND_GRACE_MS,
    };
    const start = startIn(live, invocation);
    const masker = new Masker(Object.values(maskedSecrets(start)));
    note(
      "info",
      describe({ ...request, ...program && { program } }, worker?.number, call.principal, masker),
    );
    let process: RunningCommand;
    try {
      process = worker === undefined
        ? await this.#processes.startCommand(start, output, { window })
        : await worker.start(invocation, output, window, signal);
    } catch (error) {
      note("warning", masker.mask(ClusterError.from(error).message));
      if (error instanceof CannotRun) return { code: error.exitCode, error: error.message };
      throw error;
    }
    const own = new AbortController();
    const stopSignal = AbortSignal.any([detach ? this.#over.signal : signal, own.signal]);
    void this.#abortOnUndeploy(app, own);
    const stop = () => {
      process.stop();
      // Otherwise output that the caller does not read would hold up a node that stops.
      pipe.fail(ClusterError.from(stopSignal.reason));
    };
    const stopListening = onAbort(stopSignal, stop);
    if (stopSignal.aborted) stop();
    const started = { member: this.#node.self.name, release, run, pid: process.pid };
    // The first chunk always has credit.
    if (pipe.closedBy === undefined) void writer.write({ started, ...tarWarning(command, live) });
    if (detach) {
      process.end();
      detached();
    } else feed(process, call.incoming).catch((error) => pipe.fail(ClusterError.from(error)));
    this.#stoppers.set(`${app}/${run}`, (reason) => {
      own.abort(reason);
      return process.ended;
    });
    const { code } = await process.ended.finally(() => this.#stoppers.delete(`${app}/${run}`));
    stopListening();
    const error = stopSignal.aborted && ClusterError.from(stopSignal.reason);
    own.abort();
    if (error) {
      const isLost = stopSignal.reason === call.signal.reason && this.#node.phase === "member";
      note("warning", `stopped: ${isLost ? "its caller is gone" : error.message}`);
      throw error;
    }
    note(code === 0 ? "info" : "warning", `exited with ${code}`);
    return { code };
  }

  /** The program whose environment or worker a command gets. */
  #programOf({ app, program, worker }: ExecRequest): string | undefined {
    if (worker === undefined) return program;
    if (this.#source.workers === undefined) {
      const reason = "muster dev runs its workers on this machine, in no sandbox";
      throw new ClusterError("NOT_SUPPORTED", `${reason}: leave out --worker`);
    }
    const application = this.#source.applicationOf?.(app);
    return program ?? (application && onlyProgramOf(application));
  }

  /** After an undeploy, no further command could stop this one. */
  async #abortOnUndeploy(app: string, own: AbortController): Promise<void> {
    const { self, ports: { clock } } = this.#node;
    const isDeployed = () => !this.#source.applicationOf || this.#source.applicationOf(app);
    while (!own.signal.aborted && isDeployed()) {
      await sleep(clock, COMMAND_CHECK_MS, own.signal);
    }
    own.abort(new ClusterError("APP_NOT_FOUND", `${self.name} no longer runs ${app}`));
  }
}

async function feed(process: RunningCommand, incoming: AsyncIterable<Json>): Promise<void> {
  for await (const chunk of incoming) {
    const input = parseExecInput(chunk);
    if (typeof input !== "string") process.resize(input);
    // A command may close its input and run on.
    else if (!await process.write(Uint8Array.fromBase64(input)).then(() => true, () => false)) {
      return;
    }
  }
  process.end();
}

/** `tar c storage` archives only a volume's link, and the empty backup would go unnoticed. */
function tarWarning(command: readonly string[], { cwd, links }: LiveCommand): { err?: string } {
  const words = command.flatMap((word) => word.split(/\s+/));
  const path = words.includes("tar") &&
    words.find((word, at) =>
      words[at - 1] !== "-C" && !word.endsWith("/.") && links?.includes(posix.join(cwd, word, "."))
    );
  const text = `Warning: ${path} is a link to a volume; tar sees its files with -C ${path} .\n`;
  return path ? { err: new TextEncoder().encode(text).toBase64() } : {};
}

/** Says who runs what. The words are masked before quoting or cutting could disguise a secret. */
function describe(
  request: ExecRequest,
  worker: number | undefined,
  principal: string | undefined,
  masker: Masker,
): string {
  const { command, program, user, detach } = request;
  const words = command.map((word) => masker.mask(word))
    .map((word) => /^[\w@%+=:,./*-]+$/.test(word) ? word : JSON.stringify(word)).join(" ");
  const who = `${principal ?? "anonymous"}${user === undefined ? "" : ` (${user})`}`;
  const how = [
    program === undefined ? "" : ` as ${program}`,
    worker === undefined ? "" : `, in worker ${worker}`,
    request.worker?.user === undefined ? "" : `, as user ${request.worker.user}`,
    detach ? ", detached" : "",
  ].join("");
  const isCut = words.length > LOGGED_COMMAND_CHARACTERS;
  const shown = isCut ? `${words.slice(0, LOGGED_COMMAND_CHARACTERS).toWellFormed()}…` : words;
  return `${who} runs${how}: ${shown}`;
}
