import { assert, assertEquals } from "@std/assert";
import { SeededRandom, sleep } from "../../../../lib/base/core/mod.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { type Candidate, Candidates, TTL_MS } from "./candidates.ts";

Deno.test("one member leads, and the next one when its lease has ended", async () => {
  using members = new Candidates(3);
  const first = await members.agreed();
  const diedAt = members.clock.now();
  first.leaderKey.stop();
  first.engine.stop();
  const second = await members.agreed(first);
  const tookMs = members.clock.now() - diedAt;
  assert(tookMs > TTL_MS / 2 && tookMs < TTL_MS + 1_500, `${tookMs} ms`);
  assertEquals(members.terms.map(([id]) => id), [first.id, second.id]);
});

Deno.test("a master that resigns is replaced at once", async () => {
  using members = new Candidates(3);
  const first = await members.agreed();
  const leftAt = members.clock.now();
  await first.leaderKey.resign();
  await members.agreed(first);
  assert(members.clock.now() - leftAt < 500);
  first.leaderKey.start();
  assertEquals((await members.agreed()).id !== first.id, true);
});

Deno.test("leadership goes to the member that is named, and to nobody else", async () => {
  using members = new Candidates(5);
  for (let turn = 0; turn < 5; turn++) {
    const from = await members.agreed();
    const to = members.all[turn] as Candidate;
    assertEquals(await from.leaderKey.transfer(to.id), to.id);
  }
  const first = await members.agreed();
  const next = await first.leaderKey.transfer(undefined);
  assert(next !== first.id);
  assertEquals((await failureOf(first.leaderKey.transfer("a"))).code, "NOT_MASTER");
});

Deno.test("without etcd a master stops in time, and nobody leads until it is back", async () => {
  using members = new Candidates(3);
  const first = await members.agreed();
  members.engines.etcd.kill();
  const killedAt = members.clock.now();
  await members.until("it leads no more", () => members.leading.length === 0);
  assert(members.clock.now() - killedAt < TTL_MS);
  assertEquals(first.leaderKey.view.leader, undefined);
  await members.until(
    "nobody is taken for the master",
    () => members.all.every(({ leaderKey }) => leaderKey.view.leader === undefined),
  );
  members.engines.etcd.restart();
  await members.agreed();
});

Deno.test("a node whose engine has ended stops campaigning and watching", async () => {
  using members = new Candidates(3);
  const leader = await members.agreed();
  for (const { engine } of members.all) engine.stop();
  await sleep(members.clock, 2 * TTL_MS);
  assertEquals([leader.leaderKey.isLeading, members.clock.isIdle], [false, true]);
  assertEquals(members.all.map(({ leaderKey }) => leaderKey.view.leader), [
    undefined,
    undefined,
    undefined,
  ]);
});

Deno.test("idle members send etcd at most one request per second", async () => {
  using members = new Candidates(3);
  await members.agreed();
  const { etcd } = members.engines;
  const [before, from] = [etcd.requests, members.clock.now()];
  await members.until("a minute passes", () => members.clock.now() >= from + 60_000, 61_000);
  assert(etcd.requests - before <= 3 * 60, `${etcd.requests - before} requests of 3 members`);
});

for (let seed = 1; seed <= 20; seed++) {
  Deno.test(`two members never lead at once, whatever happens to etcd, seed ${seed}`, async () => {
    const random = new SeededRandom(seed);
    const faults = {
      ...{ lostRequest: 0.05, lostAnswer: 0.05, late: 0.05, doubled: 0.05, brokenStream: 0.05 },
      delayMs: [1, 20] as const,
    };
    using members = new Candidates(4, { random, faults });
    const { etcd } = members.engines;
    const troubles: [() => void, () => void][] = [
      [() => etcd.kill(), () => etcd.restart()],
      [() => etcd.pause(), () => etcd.resume()],
      [() => etcd.loseLeader(), () => etcd.electLeader()],
      [() => {}, () => void members.leading[0]?.leaderKey.resign()],
    ];
    for (let round = 0; round < 12; round++) {
      const [begin, end] = troubles[Math.floor(random.next() * troubles.length)] ?? [];
      begin?.();
      const until = members.clock.now() + random.next() * 2 * TTL_MS;
      await members.until("time passes", () => members.clock.now() >= until);
      end?.();
      await members.until("somebody leads", () => members.leading.length === 1, 60_000);
      for (const { leaderKey } of members.all) leaderKey.start();
    }
    assert(members.terms.length > 2);
  });
}
