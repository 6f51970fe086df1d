import type { Json, Node, NodeEvent, ProgramOptions, ServedProgram } from "../../lib/mod.ts";
import { eventually } from "../support/eventually.ts";
import { LocalCluster } from "../support/local_cluster.ts";
import { IS_PATH_FORCED } from "../hosting/workers/direct/forced_path.ts";
import { type ClientOptions, ClientProgram } from "../support/clients/client_program.ts";
import { GO } from "./go_language.ts";
import type { Language } from "../support/clients/language.ts";

/** What the conformance workers offer; see `programs/`. */
const SERVICES = [
  ...["same", "fail", "throw", "throw-oddly", "bad-details", "no-json", "long", "long-number"],
  ...["wait", "notes", "chatter", "ask", "crash", "pid"],
];
/** Calls that a worker has at once: those that wait, and one beside them. */
const CONCURRENCY = 4;
/** Milliseconds for calls that are under way when a worker has to end. */
const DRAIN_MS = 500;

function optionsOf({ worker, env = {}, lacks }: Language, cwd: string): ProgramOptions {
  return {
    command: worker,
    cwd,
    env,
    services: SERVICES,
    concurrency: lacks?.includes("concurrency") ? 1 : CONCURRENCY,
    drainTimeoutMs: DRAIN_MS,
  };
}

/** A node that serves with the conformance worker of one language. */
export class WorkerHost implements AsyncDisposable {
  readonly node: Node;
  program: ServedProgram;
  /** What the worker wrote that is no message. */
  readonly lines: string[];
  readonly #cluster: LocalCluster;
  readonly #folder: string;
  readonly #language: Language;
  /** Makes the plain calls if the path is forced, since a node's own calls are never direct. */
  #client: ClientProgram | undefined;

  private constructor(
    cluster: LocalCluster,
    language: Language,
    folder: string,
    node: Node,
    program: ServedProgram,
    lines: string[],
  ) {
    this.#cluster = cluster;
    this.#folder = folder;
    this.#language = language;
    this.node = node;
    this.program = program;
    this.lines = lines;
  }

  /** Starts both. */
  static async start(language: Language): Promise<WorkerHost> {
    const { build } = language;
    const cluster = new LocalCluster();
    const cwd = await Deno.makeTempDir();
    await build?.(cwd);
    const lines: string[] = [];
    const onEvent = (event: NodeEvent) => {
      if (event.event === "line") lines.push(event.text);
    };
    const node = await cluster.found({ onEvent });
    const program = await node.serve("conformance", optionsOf(language, cwd));
    const host = new WorkerHost(cluster, language, cwd, node, program, lines);
    if (IS_PATH_FORCED && language.hasDirectPath) {
      if (language !== GO) await GO.build?.(cwd);
      host.#client = new ClientProgram({ ...GO, cwd }, [node.address]);
    }
    return host;
  }

  /** Stops the program, and serves it again under another name, with more options. */
  async serveAgain(more: Partial<ProgramOptions>): Promise<void> {
    await this.program.stop();
    const options = { ...optionsOf(this.#language, this.#folder), ...more };
    this.program = await this.node.serve("conformance-again", options);
  }

  /** What a person reads who starts the worker in a terminal, and types the end of its input. */
  async startedByHand(): Promise<string> {
    const { worker, env = {} } = this.#language;
    const terminal = new Deno.Command("python3", {
      args: ["-c", "import pty, sys; pty.spawn(sys.argv[1:])", ...worker],
      ...{ cwd: this.#folder, env, stdin: "piped", stdout: "piped" },
    }).spawn();
    const input = terminal.stdin.getWriter();
    await input.write(Uint8Array.of(4)); // Ctrl-D
    const { stdout } = await terminal.output();
    await input.close();
    return new TextDecoder().decode(stdout);
  }

  /** Starts a second worker, whose node the test plays. */
  spawn(stderr: "inherit" | "piped" = "inherit"): Deno.ChildProcess {
    const { worker: [program = "", ...args], env = {} } = this.#language;
    return new Deno.Command(program, {
      args,
      cwd: this.#folder,
      env,
      stdin: "piped",
      stdout: "piped",
      stderr,
    }).spawn();
  }

  /** Calls the worker. */
  call(service: string, body: Json = null, options?: Parameters<Node["call"]>[2]): Promise<Json> {
    if (this.#client && Object.keys(options ?? {}).every((name) => name === "timeoutMs")) {
      return this.#client.call(service, body, options as ClientOptions);
    }
    return this.node.call(service, body, options);
  }

  /** Waits until the worker has said that. */
  said(text: string): Promise<number> {
    return eventually(`the worker said "${text}"`, () => this.lines.includes(text), [this.node]);
  }

  /** Waits until a worker is ready that is not that process. */
  readyAgain(pid: Json): Promise<number> {
    const isReady = () =>
      this.program.status().workers.some((each) => each.state === "ready" && each.pid !== pid);
    return eventually("another worker is ready", isReady, [this.node], 10_000);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#client?.[Symbol.asyncDispose]();
    await this.#cluster[Symbol.asyncDispose]();
    await Deno.remove(this.#folder, { recursive: true });
  }
}
