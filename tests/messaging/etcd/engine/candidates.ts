import { assert, assertEquals } from "@std/assert";
import { type Millis, sleep } from "../../../../lib/base/core/mod.ts";
import type { EtcdEngine, LeaderKey } from "../../../../lib/messaging/etcd/engine/mod.ts";
import { FalseEngines } from "./false_engines.ts";
import type { FalseEtcdOptions } from "./false_etcd.ts";
import { LeapingClock } from "./leaping_clock.ts";

/** Milliseconds until another may lead when a master is dead. */
export const TTL_MS = 5_000;

/** A member that stands for leadership. */
export interface Candidate {
  readonly id: string;
  readonly engine: EtcdEngine;
  readonly leaderKey: LeaderKey;
}

/** Members on one false etcd, and who of them led when. */
export class Candidates implements Disposable {
  readonly clock: LeapingClock = new LeapingClock();
  readonly engines: FalseEngines;
  readonly all: Candidate[] = [];
  /** Each member that began to lead, with its term. */
  readonly terms: [id: string, term: number][] = [];

  constructor(count: number, options: Partial<FalseEtcdOptions> = {}) {
    this.engines = new FalseEngines({ clock: this.clock, ...options }, "/m/");
    for (let at = 0; at < count; at++) {
      const engine = this.engines.another(at + 10, "/m/");
      const id = "abcdefgh"[at] as string;
      const self = { id, name: `node ${id}`, address: `10.0.0.${at}:8001` };
      const leaderKey = engine.leaderKey({ self, ttlMs: TTL_MS });
      leaderKey.onChange.subscribe(({ leader, term }) => {
        if (leader !== id) return;
        this.terms.push([id, term]);
        this.check();
      });
      this.all.push({ id, engine, leaderKey });
      leaderKey.start();
    }
  }

  /** Who leads, by its own word. */
  get leading(): Candidate[] {
    return this.all.filter(({ leaderKey }) => leaderKey.isLeading);
  }

  /** No two lead at once, and terms grow. */
  check(): void {
    assert(this.leading.length <= 1, `two lead: ${this.leading.map(({ id }) => id)}`);
    const terms = this.terms.map(([, term]) => term);
    assertEquals(terms, terms.toSorted((a, b) => a - b));
    assertEquals(new Set(terms).size, terms.length);
  }

  /** Lets time pass until a condition holds. */
  async until(what: string, condition: () => boolean, withinMs: Millis = 30_000): Promise<void> {
    const giveUpAt = this.clock.now() + withinMs;
    while (!condition()) {
      this.check();
      assert(this.clock.now() < giveUpAt, `not in ${withinMs} ms: ${what}`);
      await sleep(this.clock, 20);
    }
  }

  /** Waits until one leads and everybody who lives knows it. */
  async agreed(but?: Candidate): Promise<Candidate> {
    const living = this.all.filter((each) => each !== but);
    await this.until("one leads, and all know it", () => {
      const [leader] = this.leading;
      return leader !== undefined && leader !== but &&
        living.every(({ leaderKey }) => leaderKey.view.leader === leader.id);
    });
    return this.leading[0] as Candidate;
  }

  [Symbol.dispose](): void {
    for (const { engine, leaderKey } of this.all) {
      leaderKey.stop();
      engine.stop();
    }
    this.engines[Symbol.dispose]();
  }
}
