import { assertEquals, assertThrows } from "@std/assert";
import { UsageError } from "../../lib/cli/exit_code.ts";
import { parseFlags } from "../../lib/cli/arguments/flags.ts";
import { planOf, REHEARSAL_FLAGS } from "../../lib/cli/arguments/rehearsal_flags.ts";

/** What is rehearsed when that is typed, or why nothing is. */
function planned(typed: string) {
  const args = parseFlags(typed.split(" ").filter((each) => each !== ""), REHEARSAL_FLAGS);
  try {
    return planOf(args);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    return error.message;
  }
}

Deno.test("each number of a rehearsal has its bounds", () => {
  const accepted: [typed: string, bounds: [least: string, most: string, outside: string[]]][] = [
    ["--nodes", ["2", "10000", ["1", "10001"]]],
    ["--seed", ["0", "4294967295", ["4294967296"]]],
    ["--for", ["1ms", "60m", ["61m"]]],
    ["--loss", ["0%", "99.9%", ["100%", "5", "-1%"]]],
  ];
  for (const [flag, [least, most, outside]] of accepted) {
    for (const value of [least, most]) {
      assertEquals(typeof planned(`${flag} ${value}`), "object", `${flag} ${value}`);
    }
    for (const value of outside) {
      const refused = () => {
        const said = planned(`${flag}=${value}`);
        if (typeof said === "string") throw new UsageError(said);
      };
      assertThrows(refused, UsageError, undefined, `${flag} ${value}`);
    }
  }
  const plan = planned("");
  assertEquals(plan, {
    ...{ nodes: 5, seed: 1, profile: "lan", loss: 0, latencyMs: 1, durationMs: 60_000 },
    faults: [],
  });
});

Deno.test("each fault is read from its own flag", () => {
  const table: [typed: string, fault: object][] = [
    ["--kill 3@1s", { type: "kill", at: 1_000, member: 3 }],
    ["--kill 2@0+500ms", { type: "kill", at: 0, member: 2, forMs: 500 }],
    ["--off 4@0s", { type: "silence", at: 0, member: 4 }],
    ["--off 4@1s+1s", { type: "silence", at: 1_000, member: 4, forMs: 1_000 }],
    ["--stop 2@1s+100ms", { type: "pause", at: 1_000, forMs: 100, member: 2 }],
    ["--slow 5@0ms+1s", { type: "slow", at: 0, forMs: 1_000, byMs: 1_000, member: 5 }],
    ["--leave 1@1500ms", { type: "leave", at: 1_500, member: 1 }],
    ["--join 6@1s", { type: "join", at: 1_000, member: 6 }],
    ["--partition 1,2/3@1s+2s", {
      type: "partition",
      at: 1_000,
      forMs: 2_000,
      parts: [[1, 2], [3]],
    }],
    ["--cut 5/1@1s+3s", { type: "cut", at: 1_000, forMs: 3_000, from: 5, to: 1 }],
  ];
  for (const [typed, fault] of table) {
    const plan = planned(typed);
    assertEquals<unknown>(typeof plan === "string" ? plan : plan.faults, [fault], typed);
  }
  const plan = planned("--latency 3ms --loss 2.5% --seed 7 --profile wan --nodes 9 --for 2s");
  assertEquals(plan, {
    ...{ nodes: 9, seed: 7, profile: "wan", loss: 0.025, latencyMs: 3, durationMs: 2_000 },
    faults: [],
  });
});

