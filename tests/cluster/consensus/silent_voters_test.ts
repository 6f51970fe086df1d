import { assertEquals } from "@std/assert";
import { silentSince } from "../../../lib/cluster/consensus/missing_voters.ts";
import type { ConsensusStatus } from "../../../lib/cluster/consensus/raft/mod.ts";

/** A master of voters that answered last at those times. */
function master(answeredAt: Record<string, number>, role = "leader"): ConsensusStatus {
  return {
    ...{ id: "n1", role, electionTimeoutMs: 900 },
    config: { voters: ["n1", ...Object.keys(answeredAt)], learners: [] },
    progress: Object.fromEntries(
      Object.entries(answeredAt).map(([id, at]) => [id, { answeredAt: at }]),
    ),
  } as unknown as ConsensusStatus;
}

Deno.test("a master reports silent voters only if they cost it the majority", () => {
  const table: [status: ConsensusStatus, now: number, silent: string[]][] = [
    [master({ n2: 900, n3: 950 }), 1_300, ["n2", "n3"]],
    [master({ n2: 1_000, n3: 950 }), 1_300, []],
    [master({ n2: 1_001, n3: 1_002, n4: 5 }), 1_300, []],
    [master({ n2: 1_001, n3: 2, n4: 5 }), 1_300, ["n3", "n4"]],
    [master({ n2: -Infinity }), 1_300, ["n2"]],
    // Round trips of a third of the time until an election are borne.
    [master({ n2: 900, n3: 950 }), 1_299, []],
    [master({ n2: 900, n3: 950 }, "follower"), 1_300, []],
  ];
  for (const [status, now, silent] of table) assertEquals(silentSince(status, 1_000, now), silent);
});
