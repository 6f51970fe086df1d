import { assertEquals } from "@std/assert";
import { likeliestFirst } from "../../../../../lib/cli/commands/apps/volume/compare_command.ts";
import type { VolumeView } from "../../../../../lib/hosting/apps/protocol/mod.ts";

const ADA = { name: "ada" };
const GRACE = { name: "grace" };
const FAILOVER = { from: "ada", to: "grace", lostSince: Date.parse("2026-02-01") };
const RESTORED = { member: GRACE, id: "20260301T000000Z" };
const RETURNED = { member: ADA, id: "20260201T000100Z" };
const EMPTIED = { member: ADA, id: "20260215T000000Z-emptied" };
const UNDATED = { member: ADA, id: "undated" };
const OLD = { member: ADA, state: "old" };

Deno.test("a comparison takes what a failover or a standby has left, before other copies", () => {
  const cases = [
    { previousCopies: [RETURNED, RESTORED], pastFailover: FAILOVER, expected: RETURNED },
    { previousCopies: [EMPTIED, RETURNED, RESTORED], pastFailover: FAILOVER, expected: EMPTIED },
    { previousCopies: [EMPTIED], copies: [OLD], pastFailover: FAILOVER, expected: OLD },
    { previousCopies: [UNDATED, RESTORED], copies: [OLD], expected: RESTORED },
  ];
  for (const { expected, ...view } of cases) {
    const [first] = likeliestFirst({ copies: [], ...view } as unknown as VolumeView);
    assertEquals<unknown>(first, expected);
  }
});
