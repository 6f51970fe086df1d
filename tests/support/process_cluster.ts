import type { JsonObject } from "../../lib/base/core/mod.ts";
import { installedCommand } from "../../scripts/package/installed.ts";
import { unisolated } from "./isolation_flag.ts";
import { killProcess } from "./kill_process.ts";
import { INSTALLED_MAIN, MAIN } from "./main_module.ts";
import { keepRealTime } from "./stall_free_time.ts";

/** A line that a node printed with `--log json`, and when it came here. */
export interface LoggedEvent {
  /** On this process's monotonic clock, in milliseconds. */
  at: number;
  event: JsonObject;
}

/** A node in a process of its own. */
export class ProcessNode {
  readonly id: string;
  readonly name: string;
  readonly address: string;
  /** Where it listens itself, whatever it advertises. */
  readonly listening: string;
  readonly readyAt: number;
  readonly #child: Deno.ChildProcess;
  readonly #log: ProcessLog;

  /** @param ready its ready line. */
  constructor(child: Deno.ChildProcess, log: ProcessLog, ready: LoggedEvent) {
    this.#child = child;
    this.#log = log;
    this.readyAt = ready.at;
    this.id = String(ready.event["id"]);
    this.name = String(ready.event["name"]);
    this.address = String(ready.event["address"]);
    this.listening = String(ready.event["listening"]);
  }

  get pid(): number {
    return this.#child.pid;
  }

  /** Resolves when the process has ended. */
  get status(): Promise<Deno.CommandStatus> {
    return this.#child.status;
  }

  /** All that it has printed so far. */
  get events(): readonly LoggedEvent[] {
    return this.#log.events;
  }

  /** What it has printed besides events, such as the reason for a crash. */
  get errors(): string {
    return this.#log.text;
  }

  /** Sends a signal. */
  signal(signal: Deno.Signal): void {
    this.#child.kill(signal);
  }

  /**
   * Waits until the node says that a member changed in that way.
   *
   * @param since when to look from; what came before does not count.
   * @returns when the line came.
   * @throws {Error} when it does not come in time.
   */
  saw(member: string, change: string, since = 0, timeoutMs = 30_000): Promise<number> {
    return this.#log.find(
      `${this.name} sees ${member} ${change}`,
      ({ at, event }) => {
        const { id, name } = (event["member"] ?? {}) as JsonObject;
        return at >= since && event["change"] === change && (name === member || id === member);
      },
      timeoutMs,
    ).then(({ at }) => at);
  }

  /** Waits until the node says that so many vote. */
  voters(count: number, timeoutMs = 30_000): Promise<number> {
    const isIt = ({ event }: LoggedEvent) =>
      event["event"] === "voters" && (event["voters"] as unknown[]).length === count;
    return this.#log.find(`${this.name} sees ${count} voters`, isIt, timeoutMs).then(({ at }) =>
      at
    );
  }

  /**
   * Waits until the node says that it knows of no master.
   *
   * @param since when to look from; what came before does not count.
   * @returns when the line came.
   * @throws {Error} when it does not come in time.
   */
  resigned(since: number, timeoutMs = 30_000): Promise<number> {
    return this.#log.find(
      `${this.name} knows of no master`,
      ({ at, event }) => at >= since && event["event"] === "master" && event["master"] === null,
      timeoutMs,
    ).then(({ at }) => at);
  }
}

/** What one process prints, line by line. */
class ProcessLog {
  readonly events: LoggedEvent[] = [];
  /** What it printed that is not JSON: errors. */
  text = "";
  /** Resolves when both streams are at their end. */
  readonly read: Promise<unknown>;
  readonly #watchers = new Set<() => void>();
  #isOver = false;

