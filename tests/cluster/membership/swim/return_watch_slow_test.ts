import { assert, assertEquals } from "@std/assert";
import { LINKS_TO_ALL, RETURN_DIAL_MS } from "../../../../lib/base/core/mod.ts";
import { FOUNDING_WAIT_MS } from "../../../../lib/cluster/bootstrap/limits.ts";
import {
  DEAD_RECORD_MS,
  FORGOTTEN_DEAD,
  RETURN_OFTEN_MS,
  RETURN_WATCH_MS,
  RETURNS_WATCHED,
} from "../../../../lib/cluster/membership/swim/limits.ts";
import { PROFILES } from "../../../../lib/cluster/membership/swim/mod.ts";
import { Cluster } from "./cluster.ts";
import { idOf, recordOf } from "./records.ts";
import { PlayedMachine, sendsOf } from "./played_machine.ts";

/** When the others dialled a process that is gone, from now on. */
function dialsOf(cluster: Cluster, gone: number, forMs: number): number[] {
  const dials: number[] = [];
  const seen = new Map(cluster.processes.map((process) => [process, process.effects.length]));
  const end = cluster.now + forMs;
  while (cluster.now < end) {
    cluster.run(10);
    for (const process of cluster.processes) {
      for (const effect of process.effects.slice(seen.get(process))) {
        if (effect.type === "send" && effect.to === idOf(gone)) dials.push(cluster.now);
      }
      seen.set(process, process.effects.length);
    }
  }
  return dials;
}

function longestGap(dials: readonly number[], from: number, to: number): number {
  const moments = [from, ...dials, to];
  return Math.max(...moments.slice(1).map((at, index) => at - (moments[index] as number)));
}

for (const profile of ["lan", "wan", "local"] as const) {
  for (const survivors of [1, 2, 3, 5, 9]) {
    Deno.test(`a gone member is dialled twice within a founder's wait: ${profile}, ${survivors} are left`, () => {
      const cluster = Cluster.of(survivors + 1, survivors, PROFILES[profile]);
      cluster.kill(1);
      assert(cluster.runUntil(() => cluster.isSeenBy("dead", 1), 20_000) !== undefined);
      cluster.run(60_000);
      const from = cluster.now;
      const dials = dialsOf(cluster, 1, 10_000);
      assert(longestGap(dials, from, cluster.now) <= FOUNDING_WAIT_MS / 2, dials.join());
      // One of them looks after it: with their number only the reconnections grow, as ever.
      const reconnections = survivors * 10_000 / (PROFILES[profile].reconnectIntervalMs / 2);
      assert(dials.length <= 51 + reconnections, `${dials.length} dials in 10 s`);
    });
  }
}

Deno.test("a member that left in order or was removed is dialled like one that died", () => {
  const cluster = Cluster.of(4);
  cluster.input(cluster.process(1), { type: "leave" });
  cluster.input(cluster.process(2), { type: "remove", node: idOf(4) });
  cluster.run(5_000);
  const from = cluster.now;
  const dials = dialsOf(cluster, 1, 5_000);
  assert(longestGap(dials, from, cluster.now) <= FOUNDING_WAIT_MS / 2, dials.join());
  const removedFrom = cluster.now;
  const removed = dialsOf(cluster, 4, 5_000);
  assert(longestGap(removed, removedFrom, cluster.now) <= FOUNDING_WAIT_MS / 2, removed.join());
});

Deno.test("the last of several lives at one address is dialled, and an undialable member is not", () => {
  const cluster = Cluster.of(3);
  const { address } = cluster.process(1).machine.self();
  cluster.kill(1);
  cluster.run(5_000);
  for (const number of [8, 9]) {
    cluster.join(number, { address, name: `life ${number}` });
    cluster.run(5_000);
    cluster.kill(number);
    cluster.run(5_000);
  }
  const from = cluster.now;
  const dials = dialsOf(cluster, 9, 5_000);
  assert(longestGap(dials, from, cluster.now) <= FOUNDING_WAIT_MS / 2, dials.join());
  // The earlier lives are dialled by chance alone, as ever.
  for (const earlier of [1, 8]) assert(dialsOf(cluster, earlier, 5_000).length < 20);
  cluster.input(cluster.process(2), { type: "describe", isUndialable: true });
  cluster.run(2_000);
  cluster.kill(2);
  cluster.run(5_000);
  assert(dialsOf(cluster, 2, 5_000).length < 20);
});

