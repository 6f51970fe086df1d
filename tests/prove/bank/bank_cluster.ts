import { randomInt } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals } from "@std/assert";
import {
  type ClusterClient,
  ClusterError,
  type Node,
  type ServedProgram,
} from "../../../lib/mod.ts";
import type { TxDetails, TxSummary } from "../../../lib/messaging/transactions/protocol/mod.ts";
import { DiskStalls } from "../../support/chaos/disk_stalls.ts";
import { run } from "../../support/cli_harness.ts";
import { DatabaseServer } from "../../support/database_server.ts";
import { LocalCluster } from "../../support/local_cluster.ts";
import { buildGoProgram, PYTHON_PROGRAM } from "../../support/clients/transaction_programs.ts";
import { until, whenReady } from "../../support/polling.ts";
import { DATABASE_HOSTS, type NetworkLab } from "../support/network_lab.ts";
import { SecuredVoters, VOTER_NAMES } from "../support/secured_voters.ts";

/** What is killed, in turn. A stall suspends a member and its workers, a hang only the workers. */
export const FAULTS = [
  "clients",
  "stall",
  "hang",
  "master",
  "workers",
  "PostgreSQL",
  "MariaDB",
] as const;

/** Whose disk stalls, and who is killed halfway through. `one` is a random member. */
export const DISK_FAULTS = [
  { stalled: "one", killed: "none" },
  { stalled: "master", killed: "none" },
  { stalled: "all", killed: "none" },
  { stalled: "one", killed: "master" },
  { stalled: "master", killed: "one" },
  { stalled: "all", killed: "master" },
] as const;

/** A resource, and a statement to run in it. */
export type Step = readonly [resource: string, sql: string];

const LANGUAGES = ["python", "go"] as const;
/** Short, because a killed client's transaction holds its locks until then. */
export const TRANSACTION_MS = 5_000;
/** Longer than the lease of the one-phase queues. */
const STALL_MS = 4_500;
/** Longer than their run timeout. */
const HANG_MS = TRANSACTION_MS + 500;
const PATIENT_MS = 120_000;

/** A node may have killed the worker that hung. */
function resume(pid: number): void {
  try {
    Deno.kill(pid, "SIGCONT");
  } catch (error) {
    if (!(error instanceof Deno.errors.NotFound)) throw error;
  }
}

/** A cluster with two databases, as the bank's load and audits see it. */
export abstract class Bank {
  /** The databases of the resources `orders` and `stock`. */
  abstract readonly databases: readonly Pick<DatabaseServer, "query" | "prepared">[];
  client!: ClusterClient;

  /** Calls services in one transaction. */
  async transact(_client: number, calls: Record<string, readonly Step[]>): Promise<void> {
    await this.client.transact(async (tx) => {
      for (const [service, steps] of Object.entries(calls)) await tx.call(service, steps);
    }, { timeoutMs: TRANSACTION_MS });
  }

  /** The prepared branches in both databases. */
  async prepared(): Promise<string[]> {
    return (await Promise.all(this.databases.map((database) => database.prepared()))).flat();
  }

  /** Describes the unfinished transactions that are at least that old. */
  async unfinished(minAgeMs = 0): Promise<TxSummary[]> {
    const ask = <Reply>(request: object): Promise<Reply> =>
      this.client.call<Reply>("muster.tx", request, { timeoutMs: PATIENT_MS });
    const { transactions } = await ask<{ transactions: TxSummary[] }>({ op: "list" });
    return await Promise.all(
      transactions.filter(({ ageMs }) => ageMs >= minAgeMs)
        .map((each) => ask<TxDetails>({ op: "show", id: each.id }).catch(() => each)),
    );
  }
}

/** Two databases, secured voters with Python and Go workers, and clients in three languages. */
export class BankCluster extends Bank implements AsyncDisposable {
  readonly databases: DatabaseServer[] = [];
  voters!: SecuredVoters;
  readonly #stack = new AsyncDisposableStack();
  /** A cluster of its own, which restarts the Python and Go clients and relays their results. */
  #supervisor!: Node;
  readonly #clients: ServedProgram[] = [];
  #disks: DiskStalls | undefined;
  #clientKills = 0;
  #folder = "";

