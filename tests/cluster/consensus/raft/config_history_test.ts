import { assertEquals } from "@std/assert";
import type { Change, Config, Entry } from "../../../../lib/cluster/consensus/raft/mod.ts";
import {
  changeConfig,
  ConfigHistory,
} from "../../../../lib/cluster/consensus/raft/config_history.ts";
import { CONFIG_NODES } from "../../../../lib/cluster/consensus/raft/limits.ts";

/** A configuration with so many voters. */
function votersOf(count: number): Config {
  return { voters: Array.from({ length: count }, (_, at) => `n${at + 1}`), learners: [] };
}

/** An entry that makes a configuration of so many voters hold. */
function entryOf(index: number, count: number): Entry {
  return { index, term: 1, type: "config", data: { ...votersOf(count) } };
}

/** Where a history says that the configuration at each index stands. */
function places(history: ConfigHistory, ...indexes: number[]): number[] {
  return indexes.map((index) => history.at(index).index);
}

Deno.test("a configuration applies from its entry on, and the base configuration before that", () => {
  const history = new ConfigHistory({ index: 5, config: votersOf(1) });
  const command: Entry = { index: 6, term: 1, type: "command", data: "x" };
  history.append([command, entryOf(7, 2), entryOf(9, 3)]);
  assertEquals(places(history, 3, 5, 6, 7, 8, 9, 99), [5, 5, 5, 7, 7, 9, 9]);
  assertEquals(history.latest, { index: 9, config: votersOf(3) });
  const { index, config } = new ConfigHistory().latest;
  assertEquals([index, config.voters], [0, []]);
});

Deno.test("truncating an entry drops its configuration, but never the base", () => {
  const history = new ConfigHistory({ index: 5, config: votersOf(1) });
  history.append([entryOf(7, 2), entryOf(9, 3)]);
  history.truncateFrom(10);
  assertEquals(history.latest.index, 9);
  history.truncateFrom(9);
  assertEquals(history.latest.index, 7);
  history.truncateFrom(1);
  assertEquals(history.latest, { index: 5, config: votersOf(1) });
});

Deno.test("compaction drops configurations from before the log's start", () => {
  const history = new ConfigHistory({ index: 5, config: votersOf(1) });
  history.append([entryOf(7, 2), entryOf(9, 3)]);
  history.compactThrough(6);
  assertEquals(places(history, 5, 7, 9), [5, 7, 9]);
  history.compactThrough(8);
  assertEquals(places(history, 5, 7, 9), [7, 7, 9]);
  history.compactThrough(9);
  assertEquals(places(history, 5, 7, 9), [9, 9, 9]);
});

Deno.test("each change gives the expected configuration, and keeps the other fields", () => {
  const two: Config = { voters: ["a", "b"], learners: ["c"], memory: ["b"] };
  const vacant: Config = { ...two, vacant: true };
  const table: [from: Config, change: Change, to: Config][] = [
    [two, { type: "add-learner", node: "d" }, { ...two, learners: ["c", "d"] }],
    [two, { type: "add-learner", node: "d", memory: true }, {
      ...two,
      learners: ["c", "d"],
      memory: ["b", "d"],
    }],
    [vacant, { type: "add-learner", node: "d" }, { ...vacant, learners: ["c", "d"] }],
    // A place that is free is taken by whoever gets the next vote.
    [vacant, { type: "promote", node: "c" }, {
      voters: ["a", "b", "c"],
      learners: [],
      memory: ["b"],
    }],
    [two, { type: "demote", node: "b" }, { voters: ["a"], learners: ["c", "b"], memory: ["b"] }],
    [two, { type: "remove", node: "b" }, { voters: ["a"], learners: ["c"] }],
    [two, { type: "remove", node: "a", vacates: true }, {
      voters: ["b"],
      learners: ["c"],
      memory: ["b"],
      vacant: true,
    }],
    [vacant, { type: "remove", node: "a" }, { voters: ["b"], learners: ["c"], memory: ["b"] }],
    [vacant, { type: "remove", node: "c" }, { ...vacant, learners: [] }],
    [two, { type: "remove", node: "c" }, { ...two, learners: [] }],
    [two, { type: "mark", node: "a", memory: true }, { ...two, memory: ["b", "a"] }],
    [vacant, { type: "mark", node: "c", memory: true }, { ...vacant, memory: ["b", "c"] }],
    [two, { type: "mark", node: "b", memory: false }, { voters: ["a", "b"], learners: ["c"] }],
  ];
  for (const [from, change, to] of table) {
    assertEquals(changeConfig(from, change), to, `${JSON.stringify(change)}, ${from.vacant}`);
  }
});

Deno.test("a configuration's size limit counts voters and learners together", () => {
  const full = (count: number): Config => {
    const { voters } = votersOf(count);
    return { voters: voters.slice(0, 3), learners: voters.slice(3) };
  };
  const add = (count: number) => changeConfig(full(count), { type: "add-learner", node: "new" });
  assertEquals(typeof add(CONFIG_NODES - 1), "object");
  assertEquals(add(CONFIG_NODES), `A configuration has at most ${CONFIG_NODES} nodes`);
});

Deno.test("an invalid configuration change is refused with the reason", () => {
  const two: Config = { voters: ["a", "b"], learners: ["c"] };
  const one: Config = { voters: ["a"], learners: ["c"] };
  const table: [from: Config, change: Change, reason: string][] = [
    [two, { type: "add-learner", node: "a" }, "a is already in the configuration"],
    [two, { type: "add-learner", node: "c" }, "c is already in the configuration"],
    [two, { type: "promote", node: "b" }, "b is not a learner"],
    [two, { type: "demote", node: "c" }, "c is not a voter"],
    [two, { type: "remove", node: "d" }, "d is not in the configuration"],
    [two, { type: "mark", node: "d" }, "d is not in the configuration"],
    [one, { type: "remove", node: "a" }, "The last voter has to stay"],
    [one, { type: "demote", node: "a" }, "The last voter has to stay"],
  ];
  for (const [from, change, reason] of table) assertEquals(changeConfig(from, change), reason);
});
