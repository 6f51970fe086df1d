/**
 * Upgrades three durable nodes from another version to this one as the manual describes, while
 * clients of both versions use them. In each round, two nodes upgrade and roll back. In between, a
 * node of each version is the master, admits a member of the other version, and answers that
 * version's commands. Then all three upgrade, which cannot be undone.
 *
 *     deno run --allow-all tests/prove/upgrade.ts --other DIR [--rounds 1] [--kill]
 *
 * DIR is a checkout of the other version (`git worktree add DIR COMMIT`). With `--kill` nodes do
 * not leave gracefully, so calls may fail. Exits with 1 if a write was lost or applied twice, a
 * watch missed one, a lock was lost, or a request failed.
 */
import type { ClusterClient, ConnectOptions } from "../../lib/mod.ts";
import { ProcessCluster, type ProcessNode, runProgram } from "../support/process_cluster.ts";
import { flagNumber } from "./support/table.ts";

/** Milliseconds between two requests of one kind. */
const PAUSE_MS = 10;
/** Milliseconds in which a watch sees the last write. */
const WATCH_MS = 5_000;
const OURS = new URL("../../", import.meta.url).pathname;
const isKilling = Deno.args.includes("--kill");

let faults = 0;

/** Notes something that may not happen during an upgrade. */
function fault(what: string): void {
  faults++;
  console.log(`FAILED: ${what}`);
}

/** A program of one version that uses the cluster all the time. */
class Load {
  readonly #name: string;
  readonly #client: ClusterClient;
  readonly #ending = new AbortController();
  /** Ends the watch, once it has had time to see the last write. */
  readonly #watching = new AbortController();
  readonly #seen: unknown[] = [];
  #written = 0;
  #calls = 0;
  #running: Promise<unknown> | undefined;

  constructor(name: string, client: ClusterClient) {
    this.#name = name;
    this.#client = client;
  }

  /** Connects with what a version offers to programs. */
  static async start(name: string, tree: string, clusterip: string[]): Promise<Load> {
    const { connect } = await import(`${tree}lib/mod.ts`) as {
      connect: (options: ConnectOptions) => Promise<ClusterClient>;
    };
    const load = new Load(name, await connect({ clusterip }));
    load.#running = Promise.all([load.#write(), load.#watch(), load.#call(), load.#hold()]);
    return load;
  }

  async end(): Promise<void> {
    this.#ending.abort();
    await this.#running;
    await this.#client.close();
    if (this.#written === 0 || this.#calls === 0) fault(`${this.#name}: no progress`);
    console.log(`  ${this.#name}: ${this.#written} writes, ${this.#calls} calls`);
  }

  get #isOver(): boolean {
    return this.#ending.signal.aborted;
  }

  /** Each write expects the one before: one that is lost, or done twice, shows at the next. */
  async #write(): Promise<void> {
    const key = `count/${this.#name}`;
    try {
      await this.#client.kv.put(key, 0);
      while (!this.#isOver) {
        const value = this.#written;
        const { succeeded } = await this.#client.kv.compareAndSet(key, { value }, value + 1);
        if (!succeeded) return fault(`${this.#name}: the count is not ${value}`);
        this.#written++;
        await pause();
      }
    } catch (error) {
      fault(`${this.#name}: write ${this.#written + 1}: ${error}`);
    } finally {
      const giveUpAt = performance.now() + WATCH_MS;
      while (this.#seen.length <= this.#written && performance.now() < giveUpAt) await pause();
      this.#watching.abort();
    }
  }

  async #watch(): Promise<void> {
    const { signal } = this.#watching;
    const watched = this.#client.kv.watch(`count/${this.#name}`, { fromRevision: 1, signal });
    for await (const { events } of watched) {
      for (const event of events) this.#seen.push(event.type === "put" ? event.value : null);
    }
    const isWhole = this.#seen.length === this.#written + 1 &&
      this.#seen.every((value, at) => value === at);
    if (!isWhole) fault(`${this.#name}: the watch did not see each write once, in order`);
  }

  async #call(): Promise<void> {
    while (!this.#isOver) {
      try {
        const answer = await this.#client.call("same", this.#calls);
        if (answer !== this.#calls) fault(`${this.#name}: ${answer}, and not ${this.#calls}`);
        this.#calls++;
      } catch (error) {
        if (!isKilling) fault(`${this.#name}: call ${this.#calls}: ${error}`);
      }
      await pause();
    }
  }

  async #hold(): Promise<void> {
    const lock = await this.#client.lock(`held by ${this.#name}`);
    while (!this.#isOver) await pause();
    if (!lock.isHeld) fault(`${this.#name}: its lock was lost`);
    await lock.release();
  }
}

function pause(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
}