Deno.test("the cost of dialling many gone members is bounded per member and per cluster", () => {
  const cluster = Cluster.of(9, 3);
  for (let number = 4; number <= 9; number++) cluster.kill(number);
  cluster.run(10_000);
  const counts = cluster.processes.map((process) => {
    const before = process.machine.counters().sent.probe;
    cluster.run(5_000);
    return process.machine.counters().sent.probe - before;
  });
  const looks = 5_000 / RETURN_DIAL_MS * RETURNS_WATCHED;
  for (const sent of counts.slice(0, 3)) assert(sent <= looks + 20, `${sent} in 5 s`);
});

Deno.test("live members share the dialling of gone ones, and slow down later", () => {
  const cluster = Cluster.of(12);
  for (let number = 5; number <= 12; number++) cluster.kill(number);
  cluster.run(10_000);
  const probes = () =>
    cluster.processes.slice(0, 4).map(({ machine }) => machine.counters().sent.probe);
  const sentIn10s = () => {
    const before = probes();
    cluster.run(10_000);
    return probes().map((sent, at) => sent - (before[at] as number));
  };
  const early = sentIn10s();
  const lookers = early.filter((sent) => sent >= 10_000 / RETURN_DIAL_MS);
  assert(lookers.length >= 3, `${early} probes`);
  cluster.run(RETURN_OFTEN_MS);
  const late = sentIn10s();
  assert(Math.max(...late) < 0.7 * Math.max(...early), `${early}, then ${late}`);
});

Deno.test("an address that another member has now is not dialled for who was there", () => {
  const cluster = Cluster.of(3);
  const { address } = cluster.process(1).machine.self();
  cluster.kill(1);
  cluster.run(5_000);
  cluster.join(9, { address, name: "anew" });
  cluster.run(5_000);
  assertEquals(dialsOf(cluster, 1, 5_000), []);
});

Deno.test("an address is not dialled for who was there either where members show certificates", () => {
  const played = new PlayedMachine(1, { isRemoved: () => false });
  played.hear(2, recordOf(3));
  played.hear(2, recordOf(9, { address: "10.0.0.1:3" }));
  for (const state of ["suspect", "dead"] as const) played.hear(2, recordOf(3, { state }));
  const probes = sendsOf(played.wait(5_000, played.answering()), "probe");
  assertEquals(probes.filter(({ to }) => to === idOf(3)).length, 0);
});

Deno.test("after an hour, gone members are dialled only at the normal rate", () => {
  const cluster = Cluster.of(3);
  cluster.kill(1);
  cluster.run(RETURN_WATCH_MS + 10_000);
  assert(dialsOf(cluster, 1, 20_000).length < 40);
});

Deno.test("above LINKS_TO_ALL members, gone members get no extra dials", () => {
  const cluster = Cluster.of(LINKS_TO_ALL + 3);
  cluster.kill(1);
  cluster.run(10_000);
  assert(dialsOf(cluster, 1, 5_000).length < 60);
});

Deno.test("a partition heals even after each side has forgotten the other", () => {
  const cluster = Cluster.of(2);
  cluster.cuts.partition([[1], [2]]);
  cluster.run(DEAD_RECORD_MS + 3_600_000);
  assertEquals(cluster.views(1), [undefined]);
  cluster.cuts.unite();
  const tookMs = cluster.runUntil(() => cluster.isWhole(), 120_000);
  assert(tookMs !== undefined && tookMs <= 61_000, `whole after ${tookMs} ms`);
});

/** Who is looked for in an hour after all those records were forgotten. */
function soughtAfter(states: readonly ("dead" | "left")[], drop?: number): Set<string> {
  const played = new PlayedMachine(0);
  const ageMs = DEAD_RECORD_MS - 1_000;
  states.forEach((state, at) => played.hear(2, recordOf(10 + at, { state, ageMs })));
  played.wait(120_000);
  if (drop !== undefined) {
    played.input({ type: "unreachable", node: idOf(drop), kind: "other-cluster" });
  }
  const sends = sendsOf(played.wait(3_600_000), "gossip");
  return new Set(sends.map(({ to }) => to));
}

Deno.test("the latest of the forgotten dead are looked for, until another member is at the address", () => {
  const all = soughtAfter(Array(FORGOTTEN_DEAD + 4).fill("dead"));
  assert(all.size > FORGOTTEN_DEAD / 2 && all.size <= FORGOTTEN_DEAD, `${all.size} are looked for`);
  assertEquals([10, 11, 12, 13].filter((n) => all.has(idOf(n))), []);
  assertEquals(soughtAfter(["dead", "left"]), new Set([idOf(10)]));
  assertEquals(soughtAfter(["dead", "dead"], 10), new Set([idOf(11)]));
});
