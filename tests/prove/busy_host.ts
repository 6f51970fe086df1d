/**
 * Proves that mutual exclusion holds on overloaded hosts. Three secured members run a singleton (a
 * program that must run on only one member), a service with two replicas, locks and `muster run
 * --on-master`. `ExclusiveWork` checks their guarantees (one holder at a time, increasing fencing
 * tokens) throughout these parts:
 *
 * - `loads`: with the disk or the CPU saturated, the singleton and the replicas keep running.
 * - `stalls`: a stall of all disks causes no election, and a long stall of the master's disk
 *   causes exactly one, while requests are still served. Then the master is frozen (SIGSTOP).
 * - `mixed`: the same loads and faults with one, then two members on Muster's last release,
 *   under a master of each version. Only the guarantees are checked.
 *
 * `deno run -A tests/prove/busy_host.ts [loads] [stalls] [mixed] [--load-seconds 30]`
 *
 * The first two take about three minutes together, and `mixed` six. It needs Linux, cc and 4.7 GB
 * in the temporary directory. Exits with 1 if a check fails.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import type { ClusterClient } from "../../lib/mod.ts";
import { DiskStalls } from "../support/chaos/disk_stalls.ts";
import { secondsUntil } from "../support/polling.ts";
import { LAST_RELEASE, mainOf } from "../support/release.ts";
import { HOST_LOADS, LOAD_MS, loadHost, probe, SETTLE_MS } from "../../scripts/bench/host_load.ts";
import { DeployedShop } from "./support/deployed_shop.ts";
import { ExclusiveWork } from "./busy_host/exclusive_work.ts";
import { VOTER_NAMES } from "./support/secured_voters.ts";
import { flagNumber } from "./support/table.ts";

/** A stall this short must not make the master hand over its role. */
const SHORT_FAULT_MS = 4_000;
/** Longer than the leases of the lock and the singleton. */
const LONG_FAULT_MS = 20_000;
/** An election or a restart within this time after a fault counts as its effect. */
const AFTERMATH_MS = 3_000;

/** Each request, and the latency up to which it counts as uninterrupted. */
const REQUESTS = {
  write: { limitMs: 2_000, send: (client: ClusterClient) => client.kv.put("probe", 0) },
  read: { limitMs: 2_000, send: (client: ClusterClient) => client.kv.get("probe") },
  call: { limitMs: 1_000, send: (client: ClusterClient) => client.call("replica", 0) },
} as const;

/** What must hold through a fault, besides the guarantees that `ExclusiveWork` checks. */
interface Expected {
  readonly elections?: number;
  /** What must not restart, move or change hands. */
  readonly kept?: readonly ("singleton" | "replica" | "lock" | "onMaster")[];
  /** The keys of `REQUESTS` that every member must keep serving within their limits. */
  readonly served?: readonly string[];
}

/** One cluster and its faults. */
class Trial implements AsyncDisposable {
  readonly #shop: DeployedShop;
  readonly #disks: DiskStalls;
  readonly #work: ExclusiveWork;
  readonly #violations = new Set<string>();

  constructor(shop: DeployedShop) {
    this.#shop = shop;
    this.#disks = new DiskStalls(shop.directory);
    this.#work = new ExclusiveWork(shop, (holds, violation) => this.#expect(holds, violation));
  }

  /** Starts the cluster. The members named in `old` run Muster's last release. */
  async start(old: readonly string[] = []): Promise<void> {
    const { processes } = this.#shop.voters;
    processes.hasAllPermissions = true;
    for (const name of VOTER_NAMES) processes.prefixes.set(name, this.#disks.prefix(name));
    for (const name of old) processes.mains.set(name, await mainOf(LAST_RELEASE));
    await this.#work.start();
  }

  async saturate(ms: number, expected: Expected): Promise<void> {
    for (const load of HOST_LOADS) {
      const fault = (): Promise<void> => loadHost(load, this.#shop.directory, ms);
      await this.#observe(`The ${load} load runs`, ms, expected, fault);
    }
  }

  /** Makes one of `masters` the master, and then briefly blocks disk syncs on every member. */
  async stallAll(masters: readonly string[], expected: Expected = {}): Promise<void> {
    const master = await this.#elect(masters);
    await this.#observe(`All disks stall under ${master}`, SHORT_FAULT_MS, expected, async () => {
      const stall = this.#disks.stall(VOTER_NAMES, SHORT_FAULT_MS).then(() => false);
      const write = this.#shop.voters.admin.kv.put("unsynced", 0).then(() => true, () => false);
      this.#expect(!await Promise.race([stall, write]), "a write was acknowledged without a sync");
      await stall;
    });
  }

  async stallMaster(masters: readonly string[], expected: Expected = {}): Promise<void> {
    const master = await this.#elect(masters);
    const fault = (): Promise<void> => this.#disks.stall([master], LONG_FAULT_MS);
    await this.#observe(`The disk of master ${master} stalls`, LONG_FAULT_MS, expected, fault);
  }

  async freezeMaster(masters: readonly string[]): Promise<void> {
    const master = await this.#elect(masters);
    await this.#observe(`Master ${master} freezes`, LONG_FAULT_MS, {}, async () => {
      const resume = this.#shop.freeze(VOTER_NAMES.findIndex((name) => name === master));
      await delay(LONG_FAULT_MS);
      for (const program of ["singleton", "onMaster"] as const) {
        const [first] = await this.#work.running(program);
        this.#expect(first !== undefined && first.node !== master, `${program} did not fail over`);
      }
      resume();
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#work[Symbol.asyncDispose]();
    await this.#shop[Symbol.asyncDispose]();
  }

