/**
 * Faults that close no connection: a host that vanishes, or one member's link to a database.
 *
 * @module
 */
import { setTimeout as delay } from "node:timers/promises";
import { assert, assertEquals } from "@std/assert";
import type { ClusterClient } from "../../../lib/mod.ts";
import type { DatabaseServer } from "../../support/database_server.ts";
import { DatabaseWatch } from "./database_watch.ts";
import { DATABASE_HOSTS, MEMBER_HOSTS, type NetworkLab } from "./network_lab.ts";
import { type SecuredVoters, VOTER_NAMES } from "./secured_voters.ts";

/** The longest pause of work that needs nothing from the lost side. */
const PAUSE_MS = 10_000;
/** Added to the limits on pauses and locks in the short form, which runs beside other tests. */
const SHORT_FORM_SLACK_MS = 5_000;
/** How long a fault lasts at least: enough to show a pause that is too long. */
const FAULT_MS = PAUSE_MS + 2_000;
/** How long the members may take to work again after a fault. */
const RECOVERY_MS = 60_000;
const POLL_MS = 100;

/** One unit of work that needs only one member: its name, and a client that is connected to it. */
export type Probe = (member: string, client: ClusterClient) => Promise<unknown>;

/** What is put through the faults. */
export interface SilentRun {
  readonly lab: NetworkLab;
  readonly voters: SecuredVoters;
  readonly databases: readonly DatabaseServer[];
  /** Work that is repeated on each member, by name. */
  readonly probes: Readonly<Record<string, Probe>>;
  /** The longest time for which a database may keep a transaction. */
  readonly lockMs: number;
  /** The most backends that a database may have. */
  readonly backends: number;
  /** Repeats all faults for that long. With 0, only the master loses its databases and vanishes. */
  readonly seconds: number;
}

interface Fault {
  /** The member, by its index. */
  readonly member: "master" | number;
  /** The databases that it loses; without them, it loses everything. */
  readonly from?: readonly DatabaseServer[];
}

/** Inflicts silent faults on a cluster under load, and checks what goes on meanwhile. */
export class SilentFaults implements AsyncDisposable {
  readonly #run: SilentRun;
  readonly #watch: DatabaseWatch;
  readonly #slackMs: number;
  /** For each member and probe: when it last succeeded, and its longest pause in this fault. */
  readonly #progress: { member: number; name: string; at: number; ms: number; error: string }[] =
    [];
  readonly #probing: Promise<void>[] = [];
  #isOver = false;

  constructor(run: SilentRun) {
    this.#run = run;
    this.#slackMs = run.seconds > 0 ? 0 : SHORT_FORM_SLACK_MS;
    this.#watch = new DatabaseWatch(run.databases);
  }

  /** Runs the faults. `beforeEach` gets the share of the run that will be done after the next. */
  async inflict(beforeEach?: (share: number) => Promise<unknown>): Promise<void> {
    const { voters, databases, probes, seconds } = this.#run;
    for (const member of VOTER_NAMES.keys()) {
      const client = await voters.connect([voters.addresses[member] as string]);
      for (const [name, probe] of Object.entries(probes)) {
        this.#probing.push(this.#repeat(member, name, probe, client));
      }
    }
    const faults: Fault[] = databases.length > 0 ? [{ member: "master", from: databases }] : [];
    faults.push({ member: "master" });
    for (const member of seconds > 0 ? VOTER_NAMES.keys() : []) {
      faults.push(...databases.map((database) => ({ member, from: [database] })), { member });
    }
    const startedAt = performance.now();
    try {
      for (let round = 1, share = 0; share < 1; round++) {
        const elapsed = (performance.now() - startedAt) / 1_000;
        share = Math.min(1, round / faults.length, seconds > 0 ? elapsed / seconds : 1);
        await beforeEach?.(share);
        await this.#inflict(faults[(round - 1) % faults.length] as Fault);
      }
    } catch (error) {
      voters.printEvents();
      throw error;
    } finally {
      await this.#stopProbes();
    }
  }

