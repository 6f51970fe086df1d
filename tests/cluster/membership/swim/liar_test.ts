import { assert, assertEquals } from "@std/assert";
import { INCARNATION_JUMP, type Millis } from "../../../../lib/base/core/mod.ts";
import type { MemberState } from "../../../../lib/cluster/membership/swim/mod.ts";
import { Cluster } from "./cluster.ts";
import { idOf } from "./records.ts";

const [MEMBERS, VICTIM, LIAR] = [5, 2, 5];

/** One member says of another what it likes, to whom it likes. */
function lie(cluster: Cluster, to: number, state: MemberState, ...incarnations: number[]): void {
  const { address } = cluster.process(VICTIM).machine.self();
  const about = { id: idOf(VICTIM), name: `n${VICTIM}`, address, tags: {}, services: [], state };
  const gossip = incarnations.map((incarnation) => ({ ...about, incarnation }));
  const message = { type: "gossip", gossip };
  cluster.input(cluster.process(to), { type: "message", from: idOf(LIAR), message });
}

/** How long it takes until all members hold all others alive, one that joins now too. */
function expectWhole(cluster: Cluster, withinMs: Millis, what: string): void {
  cluster.join(MEMBERS + 1);
  const tookMs = cluster.runUntil(() => cluster.isWhole(), withinMs);
  assert(tookMs !== undefined, `${what}: ${cluster.views(VICTIM)}`);
}

Deno.test("two false claims in one message cannot exclude a member permanently", () => {
  for (const state of ["suspect", "dead", "left"] as const) {
    for (const to of [1, VICTIM]) {
      const cluster = Cluster.of(MEMBERS);
      const incarnations = [1, 2, 3].map((times) => times * (INCARNATION_JUMP - 1));
      lie(cluster, to, state, ...incarnations);
      cluster.run(2_000);
      expectWhole(cluster, 10_000, `${state}, told to ${to}`);
    }
  }
});

Deno.test("a member that is lied about for a minute is alive to all soon after it", () => {
  for (const state of ["suspect", "dead", "left"] as const) {
    const cluster = Cluster.of(MEMBERS);
    let said = 1;
    for (let times = 0; times < 600; times++) {
      said += INCARNATION_JUMP - 1;
      const { incarnation } = cluster.process(VICTIM).machine.self();
      for (const to of [1, VICTIM, 3, 4]) {
        lie(cluster, to, state, incarnation, incarnation + INCARNATION_JUMP - 1, said);
      }
      cluster.run(100);
    }
    expectWhole(cluster, 60_000, state);
    const { incarnation } = cluster.process(VICTIM).machine.self();
    assertEquals(incarnation < 20 * INCARNATION_JUMP, true, `it is at ${incarnation}`);
  }
});
