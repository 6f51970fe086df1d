import { assertAlmostEquals, assertEquals } from "@std/assert";
import { PROFILES, retransmitLimit } from "../../../lib/cluster/membership/swim/mod.ts";
import {
  type Fault,
  keptBytes,
  rehearsalBytes,
  type RehearsalSize,
} from "../../../lib/cluster/rehearsal/mod.ts";
import {
  FULL_MEMBERS,
  FULL_PAIR_BYTES,
  MEMBER_BYTES,
  NEWS_BYTES,
  NEWS_MAX,
  PAIR_BYTES,
  PROGRAM_BYTES,
} from "../../../lib/cluster/rehearsal/limits.ts";

// Whether the figures are right is measured in `reach_slow_test.ts`; here is what they are for.

const profile = { ...PROFILES.lan, probeIntervalMs: 500, helpers: 1 };
const SIZE: RehearsalSize = { nodes: 100, durationMs: 5_000, profile, loss: 0, faults: [] };

/** Of how many changes each member hears, as it is reckoned. */
function newsOf(size: Partial<RehearsalSize>): number {
  const { nodes } = { ...SIZE, ...size };
  return (keptBytes({ ...SIZE, ...size }) / nodes - nodes * FULL_PAIR_BYTES) / NEWS_BYTES;
}

Deno.test("a small rehearsal's memory estimate covers full rosters and their changes", () => {
  assertEquals(keptBytes(SIZE), 100 * 100 * FULL_PAIR_BYTES);
  assertEquals(rehearsalBytes(SIZE), PROGRAM_BYTES + 2 * keptBytes(SIZE));
  const table: [fault: Fault, news: number][] = [
    [{ at: 0, type: "kill", member: 1 }, 1],
    [{ at: 0, type: "silence", member: 1 }, 1],
    [{ at: 0, type: "kill", member: 1, forMs: 9 }, 2],
    [{ at: 0, type: "leave", member: 1 }, 2],
    [{ at: 0, type: "slow", member: 1, byMs: 9, forMs: 3_000 }, 3],
    [{ at: 0, type: "partition", parts: [[1, 2], [3]], forMs: 9 }, 6],
  ];
  for (const [fault, news] of table) {
    assertAlmostEquals(newsOf({ faults: [fault] }), news, 1e-6, fault.type);
    assertAlmostEquals(newsOf({ faults: [fault, fault] }), 2 * news, 1e-6, fault.type);
  }
});

Deno.test("the memory estimate for false suspicions under loss is bounded", () => {
  // Ten probes each, of which one goes wrong when the direct one and that by a helper are lost.
  assertAlmostEquals(newsOf({ loss: 0.1 }), 100 * 10 * (5.6 * 0.1 ** 2) ** 2, 1e-6);
  assertAlmostEquals(newsOf({ loss: 1 }), 100 * 10 * 0.08, 1e-6);
  assertAlmostEquals(newsOf({ loss: 1, durationMs: 5_000_000 }), 100 * NEWS_MAX, 1e-6);
});

Deno.test("a large rehearsal's memory estimate covers only the members that have met", () => {
  const each = (size: Partial<RehearsalSize>) => {
    const { nodes } = { ...SIZE, ...size };
    return keptBytes({ ...SIZE, ...size }) / nodes;
  };
  const [full, light] = [FULL_MEMBERS, FULL_MEMBERS + 1];
  assertAlmostEquals(each({ nodes: full }), full * FULL_PAIR_BYTES, 1e-6);
  // Whom it probed, and who did so with it.
  assertAlmostEquals(each({ nodes: light }), MEMBER_BYTES + 20 * PAIR_BYTES, 1e-6);
  const faults: Fault[] = [{ at: 0, type: "kill", member: 1 }];
  const met = 20 + retransmitLimit(profile, light);
  const withNews = MEMBER_BYTES + met * PAIR_BYTES + NEWS_BYTES;
  assertAlmostEquals(each({ nodes: light, faults }), withNews, 1e-6);
  const all = MEMBER_BYTES + light * PAIR_BYTES;
  assertAlmostEquals(each({ nodes: light, durationMs: 500_000 }), all, 1e-6);
});
