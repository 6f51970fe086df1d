import { assertArrayIncludes } from "@std/assert";
import { setTimeout as delay } from "node:timers/promises";
import type { ClusterClient, KeyValue } from "../../lib/mod.ts";
import { poll } from "../support/polling.ts";
import type { VersionedCluster } from "../support/versioned_cluster.ts";
import { connectAs } from "../support/versioned_node.ts";

/** The pause between two writes, which leaves the CPU to the nodes. */
const PAUSE_MS = 100;

/** A program with one version's library. It commits a key and a job together, again and again. */
export class Writer implements AsyncDisposable {
  readonly #name: string;
  readonly #client: ClusterClient;
  readonly #acknowledged: number[] = [];
  readonly #running: Promise<void>;
  #lastError: unknown;
  #isStopped = false;

  private constructor(name: string, client: ClusterClient) {
    this.#name = name;
    this.#client = client;
    this.#running = this.#run();
  }

  /** Starts a writer. `name` is that of its queue, and the prefix of its keys. */
  static async start(site: VersionedCluster, main: string, name: string): Promise<Writer> {
    const clusterip = site.cluster.nodes.map(({ address }) => address);
    const client = await connectAs(main, { clusterip, token: site.admin });
    await client.queue(name).create();
    return new Writer(name, client);
  }

  /** Waits until another write is acknowledged. */
  async untilProgress(): Promise<void> {
    const before = this.#acknowledged.length;
    const what = (): string => `${this.#name} writes; its last error: ${this.#lastError}`;
    await poll(what, () => this.#acknowledged.length > before, { timeoutMs: 60_000 });
  }

  /** Stops, and checks that every acknowledged write has left its key and its job. */
  async assertNothingLost(): Promise<void> {
    await this.#stop();
    const keys = await this.#storedNumbers();
    assertArrayIncludes(keys, this.#acknowledged);
    const jobs: unknown[] = [];
    await using _worker = this.#client.queue(this.#name).work(({ body }) => void jobs.push(body), {
      concurrency: 100,
    });
    await poll("each key has its job", () => keys.every((number) => jobs.includes(number)));
    assertArrayIncludes(keys, jobs);
  }

  async #storedNumbers(): Promise<unknown[]> {
    const stored: KeyValue[] = [];
    while (true) {
      const after = stored.at(-1)?.key;
      const { entries, more } = await this.#client.kv.list(
        `${this.#name}/`,
        after ? { after } : {},
      );
      stored.push(...entries);
      if (!more) return stored.map(({ value }) => value);
    }
  }

  async #run(): Promise<void> {
    for (let number = 0; !this.#isStopped; number++) {
      // A write may fail while a member restarts, and then may or may not have been committed.
      await this.#client.transact((tx) => {
        tx.put(`${this.#name}/${number}`, number);
        tx.queue(this.#name).put(number);
      }).then(() => this.#acknowledged.push(number), (error) => this.#lastError = error);
      await delay(PAUSE_MS);
    }
  }

  #stop(): Promise<void> {
    this.#isStopped = true;
    return this.#running;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stop();
    await this.#client.close();
  }
}