  /** Starts everything, with `schema` in both databases. */
  async start(schema: string, lab?: NetworkLab, hasDiskStalls = false): Promise<void> {
    const stack = this.#stack;
    const folder = this.#folder = await Deno.makeTempDir({ prefix: "muster-bank-" });
    stack.defer(() => Deno.remove(folder, { recursive: true }));
    const urls: string[] = [];
    for (const kind of ["postgres", "mariadb"] as const) {
      const database = stack.use(await DatabaseServer.start(kind));
      this.databases.push(database);
      await database.query(schema);
      urls.push(lab ? await database.expose(DATABASE_HOSTS[kind]) : database.url);
    }
    const [orders = "", stock = ""] = urls;
    const flags = ["--resources", `${folder}/resources`, "--services", `${folder}/services`];
    this.voters = stack.use(new SecuredVoters(folder, flags, lab));
    if (hasDiskStalls) {
      this.#disks = new DiskStalls(folder);
      const { prefixes } = this.voters.processes;
      for (const name of VOTER_NAMES) prefixes.set(name, this.#disks.prefix(name));
    }
    const members = this.voters.addresses.join(" ");
    const commands = { python: PYTHON_PROGRAM, go: await buildGoProgram(folder) };
    const programs = LANGUAGES.map((name) =>
      [name, {
        command: commands[name],
        env: { SERVICE: name, MEMBERS: members, ORDERS: orders, STOCK: stock },
        concurrency: 16,
        startTimeoutMs: PATIENT_MS,
      }] as const
    );
    const files = {
      resources: { orders, stock },
      services: { programs: Object.fromEntries(programs) },
    };
    for (const [name, content] of Object.entries(files)) {
      await Deno.writeTextFile(`${folder}/${name}`, JSON.stringify(content));
    }
    await this.voters.startAll();
    this.client = this.voters.admin;
    const role = { op: "role-put", name: "teller", rules: ["transact", "call:*"] };
    await whenReady(() => this.client.call("muster.security", role));
    const token = await this.voters.token("client", role.name);
    this.#supervisor = await stack.use(new LocalCluster()).found();
    for (const [name, program] of programs) {
      const services = [name, `${name}-transact`];
      const env = { ...program.env, MUSTER_TOKEN: token };
      this.#clients.push(await this.#supervisor.serve(name, { ...program, env, services }));
    }
  }

  /** `client` selects the language. If that client dies before it reports, throws `TX_UNKNOWN`. */
  override async transact(client: number, calls: Record<string, readonly Step[]>): Promise<void> {
    const language = LANGUAGES[client % (LANGUAGES.length + 1)];
    if (language === undefined) return await super.transact(client, calls);
    const steps = Object.entries(calls).map((call) => ["call", ...call]);
    const plan = { steps, timeoutMs: TRANSACTION_MS };
    const kills = this.#clientKills;
    try {
      await this.#supervisor.call(`${language}-transact`, plan, { timeoutMs: PATIENT_MS });
    } catch (error) {
      const isLost = kills !== this.#clientKills && ClusterError.from(error).code === "WORKER_LOST";
      throw isLost ? new ClusterError("TX_UNKNOWN", "The client was killed") : error;
    }
  }

  /** Takes a backup, runs `work`, loses all members, and starts one from the backup. */
  async restoreAfter(work: () => Promise<unknown>): Promise<void> {
    const { voters } = this;
    const [file, data] = [`${this.#folder}/backup`, `${this.#folder}/${VOTER_NAMES[0]}`];
    const muster = async (...args: string[]): Promise<void> => {
      const { code, err } = await run(args);
      assertEquals(code, 0, err);
    };
    const token = (await Deno.readTextFile(`${data}/admin.token`)).trim();
    await muster("backup", file, "--clusterip", voters.addresses.join(), "--token", token);
    await work();
    await voters.kill(...VOTER_NAMES.keys());
    await Deno.remove(data, { recursive: true });
    await muster("restore", file, "--data", data);
    await voters.start(0, "--secure", "--makeMasterOnError");
    this.client = await voters.connect(voters.addresses.slice(0, 1));
  }

  /** Stalls members' disks for `ms`, and returns the function that restarts what was killed. */
  async stallDisks(
    { stalled, killed }: typeof DISK_FAULTS[number],
    ms: number,
  ): Promise<() => Promise<unknown>> {
    assert(this.#disks !== undefined, "The cluster was started without disk stalls");
    const { voters } = this;
    const indexes = {
      none: [],
      one: [randomInt(3)],
      master: [await voters.master()],
      all: [0, 1, 2],
    };
    const names = indexes[stalled].map((index) => VOTER_NAMES[index] as string);
    await this.#disks.stall(names, ms, () => voters.kill(...indexes[killed]));
    return async () => {
      for (const index of indexes[killed]) await voters.start(index);
      await voters.master();
    };
  }

  /** Kills something, and returns the function that starts it again. */
  async inflict(fault: typeof FAULTS[number]): Promise<() => Promise<unknown>> {
    if (fault === "master") {
      const master = await this.voters.master();
      await this.voters.kill(master);
      return () => this.voters.start(master).then(() => this.voters.master());
    }
    if (fault === "PostgreSQL" || fault === "MariaDB") {
      const database = this.databases[fault === "PostgreSQL" ? 0 : 1] as DatabaseServer;
      await database.kill();
      return () => database.restart();
    }
    const name = VOTER_NAMES[randomInt(3)];
    const [caller, node] = fault === "clients"
      ? [this.#supervisor, this.#supervisor.name]
      : [this.client, name];
    const stalled: number[] = [];
    for (const language of LANGUAGES) {
      let pid = 0;
      // It may still be starting after an earlier fault.
      await until(() =>
        caller.call<{ pid: number }>(language, [], { node }).then(
          (reply) => (pid = reply.pid) > 0,
          () => false,
        )
      );
      if (fault === "stall" || fault === "hang") stalled.push(pid);
      else Deno.kill(pid, "SIGKILL");
      if (fault === "clients") this.#clientKills++;
    }
    if (fault === "stall") {
      stalled.push(...this.voters.nodes.filter((each) => each.name === name).map(({ pid }) => pid));
    }
    if (stalled.length > 0) {
      for (const pid of stalled) Deno.kill(pid, "SIGSTOP");
      return async () => {
        await delay(fault === "stall" ? STALL_MS : HANG_MS);
        for (const pid of stalled) resume(pid);
        await this.voters.master();
      };
    }
    // A restart resets the crash backoff, which would soon keep the clients down for long.
    return () =>
      Promise.all(fault === "clients" ? this.#clients.map((each) => each.restart()) : []);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }
}