/** Nodes that are stopped, and started with another version, where they were. */
class Upgraded implements AsyncDisposable {
  readonly #folder = Deno.makeTempDirSync({ prefix: "muster-upgrade-" });
  readonly #clusters = new Map<string, ProcessCluster>();
  readonly nodes = new Map<string, { node: ProcessNode; tree: string }>();

  get addresses(): string[] {
    return [...this.nodes.values()].map(({ node }) => node.address);
  }

  /** Starts a node with a version, and waits until the next one may go. */
  async start(name: string, tree: string): Promise<void> {
    const before = this.nodes.get(name)?.node;
    const through = [...this.nodes.values()].find(({ node }) => node !== before)?.node;
    const programs = { same: { command: ["cat"], protocol: "plain" } };
    const services = `${this.#folder}/services.json`;
    Deno.writeTextFileSync(services, JSON.stringify({ programs }));
    const port = before === undefined ? [] : ["--myport", before.address.replace(/.*:/, "")];
    const flags = ["--data", `${this.#folder}/${name}`, "--services", services, ...port];
    const cluster = this.#clusters.get(tree) ?? new ProcessCluster(`${tree}main.ts`);
    this.#clusters.set(tree, cluster);
    this.nodes.set(name, { node: await cluster.start(name, through, ...flags), tree });
  }

  /** What the page for operators says, for one node. */
  async replace(name: string, tree: string): Promise<void> {
    const { node, tree: before } = this.nodes.get(name) as { node: ProcessNode; tree: string };
    const cluster = this.#clusters.get(before) as ProcessCluster;
    if (isKilling) await cluster.kill(node);
    else {
      const { code } = await cluster.leave(node);
      if (code !== 0) fault(`${name} leaves with exit code ${code}`);
    }
    await this.start(name, tree);
    await this.settled(name);
  }

  /** Makes a node the master, and uses it with the commands and a new member of another version. */
  async visit(name: string, tree: string): Promise<void> {
    const { node } = this.nodes.get(name) as { node: ProcessNode };
    const expect = async (command: string, output = ""): Promise<void> => {
      const words = [...command.split(" "), "--clusterip", node.address];
      const { code, out, err } = await runProgram(`${tree}main.ts`, ...words);
      if (code !== 0 || !out.includes(output)) fault(`${command} at ${name}: ${out}${err}`);
    };
    await expect(`transfer ${name}`);
    await using guests = new ProcessCluster(`${tree}main.ts`);
    const guest = await guests.start(`guest-of-${name}`, node);
    await expect("members --json", guest.id);
    await expect(`call ${guest.name} echo 42`, "42");
    await expect(`kv put guest ${guest.id}`);
    await expect("kv get guest", guest.id);
    const { code } = await guests.leave(guest);
    if (code !== 0) fault(`${guest.name} leaves with exit code ${code}`);
  }

  async settled(name: string): Promise<void> {
    const at = this.nodes.get(name)?.node.address as string;
    const wait = ["health", "--wait", "--may-fail", "1", "--clusterip", at];
    const { code, out, err, ms } = await runProgram(`${OURS}main.ts`, ...wait);
    if (code !== 0) fault(`${name}: ${out}${err}`);
    else console.log(`  ${name} is back, and the next may go after ${Math.round(ms)} ms`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const cluster of this.#clusters.values()) await cluster[Symbol.asyncDispose]();
    Deno.removeSync(this.#folder, { recursive: true });
  }
}

const at = Deno.args.indexOf("--other");
const folder = at < 0 ? undefined : Deno.args[at + 1];
if (folder === undefined) {
  console.error("--other DIR: a checkout of the other version is needed");
  Deno.exit(2);
}
const other = new URL(`${folder}/`, `file://${Deno.cwd()}/`).pathname;
await using upgraded = new Upgraded();
for (const name of ["ada", "grace", "alan"]) await upgraded.start(name, other);
await upgraded.settled("alan");
const loads = [
  await Load.start("a program of this version", OURS, upgraded.addresses),
  await Load.start("one of the other", other, upgraded.addresses.toReversed()),
];
for (let round = 0; round < flagNumber("rounds", 1); round++) {
  console.log("Two nodes to this version:");
  await upgraded.replace("ada", OURS);
  await upgraded.visit("ada", other);
  await upgraded.visit("grace", OURS);
  await upgraded.replace("grace", OURS);
  console.log("Back to the other:");
  for (const name of ["ada", "grace"]) await upgraded.replace(name, other);
}
console.log("All to this version:");
for (const name of ["ada", "grace", "alan"]) await upgraded.replace(name, OURS);
for (const load of loads) await load.end();
console.log(faults === 0 ? "Nobody noticed." : `${faults} faults`);
Deno.exitCode = faults === 0 ? 0 : 1;
