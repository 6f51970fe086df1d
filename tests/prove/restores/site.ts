import { type Random, randomBetween, SeededRandom } from "../../../lib/base/core/mod.ts";
import type { Period } from "../../../lib/hosting/backups/protocol/mod.ts";
import { DatabaseLab } from "../postgres/database_lab.ts";
import type { NetworkLab } from "../support/network_lab.ts";
import { Ledger } from "./ledger.ts";
import { Repository } from "./repository.ts";

/** All hosts share a few processors, and an unplanned election would interrupt a restore. */
export const NODE_FLAGS = "--profile wan";

/** A time to which the proof restores at the end. */
export interface Target {
  readonly title: string;
  readonly time: number;
}

/** The production cluster, its repository, and what the proof has recorded about them. */
export class Site implements AsyncDisposable {
  readonly lab: DatabaseLab;
  readonly repository: Repository = new Repository();
  readonly ledger: Ledger = new Ledger();
  readonly random: Random;
  readonly targets: Target[] = [];
  /** The gaps that the proof has caused. Only a time in one of them may be refused. */
  readonly gaps: Period[] = [];
  /** The first backup's id, and the time that it took. */
  firstBackup: Period & { id: string } = { id: "", from: 0, to: 0 };
  #subnets = 0;

  constructor(network: NetworkLab, seed: number) {
    this.lab = new DatabaseLab(network, false);
    this.random = new SeededRandom(seed);
  }

  /** Creates the cluster and its database, starts the clients, and makes the first backup. */
  async create(): Promise<void> {
    const { lab, ledger, repository } = this;
    await lab.create(NODE_FLAGS);
    await ledger.open(lab);
    await lab.settled();
    await lab.run(repository.command("muster backups setup"));
    const from = Date.now();
    await lab.run("muster backups run");
    const { runs } = JSON.parse(await lab.run("muster backups list --json 2>/dev/null"));
    this.firstBackup = { id: runs.at(-1).id, from, to: Date.now() };
  }

  /** Adds a target: a seeded time between `from` and now. */
  mark(title: string, from: number = Date.now()): Target {
    const target = { title, time: Math.floor(randomBetween(this.random, from, Date.now())) };
    this.targets.push(target);
    return target;
  }

  /** Waits for the base backup that ends a gap, which the cluster must start by itself. */
  async endGap(from: number): Promise<void> {
    const period = await this.lab.untilArchived();
    this.gaps.push({ from, to: period.from });
  }

  /** A lab without hosts, in which to recover the cluster. */
  spareLab(): DatabaseLab {
    return new DatabaseLab(this.lab.network, false, ++this.#subnets);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.lab[Symbol.asyncDispose]();
    await this.repository[Symbol.asyncDispose]();
  }
}
