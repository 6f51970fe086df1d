import type { JsonObject } from "../../../lib/base/core/mod.ts";
import type { ScriptWorld } from "../../support/simulation/mod.ts";
import { programsLoaded } from "../../sim/serving_world.ts";
import { SimCluster } from "../../sim/sim_cluster.ts";

/** Simulated milliseconds until a line has come: longer than any silence of a node. */
const LINE_MS = 60_000;

/**
 * A program "greet" that a node called "ada" runs, and that says what it is told to. The node is a
 * real one in a simulated world, where minutes of silence pass at once.
 */
export class ReplayedWorker implements Disposable {
  readonly #cluster: SimCluster;
  readonly #lines: string[] = [];
  #world: ScriptWorld | undefined;
  #isInputOver = false;

  private constructor() {
    const greet = (world: ScriptWorld) => {
      this.#world = world;
      return {
        line: (text: string) => void this.#lines.push(text),
        inputEnded: () => void (this.#isInputOver = true),
      };
    };
    this.#cluster = new SimCluster(1, { scripts: { greet } });
  }

  /** Starts the node, and has it run the program. */
  static async start(): Promise<ReplayedWorker> {
    const worker = new ReplayedWorker();
    const { node } = await worker.#cluster.start(1, { name: "ada" });
    void node.serve("greet", { command: ["greet"], concurrency: 2 }).catch(() => {});
    await programsLoaded();
    return worker;
  }

  /** Writes a line to the standard output. */
  send(text: string): void {
    this.#world?.say(text);
  }

  /** The next line of the input; `undefined` when that has ended. */
  async receive(): Promise<JsonObject | undefined> {
    const hasCome = () => this.#lines.length > 0 || this.#isInputOver;
    await this.#cluster.world.runUntil(hasCome, LINE_MS);
    const line = this.#lines.shift();
    if (line !== undefined) return JSON.parse(line);
    if (this.#isInputOver) return undefined;
    throw new Error(`The node wrote nothing for ${LINE_MS} ms`);
  }

  /** Ends it. */
  [Symbol.dispose](): void {
    this.#world?.exit(0);
  }
}