  /** After the load has ended: checks that no lock or prepared branch is left. */
  async checkReleased(): Promise<void> {
    const { databases, backends } = this.#run;
    await this.#awaitRelease(performance.now() + 1_000);
    for (const database of databases) assertEquals(await database.prepared(), []);
    const { longest, mostBackends } = this.#watch;
    assert(mostBackends <= backends, `A database had ${mostBackends} backends`);
    if (databases.length === 0) return;
    const lock = `${inSeconds(longest.ms)} (${longest.description})`;
    console.log(`Longest lock: ${lock}; most backends: ${mostBackends}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stopProbes();
    await this.#watch[Symbol.asyncDispose]();
  }

  async #inflict({ member, from }: Fault): Promise<void> {
    const { lab, voters } = this.#run;
    await this.#awaitProgress();
    const master = await voters.master();
    const lost = member === "master" ? master : member;
    const who = `${VOTER_NAMES[lost]}${lost === master ? " (the master)" : ""}`;
    const what = `${who} ${
      from ? `loses ${from.map(({ kind }) => kind).join(" and ")}` : "vanishes"
    }`;
    const others = this.#progress.filter((each) => each.member !== lost);
    for (const each of others) each.ms = 0;
    const cutAt = performance.now();
    const heal = lab.cut(
      MEMBER_HOSTS[lost] as string,
      from?.map(({ kind }) => DATABASE_HOSTS[kind]),
    );
    try {
      await delay(FAULT_MS);
      // The databases must be freed without any help from the lost side.
      await this.#awaitRelease(cutAt + 1_000);
      // Healing would cut short a pause that began late, and hide that it had no end.
      await this.#awaitProgress(others);
    } finally {
      heal();
    }
    const healedAt = performance.now();
    await this.#awaitProgress();
    const worst = others.reduce((a, b) => a.ms >= b.ms ? a : b);
    const pause = `${worst.name} on ${VOTER_NAMES[worst.member]} paused for ${inSeconds(worst.ms)}`;
    const back = inSeconds(performance.now() - healedAt);
    console.log(
      `${what} for ${inSeconds(healedAt - cutAt)}: at worst ${pause}; all back in ${back}`,
    );
    const limitMs = PAUSE_MS + this.#slackMs;
    assert(worst.ms <= limitMs, `${what}: ${pause}. Its last error: ${worst.error}`);
  }

  async #awaitRelease(seenBefore: number): Promise<void> {
    const watch = this.#watch;
    do {
      await delay(POLL_MS);
      const { ms, description } = watch.longest;
      assert(ms <= this.#run.lockMs + this.#slackMs, `Held for ${inSeconds(ms)}: ${description}`);
    } while (performance.now() < seenBefore || watch.olderThan(seenBefore).length > 0);
  }

  /** Waits until those probes have succeeded again. */
  async #awaitProgress(probes = this.#progress): Promise<void> {
    for (const since = performance.now();; await delay(POLL_MS)) {
      const stalled = probes.filter(({ at }) => at <= since);
      if (stalled.length === 0) return;
      if (performance.now() > since + RECOVERY_MS) assertEquals(stalled, [], "No recovery");
    }
  }

  async #repeat(member: number, name: string, probe: Probe, client: ClusterClient): Promise<void> {
    const progress = { member, name, at: performance.now(), ms: 0, error: "" };
    this.#progress.push(progress);
    for (; !this.#isOver; await delay(2 * POLL_MS)) {
      try {
        await probe(VOTER_NAMES[member] as string, client);
        progress.ms = Math.max(progress.ms, performance.now() - progress.at);
        progress.at = performance.now();
      } catch (error) {
        progress.error = String(error);
      }
    }
  }

  async #stopProbes(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#probing);
  }
}

function inSeconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}
