import { setTimeout as delay } from "node:timers/promises";
import type { DurableCluster, Place } from "../../support/durable_cluster.ts";

/** Milliseconds between two probes of one process. */
const PROBE_MS = 25;

/**
 * Finds how long each node of a cluster fails to answer, by reading from its own copy of the state.
 * That takes no other node and no disk, so a slow reply means a blocked event loop: the node's, or
 * this script's, which is measured too.
 */
export class Pauses implements AsyncDisposable {
  readonly #startedAt = performance.now();
  readonly #longest = new Map<string, { ms: number; atMs: number }>();
  readonly #elections: string[] = [];
  readonly #over = new AbortController();
  readonly #probing: Promise<unknown>;

  constructor(cluster: DurableCluster) {
    this.#probing = Promise.all([
      ...cluster.places.map((place) => this.#probeNode(cluster, place)),
      this.#probeSelf(),
    ]);
  }

  /** The longest pause of each process, then each change of master that a node saw, with why. */
  lines(): string[] {
    const pauses = [...this.#longest].sort(([a], [b]) => a.localeCompare(b))
      .map(([name, { ms, atMs }]) => `${name} ${ms.toFixed(0)} ms at ${seconds(atMs)}`);
    return [`longest pause: ${pauses.join(", ")}`, ...this.#elections];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#over.abort();
    await this.#probing;
  }

  async #probeNode(cluster: DurableCluster, place: Place): Promise<void> {
    const { signal } = this.#over;
    // A client moves to another member when its own is silent for a second.
    while (!signal.aborted) {
      await using client = await cluster.connect([place]);
      const { member } = client;
      const watching = async (): Promise<void> => {
        for await (const event of client.watch()) {
          if (event.event !== "master") continue;
          const at = seconds(performance.now() - this.#startedAt);
          this.#elections.push(`${place.name} at ${at}: ${JSON.stringify(event)}`);
        }
      };
      watching().catch(() => {});
      for (; !signal.aborted && client.member === member; await delay(PROBE_MS)) {
        const sentAt = performance.now();
        await client.kv.get("probe", { stale: true }).catch(() => {});
        this.#note(place.name, sentAt);
      }
    }
  }

  async #probeSelf(): Promise<void> {
    while (!this.#over.signal.aborted) {
      const dueAt = performance.now() + PROBE_MS;
      await delay(PROBE_MS);
      this.#note("this script", dueAt);
    }
  }

  #note(name: string, since: number): void {
    const ms = performance.now() - since;
    if (ms <= (this.#longest.get(name)?.ms ?? -Infinity)) return;
    this.#longest.set(name, { ms, atMs: since - this.#startedAt });
  }
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}
