import { assert } from "@std/assert";
import { setTimeout as delay } from "node:timers/promises";
import type { ClusterClient, ProgramView } from "../../../../lib/mod.ts";
import { killProcess } from "../../../support/kill_process.ts";
import type { NetworkLab } from "../network_lab.ts";
import { SecuredVoters } from "../secured_voters.ts";

const HERE = new URL("./", import.meta.url).pathname;
const PYTHON = ["python3", "-B", `${HERE}worker.py`];
const RESTART_MS = 500;

/** Three secured, durable members with two service workers each, and ten consumer processes. */
export class Fleet implements AsyncDisposable {
  readonly #directory = Deno.makeTempDirSync({ prefix: "muster-queue-chaos-" });
  /** A file that all processes append to, which puts their lines in one order. */
  readonly ledger: string = `${this.#directory}/ledger`;
  /** Consumers that exited with an error instead of being killed. */
  failedConsumers = 0;
  readonly #env = { LEDGER: this.ledger, PYTHONPATH: `${HERE}../../../../scripts/clients/python` };
  readonly voters: SecuredVoters;
  readonly #consumers = new Set<Deno.ChildProcess>();
  #isOver = false;

  /** @param flags for every member. */
  constructor(flags: readonly string[], lab?: NetworkLab) {
    const services = ["--services", `${this.#directory}/services.json`];
    this.voters = new SecuredVoters(this.#directory, [...flags, ...services], lab);
  }

  /** Starts the members, and returns an admin's client. */
  async startMembers(): Promise<ClusterClient> {
    const run = { command: [...PYTHON, "serve"], env: this.#env, workers: 2, concurrency: 4 };
    await Deno.writeTextFile(
      `${this.#directory}/services.json`,
      JSON.stringify({ programs: { run } }),
    );
    await Deno.writeTextFile(this.ledger, "");
    await this.voters.startAll();
    return this.voters.admin;
  }

  /** Starts consumers in Python, Go and TypeScript, and restarts each whenever it dies. */
  async startConsumers(): Promise<void> {
    const go = [`${this.#directory}/worker`];
    const deno = [Deno.execPath(), "run", "-A", `${HERE}worker.ts`];
    const build = new Deno.Command("go", {
      args: ["build", "-buildvcs=false", "-o", ...go],
      cwd: HERE,
    });
    assert((await build.spawn().status).success, "The Go worker does not build");
    await this.startPrograms([PYTHON, PYTHON, PYTHON, PYTHON, go, go, go, go, deno, deno]);
  }

  /** Starts consumers with a client's token, and restarts each whenever it dies. */
  async startPrograms(commands: readonly string[][]): Promise<void> {
    const access = {
      MUSTER_CLUSTERIP: this.voters.addresses.join(),
      MUSTER_TOKEN: await this.voters.token("client"),
    };
    for (const command of commands) void this.#supervise(command, { ...this.#env, ...access });
  }

  /** Stops one consumer for a while, which closes no connection. The ledger gets its pid. */
  async freezeConsumer(ms: number): Promise<void> {
    const consumer = [...this.#consumers][Math.floor(Math.random() * this.#consumers.size)];
    if (consumer === undefined) return;
    Deno.writeTextFileSync(this.ledger, `frozen ${consumer.pid}\n`, { append: true });
    consumer.kill("SIGSTOP");
    await delay(ms);
    consumer.kill("SIGCONT");
  }

  /** Kills the master once all three members vote, and restarts it. */
  async killMaster(): Promise<void> {
    const master = await this.voters.master();
    await this.voters.kill(master);
    await delay(Math.random() * 4_000);
    await this.voters.start(master);
  }

  /** Kills each worker with that probability, and returns how many it killed. */
  async killWorkers(probability: number): Promise<number> {
    const isChosen = (): boolean => Math.random() < probability;
    const pids = (await this.#serviceWorkers()).filter(isChosen);
    const consumers = [...this.#consumers].filter(isChosen);
    for (const consumer of consumers) killProcess(consumer);
    for (const pid of pids) {
      try {
        Deno.kill(pid, "SIGKILL");
      } catch (error) {
        if (!(error instanceof Deno.errors.NotFound)) throw error;
      }
    }
    return pids.length + consumers.length;
  }

  /** Kills every worker and member at once, and restarts them. */
  async killEverything(): Promise<void> {
    await this.voters.master();
    await this.killWorkers(1);
    await this.voters.kill(0, 1, 2);
    await Promise.all([0, 1, 2].map((index) => this.voters.start(index)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    for (const consumer of this.#consumers) killProcess(consumer);
    await this.voters[Symbol.asyncDispose]();
    await Deno.remove(this.#directory, { recursive: true });
  }

  async #supervise([program = "", ...args]: string[], env: Record<string, string>): Promise<void> {
    for (; !this.#isOver; await delay(RESTART_MS)) {
      const consumer = new Deno.Command(program, { args, env }).spawn();
      this.#consumers.add(consumer);
      const { success, signal } = await consumer.status;
      this.#consumers.delete(consumer);
      if (!success && signal !== "SIGKILL") this.failedConsumers++;
    }
  }

  async #serviceWorkers(): Promise<number[]> {
    const pids = this.voters.nodes.map(async ({ name: node }) => {
      const reply = await this.voters.admin.call("muster.serving", { op: "ps" }, { node }).catch(
        () => ({}),
      );
      const { programs = [] } = reply as { programs?: ProgramView[] };
      return programs.flatMap(({ workers }) => workers).flatMap(({ pid, state }) =>
        state === "ready" && pid ? [pid] : []
      );
    });
    return (await Promise.all(pids)).flat();
  }
}