Deno.test("an invalid fault's error shows the flag's format", () => {
  const [moment, lasting] = ["N@T or N@T+D, like 3@10s+5s", "N@T+D, like 2@5s+10s"];
  const parts = "A,B/C,D@T+D, like 1,2/3,4,5@10s+10s";
  const table: [typed: string, says: string][] = [
    ["--kill 3", `Invalid --kill "3": expected ${moment}`],
    ["--off 3@1s+1s+1s", `Invalid --off "3@1s+1s+1s": expected ${moment}`],
    ["--stop 2@1s", `Invalid --stop "2@1s": add a duration: ${lasting}`],
    ["--slow 2@1s", `Invalid --slow "2@1s": add a duration: ${lasting}`],
    ["--leave 3@1s+1s", 'Invalid --leave "3@1s+1s": expected N@T, like 4@20s'],
    ["--join 6", 'Invalid --join "6": expected N@T, like 4@20s'],
    ["--partition 1/2@1s", `Invalid --partition "1/2@1s": add a duration: ${parts}`],
    ["--cut 1/2@1s", 'Invalid --cut "1/2@1s": add a duration: A/B@T+D, like 1/2@10s+10s'],
    [
      "--cut 1/2/3@1s+1s",
      'Invalid --cut "1/2/3@1s+1s": expected two members separated by /, like 1/2',
    ],
    ["--kill 0@1s", 'Invalid --kill "0@1s": "0" is not a member: they are numbered from 1'],
    ["--kill x@1s", 'Invalid --kill "x@1s": "x" is not a member: they are numbered from 1'],
    ["--kill 1@5", 'Invalid --kill "1@5": Invalid duration "5": give it a unit, like 5s or 5ms'],
    ["--kill 6@1s", "There is no member 6 to kill: --nodes is 5"],
    ["--partition 1,2/6@1s+1s", "There is no member 6 to partition: --nodes is 5"],
    ["--cut 7/1@1s+1s", "There is no member 7 to cut: --nodes is 5"],
    ["--cut 1/7@1s+1s", "There is no member 7 to cut: --nodes is 5"],
    ["--kill 6@1s --join 6@1s", "There is no member 6 to kill: --nodes is 5"],
    ["--for 2500ms --kill 3@2500ms", 'A "kill" at 2.5s is after the end: --for is 2.5s'],
    ["--for 61m", "Invalid --for: at most 60 minutes"],
    ["--loss 5", 'Invalid --loss "5": expected a percentage below 100%, like 5%'],
  ];
  for (const [typed, says] of table) assertEquals(planned(typed), says);
});

Deno.test("only an absent member can join, and faults must name distinct, existing members", () => {
  const there = (member: number, at: string, free: number) =>
    `Member ${member} already exists at ${at}: give a new member a new number, like ` +
    `${free}@${at}`;
  const table: [typed: string, says: string | undefined][] = [
    ["--join 6@1s", undefined],
    ["--join 3@2s", there(3, "2s", 6)],
    ["--join 3@2s --kill 3@1s", undefined],
    ["--join 3@2s --off 3@1s", undefined],
    ["--join 3@2s --leave 3@2s", undefined],
    ["--join 3@2s --leave 3@3s", there(3, "2s", 6)],
    ["--join 3@2s --stop 3@1s+5s", there(3, "2s", 6)],
    ["--join 8@1s --join 8@2s", there(8, "2s", 9)],
    ["--join 8@1s --kill 8@2s", undefined],
    ["--join 8@3s --kill 8@2s", "There is no member 8 to kill: --nodes is 5"],
    ["--partition 1,2/2,3@1s+1s", "a member can be on only one side"],
    ["--partition 1,2@1s+1s", "separate the sides of a partition with /, like 1,2/3,4,5"],
    ["--cut 1/1@1s+1s", "expected two members separated by /, like 1/2"],
    ["--cut 1@1s+1s", "expected two members separated by /, like 1/2"],
    ["--cut 1/2@1s+1s", undefined],
    ["--join 10000@1s", undefined],
    ["--kill 10001@1s", '"10001" is not a member: they are numbered from 1'],
    ["--kill 1@59999ms", undefined],
    ["--kill 1@60s", 'A "kill" at 60s is after the end: --for is 60s'],
  ];
  for (const [typed, says] of table) {
    const plan = planned(typed);
    assertEquals(typeof plan === "string" ? plan.replace(/^Invalid .*": /, "") : undefined, says);
  }
});
