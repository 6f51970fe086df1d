import { assert, assertEquals } from "@std/assert";
import {
  type Fault,
  keptBytes,
  PROFILES,
  Rehearsal,
  type RehearsalSize,
  schedule,
} from "../../../lib/cluster/rehearsal/mod.ts";
import { collectGarbage } from "../../support/collect_garbage.ts";
import { cpuMsOf } from "../../support/cpu_time.ts";

/** What each member sends, in messages and bytes a second, once all are at work. */
function traffic(rehearsal: Rehearsal, nodes: number): { messages: number; bytes: number } {
  rehearsal.run(3_000);
  const before = rehearsal.traffic();
  rehearsal.run(12_000);
  const { messages, bytes } = rehearsal.traffic();
  const memberSeconds = nodes * 12;
  return {
    messages: (messages - before.messages) / memberSeconds,
    bytes: (bytes - before.bytes) / memberSeconds,
  };
}

/** Milliseconds until somebody suspects each of some members that fall silent, in the mean. */
function firstSuspicionMs(light: boolean): number {
  const waits: number[] = [];
  for (let seed = 1; seed <= 60; seed++) {
    const rehearsal = new Rehearsal({
      nodes: 60,
      seed,
      light,
      conditions: { transport: "datagrams" },
    });
    rehearsal.run(1_000);
    const victims = [5, 10, 15, 20, 25];
    for (const victim of victims) rehearsal.silence(victim);
    const endedAt = rehearsal.now;
    const suspected = new Map<number, number>();
    const areAllSuspected = () => {
      const last = rehearsal.timeline.beliefs.at(-1);
      if (last !== undefined && !suspected.has(last.subject)) suspected.set(last.subject, last.at);
      return suspected.size === victims.length;
    };
    assert(rehearsal.runUntil(areAllSuspected, 10_000) !== undefined);
    for (const at of suspected.values()) waits.push(at - endedAt);
  }
  return waits.reduce((sum, wait) => sum + wait, 0) / waits.length;
}

function assertWithin(share: number, value: number, wanted: number, what: string): void {
  assert(Math.abs(value / wanted - 1) <= share, `${what}: ${value}, and not about ${wanted}`);
}

Deno.test("a thousand members form at once, in little memory, with the per-member traffic of a hundred", async () => {
  await collectGarbage();
  const before = Deno.memoryUsage().heapUsed;
  let thousand!: Rehearsal;
  const tookMs = cpuMsOf(() => {
    thousand = new Rehearsal({ nodes: 1_000, seed: 1, measuresBytes: true });
  });
  await collectGarbage();
  const bytes = Deno.memoryUsage().heapUsed - before;
  // It takes less than one; to introduce each to each took minutes.
  assert(tookMs < 60_000, `it took ${Math.round(tookMs)} ms`);
  assert(bytes < 120 * 1_000 ** 2, `${bytes} bytes: over 120 a pair`);
  assert(thousand.isWhole);

  const few = traffic(new Rehearsal({ nodes: 100, seed: 1, measuresBytes: true }), 100);
  const many = traffic(thousand, 1_000);
  assertWithin(0.05, many.messages, few.messages, "messages a member and second");
  assertWithin(0.05, many.bytes, few.bytes, "bytes a member and second");
  assertEquals(thousand.timeline.beliefs, []);
});

Deno.test("light members detect silence as quickly as full ones", () => {
  assertWithin(
    0.1,
    firstSuspicionMs(true),
    firstSuspicionMs(false),
    "ms until the first suspicion",
  );
});

for (const nodes of [24, 300]) {
  Deno.test(`${nodes} light members learn of deaths, leaves and joins like full ones`, () => {
    const rehearsal = new Rehearsal({ nodes, seed: 2, light: true });
    const isSeen = (member: number, state: "alive" | "dead" | "left") =>
      rehearsal.runUntil(() => rehearsal.isSeen(member, state), 15_000) !== undefined;
    rehearsal.kill(7);
    assert(isSeen(7, "dead"));
    rehearsal.input(rehearsal.process(8), { type: "leave" });
    assert(isSeen(8, "left"));
    rehearsal.join(nodes + 1, 5);
    assert(isSeen(nodes + 1, "alive"));
    // Killed, it comes back to its address and its name in another life.
    rehearsal.join(7, 6);
    assert(isSeen(7, "alive"));
    assert(rehearsal.isWhole);
    const { machine } = rehearsal.process(20);
    assertEquals(
      machine.members().length,
      nodes + 2,
      "two lives of one, one that left, one that came",
    );
    assertEquals(machine.liveCount(), nodes);
    assertEquals(machine.memberByName("n7")?.id, rehearsal.process(7).id);
    assertEquals(machine.memberByName("n8")?.state, "left");
    assertEquals(machine.memberByName("n9")?.isSelf, false);
  });
}

/** Rehearsals of a second each, in which members meet, hear of deaths, and suspect each other. */
const MEASURED: readonly Omit<RehearsalSize, "profile">[] = [
  { nodes: 600, durationMs: 10_000, loss: 0, faults: [] },
  { nodes: 300, durationMs: 15_000, loss: 0, faults: killsOf(3, 4, 5, 6) },
  { nodes: 60, durationMs: 30_000, loss: 0.25, faults: [] },
];

function killsOf(...members: number[]): Fault[] {
  return members.map((member, at) => ({ type: "kill", member, at: 2_000 * at }));
}

/** How many bytes a rehearsal has kept at its end. */
async function keptBy({ nodes, durationMs, loss, faults }: RehearsalSize): Promise<number> {
  await collectGarbage();
  const before = Deno.memoryUsage().heapUsed;
  const rehearsal = new Rehearsal({ nodes, seed: 1, conditions: { loss } });
  schedule(rehearsal, faults);
  rehearsal.run(durationMs);
  await collectGarbage();
  const bytes = Deno.memoryUsage().heapUsed - before;
  assertEquals(rehearsal.now, durationMs);
  return bytes;
}

Deno.test("a rehearsal's memory use matches the estimate", async () => {
  for (const measured of MEASURED) {
    const size = { ...measured, profile: PROFILES.lan };
    const [bytes, reckoned] = [await keptBy(size), keptBytes(size)];
    const share = reckoned / bytes;
    assert(share > 0.9 && share < 1.6, `${size.nodes}: ${reckoned} reckoned, and ${bytes} kept`);
  }
});
