import { assert } from "@std/assert";
import { type ClusterClient, connectTo } from "../../../lib/messaging/client/mod.ts";
import type { DistributedTransaction, Node } from "../../../lib/mod.ts";
import type { RunningNode } from "../../../lib/node/mod.ts";
import { hostOf, type HostProcess, portsOf } from "../../support/simulation/mod.ts";
import type { TxReply, TxRequest } from "../../../lib/messaging/transactions/protocol/mod.ts";
import type { NodeWorld } from "../../sim/node_world.ts";
import { SimCluster, type StartOptions } from "../../sim/sim_cluster.ts";
import { MemoryDatabase, withDatabases } from "./memory_database.ts";
import { hooks } from "./support.ts";

/** Three durable voters. Node 2 serves `a` and node 3 serves `b`, each on its own database. */
export class SimulatedBank {
  readonly a = new MemoryDatabase();
  readonly b = new MemoryDatabase();
  readonly cluster: SimCluster;
  readonly world: NodeWorld;
  /** Runs when the service `gate` on node 1 votes. */
  onVote = (): unknown => null;

  private constructor(seed: number) {
    const more = () => [withDatabases({ a: this.a, b: this.b })];
    this.cluster = new SimCluster(seed, { isDurable: true, snapshotEntries: 50, more });
    this.world = this.cluster.world;
  }

  static async of(seed = 1): Promise<SimulatedBank> {
    const bank = new SimulatedBank(seed);
    for (const number of [1, 2, 3]) await bank.start(number);
    await bank.until(() => bank.node(1).members.every(({ role }) => role !== "member"));
    await bank.world.run(3_000);
    return bank;
  }

  async start(number: number, as?: StartOptions): Promise<void> {
    const { node } = await this.cluster.start(number, as);
    if (number > 1) return serveDatabase(node, number === 2 ? "a" : "b");
    node.handle("gate", () => {}, { transactional: hooks({ prepare: () => this.onVote() }) });
  }

  node(number: number): RunningNode {
    return this.cluster.member(number).node as RunningNode;
  }

  kill(...numbers: number[]): void {
    for (const number of numbers) this.cluster.member(number).process.kill();
  }

  async client(): Promise<{ client: ClusterClient; process: HostProcess }> {
    const process = this.world.boot(9);
    const addresses = [1, 2, 3].map((number) => ({ host: hostOf(number), port: 8001 }));
    return { client: await this.run(connectTo(portsOf(process), addresses, 10_000)), process };
  }

  run<T>(promise: Promise<T>): Promise<T> {
    return this.world.complete(promise, 60_000, "the request");
  }

  async until(condition: () => boolean): Promise<void> {
    assert(await this.world.runUntil(condition, 60_000) !== undefined, `Timed out: ${condition}`);
  }

  ask<Request extends TxRequest>(request: Request): Promise<TxReply<Request>> {
    const { node } = this.cluster.running[0]!;
    return this.run(
      node.call<TxReply<Request>>("muster.tx", request, { node: node.id, timeoutMs: 30_000 }),
    );
  }

  /** Waits until no transaction is unfinished and nothing is prepared. */
  async settle(): Promise<void> {
    const giveUpAt = this.world.now + 60_000;
    while (true) {
      const { transactions } = await this.ask({ op: "list" });
      if (transactions.length + this.a.prepared.size + this.b.prepared.size === 0) return;
      assert(this.world.now < giveUpAt, `Unfinished: ${JSON.stringify(transactions)}`);
      await this.world.run(250);
    }
  }

  /** How often a row is in each database. */
  counts(row: string): number[] {
    return [this.a, this.b].map(({ rows }) => rows.filter((each) => each === row).length);
  }
}

/** Offers a service that inserts its body into the database of the same name. */
export function serveDatabase(node: Node, name: string): void {
  node.handle(name, async (row: string, { enlist }) => {
    await (await enlist(name)).query(row);
    return node.name;
  }, { transactional: true });
}

/** Writes a row to both databases, and as a key. */
export async function transfer(tx: DistributedTransaction, row: string): Promise<void> {
  await tx.call("a", row);
  await tx.call("b", row);
  tx.put(row, true);
}
