import { assert, assertEquals } from "@std/assert";
import { PROFILES, suspicionMinMs } from "../../../../lib/cluster/membership/swim/mod.ts";
import { Suspicion } from "../../../../lib/cluster/membership/swim/suspicion.ts";
import { Cluster } from "./cluster.ts";
import { PlayedMachine } from "./played_machine.ts";
import { idOf, recordOf } from "./records.ts";
import {
  CROWD,
  CROWD_PATIENCE_PERIODS,
  NEW_PERIODS,
  STALL_MAX_MS,
} from "../../../../lib/cluster/membership/swim/limits.ts";

Deno.test("a paused member announces the pause in one record only", () => {
  const cluster = Cluster.of(5);
  cluster.stop(3);
  cluster.run(3_000);
  cluster.resume(3);
  const own = () => cluster.process(3).machine.selfRecord();
  const { stalledMs, incarnation } = own();
  assert(stalledMs !== undefined && stalledMs > 2_000 && stalledMs <= 3_000, `${stalledMs} ms`);
  cluster.run(200);
  assert(cluster.isSeenBy("alive", 3));
  for (const { machine } of cluster.processes) {
    assert((machine.member(idOf(3))?.incarnation ?? 0) >= incarnation);
  }
  cluster.input(cluster.process(3), { type: "describe", tags: { a: "b" } });
  assertEquals(own().stalledMs, undefined);
});

Deno.test("a short pause is not announced", () => {
  const cluster = Cluster.of(5);
  cluster.stop(3);
  cluster.run(900);
  cluster.resume(3);
  assertEquals(cluster.process(3).machine.selfRecord().stalledMs, undefined);
});

Deno.test("a suspicion lasts longer by what its member was stopped for", () => {
  const suspicion = new Suspicion(0, 1, PROFILES.lan, 5);
  const usualMs = suspicion.deadline;
  suspicion.extend(3_000);
  suspicion.extend(2_000);
  assertEquals(suspicion.deadline, usualMs + 3_000);
});

Deno.test("a member that was paused gets extra suspicion time for one minute", () => {
  const deadAfter = (calmMs: number) => {
    const cluster = Cluster.of(5);
    cluster.stop(3);
    cluster.run(1_900);
    cluster.resume(3);
    cluster.run(calmMs);
    cluster.stop(3);
    return cluster.runUntil(() => cluster.isSeenBy("dead", 3), 60_000) ?? Infinity;
  };
  assert(deadAfter(1_000) - deadAfter(70_000) > 1_000);
  assert(deadAfter(70_000) < 8_000);
});

Deno.test("a stall is believed up to the limit", () => {
  const cluster = Cluster.of(3);
  cluster.stop(3);
  cluster.run(10 * STALL_MAX_MS);
  cluster.resume(3);
  assertEquals(cluster.process(3).machine.selfRecord().stalledMs, STALL_MAX_MS);
});

Deno.test("a newcomer is not probed before two periods have passed, and a crash of it is seen all the same", () => {
  for (let seed = 1; seed <= 10; seed++) {
    const cluster = Cluster.of(3, seed);
    cluster.join(4);
    const joinedAt = cluster.now;
    let firstAt = Infinity;
    const look = () => {
      for (const { effects, id } of cluster.processes) {
        const isProbe = effects.splice(0).some((effect) =>
          effect.type === "send" && effect.to === idOf(4) && effect.message.type === "probe"
        );
        if (isProbe && id !== idOf(4)) firstAt = Math.min(firstAt, cluster.now);
      }
      return firstAt < Infinity;
    };
    cluster.runUntil(look, 10_000);
    assert(
      firstAt - joinedAt >= 2 * PROFILES.lan.probeIntervalMs,
      `after ${firstAt - joinedAt} ms`,
    );
    cluster.join(5);
    cluster.run(100);
    cluster.kill(5);
    const tookMs = cluster.runUntil(() => cluster.isSeenBy("dead", 5), 5_000);
    assert(tookMs !== undefined && tookMs <= 500, `dead after ${tookMs} ms`);
  }
});

Deno.test("a silent newcomer is dead as soon as any other, unless it is one of a crowd", () => {
  const deadAfter = (count: number) => {
    const cluster = Cluster.of(count);
    cluster.stop(3);
    return cluster.runUntil(() => cluster.isSeenBy("dead", 3), 20_000) ?? Infinity;
  };
  const { probeIntervalMs } = PROFILES.lan;
  const patienceMs = CROWD_PATIENCE_PERIODS * probeIntervalMs;
  assert(deadAfter(CROWD - 1) < suspicionMinMs(PROFILES.lan, CROWD) + patienceMs);
  assert(deadAfter(CROWD) > suspicionMinMs(PROFILES.lan, CROWD) + patienceMs);
});

Deno.test("a member that joins after a crowd is told how new its members are, for as long as they are", () => {
  const cluster = Cluster.of(CROWD);
  const { machine } = cluster.join(CROWD + 1);
  const ages = machine.snapshot().map(({ ageMs }) => ageMs);
  assertEquals(ages.filter((ageMs) => ageMs === undefined), []);
  cluster.run((NEW_PERIODS + 2) * PROFILES.lan.probeIntervalMs);
  assertEquals(machine.snapshot().filter(({ ageMs }) => ageMs !== undefined), []);
});

Deno.test("a member that says something new of itself is not a newcomer again", () => {
  const played = new PlayedMachine(3);
  const ageOf = (n: number) => played.machine.snapshot().find(({ id }) => id === idOf(n))?.ageMs;
  assertEquals(ageOf(3), undefined);
  played.hear(3, recordOf(3, { incarnation: 2, tags: { zone: "a" } }));
  assertEquals(ageOf(3), undefined);
  played.hear(3, recordOf(3, { incarnation: 2, state: "dead" }));
  played.hear(3, recordOf(3, { incarnation: 3 }));
  assertEquals(ageOf(3), 0);
});

Deno.test("a new member's age counts from its arrival, whatever updates follow", () => {
  const played = new PlayedMachine(3);
  const ageOf = () => played.machine.snapshot().find(({ id }) => id === idOf(9))?.ageMs;
  played.hear(2, recordOf(9));
  played.wait(100, played.answering());
  played.hear(2, recordOf(9, { state: "suspect" }));
  played.wait(100, played.answering());
  played.hear(9, recordOf(9, { incarnation: 2 }));
  played.wait(100, played.answering());
  assertEquals(ageOf(), 300);
});