  constructor(child: Deno.ChildProcess) {
    this.read = Promise.all([this.#readLines(child.stdout), this.#readText(child.stderr)])
      .finally(() => {
        this.#isOver = true;
        this.#look();
      });
  }

  find(
    what: string,
    isWanted: (logged: LoggedEvent) => boolean,
    timeoutMs: number,
  ): Promise<LoggedEvent> {
    return new Promise((resolve, reject) => {
      const end = (settle: () => void) => {
        clearTimeout(timer);
        this.#watchers.delete(look);
        settle();
      };
      const fail = (why: string) => end(() => reject(new Error(`${why}: ${what}${this.text}`)));
      const look = () => {
        const found = this.events.find(isWanted);
        if (found !== undefined) end(() => resolve(found));
        else if (this.#isOver) fail("The process ended first");
      };
      const timer = setTimeout(() => fail(`Not within ${timeoutMs} ms`), timeoutMs);
      this.#watchers.add(look);
      look();
    });
  }

  #look(): void {
    for (const look of [...this.#watchers]) look();
  }

  async #readLines(stream: ReadableStream<Uint8Array<ArrayBuffer>>): Promise<void> {
    let rest = "";
    for await (const chunk of stream.pipeThrough(new TextDecoderStream())) {
      const at = performance.now();
      const lines = (rest + chunk).split("\n");
      rest = lines.pop() ?? "";
      for (const line of lines) {
        try {
          this.events.push({ at, event: JSON.parse(line) });
        } catch {
          this.text += `\n${line}`;
        }
      }
      this.#look();
    }
  }

  async #readText(stream: ReadableStream<Uint8Array<ArrayBuffer>>): Promise<void> {
    for await (const chunk of stream.pipeThrough(new TextDecoderStream())) this.text += chunk;
  }
}

/** Nodes in processes of their own, on loopback, with the network permission alone. */
export class ProcessCluster implements AsyncDisposable {
  /** How long a node may take to start. */
  readyMs = 60_000;
  /** By node name, the words that its command starts with, such as `ip netns exec NAME`. */
  readonly prefixes = new Map<string, readonly string[]>();
  /** By node name, a program to run instead of `main`, such as an earlier release. */
  readonly mains = new Map<string, string>();
  readonly #main: string;
  /** Whether nodes get more than their flags call for, as they must to create links. */
  hasAllPermissions = false;
  readonly #nodes = new Set<ProcessNode>();
  readonly #children = new Map<Deno.ChildProcess, ProcessLog>();

  /** @param main the program: another version's, or `installedMain()`. Default: the source. */
  constructor(main: string = MAIN) {
    this.#main = main;
  }

  /** The nodes that run. */
  get nodes(): ProcessNode[] {
    return [...this.#nodes];
  }

  /**
   * Starts a node and waits until it is ready; without a member to join through it founds.
   *
   * @param flags further flags of the node.
   */
  async start(
    name: string,
    through?: Pick<ProcessNode, "address">,
    ...flags: string[]
  ): Promise<ProcessNode> {
    keepRealTime();
    const where = through === undefined
      ? ["--makeMasterOnError", "--clusterip", "127.0.0.1:1"]
      : ["--clusterip", through.address];
    const port = flags.includes("--myport") ? [] : ["--myport", "0"];
    const named = [...port, "--name", name, "--log", "json"];
    const child = command(
      this.mains.get(name) ?? this.#main,
      [...named, ...where, ...flags],
      this.prefixes.get(name),
      this.hasAllPermissions,
    )
      .spawn();
    const log = new ProcessLog(child);
    this.#children.set(child, log);
    const ready = await log.find(
      `${name} is ready`,
      ({ event }) => event["event"] === "ready",
      this.readyMs,
    );
    const node = new ProcessNode(child, log, ready);
    this.#nodes.add(node);
    return node;
  }

  /** Ends a process at once, as a crash does. */
  async kill(node: ProcessNode): Promise<void> {
    this.#nodes.delete(node);
    node.signal("SIGKILL");
    await node.status;
  }

  /** Asks a process to leave, and waits for its end. */
  async leave(node: ProcessNode): Promise<Deno.CommandStatus> {
    this.#nodes.delete(node);
    node.signal("SIGTERM");
    return await node.status;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const [child, log] of this.#children) {
      killProcess(child);
      await child.status;
      await log.read;
    }
  }
}

/** Runs a command of the program to its end. */
export async function run(
  ...flags: string[]
): Promise<{ code: number; out: string; err: string; ms: number }> {
  return await runProgram(MAIN, ...flags);
}

/** The same for the program of another tree. */
export async function runProgram(
  main: string,
  ...flags: string[]
): Promise<{ code: number; out: string; err: string; ms: number }> {
  const startedAt = performance.now();
  const { code, stdout, stderr } = await command(main, flags).output();
  const text = new TextDecoder();
  const ms = performance.now() - startedAt;
  return { code, out: text.decode(stdout), err: text.decode(stderr), ms };
}

function command(
  main: string,
  flags: string[],
  prefix: readonly string[] = [],
  hasAll = false,
): Deno.Command {
  const permissions = hasAll ? ["--allow-all"] : ["--allow-net", ...permissionsFor(flags)];
  const muster = main.endsWith(".js")
    ? installedCommand(main === MAIN ? INSTALLED_MAIN : main)
    : [Deno.execPath(), "run", "--quiet", ...permissions, main];
  const isThisVersion = main === MAIN || main.endsWith(".js");
  const given = isThisVersion ? unisolated(flags) : flags;
  const [program = "", ...args] = [...prefix, ...muster, ...given];
  return new Deno.Command(program, {
    args,
    stdin: "null",
    stdout: "piped",
    stderr: "piped",
  });
}

/** A node with a data folder needs that folder; one with programs their file, and to run them. */
function permissionsFor(flags: readonly string[]): string[] {
  const [folder, services, resources] = ["--data", "--services", "--resources"].map((flag) =>
    flags.includes(flag) ? flags[flags.indexOf(flag) + 1] : undefined
  );
  return [
    ...(folder === undefined
      ? []
      : [`--allow-read=${folder}`, `--allow-write=${folder}`, "--allow-sys=statfs"]),
    ...(services === undefined ? [] : [`--allow-read=${services}`, "--allow-run"]),
    ...(flags.includes("--deploys") ? ["--allow-run"] : []),
    ...(resources === undefined ? [] : [`--allow-read=${resources}`, "--allow-env=PG*,TZ"]),
    ...(flags.includes("--queues") && resources === undefined ? ["--allow-env=PG*"] : []),
  ];
}
