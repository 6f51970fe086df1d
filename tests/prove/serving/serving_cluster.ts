import { setTimeout as delay } from "node:timers/promises";
import {
  type ClusterClient,
  connect,
  type MemberView,
  type ProgramView,
} from "../../../lib/connect/mod.ts";
import { freePorts } from "../../support/free_ports.ts";
import { ProcessCluster, type ProcessNode } from "../../support/process_cluster.ts";

const SCRIPTS = new URL("../../../scripts/", import.meta.url).pathname;
const LOOK_MS = 50;

/** Members that serve in Python, in JavaScript and with `jq`, and come back at their addresses. */
export class ServingCluster implements AsyncDisposable {
  /** What each of them serves: the answer is what was asked. */
  static readonly SERVICES: readonly string[] = ["python", "javascript", "jq"];
  /** Where each listens, by its name. */
  readonly addresses: ReadonlyMap<string, string>;
  readonly #processes = new ProcessCluster();
  readonly #nodes = new Map<string, ProcessNode>();
  readonly #folder: string;
  #client: ClusterClient | undefined;

  private constructor(folder: string, names: readonly string[]) {
    this.#folder = folder;
    const ports = freePorts(names.length);
    this.addresses = new Map(names.map((name, at) => [name, `127.0.0.1:${ports[at]}`]));
  }

  /** Starts members of those names, with two workers for each service. */
  static async start(...names: string[]): Promise<ServingCluster> {
    const folder = await Deno.makeTempDir({ prefix: "muster-serving-" });
    const cluster = new ServingCluster(folder, names);
    await Deno.mkdir(`${folder}/ledgers`);
    await cluster.write(1);
    for (const name of names) await cluster.begin(name);
    return cluster;
  }

  /**
   * Starts a member, and waits until the others know what it serves, and all vote: only then may
   * the next one die.
   */
  async begin(name: string): Promise<void> {
    const port = this.addresses.get(name)?.split(":")[1] ?? "";
    const flags = ["--myport", port, "--services", `${this.#folder}/services.json`];
    const [through] = this.#nodes.values();
    this.#nodes.set(name, await this.#processes.start(name, through, ...flags));
    while ((await this.#member(({ name: found }) => found === name)).services.length < 3) {
      await delay(LOOK_MS);
    }
    while (!await this.#allVote()) await delay(LOOK_MS);
  }

  /** Writes the file that all members have their programs of; another version changes each. */
  async write(version: number): Promise<void> {
    const env = {
      VERSION: String(version),
      LEDGERS: `${this.#folder}/ledgers`,
      PYTHONPATH: `${SCRIPTS}clients`,
    };
    const programs = {
      python: { command: ["python3", "-B", `${import.meta.dirname}/ledger.py`], env, workers: 2 },
      javascript: {
        command: [Deno.execPath(), "run", "-A", `${import.meta.dirname}/ledger.mjs`],
        env,
        workers: 2,
      },
      jq: { command: ["jq", "-c", "--unbuffered", "."], env, protocol: "plain", workers: 2 },
    };
    await Deno.writeTextFile(`${this.#folder}/services.json`, JSON.stringify({ programs }));
  }

  /** Kills a member. */
  async kill(name: string): Promise<void> {
    await this.#processes.kill(this.#take(name));
  }

  /** Has a member leave in order. */
  async leave(name: string): Promise<void> {
    const { code } = await this.#processes.leave(this.#take(name));
    if (code !== 0) throw new Error(`${name} left with the exit code ${code}`);
  }

  /** The name of the master, once there is one. */
  async master(): Promise<string> {
    return (await this.#member(({ role }) => role === "master")).name;
  }

  /** Kills a worker of that service at a member. */
  async killWorker(name: string, service: string): Promise<void> {
    const client = await this.#connected();
    const { programs } = await client.call<{ programs: ProgramView[] }>("muster.serving", {
      op: "ps",
    }, { node: name });
    const program = programs.find(({ program }) => program === service);
    const worker = program?.workers.find(({ state }) => state === "ready");
    if (typeof worker?.pid === "number") Deno.kill(worker.pid, "SIGKILL");
  }

  /** The numbers of calls that more than one worker ran, or one twice. */
  async ranTwice(): Promise<string[]> {
    const seen = new Set<string>();
    const twice: string[] = [];
    for await (const { name } of Deno.readDir(`${this.#folder}/ledgers`)) {
      const ledger = await Deno.readTextFile(`${this.#folder}/ledgers/${name}`);
      for (const number of ledger.split("\n").slice(0, -1)) {
        if (seen.has(number)) twice.push(number);
        seen.add(number);
      }
    }
    return twice;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#client?.close();
    await this.#processes[Symbol.asyncDispose]();
    await Deno.remove(this.#folder, { recursive: true });
  }

  #take(name: string): ProcessNode {
    const node = this.#nodes.get(name);
    if (node === undefined) throw new Error(`There is no ${name}`);
    this.#nodes.delete(name);
    return node;
  }

  async #connected(): Promise<ClusterClient> {
    return this.#client ??= await connect({ clusterip: [...this.addresses.values()] });
  }

  /** None while no member answers. */
  async #members(): Promise<readonly MemberView[]> {
    const client = await this.#connected();
    return await client.members().then(({ members }) => members, () => []);
  }

  /** Whether those that vote are those that run; two members have one voter. */
  async #allVote(): Promise<boolean> {
    const members = await this.#members();
    const voters = members.filter(({ role }) => role === "master" || role === "voter");
    const isAlive = voters.every(({ state }) => state === "alive");
    return isAlive && voters.length === (this.#nodes.size === 2 ? 1 : this.#nodes.size);
  }

  /** Waits for a living member of that kind. */
  async #member(isIt: (member: MemberView) => boolean): Promise<MemberView> {
    while (true) {
      const members = await this.#members();
      const found = members.find((member) => member.state === "alive" && isIt(member));
      if (found !== undefined) return found;
      await delay(LOOK_MS);
    }
  }
}
