import { type ClusterClient, connect } from "../../../lib/connect/mod.ts";

/** Milliseconds between two handfuls of calls. */
const TICK_MS = 5;
/** Milliseconds that a call has. */
const CALL_MS = 5_000;

/** What became of some calls. */
export interface LoadReport {
  calls: number;
  /** How many failed, by their codes. */
  failed: Record<string, number>;
  /** Those whose callers cannot know whether they ran. */
  unknown: number;
  slowestMs: number;
}

/** So many calls a second, whatever becomes of them, spread over services and members. */
export class CallLoad {
  readonly #clients: readonly ClusterClient[];
  readonly #services: readonly string[];
  readonly #perTick: number;
  readonly #pending = new Set<Promise<void>>();
  #report = emptyReport();
  #lastNumber = 0;
  #timer: ReturnType<typeof setInterval> | undefined;

  private constructor(
    clients: readonly ClusterClient[],
    services: readonly string[],
    rate: number,
  ) {
    this.#clients = clients;
    this.#services = services;
    this.#perTick = rate * TICK_MS / 1_000;
  }

  /** @param addresses of the members: a client begins with each. */
  static async connect(
    addresses: readonly string[],
    services: readonly string[],
    rate: number,
  ): Promise<CallLoad> {
    const clients = await Promise.all(addresses.map((address) => connect(address)));
    return new CallLoad(clients, services, rate);
  }

  /** Calls while something is done, and waits for the last answer. */
  async during(act: () => Promise<void>): Promise<LoadReport> {
    this.#report = emptyReport();
    const startedAt = performance.now();
    let made = 0;
    this.#timer = setInterval(() => {
      // A late tick makes up for it.
      const due = (performance.now() - startedAt) / TICK_MS * this.#perTick;
      for (; made < due; made++) this.#call();
    }, TICK_MS);
    try {
      await act();
    } finally {
      clearInterval(this.#timer);
    }
    await Promise.all(this.#pending);
    return this.#report;
  }

  /** Closes the connections. */
  async close(): Promise<void> {
    for (const client of this.#clients) await client.close();
  }

  #call(): void {
    const number = ++this.#lastNumber;
    const client = this.#clients[number % this.#clients.length] as ClusterClient;
    const service = this.#services[number % this.#services.length] as string;
    const report = this.#report;
    const startedAt = performance.now();
    const call = client.call(service, number, { timeoutMs: CALL_MS }).then(
      (answer: unknown) => {
        if (answer !== number) count(report.failed, "WRONG_ANSWER");
      },
      ({ code, details }: { code: string; details?: { outcome?: string } }) => {
        count(report.failed, code);
        if (details?.outcome === "unknown") report.unknown++;
      },
    ).then(() => {
      report.calls++;
      report.slowestMs = Math.max(report.slowestMs, performance.now() - startedAt);
      this.#pending.delete(call);
    });
    this.#pending.add(call);
  }
}

function emptyReport(): LoadReport {
  return { calls: 0, failed: {}, unknown: 0, slowestMs: 0 };
}

function count(counts: Record<string, number>, what: string): void {
  counts[what] = (counts[what] ?? 0) + 1;
}
