/** The workload of the `busy-host` proof: programs and locks that must have one owner at a time. */
import { setTimeout as delay } from "node:timers/promises";
import type { ClusterClient, Lock } from "../../../lib/mod.ts";
import { killProcess } from "../../support/kill_process.ts";
import { secondsUntil } from "../../support/polling.ts";
import type { DeployedShop } from "../support/deployed_shop.ts";

const POLL_MS = 50;
/**
 * How long the commands of an old and a new master may overlap. `muster run` stops its command when
 * its node has been silent for a second. The other two seconds are a margin for a busy host.
 */
const ON_MASTER_OVERLAP_MS = 3_000;
const REPLICAS = 2;
/**
 * The TTL of `lock` is longer than an election. That of `shortLock` expires in most faults, so the
 * clients compete for it again.
 */
const LOCK_TTL_MS = { lock: 10_000, shortLock: 1_000 } as const;

type LockName = keyof typeof LOCK_TTL_MS;

/** What each program runs, and the fencing token that it gets. */
const PROGRAMS = {
  singleton: { command: "sleep infinity", token: "$MUSTER_GROUP_TOKEN" },
  replica: { command: "cat", token: "0" },
  onMaster: { command: "sleep infinity", token: "$MUSTER_TERM" },
} as const;

type Program = keyof typeof PROGRAMS;

/** The line that a program's process appends to a log file when it starts. */
interface Start {
  readonly pid: number;
  readonly node: string;
  readonly token: number;
}

/**
 * Deploys a singleton (a program that must never run twice at once) and a service with two
 * replicas. For each member, it also starts `muster run --on-master` and a client that competes for
 * both locks. Until it is disposed of, it passes the result of each check to `expect`.
 */
export class ExclusiveWork implements AsyncDisposable {
  readonly #shop: DeployedShop;
  readonly #expect: (holds: boolean, violation: string) => void;
  /** Every acquisition of each lock so far, oldest first. */
  readonly #locks: Record<LockName, Lock[]> = { lock: [], shortLock: [] };
  readonly #runners: Deno.ChildProcess[] = [];
  readonly #stop = new AbortController();
  #watching: Promise<void> | undefined;

  constructor(shop: DeployedShop, expect: (holds: boolean, violation: string) => void) {
    this.#shop = shop;
    this.#expect = expect;
  }

  /** Creates the cluster, and starts everything. */
  async start(): Promise<void> {
    const shop = this.#shop;
    for (const program of Object.keys(PROGRAMS)) Deno.writeTextFileSync(this.#log(program), "");
    await shop.deploy({
      singleton: { command: this.#command("singleton"), protocol: "none", singleton: true },
      replica: {
        command: this.#command("replica"),
        protocol: "plain",
        minHealthyMs: 0,
        replicas: REPLICAS,
      },
    });
    const run = ["run", "--on-master", "--", ...this.#command("onMaster")];
    for (const [index, address] of shop.voters.addresses.entries()) {
      this.#runners.push(shop.command(run, {}, index).spawn());
      const client = await shop.voters.connect([address]);
      void this.#contend(client, "lock");
      void this.#contend(client, "shortLock");
    }
    this.#watching = this.#watch();
    await this.settled();
  }

  /** Waits until everything runs where it should, and returns how often each has started. */
  async settled(): Promise<Record<Program | LockName, number>> {
    const { voters } = this.#shop;
    await voters.master();
    await secondsUntil("the lock is held", () => this.#locks.lock.some(({ isHeld }) => isHeld));
    await secondsUntil(
      "the singleton runs",
      async () => (await this.running("singleton")).length > 0,
    );
    await secondsUntil(
      "the replicas run",
      async () => (await this.running("replica")).length === REPLICAS,
    );
    await secondsUntil("only the master runs the command, in its term", async () => {
      const { term, members } = await voters.admin.members();
      const master = members.find(({ role }) => role === "master");
      const [first, second] = await this.running("onMaster");
      return first?.token === term && first.node === master?.name && second === undefined;
    });
    return {
      lock: this.#locks.lock.length,
      shortLock: this.#locks.shortLock.length,
      singleton: (await this.#starts("singleton")).length,
      replica: (await this.#starts("replica")).length,
      onMaster: (await this.#starts("onMaster")).length,
    };
  }

  /** The live processes of a program. */
  async running(program: Program): Promise<Start[]> {
    return (await this.#starts(program)).filter(({ pid }) => isRunning(pid));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort();
    for (const runner of this.#runners) killProcess(runner);
    await Promise.all([this.#watching, ...this.#runners.map(({ status }) => status)]);
  }

  async #contend(client: ClusterClient, name: LockName): Promise<void> {
    const { signal } = this.#stop;
    const holders = this.#locks[name];
    const ttlMs = LOCK_TTL_MS[name];
    for (; !signal.aborted; await delay(POLL_MS)) {
      const lock = await client.lock(name, { ttlMs, signal }).catch(() => undefined);
      if (!lock?.isHeld) continue;
      this.#expect(!holders.some(({ isHeld }) => isHeld), `two clients held ${name}`);
      holders.push(lock);
      this.#expect(tokensIncrease(holders), `the token of ${name} did not increase`);
      await lock.lost;
    }
  }

  async #watch(): Promise<void> {
    for (let noOverlapAt = performance.now(); !this.#stop.signal.aborted; await delay(POLL_MS)) {
      this.#expect((await this.running("singleton")).length <= 1, "the singleton ran twice");
      const singletons = await this.#starts("singleton");
      this.#expect(tokensIncrease(singletons), "the singleton's token did not increase");

      if ((await this.running("onMaster")).length <= 1) noOverlapAt = performance.now();
      const isBrief = performance.now() - noOverlapAt < ON_MASTER_OVERLAP_MS;
      this.#expect(isBrief, `on-master commands overlapped for ${ON_MASTER_OVERLAP_MS} ms`);
      const commands = await this.#starts("onMaster");
      const nodeOfTerm = new Map(commands.map(({ token, node }) => [token, node]));
      const isFenced = commands.every(({ token, node }) => nodeOfTerm.get(token) === node);
      this.#expect(isFenced, "two nodes ran the on-master command in one term");
    }
  }

  #command(program: Program): string[] {
    const { command, token } = PROGRAMS[program];
    // A deployed program runs inside its node's data directory, which has the node's name.
    const node = program === "onMaster" ? "$MUSTER_NODE" : "$(pwd | grep -ow 'n[0-2]')";
    return ["sh", "-c", `echo $$ ${node} ${token} >> '${this.#log(program)}'; exec ${command}`];
  }

  async #starts(program: Program): Promise<Start[]> {
    const lines = (await Deno.readTextFile(this.#log(program))).split("\n").slice(0, -1);
    return lines.map((line) => {
      const [pid, node = "", token] = line.split(" ");
      return { pid: Number(pid), node, token: Number(token) };
    });
  }

  #log(program: string): string {
    return `${this.#shop.directory}/${program}.starts`;
  }
}

function tokensIncrease(holders: readonly { readonly token: number }[]): boolean {
  return holders.every(({ token }, index) => token > (holders[index - 1]?.token ?? 0));
}

/** Whether a process runs. Zombies count as ended, since a frozen node cannot reap its children. */
function isRunning(pid: number): boolean {
  try {
    return !/\) [ZX] /.test(Deno.readTextFileSync(`/proc/${pid}/stat`));
  } catch {
    return false;
  }
}
