import { assert } from "@std/assert";
import { setTimeout as delay } from "node:timers/promises";
import { type ClusterClient, connect, type ProgramView } from "../../../lib/mod.ts";
import { freePorts } from "../../../tests/support/free_ports.ts";
import { killProcess } from "../../../tests/support/kill_process.ts";
import { ProcessCluster } from "../../../tests/support/process_cluster.ts";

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
  readonly #env = { LEDGER: this.ledger, PYTHONPATH: `${HERE}../../clients/python` };
  readonly #ports = freePorts(3);
  readonly #addresses = this.#ports.map((port) => `127.0.0.1:${port}`);
  readonly #members = new ProcessCluster();
  readonly #consumers = new Set<Deno.ChildProcess>();
  #admin!: ClusterClient;
  #isOver = false;

  /** Starts the members, and returns an admin's client. */
  async startMembers(): Promise<ClusterClient> {
    const run = { command: [...PYTHON, "serve"], env: this.#env, workers: 2, concurrency: 4 };
    await Deno.writeTextFile(
      `${this.#directory}/services.json`,
      JSON.stringify({ programs: { run } }),
    );
    await Deno.writeTextFile(this.ledger, "");
    await this.#startMember(0, "--secure", "--makeMasterOnError");
    const token = (await Deno.readTextFile(`${this.#directory}/n0/admin.token`)).trim();
    this.#admin = await connect({ clusterip: this.#addresses, token });
    for (const index of [1, 2]) {
      await this.#startMember(index, "--token", await this.#token("voter"));
    }
    return this.#admin;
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
    const access = {
      MUSTER_CLUSTERIP: this.#addresses.join(),
      MUSTER_TOKEN: await this.#token("client"),
    };
    for (const command of [PYTHON, PYTHON, PYTHON, PYTHON, go, go, go, go, deno, deno]) {
      void this.#supervise(command, { ...this.#env, ...access });
    }
  }

  /** Kills the master once all three members vote, and restarts it. */
  async killMaster(): Promise<void> {
    const master = await this.#master();
    for (const node of this.#members.nodes) {
      if (node.address === master) await this.#members.kill(node);
    }
    await delay(Math.random() * 4_000);
    await this.#startMember(this.#addresses.indexOf(master));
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
    await this.#master();
    await this.killWorkers(1);
    await Promise.all(this.#members.nodes.map((node) => this.#members.kill(node)));
    await Promise.all([0, 1, 2].map((index) => this.#startMember(index)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    for (const consumer of this.#consumers) killProcess(consumer);
    await this.#members[Symbol.asyncDispose]();
    await Deno.remove(this.#directory, { recursive: true });
  }

  async #startMember(index: number, ...flags: string[]): Promise<void> {
    flags.push("--myport", String(this.#ports[index]), "--data", `${this.#directory}/n${index}`);
    flags.push("--services", `${this.#directory}/services.json`);
    await this.#members.start(`n${index}`, { address: this.#addresses.join() }, ...flags);
  }

  async #token(kind: "voter" | "client"): Promise<string> {
    const request = { op: "token-create", kind, ...kind === "client" && { roles: [kind] } };
    return (await this.#admin.call("muster.security", request) as { token: string }).token;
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

  async #master(): Promise<string> {
    for (const end = performance.now() + 60_000; performance.now() < end; await delay(200)) {
      const { members = [] } = await this.#admin.members().catch(() => undefined) ?? {};
      const withRole = (wanted: string): string[] =>
        members.filter(({ role, state }) => role === wanted && state === "alive").map((
          { address },
        ) => address);
      const [master] = withRole("master");
      if (master !== undefined && withRole("voter").length === 2) return master;
    }
    console.error(await this.#admin.members().catch((error) => error));
    for (const { name, events } of this.#members.nodes) {
      for (const { event } of events.slice(-10)) console.error(name, JSON.stringify(event));
    }
    throw new Error("The cluster did not return to three voters");
  }

  async #serviceWorkers(): Promise<number[]> {
    const pids = this.#members.nodes.map(async ({ name: node }) => {
      const reply = await this.#admin.call("muster.serving", { op: "ps" }, { node }).catch(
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
