/**
 * The test cluster for the proofs and the benchmark of `muster postgres`. Its database has three
 * copies, each run by Patroni: a primary, a synchronous standby and an asynchronous standby.
 */
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals } from "@std/assert";
import type { CopyView } from "../../../lib/hosting/apps/protocol/mod.ts";
import type { ArchiveView, Period } from "../../../lib/hosting/backups/protocol/mod.ts";
import { MAIN } from "../../support/main_module.ts";
import { outputOf } from "../../support/output_of.ts";
import { installedMain } from "../../../scripts/package/installed.ts";
import { HostNodes, typeOn, until, untilHealthy } from "../support/host_nodes.ts";
import { IsolatedHost } from "../support/isolated_host.ts";
import { type Heal, MEMBER_HOSTS, NetworkLab } from "../support/network_lab.ts";
import { RowWriters } from "./row_writers.ts";

/** Matches the command line of Patroni. The brackets keep the pattern from matching itself. */
export const PATRONI = "python3 -B patroni_mai[n]";

/** Covers a base backup that first waits five minutes, as after a failed one. */
const ARCHIVE_WAIT_MS = 480_000;
const DISK_SIZE = "24G";
const SHOP = {
  name: "shop",
  secrets: ["DATABASE_URL"],
  programs: { idle: { command: "sleep infinity", protocol: "none", minHealthyMs: 0 } },
};

/** The hosts of a healthy database's primary, and of its two standbys. */
export interface Roles {
  readonly primary: IsolatedHost;
  readonly synchronous: IsolatedHost;
  readonly asynchronous: IsolatedHost;
}

/** The fields of `muster postgres status --json` that the proofs read. */
export interface DatabaseStatus {
  readonly copies: CopyView[];
  readonly problems: string[];
  readonly archive?: ArchiveView | null;
}

/**
 * Three hosts whose nodes run with `--secure` and `--isolate`. Each has a copy of the database
 * `db`, and after `startWriters` a client that inserts rows.
 */
export class DatabaseLab implements AsyncDisposable {
  readonly network: NetworkLab;
  readonly nodes: HostNodes = new HostNodes();
  readonly writers: RowWriters = new RowWriters();
  /** The operator's host, which runs the `muster` commands and is not a member. */
  readonly laptop: IsolatedHost;
  /** The members. */
  hosts: IsolatedHost[] = [];
  /** The `DATABASE_URL` of the application `shop`, which is linked to the database. */
  url = "";
  /** The isolation flag of the three nodes that `create` starts. Empty turns isolation off. */
  isolation = "--isolate";
  /** The command that runs the first three nodes, and creates the database. */
  program = "muster";
  readonly #directory = Deno.makeTempDirSync({ prefix: "muster-postgres-" });
  readonly #mounts: string[] = [];
  readonly #hasDisks: boolean;
  readonly #subnet: number;
  #added = 0;

