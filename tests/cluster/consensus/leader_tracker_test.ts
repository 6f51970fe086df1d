import { assertEquals } from "@std/assert";
import { LeaderTracker, reasonText } from "../../../lib/cluster/consensus/leader_tracker.ts";
import { VoterNames } from "../../../lib/cluster/consensus/voter_names.ts";
import { Signal } from "../../../lib/base/core/mod.ts";
import { ManualClock } from "../../support/manual_clock.ts";

Deno.test("reasons for a master change use user-facing wording", () => {
  const TABLE: [reason: Parameters<typeof reasonText>[0], said: string][] = [
    ["started", "this node has just started"],
    [{ granted: 1, voters: 1, cause: "no leader was heard" }, "it is the only voter"],
    [
      { granted: 2, voters: 3, cause: "the link to the leader broke" },
      "elected by 2 of 3 voters: the connection to the master broke",
    ],
    ["the voters changed", "the voters changed"],
    ["no majority of the voters answers", "no majority of the voters answers"],
  ];
  for (const [reason, said] of TABLE) assertEquals(reasonText(reason), said);
});

Deno.test("a node has its vote until it hears that this was taken, from its leader or from others", () => {
  const [WITH, WITHOUT] = [["a", "b", "self"], ["a", "b"]];
  /** What its log says, whom it hears, and what others have told it. */
  const table: [
    latest: string[],
    committed: string[],
    heard: string | undefined,
    told: [leader: string | undefined, voters: string[]],
    hasVote: boolean,
  ][] = [
    [WITH, WITH, "a", ["a", WITH], true],
    [WITH, WITH, undefined, ["a", WITH], true],
    [WITH, WITH, undefined, ["a", WITHOUT], false],
    [WITHOUT, WITH, "a", ["a", WITHOUT], true],
    // Its leader may have died before a majority had that.
    [WITHOUT, WITH, undefined, ["a", WITHOUT], true],
    [WITHOUT, WITH, undefined, ["a", ["a", "b", "c"]], false],
    [WITHOUT, WITH, "a", ["a", ["a", "b", "c"]], true],
    [WITHOUT, WITHOUT, "a", ["a", WITHOUT], false],
  ];
  for (const [latest, committed, heard, [leader, voters], hasVote] of table) {
    const status = () => ({
      ...{ leader: heard, config: { voters: latest }, committedConfig: { voters: committed } },
    });
    const tracker = new LeaderTracker(
      { id: "self", ports: { clock: new ManualClock() } } as never,
      new VoterNames(),
      { record: () => ({ state: "alive" }) } as never,
      { onChange: new Signal(), status } as never,
    );
    tracker.expect({ leader, term: 2, voters, learners: [] });
    assertEquals(tracker.hasVote("self"), hasVote, `${[latest, committed, heard, leader, voters]}`);
  }
});

Deno.test("a master that leaves does not deny that it leads while it does", () => {
  for (const isLeader of [true, false]) {
    const sent: unknown[] = [];
    const tracker = new LeaderTracker(
      { id: "self", ports: { clock: new ManualClock() } } as never,
      new VoterNames(),
      {
        record: () => ({ state: "left" }),
        member: () => ({ removed: false }),
        send: (_: string, { master }: { master: unknown }) => sent.push(master),
      } as never,
      { onChange: new Signal(), isLeader } as never,
    );
    tracker.expect({ leader: "self", term: 2, voters: ["a", "self"], learners: [] });
    tracker.answer("a", { type: "master-query", master: "self", term: 2 });
    assertEquals(sent, [isLeader ? "self" : null]);
  }
});