  /**
   * Makes one of these members the master. It prefers the member that runs the singleton, so that
   * one fault hits both.
   */
  async #elect(names: readonly string[]): Promise<string> {
    const [singleton] = await this.#work.running("singleton");
    const wanted = names.find((name) => name === singleton?.node) ?? names[0] as string;
    await secondsUntil(`${wanted} is the master`, async () => {
      if (VOTER_NAMES[await this.#shop.voters.master()] === wanted) return true;
      await this.#shop.muster("transfer", wanted).catch(({ message }) => console.log(message));
      return false;
    });
    return wanted;
  }

  /** Runs a fault that lasts `ms` while clients send requests, and checks `expected`. */
  async #observe(
    title: string,
    ms: number,
    expected: Expected,
    fault: () => Promise<void>,
  ): Promise<void> {
    const { voters } = this.#shop;
    const before = await this.#work.settled();
    console.log(`${title} for ${ms / 1_000} s`);
    this.#violations.clear();
    const startedAt = performance.now();
    // Connect again, because the clients of an earlier fault may have moved to another member.
    const clients = await Promise.all(voters.addresses.map((address) => voters.connect([address])));
    const { term } = await voters.admin.members();
    await Promise.all([fault(), this.#request(clients, ms, expected)]);
    await delay(AFTERMATH_MS);
    const after = await this.#work.settled();
    const elections = (await voters.admin.members()).term - term;
    console.log(`  elections: ${elections}; starts so far: ${JSON.stringify(after)}`);
    const isExpected = expected.elections === undefined || elections === expected.elections;
    this.#expect(isExpected, `${elections} elections instead of ${expected.elections}`);
    for (const name of expected.kept ?? []) {
      this.#expect(after[name] === before[name], `${name} was interrupted`);
    }
    if (this.#violations.size > 0) this.#printProgramEvents(startedAt);
  }

  /** Prints the events that show whether a program was restarted or moved, and why. */
  #printProgramEvents(since: number): void {
    for (const { at, event } of this.#shop.voters.processes.nodes.flatMap(({ events }) => events)) {
      if (at >= since && event["event"] === "program") console.log(`  ${JSON.stringify(event)}`);
    }
  }

  /** Sends each kind of request through every client for `ms`, and checks errors and latency. */
  async #request(
    clients: ClusterClient[],
    ms: number,
    { kept, served = [] }: Expected,
  ): Promise<void> {
    await Promise.all(
      Object.entries(REQUESTS).map(async ([kind, { limitMs, send }]) => {
        const results = await Promise.all(clients.map((client) => probe(ms, () => send(client))));
        const slowestMs = results.map(({ slowestMs }) => Math.round(slowestMs));
        const errors = results.flatMap(({ errors }) => errors);
        console.log(
          `  slowest ${kind} by member: ${slowestMs.join(", ")} ms; ${errors.length} failed`,
        );
        const sent = results.flatMap(({ latenciesMs }) => latenciesMs).length;
        this.#expect(
          kind !== "call" || kept === undefined || errors.length < sent / 2,
          `most calls failed: ${errors[0]}`,
        );
        if (!served.includes(kind)) return;
        this.#expect(errors.length === 0, `a ${kind} failed: ${errors[0]}`);
        this.#expect(Math.max(...slowestMs) <= limitMs, `a ${kind} took over ${limitMs} ms`);
      }),
    );
  }

  #expect(holds: boolean, violation: string): void {
    if (holds || this.#violations.has(violation)) return;
    this.#violations.add(violation);
    console.log(`  BROKEN: ${violation}`);
    Deno.exitCode = 1;
  }
}

async function loads(): Promise<void> {
  const ms = 1_000 * flagNumber("load-seconds", LOAD_MS / 1_000);
  await using trial = new Trial(await DeployedShop.prepare());
  await trial.start();
  await delay(SETTLE_MS);
  await trial.saturate(ms, { kept: ["singleton", "replica"] });
}

async function stalls(): Promise<void> {
  await using trial = new Trial(await DeployedShop.prepare());
  await trial.start();
  const kept = ["singleton", "replica", "lock"] as const;
  await trial.stallAll(VOTER_NAMES, {
    elections: 0,
    kept: [...kept, "onMaster"],
    served: ["call"],
  });
  await trial.stallMaster(VOTER_NAMES, { elections: 1, kept, served: Object.keys(REQUESTS) });
  await trial.freezeMaster(VOTER_NAMES);
}

async function mixed(): Promise<void> {
  for (const count of [1, 2]) {
    const old = VOTER_NAMES.slice(0, count);
    console.log(`With the last release on ${old.join(" and ")}:`);
    await using trial = new Trial(await DeployedShop.prepare());
    await trial.start(old);
    if (count === 1) await trial.saturate(LOAD_MS, {});
    for (const masters of [old, VOTER_NAMES.slice(count)]) {
      await trial.stallAll(masters);
      await trial.stallMaster(masters);
      await trial.freezeMaster(masters);
    }
  }
}

const PARTS: Record<string, () => Promise<void>> = { loads, stalls, mixed };
const named = Deno.args.filter((arg) => !/^(--load-seconds|\d+)$/.test(arg));
if (named.some((name) => !Object.hasOwn(PARTS, name))) {
  console.error("Usage: busy_host.ts [loads] [stalls] [mixed] [--load-seconds 30]");
  Deno.exit(2);
}
for (const name of named.length > 0 ? named : Object.keys(PARTS)) await PARTS[name]?.();
console.log(Deno.exitCode === 0 ? "Passed" : "Failed");
