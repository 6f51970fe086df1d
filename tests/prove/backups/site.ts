/**
 * The cluster of one scenario: `ada` is the master, and `grace` holds the ledger's volumes.
 *
 * @module
 */
import { randomBytes } from "node:crypto";
import { existsSync, readdirSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { assert, assertEquals } from "@std/assert";
import type { BackupStatus, TaskResults } from "../../../lib/hosting/backups/protocol/mod.ts";
import {
  parseSnapshots,
  type Run,
  runsOf,
} from "../../../lib/hosting/backups/repository/catalog.ts";
import { type Run as Outcome, run } from "../../support/cli_harness.ts";
import { createCheapRepository } from "../../support/cheap_repository.ts";
import { onSmallDisk } from "../../support/full_disk.ts";
import { inFolder } from "../../support/in_folder.ts";
import { outputOf } from "../../support/output_of.ts";
import { HostNodes, until, WAIT_MS } from "../support/host_nodes.ts";
import { IsolatedHost } from "../support/isolated_host.ts";
import { MEMBER_HOSTS, type NetworkLab } from "../support/network_lab.ts";

const DISK_BYTES = 768 * 2 ** 20;
const CONSISTENCY = import.meta.resolve("../../../lib/hosting/backups/member/consistency/mod.ts");
/** The part of a run that holds the databases. */
export const BOOKS = "volume:ledger/books";

/** What `ledger.py` answers. */
export interface Ledger {
  readonly rows: Readonly<Record<string, number>>;
  readonly label: string;
}

/** Three hosts, a repository that they share, and an operator. */
export class Site {
  readonly nodes = new HostNodes();
  readonly password = crypto.randomUUID();
  readonly lab: NetworkLab;
  readonly ada: IsolatedHost;
  readonly grace: IsolatedHost;
  readonly alan: IsolatedHost;
  /** It has a disk of its own, as `grace` does. */
  readonly repository: string;
  readonly #laptop: IsolatedHost;
  readonly #command: readonly string[];
  #term = 0;
  /** The last complete run, and what had been acknowledged before it. */
  #good: { number: number; ledger: Ledger } | undefined;

  private constructor(lab: NetworkLab, command: readonly string[], disks: string[]) {
    const [rest = "", own = "", shared = ""] = disks;
    this.lab = lab;
    this.ada = new IsolatedHost(lab, rest, "ada", MEMBER_HOSTS[0]);
    this.grace = new IsolatedHost(lab, own, "grace", MEMBER_HOSTS[1]);
    this.alan = new IsolatedHost(lab, rest, "alan", MEMBER_HOSTS[2]);
    this.repository = `${shared}/repository`;
    this.#laptop = new IsolatedHost(lab, rest, "laptop", MEMBER_HOSTS[0]);
    this.#command = command;
  }

  /** Runs a scenario on a new cluster that has a complete backup. */
  static prove(
    lab: NetworkLab,
    command: readonly string[],
    name: string,
    scenario: (site: Site) => Promise<void>,
  ): Promise<void> {
    // They are in memory, so that other users of this machine's disk cause no election.
    const onDisks = async (...disks: string[]): Promise<void> => {
      if (disks.length < 3) return await onSmallDisk(DISK_BYTES, (disk) => onDisks(...disks, disk));
      const site = new Site(lab, command, disks);
      await using nodes = site.nodes;
      await nodes.scenario(() => site.#start().then(() => scenario(site)), name);
    };
    return onDisks();
  }

  /** The directory of the ledger's volumes on `grace`. */
  get volumes(): string {
    return `${this.grace.disk}/muster/volumes/ledger`;
  }

  async #start(): Promise<void> {
    const hosts = [this.ada, this.grace, this.alan] as const;
    await this.nodes.found(this.#laptop, hosts, (typed, host) => this.nodeCommand(typed, host));
    await this.deploy("ledger", "/usr/bin/python3 ledger.py", {
      "ledger.py": sourceOf("ledger.py"),
    }, {
      books: { path: "storage" },
      dump: {
        path: "dump",
        backup: "(echo half && sleep 0.21 && echo whole) > $MUSTER_BACKUP_DIR/dump",
      },
    });
    createCheapRepository(this.repository, this.password);
    await this.ok(`backups setup ${this.repository} --keep-hourly 2`);
    await this.settle();
    await this.backUp();
  }

  /** restic tells whose lock is stale by the host's name and the process id, so neither repeats. */
  nodeCommand(typed: string, { name }: IsolatedHost): string {
    const node = typed.replace("muster", this.#command.join(" "));
    return `echo $(($(date +%s) % 300 * 100 + 300)) > /proc/sys/kernel/ns_last_pid
      unshare --uts sh -ec 'hostname ${name}; ${IsolatedHost.unprivileged(`${node} --isolate`)}'`;
  }

  /** Runs a `muster` command. */
  run(typed: string): Promise<Outcome> {
    const environment = {
      MUSTER_CLUSTERIP: [this.ada.address, this.alan.address].join(),
      MUSTER_TOKEN: Deno.readTextFileSync(`${this.#laptop.disk}/home/admin.token`).trim(),
      RESTIC_PASSWORD: this.password,
    };
    return run(typed.split(" "), { environment });
  }

  /** Likewise, and returns its output if it succeeds. */
  async ok(typed: string): Promise<string> {
    const { code, out, err } = await this.run(typed);
    assertEquals(code, 0, `${typed}\n${out}\n${err}`);
    return out;
  }

  /** Deploys an application with one program of the same name. */
  async deploy(
    name: string,
    command: string,
    files: Record<string, string>,
    volumes?: object,
    flags = "--volume-on grace",
  ): Promise<void> {
    const programs = { [name]: { command, protocol: "plain", minHealthyMs: 0 } };
    const file = JSON.stringify({ name, programs, volumes });
    this.#laptop.write(name, { ...files, "services.json": file });
    await this.ok(`deploy ${this.#laptop.disk}/home/${name}${volumes ? ` ${flags}` : ""}`);
  }

  /** Calls the ledger until it answers. */
  async ledger(label = ""): Promise<Ledger> {
    let answer = "";
    await until("the ledger answers", async () => {
      const { code, out } = await this.run(`call ledger "${label}"`);
      answer = out;
      return code === 0;
    });
    return JSON.parse(answer);
  }

  /** Gives restic enough new data that a fault can meet it halfway. */
  addBulk(mebibytes = 12): void {
    Deno.writeFileSync(`${this.volumes}/books/data/bulk`, randomBytes(mebibytes * 2 ** 20));
  }

  /** Runs restic itself on the repository. */
  restic(...args: string[]): Promise<string> {
    const command = ["restic", "--no-cache", "--no-lock", "-r", this.repository, ...args];
    return outputOf(command, "/", { RESTIC_PASSWORD: this.password });
  }

  /** The runs in the repository. */
  async runs(): Promise<Run[]> {
    return runsOf(parseSnapshots(JSON.parse(await this.restic("snapshots", "--json"))));
  }

  /** The names of the repository's locks. */
  locks(): string[] {
    return readdirSync(`${this.repository}/locks`).filter((name) => name.length === 64);
  }

  /** What `muster status` says about backups. */
  async status(): Promise<BackupStatus> {
    return JSON.parse((await this.run("status --json")).out).backups;
  }

  /** Waits until all members are up and report to `ada`. No election may happen from then on. */
  async settle(): Promise<void> {
    await this.ok(`health --wait --may-fail 1 --timeout ${WAIT_MS}ms`);
    await until("ada is the master", async () => (await this.run("transfer ada")).code === 0);
    await until("the volumes are in use", async () => {
      const { code, out } = await this.run("volume list --json");
      return code === 0 && !/"(away|movingTo|problem)"/.test(out);
    });
    this.#term = JSON.parse(await this.ok("members --json")).term;
  }

  /** Throws if there has been an election since `settle`. */
  async checkNoElection(): Promise<void> {
    assertEquals(JSON.parse(await this.ok("members --json")).term, this.#term, "An election");
  }

  /** Makes a run, which must be complete, hold every acknowledged row and leave nothing behind. */
  async backUp(): Promise<void> {
    const ledger = await this.ledger();
    const { number, state, pruneError, notes }: TaskResults["run"] = JSON.parse(
      await this.ok(`backups run --json --timeout ${WAIT_MS}ms`),
    );
    assertEquals([state, pruneError, notes], ["complete", undefined, []]);
    this.#good = { number, ledger };
    await this.#checkRun((await this.runs()).find((run) => run.number === number), ledger);
    assertEquals((await this.status()).problems, []);
    for (const left of ["books/copies", "books.restored"]) {
      assert(!existsSync(`${this.volumes}/${left}`), `${left} is left`);
    }
  }

  /** Makes a run during a fault, and compares its report with the repository. */
  async backUpDuring(
    what: string,
    fault: () => Promise<unknown> | void,
  ): Promise<TaskResults["run"]> {
    const [ledger, before, startedAt] = [await this.ledger(), await this.status(), Date.now()];
    const [, { code, out, err }] = await Promise.all([
      fault(),
      this.run("backups run --json --timeout 4m"),
    ]);
    await until("the run is reported", async () => {
      const status = await this.status().catch(() => undefined);
      return status?.progress === null && status.last?.number !== before.last?.number;
    });
    const { last, completeAt, problems } = await this.status();
    assert(last);
    const seconds = ((Date.now() - startedAt) / 1_000).toFixed(0);
    console.log(`  ${what}: ${last.state} after ${seconds} s. ${problems.join(". ")} ${err}`);
    const isComplete = last.state === "complete";
    assert(isComplete || (code !== 0 && problems.length > 0), `A false success: ${out}`);
    assertEquals(completeAt, isComplete ? last.startedAt : before.completeAt);
    const runs = await this.runs();
    if (last.state !== "failed") {
      const run = runs.find(({ number }) => number === last.number);
      await this.#checkRun(run, ledger, last.missed.map(({ part }) => part));
    }
    assert(this.#good);
    await this.#checkRun(
      runs.find(({ number }) => number === this.#good?.number),
      this.#good.ledger,
    );
    if (isComplete) this.#good = { number: last.number, ledger };
    await this.restic("check", "--read-data");
    return last;
  }

  /** Restores the ledger's volumes beside the cluster, in the steps of `muster volume restore`. */
  async #checkRun(run: Run | undefined, ledger: Ledger, missed: string[] = []): Promise<void> {
    assert(run, "A run is not in the repository");
    assertEquals(run.missed, missed);
    const idOf = (part: string) => String(run.parts.get(part)?.id);
    if (!missed.includes("volume:ledger/dump")) {
      assertEquals(
        await this.restic("dump", "-q", idOf("volume:ledger/dump"), "/data/dump"),
        "half\nwhole",
      );
    }
    if (missed.includes(BOOKS)) return;
    await inFolder(async (folder) => {
      for (const id of [String(run.parts.get(BOOKS)?.bulk), idOf(BOOKS)]) {
        await this.restic("restore", id, "--target", folder);
      }
      const merge = `import { main } from "${CONSISTENCY}"; main(["merge"]);`;
      await outputOf([Deno.execPath(), "eval", merge], folder);
      checkDatabases(`${folder}/data`, ledger);
    });
  }
}

/** Throws unless both databases are intact, and hold these rows. */
export function checkDatabases(directory: string, { rows }: Ledger): void {
  for (const mode of ["wal", "delete"]) {
    using database = new DatabaseSync(`${directory}/${mode}.db`);
    const value = (sql: string) => Object.values(database.prepare(sql).get() ?? {})[0];
    value("PRAGMA busy_timeout = 10000");
    assertEquals([value("PRAGMA integrity_check"), value("PRAGMA journal_mode")], ["ok", mode]);
    assertEquals(value(`SELECT count(*) FROM entries WHERE id <= ${rows[mode]}`), rows[mode]);
  }
}

/** The text of a file in this directory. */
export function sourceOf(name: string): string {
  return Deno.readTextFileSync(new URL(name, import.meta.url));
}