  /**
   * With `hasDisks`, each host has a file system of its own, which can be filled. A cluster that
   * starts with `recover` needs a `subnet` of its own.
   */
  constructor(network: NetworkLab, hasDisks: boolean, subnet = 0) {
    this.network = network;
    this.#hasDisks = hasDisks;
    this.#subnet = subnet;
    this.laptop = new IsolatedHost(network, this.#directory, "laptop", this.#newAddress(9));
    this.laptop.install(MAIN);
  }

  /** Starts the cluster, with more `flags` for each node, and creates and links the database. */
  async create(flags = ""): Promise<void> {
    for (const address of MEMBER_HOSTS) this.hosts.push(await this.#newHost(address));
    await this.#found(flags);
    const postgres = `${this.program} postgres`;
    console.log(await this.run(`${postgres} create db; ${postgres} link db shop`));
    this.laptop.write("shop", { "services.json": JSON.stringify(SHOP) });
    await this.run("muster deploy shop");
    this.url = await this.run("muster exec shop -- printenv DATABASE_URL");
    await this.sql("CREATE TABLE numbers (name text, at timestamptz DEFAULT clock_timestamp())");
  }

  /**
   * Starts a held cluster on `count` new hosts. Returns the output of `restore`, which is the
   * command `muster restore --from` without its `--data`.
   */
  async recover(count: number, restore: string, flags = ""): Promise<string> {
    while (this.hosts.length < count) {
      this.hosts.push(await this.#newHost(this.#newAddress(this.hosts.length + 1)));
    }
    const first = this.hosts[0] as IsolatedHost;
    const output = await typeOn(first, asNode(first, `${restore} --data /var/lib/muster`));
    await this.#found(flags);
    return output;
  }

  /** Runs a release until `upgradeNodes`, also on the laptop: today's command would refuse it. */
  useOldRelease(main: string): void {
    this.program = `deno run -A --quiet ${main}`;
    this.laptop.install(main);
  }

  /** Stops all nodes, and starts them with the current version of Muster instead of `program`. */
  async upgradeNodes(): Promise<void> {
    await this.nodes.powerOff(...this.hosts);
    this.laptop.install(MAIN);
    await Promise.all(this.hosts.map((host) => {
      const command = this.nodes.commandOf(host).replace(this.program, "muster");
      return this.nodes.powerOn(host, command);
    }));
  }

  /** Starts or restarts the clients. `lostRows` then ignores the rows of earlier clients. */
  async startWriters(): Promise<void> {
    await this.writers[Symbol.asyncDispose]();
    for (const host of this.hosts) this.writers.start(host, this.url);
    await this.writers.progress(this.hosts);
  }

  /** Adds a host to the cluster as a voter, and starts a client on it. */
  async addHost(): Promise<IsolatedHost> {
    const address = this.#newAddress(10 + this.#added);
    const host = await this.#newHost(address);
    host.write(".", { "join.token": await this.run("muster token create --voter 2>/dev/null") });
    const seeds = this.hosts.map((each) => each.address).join();
    await this.nodes.powerOn(
      host,
      asNode(
        host,
        `muster --name ${host.name} --host ${address} --data /var/lib/muster --deploys --isolate ` +
          `--clusterip ${seeds} --token @join.token`,
      ),
    );
    this.hosts.push(host);
    this.writers.start(host, this.url);
    await this.run(`muster login --clusterip ${address},${seeds} --token @admin.token`);
    return host;
  }

  /** Runs a shell command on the laptop. */
  run(command: string, expectedCode = 0): Promise<string> {
    return typeOn(this.laptop, command, expectedCode);
  }

  /** Runs a command that copies the database, which takes long on a busy machine. */
  async runSlow(command: string): Promise<void> {
    const running = this.laptop.start(`${command} --timeout 10m`);
    await running.ended;
    assertEquals(running.code, 0, running.lines.join("\n"));
  }

  /** Runs a statement as `shop`. */
  sql(statement: string): Promise<string> {
    return this.run(`muster postgres shell db shop -- -XAtc "${statement}"`);
  }

  /** Runs statements as the superuser, each in a transaction of its own. */
  superuser(...statements: string[]): Promise<string> {
    const flags = statements.map((each) => `-c "${each}"`).join(" ");
    return this.run(`muster postgres shell db -- -XAt ${flags}`);
  }

  others(...hosts: IsolatedHost[]): IsolatedHost[] {
    return this.hosts.filter((each) => !hosts.includes(each));
  }

  /** Cuts a host off from some members, by default from everything. */
  cut(host: IsolatedHost, from?: readonly IsolatedHost[]): Heal {
    return this.network.cut(host.address, from?.map(({ address }) => address));
  }

  /** Simulates a power failure: peers get no TCP reset. Returns a function that boots the host. */
  async powerOff(host: IsolatedHost): Promise<() => Promise<void>> {
    const heal = this.cut(host);
    await this.nodes.powerOff(host);
    return () => {
      heal();
      return this.nodes.powerOn(host);
    };
  }

  /** What `muster postgres status` reports, or empty arrays if the command fails. */
  async status(name = "db"): Promise<DatabaseStatus> {
    const text = await this.run(`muster postgres status ${name} --json 2>/dev/null || true`);
    return JSON.parse(text || "{}").databases?.[0] ?? { copies: [], problems: [] };
  }

  /** Waits until the problems in the status match. */
  untilProblem(pattern: RegExp): Promise<void> {
    const matches = async (): Promise<boolean> =>
      pattern.test((await this.status()).problems.join());
    return until(`the status says ${pattern}`, matches, 1_000);
  }

  /** Waits until the archive reaches `time`, and returns the latest period that can be restored. */
  async untilArchived(time: number = Date.now()): Promise<Period> {
    for (const deadline = performance.now() + ARCHIVE_WAIT_MS;; await delay(2_000)) {
      const status = await this.status();
      const period = status.archive?.periods.findLast(({ to }) => to >= time);
      if (period !== undefined) return period;
      assert(performance.now() < deadline, `${time} is not archived: ${JSON.stringify(status)}`);
    }
  }

  /** Waits until each host's client can write, and three copies are ready without warnings. */
  async settled(): Promise<Roles> {
    await this.writers.progress(this.hosts);
    await untilHealthy(this.laptop);
    let copies: CopyView[] = [];
    const hostOf = (wanted: CopyView["role"], isSynchronous: boolean): IsolatedHost | undefined => {
      const copy = copies.find(({ role, isReady, canTakeOver, note }) =>
        role === wanted && isReady && canTakeOver === isSynchronous && note === undefined
      );
      return this.hosts.find(({ name }) => name === copy?.member.name);
    };
    const roles = (): Record<keyof Roles, IsolatedHost | undefined> => ({
      primary: hostOf("primary", false),
      synchronous: hostOf("standby", true),
      asynchronous: hostOf("standby", false),
    });
    await until("three copies are ready", async () => {
      ({ copies } = await this.status());
      return Object.values(roles()).every(Boolean);
    }, 1_000);
    return roles() as Roles;
  }

  /** The acknowledged rows that the primary lacks. */
  async lostRows(): Promise<string[]> {
    const expected = this.writers.rows.map(({ row }) => row);
    const stored = new Set((await this.sql("SELECT name FROM numbers")).split("\n"));
    return expected.filter((row) => !stored.has(row));
  }

  /** Runs a fault, and checks that the primary has neither restarted nor moved. */
  async keepingPrimary(fault: () => Promise<void>): Promise<void> {
    const before = await this.sql("SELECT pg_postmaster_start_time()");
    await fault();
    await this.settled();
    assertEquals(await this.sql("SELECT pg_postmaster_start_time()"), before);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.writers[Symbol.asyncDispose]();
    await this.nodes[Symbol.asyncDispose]();
    for (const path of this.#mounts) await outputOf(["umount", "--lazy", path], "/");
    await Deno.remove(this.#directory, { recursive: true });
  }

  #found(flags: string): Promise<void> {
    const adapt = (node: string, host: IsolatedHost): string =>
      asNode(host, `${node.replace("muster", this.program)} ${this.isolation} ${flags}`);
    return this.nodes.found(this.laptop, this.hosts as [IsolatedHost], adapt);
  }

  #newAddress(number: number): string {
    const address = `10.77.${this.#subnet}.${number}`;
    this.network.add(address);
    return address;
  }

  async #newHost(address: string): Promise<IsolatedHost> {
    const name = `n${this.#added++}`;
    if (this.#hasDisks) {
      const script = `mkdir $0; truncate -s ${DISK_SIZE} $0.img; mkfs.ext4 -q -m 0 $0.img
        mount -o loop,noinit_itable $0.img $0`;
      await outputOf(["sh", "-ec", script, name], this.#directory);
      this.#mounts.push(`${this.#directory}/${name}`);
    }
    const host = new IsolatedHost(this.network, this.#directory, name, address);
    host.install(MAIN);
    return host;
  }
}

/** As `NetworkLab.enter`, but the hosts run a bundle, which starts faster than the source. */
export async function enterWithBundle(): Promise<NetworkLab> {
  if (!Deno.env.has("MUSTER_TEST_MAIN")) Deno.env.set("MUSTER_TEST_MAIN", await installedMain());
  return await NetworkLab.enter();
}

/** Runs a command unprivileged, under a host name by which restic can tell whose a lock is. */
function asNode({ address }: IsolatedHost, command: string): string {
  return `unshare --uts sh -ec 'hostname ${address}; ${IsolatedHost.unprivileged(command)}'`;
}

/** One test case. Afterwards the caller checks that no row is lost and all three copies recover. */
export type Scenario = (lab: DatabaseLab, roles: Roles) => Promise<void>;

/** Sends SIGSTOP to a host's matching processes, and returns a function that resumes them. */
export function freeze(host: IsolatedHost, pattern = "."): Heal {
  const pids = host.processes(pattern).map(String);
  if (pids.length === 0) throw new Error(`${host.name} runs nothing like ${pattern}`);
  const send = (signal: string): void =>
    void new Deno.Command("kill", { args: [signal, ...pids] }).outputSync();
  send("-STOP");
  return () => send("-CONT");
}
