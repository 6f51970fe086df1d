import { assert, assertEquals } from "@std/assert";
import { ClusterError, type Json } from "../../../../lib/base/core/mod.ts";
import {
  acquireLock,
  kvClientOf,
  resultOf,
  type StateEngine,
} from "../../../../lib/cluster/state/mod.ts";
import type { LeaderKey } from "../../../../lib/messaging/etcd/engine/mod.ts";
import { WHY_NO_ETCD } from "../../../support/etcd_server.ts";
import { eventually } from "../../../support/eventually.ts";
import { PersistentEngine } from "./persistent_engine.ts";
import { RealEngines } from "./real_engines.ts";

/** Milliseconds in which an etcd that lost a member, or all, does what it did before. */
const WITHIN_MS = 30_000;
const WRITERS = 8;
/** Longer than three members take to come back on a machine that does much else. */
const LOCK = { ttlMs: 120_000 };

/** Clients that write until they are told to end, and what they were told. */
class Writers {
  /** How many puts of each were acknowledged. */
  readonly acknowledged: number[] = new Array(WRITERS).fill(0);
  readonly #done: Promise<unknown>;
  #isEnding = false;

  constructor(engines: readonly [StateEngine, StateEngine]) {
    const [first, second] = engines;
    this.#done = Promise.all(this.acknowledged.map(async (_, writer) => {
      const engine = new PersistentEngine(writer % 2 === 0 ? [first, second] : [second, first]);
      while (!this.#isEnding) {
        const value = this.acknowledged[writer] as number + 1;
        const { version } = resultOf(
          await engine.apply({ type: "put", key: `w/${writer}`, value }),
        );
        // The version counts the puts: one that was done twice shows here, and a lost one, too.
        assertEquals(version, value);
        this.acknowledged[writer] = value;
      }
    }));
    // Where the test fails first, they end with their engines, and that is what is to be read.
    this.#done.catch(() => {});
  }

  /** Waits until each has written on. */
  async writeOn(): Promise<void> {
    const before = [...this.acknowledged];
    await eventually(
      "all write on",
      () => this.acknowledged.every((count, writer) => count > (before[writer] as number) + 2),
      [],
      WITHIN_MS,
    );
  }

  async end(): Promise<void> {
    this.#isEnding = true;
    await this.#done;
  }
}

/** Members that stand for leadership, and those who led. */
class Members {
  readonly all: LeaderKey[];
  readonly terms: number[] = [];
  readonly #look: ReturnType<typeof setInterval>;

  constructor(engines: RealEngines) {
    this.all = ["a", "b", "c"].map((id, at) => {
      const self = { id, name: id, address: `127.0.0.1:${8001 + at}` };
      const leaderKey = engines.another(10 + at).leaderKey({ self, ttlMs: 2_000 });
      leaderKey.onChange.subscribe(({ leader, term }) => leader === id && this.terms.push(term));
      leaderKey.start();
      return leaderKey;
    });
    this.#look = setInterval(() => this.check(), 5);
  }

  check(): void {
    assert(this.all.filter(({ isLeading }) => isLeading).length <= 1, "two lead");
  }

  async led(): Promise<void> {
    const isLed = () => this.all.some(({ isLeading }) => isLeading);
    await eventually("somebody leads", isLed, [], WITHIN_MS);
  }

  stop(): void {
    clearInterval(this.#look);
    for (const leaderKey of this.all) leaderKey.stop();
  }

  /** Each term is a new one, and had one leader. */
  checkTerms(): void {
    assertEquals(this.terms, this.terms.toSorted((a, b) => a - b));
    assertEquals(new Set(this.terms).size, this.terms.length);
  }
}

Deno.test(
  `under faults of a real etcd, writes apply exactly once and one member leads${WHY_NO_ETCD}`,
  {
    ignore: WHY_NO_ETCD !== "",
  },
  async () => {
    await using engines = await RealEngines.start(3);
    const { etcd, first, second } = engines;
    const kv = kvClientOf(first);
    const members = new Members(engines);
    const writers = new Writers([first, second]);
    const lock = await acquireLock(first, "job", LOCK);
    const waiting = acquireLock(second, "job", LOCK);
    // Where the test fails before, that is what is to be read.
    waiting.catch(() => {});
    const seen: Json[] = [];
    const ending = new AbortController();
    const { revision } = await kv.put("seen", 0);
    const watched = watchValues(second, revision + 1, seen, ending.signal);
    watched.catch(() => {});
    try {
      await writers.writeOn();
      await members.led();

      const leader = await etcd.leader();
      await etcd.kill(leader);
      await writers.writeOn();
      await kv.put("seen", "one killed");
      etcd.restart(leader);
      await etcd.ready();

      const next = await etcd.leader();
      etcd.signal(next, "SIGSTOP");
      await writers.writeOn();
      await kv.put("seen", "one stopped");
      etcd.signal(next, "SIGCONT");
      await etcd.ready();

      for (const member of [0, 1, 2]) await etcd.kill(member);
      const error = await kv.put("seen", "never").then(() => undefined, (error) => error);
      assert(error instanceof ClusterError && error.code === "NO_QUORUM", String(error));
      for (const member of [0, 1, 2]) etcd.restart(member);
      await etcd.ready();
      await writers.writeOn();
      await kv.put("seen", "all killed");
      await members.led();

      assertEquals(lock.isHeld, true);
      assertEquals(await lock.release(), true);
      const after = await waiting;
      assert(after.token > lock.token);
      await after.release();
      await eventually("the last change is seen", () => seen.includes("all killed"), [], WITHIN_MS);
      assertEquals(seen, ["one killed", "one stopped", "all killed"]);
      await writers.end();
    } finally {
      ending.abort();
      members.stop();
    }
    await watched;
    members.checkTerms();
    for (const [writer, count] of writers.acknowledged.entries()) {
      const found = await kv.get(`w/${writer}`);
      assertEquals([found?.value, found?.version], [count, count]);
    }
  },
);

async function watchValues(
  engine: StateEngine,
  fromRevision: number,
  seen: Json[],
  signal: AbortSignal,
): Promise<void> {
  let from = fromRevision;
  while (!signal.aborted) {
    try {
      for await (const batch of kvClientOf(engine).watch("seen", { fromRevision: from, signal })) {
        for (const event of batch.events) if (event.type === "put") seen.push(event.value);
        from = batch.nextRevision;
      }
    } catch (error) {
      // While nobody answers, whoever follows keys asks again.
      if (!(error instanceof ClusterError) || !error.retryable) throw error;
    }
  }
}
