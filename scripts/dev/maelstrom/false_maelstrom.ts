import { type Millis, randomBetween, SeededRandom } from "../../../lib/base/core/mod.ts";
import { PACKET_TYPE } from "./network.ts";
import { type Body, CODE } from "./workloads.ts";
import { killProcess } from "../../../tests/support/kill_process.ts";
import { eachLine } from "../../../tests/support/each_line.ts";

const MAIN = new URL("./main.ts", import.meta.url).pathname;
/** Milliseconds for all nodes to begin: three programs start at once, and a machine may be busy. */
const INIT_MS = 30_000;
/** Milliseconds that a client waits for an answer, as Maelstrom's do. */
const ANSWER_MS = 1_000;

/** How many nodes there are, and how the network treats what they say to each other. */
export interface MaelstromOptions {
  nodes: number;
  /** What each node is started with: the workload, and `--stale`. */
  args: readonly string[];
  /** Decides what is late and what is lost. */
  seed: number;
  /** One way, in the mean. Default 2. */
  latencyMs?: Millis;
  /** The share of messages that are lost, 0 to 1. Default 0. */
  loss?: number;
}

interface Process {
  readonly child: Deno.ChildProcess;
  readonly input: WritableStreamDefaultWriter<Uint8Array>;
  /** The end of what it prints. */
  readonly read: Promise<unknown>;
}

/**
 * Stands in for Maelstrom: nodes in processes of their own, which see each other only through here,
 * and clients that ask them.
 */
export class FalseMaelstrom implements AsyncDisposable {
  /** What the nodes are called. */
  readonly nodes: readonly string[];
  readonly #options: Required<MaelstromOptions>;
  readonly #random: SeededRandom;
  readonly #processes = new Map<string, Process>();
  /** Who waits for which answer. */
  readonly #asked = new Map<number, (answer: Body) => void>();
  /** Messages that are on their way. */
  readonly #underWay = new Set<ReturnType<typeof setTimeout>>();
  /** Ways on which nothing goes: `from>to`. */
  readonly #cuts = new Set<string>();
  #lastId = 0;
  /** The last words of the nodes, for a test that fails. */
  #log: string[] = [];

  private constructor(options: MaelstromOptions) {
    this.#options = { latencyMs: 2, loss: 0, ...options };
    this.#random = new SeededRandom(options.seed);
    this.nodes = Array.from({ length: options.nodes }, (_, at) => `n${at}`);
  }

  /** Starts the nodes, and waits until all have begun. */
  static async start(options: MaelstromOptions): Promise<FalseMaelstrom> {
    const maelstrom = new FalseMaelstrom(options);
    try {
      for (const node of maelstrom.nodes) maelstrom.#start(node);
      const init = { type: "init", node_ids: [...maelstrom.nodes] };
      const answers = await Promise.all(
        maelstrom.nodes.map((node) => maelstrom.ask(node, { ...init, node_id: node }, INIT_MS)),
      );
      if (answers.some(({ type }) => type !== "init_ok")) throw new Error("A node did not begin");
      return maelstrom;
    } catch (error) {
      const words = maelstrom.#log.join("\n");
      await maelstrom[Symbol.asyncDispose]();
      throw new Error(`${error}\n${words}`, { cause: error });
    }
  }

  /** Asks a node, as a client does: no answer in time is an error of code 0. */
  ask(node: string, request: Body, timeoutMs: Millis = ANSWER_MS): Promise<Body> {
    const id = ++this.#lastId;
    return new Promise((resolve) => {
      const settle = (answer: Body) => {
        clearTimeout(timer);
        this.#asked.delete(id);
        resolve(answer);
      };
      const late = { type: "error", code: CODE.TIMEOUT, text: "No answer in time" };
      const timer = setTimeout(() => settle(late), timeoutMs);
      this.#asked.set(id, settle);
      const body = { ...request, msg_id: id };
      this.#give(node, JSON.stringify({ src: "c1", dest: node, body }));
    });
  }

  /** Cuts nodes off from all others, both ways, and heals every cut before. */
  isolate(...apart: string[]): void {
    this.heal();
    for (const a of apart) {
      for (const b of this.nodes) {
        if (apart.includes(b)) continue;
        this.#cuts.add(`${a}>${b}`).add(`${b}>${a}`);
      }
    }
  }

  /** Ends all cuts. */
  heal(): void {
    this.#cuts.clear();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const timer of this.#underWay) clearTimeout(timer);
    for (const { child, input } of this.#processes.values()) {
      killProcess(child);
      await input.close().catch(() => {});
    }
    for (const { child, read } of this.#processes.values()) {
      await child.status;
      await read;
    }
    for (const settle of [...this.#asked.values()]) {
      settle({ type: "error", code: CODE.TIMEOUT, text: "It is over" });
    }
  }

  #start(node: string): void {
    const child = new Deno.Command(Deno.execPath(), {
      args: ["run", "--quiet", "--no-prompt", MAIN, ...this.#options.args],
      stdin: "piped",
      stdout: "piped",
      stderr: "piped",
    }).spawn();
    const read = Promise.all([
      eachLine(child.stdout, (line) => this.#carry(line)),
      eachLine(child.stderr, (line) => {
        this.#log.push(`${node}: ${line}`);
        this.#log = this.#log.slice(-50);
      }),
    ]);
    this.#processes.set(node, { child, input: child.stdin.getWriter(), read });
  }

  /** A node has said something, to a client or to another node. */
  #carry(line: string): void {
    const { src, dest, body } = JSON.parse(line) as { src: string; dest: string; body: Body };
    if (body["type"] !== PACKET_TYPE) return this.#asked.get(Number(body["in_reply_to"]))?.(body);
    const { latencyMs, loss } = this.#options;
    const isLost = this.#random.next() < loss;
    const delayMs = latencyMs * randomBetween(this.#random, 0.5, 1.5);
    if (isLost || this.#cuts.has(`${src}>${dest}`)) return;
    const timer = setTimeout(() => {
      this.#underWay.delete(timer);
      this.#give(dest, line);
    }, delayMs);
    this.#underWay.add(timer);
  }

  #give(node: string, line: string): void {
    // A node that has ended hears nothing.
    this.#processes.get(node)?.input.write(new TextEncoder().encode(`${line}\n`)).catch(() => {});
  }
}
