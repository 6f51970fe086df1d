import { type Millis, randomBelow, sample, SeededRandom } from "../../../lib/base/core/mod.ts";
import type {
  Membership,
  MembershipOptions,
  MemberState,
} from "../../../lib/cluster/membership/swim/mod.ts";
import { Rehearsal, schedule } from "../../../lib/cluster/rehearsal/mod.ts";
import type { Conditions } from "../../../lib/base/simulation/mod.ts";
import { promise } from "../../support/violation.ts";

/** Makes a machine: the true one, or one with a bug. */
export type Create = (options: MembershipOptions) => Membership;

type Story = (stage: Stage) => void;

/** A cluster of five to seven, who is hit, and the promises. */
class Stage {
  readonly random: SeededRandom;
  readonly nodes: number;
  readonly #seed: number;
  readonly #create: Create | undefined;

  constructor(seed: number, create: Create | undefined) {
    this.#seed = seed;
    this.random = new SeededRandom(seed ^ 0x57a6e);
    this.nodes = 5 + randomBelow(this.random, 3);
    this.#create = create;
  }

  open(conditions: Partial<Conditions> = {}): Rehearsal {
    const rehearsal = new Rehearsal({
      nodes: this.nodes,
      seed: this.#seed,
      conditions,
      ...(this.#create === undefined ? {} : { create: this.#create }),
    });
    rehearsal.run(randomBelow(this.random, 2_000));
    return rehearsal;
  }

  pick(): number {
    return 1 + randomBelow(this.random, this.nodes);
  }

  pair(): [number, number] {
    const numbers = Array.from({ length: this.nodes }, (_, at) => at + 1);
    return sample(this.random, numbers, 2) as [number, number];
  }
}

/** Waits until all see a member in a state, and returns how long that took. */
export function expectSeen(
  rehearsal: Rehearsal,
  member: number,
  state: MemberState,
  withinMs: Millis,
): Millis {
  const tookMs = rehearsal.runUntil(() => rehearsal.isSeen(member, state), withinMs);
  promise(tookMs !== undefined, `member ${member} is not ${state} to all after ${withinMs} ms`);
  return tookMs;
}

function expectWhole(rehearsal: Rehearsal, withinMs: Millis): void {
  const tookMs = rehearsal.runUntil(() => rehearsal.isWhole, withinMs);
  promise(tookMs !== undefined, `not whole after ${withinMs} ms`);
}

/** Nobody but `suspects` was ever accused. */
function expectNobodyAccused(rehearsal: Rehearsal, ...suspects: number[]): void {
  const wrong = rehearsal.timeline.beliefs.find(({ state, subject }) =>
    (state === "suspect" || state === "dead") && !suspects.includes(subject)
  );
  promise(wrong === undefined, `${wrong?.observer} held ${wrong?.subject} for ${wrong?.state}`);
}

function expectNobodyDead(rehearsal: Rehearsal): void {
  const dead = rehearsal.timeline.beliefs.find(({ state }) => state === "dead");
  promise(dead === undefined, `${dead?.observer} held ${dead?.subject} for dead: ${dead?.cause}`);
}

/**
 * Whoever is named as an observer of a death did probe in vain; nothing else can fail in a calm
 * network.
 */
function expectTrueObservers(rehearsal: Rehearsal, member: number): void {
  for (const belief of rehearsal.timeline.beliefs) {
    if (belief.subject !== member || belief.state !== "dead") continue;
    for (const observer of belief.by) {
      const { probeFailures } = rehearsal.process(observer).machine.counters();
      promise(probeFailures > 0, `${observer} is named as an observer, and no probe of it failed`);
    }
  }
}

/** What membership promises in small clusters, as short stories. */
export const STORIES: Readonly<Record<string, Story>> = {
  "who is killed is dead to all within a second"(stage) {
    const rehearsal = stage.open();
    const victim = stage.pick();
    rehearsal.kill(victim);
    expectSeen(rehearsal, victim, "dead", 1_000);
    expectNobodyAccused(rehearsal, victim);
  },

  "who falls silent is dead to all within 8 s, on the word of those who saw it"(stage) {
    const rehearsal = stage.open();
    const victim = stage.pick();
    rehearsal.silence(victim);
    const tookMs = expectSeen(rehearsal, victim, "dead", 8_000);
    promise(tookMs > 2_000, `silence killed after ${tookMs} ms`);
    expectTrueObservers(rehearsal, victim);
    expectNobodyAccused(rehearsal, victim);
  },

  "who is stopped for up to 2.2 s is never dead, and blames nobody"(stage) {
    const rehearsal = stage.open();
    const victim = stage.pick();
    schedule(rehearsal, [{
      type: "pause",
      member: victim,
      at: rehearsal.now,
      forMs: 600 + randomBelow(stage.random, 1_600),
    }]);
    rehearsal.run(15_000);
    expectNobodyDead(rehearsal);
    expectNobodyAccused(rehearsal, victim);
    promise(rehearsal.isWhole, "not whole 12 s after a pause");
  },

  "who is stopped until about its verdict is back, for good, 5 s after it goes on"(stage) {
    const rehearsal = stage.open();
    const victim = stage.pick();
    rehearsal.pause(victim);
    rehearsal.run(3_000 + randomBelow(stage.random, 6_000));
    rehearsal.resume(victim);
    expectWhole(rehearsal, 5_000);
    const since = rehearsal.now + 1_000;
    rehearsal.run(15_000);
    promise(rehearsal.isWhole, "it fell apart again");
    const relapse = rehearsal.timeline.beliefs.find(({ at, state }) =>
      at > since && state !== "alive"
    );
    promise(relapse === undefined, `${relapse?.subject} was held for ${relapse?.state} again`);
    expectNobodyAccused(rehearsal, victim);
  },

  "who goes on in the moment of its verdict is buried once"(stage) {
    const rehearsal = stage.open();
    const victim = stage.pick();
    const deaths = () => rehearsal.timeline.beliefs.filter(({ state }) => state === "dead");
    rehearsal.pause(victim);
    rehearsal.runUntil(() => deaths().length > 0, 15_000);
    rehearsal.run(randomBelow(stage.random, 150));
    rehearsal.resume(victim);
    expectWhole(rehearsal, 5_000);
    rehearsal.run(5_000);
    const observers = deaths().map(({ observer }) => observer);
    promise(new Set(observers).size === observers.length, "somebody held it for dead twice");
  },

  "a minority cut off for 10 s is back, for good, 5 s after the heal"(stage) {
    const rehearsal = stage.open();
    const numbers = Array.from({ length: stage.nodes }, (_, at) => at + 1);
    const minority = sample(stage.random, numbers, (stage.nodes - 1) >> 1);
    rehearsal.cuts.partition([minority, numbers.filter((number) => !minority.includes(number))]);
    rehearsal.run(10_000);
    rehearsal.cuts.unite();
    expectWhole(rehearsal, 5_000);
    rehearsal.run(10_000);
    promise(rehearsal.isWhole, "it fell apart again");
  },

  "two that cannot reach each other are alive to each other, and hear each other's news"(stage) {
    const rehearsal = stage.open();
    const [a, b] = stage.pair();
    rehearsal.cuts.cut(a, b);
    rehearsal.cuts.cut(b, a);
    rehearsal.run(5_000);
    const { id } = rehearsal.process(a);
    const { machine } = rehearsal.process(b);
    let heard = 0;
    // One piece of news may miss one member, once in a hundred times: the next full exchange brings
    // it.
    for (let news = 1; news <= 3; news++) {
      const tags = { news: `${news}` };
      rehearsal.input(rehearsal.process(a), { type: "describe", tags });
      const hasHeard = () => machine.member(id)?.tags["news"] === tags.news;
      if (rehearsal.runUntil(hasHeard, 2_000) !== undefined) heard++;
    }
    promise(heard > 0, "no news came through the others");
    rehearsal.run(8_000);
    expectNobodyAccused(rehearsal);
  },

  "who leaves is left to all within half a second, and stays so"(stage) {
    const rehearsal = stage.open();
    const leaver = stage.pick();
    rehearsal.input(rehearsal.process(leaver), { type: "leave" });
    expectSeen(rehearsal, leaver, "left", 500);
    rehearsal.run(10_000);
    promise(rehearsal.isSeen(leaver, "left"), "it is not left any more");
    expectNobodyAccused(rehearsal);
  },

  "a tenth of all datagrams lost, doubled and overtaken kills nobody"(stage) {
    const rehearsal = stage.open({
      transport: "datagrams",
      loss: 0.1,
      duplication: 0.1,
      spreadMs: 20,
    });
    rehearsal.run(30_000);
    expectNobodyDead(rehearsal);
  },

  "links that break of themselves make nobody suspect"(stage) {
    const rehearsal = stage.open();
    const victim = rehearsal.process(stage.pick());
    for (const process of rehearsal.processes) {
      if (process === victim) continue;
      rehearsal.input(process, { type: "link-broken", node: victim.id, kind: "reset" });
    }
    rehearsal.run(5_000);
    expectNobodyAccused(rehearsal);
  },

  "one member whose dials are refused kills nobody"(stage) {
    const rehearsal = stage.open();
    const [a, b] = stage.pair();
    const refused = {
      type: "unreachable",
      node: rehearsal.process(b).id,
      kind: "refused",
    } as const;
    for (let count = 0; count < 10; count++) {
      rehearsal.input(rehearsal.process(a), refused);
      rehearsal.run(300);
    }
    expectNobodyDead(rehearsal);
    expectWhole(rehearsal, 2_000);
  },
};

/**
 * Plays one story.
 *
 * @throws {Violation} when a promise is not kept.
 */
export function playStory(name: string, seed: number, create?: Create): void {
  (STORIES[name] as Story)(new Stage(seed, create));
}
