import { assertEquals } from "@std/assert";
import { clusterHealth } from "../../../../lib/messaging/client/surveys/mod.ts";
import type { MembersView, MemberView } from "../../../../lib/base/wire/mod.ts";

const NOW = Date.parse("2026-01-01T03:00:00Z");

type Given = [name: string, role: MemberView["role"], state?: MemberView["state"]];

function viewOf(master: string | null, ...members: Given[]): MembersView {
  return {
    cluster: "c",
    master,
    term: 1,
    masterSince: "2026-01-01T00:00:00Z",
    members: members.map(([name, role, state = "alive"]) => ({
      ...{ id: name, name, address: `${name}:1`, state, role, tags: {}, services: [] },
      since: "2026-01-01T00:00:00Z",
    })),
  };
}

const CASES: [MembersView, level: string, mayFail: number, sentence: string][] = [
  [
    viewOf("ada", ["ada", "master"], ["b", "voter"], ["c", "voter"], ["d", "voter"], [
      "e",
      "voter",
    ]),
    "good",
    2,
    "All 5 members are alive; ada has been the master for 3h0m; any 2 may fail",
  ],
  [
    viewOf("ada", ["ada", "master"], ["bob", "voter"], ["eve", "voter", "dead"]),
    "doubtful",
    0,
    "2 of 3 members are alive: eve is dead; ada has been the master for 3h0m; no other may fail",
  ],
  [
    viewOf("ada", ["ada", "master"], ["bob", "voter", "suspect"], ["eve", "voter"]),
    "doubtful",
    1,
    "3 of 3 members are alive: bob is suspect; ada has been the master for 3h0m; any one may fail",
  ],
  [
    viewOf(null, ["ada", "voter"], ["bob", "voter", "dead"], ["eve", "voter", "dead"]),
    "bad",
    0,
    "1 of 3 members is alive: bob is dead, eve is dead; there is no master, and nothing can be written",
  ],
  [
    viewOf(null),
    "bad",
    0,
    "The node has not joined a cluster yet; there is no master, and nothing can be written",
  ],
  [
    viewOf("ada", ["ada", "master"]),
    "good",
    0,
    "The only member is alive; ada has been the master for 3h0m; add two members to tolerate a " +
    "failure",
  ],
  [
    viewOf("ada", ["ada", "master"], ["bob", "learner"]),
    "good",
    0,
    "All 2 members are alive; ada has been the master for 3h0m; without ada nothing can be written",
  ],
  [
    // Its master has not noticed yet that it is alone.
    viewOf("ada", ["ada", "master"], ["bob", "voter", "dead"], ["eve", "voter", "dead"]),
    "bad",
    0,
    "1 of 3 members is alive: bob is dead, eve is dead; ada has been the master for 3h0m; " +
    "a majority of the voters is gone",
  ],
  [
    viewOf("ada", ["ada", "master", "suspect"]),
    "doubtful",
    0,
    "1 of 1 members is alive: ada is suspect; ada has been the master for 3h0m; add two members to tolerate a failure",
  ],
  [
    viewOf("ada", ["ada", "master"], ["bob", "voter"]),
    "good",
    0,
    "All 2 members are alive; ada has been the master for 3h0m; no other may fail",
  ],
  // Where members do not keep the state, any of them may go but the last.
  [
    { ...viewOf("ada", ["ada", "master"], ["bob", "member"], ["eve", "member"]), stateIn: "etcd" },
    "good",
    2,
    "All 3 members are alive; ada has been the master for 3h0m; the state is in etcd",
  ],
  [
    { ...viewOf(null, ["ada", "member"]), stateIn: "etcd" },
    "bad",
    0,
    "The only member is alive; there is no master: one will be elected within seconds if etcd " +
    "answers",
  ],
  [
    { ...viewOf("ada", ["ada", "master"]), masterSince: "long ago" },
    "good",
    0,
    "The only member is alive; ada is the master; add two members to tolerate a failure",
  ],
];

Deno.test("a cluster's health is one sentence", async (t) => {
  for (const [view, level, mayFail, sentence] of CASES) {
    await t.step(sentence, () => {
      const health = clusterHealth(view, NOW);
      assertEquals([health.level, health.mayFail, health.sentence], [level, mayFail, sentence]);
    });
  }
});

Deno.test("members that left or were removed, and guests, are not counted", () => {
  const view = viewOf("ada", ["ada", "master"], ["bob", "member", "left"], ["g", "guest", "guest"]);
  const [ada, bob, guest] = view.members as [MemberView, MemberView, MemberView];
  const old: MemberView = { ...ada, id: "old", state: "dead", superseded: true };
  const health = clusterHealth({ ...view, members: [old, ada, bob, guest] }, NOW);
  assertEquals([health.level, health.alive, health.members], ["good", 1, 1]);
});

Deno.test("three of many absent members are named", () => {
  const gone = ["b", "c", "d", "e", "f"].map((name): Given => [name, "member", "dead"]);
  const { sentence } = clusterHealth(viewOf("ada", ["ada", "master"], ...gone), NOW);
  assertEquals(
    sentence.split("; ")[0],
    "1 of 6 members is alive: b is dead, c is dead, d is dead, and 2 more are suspect or dead",
  );
});

Deno.test("one further absent member is reported in the singular", () => {
  const gone = ["b", "c", "d", "e"].map((name): Given => [name, "member", "dead"]);
  const { sentence } = clusterHealth(viewOf("ada", ["ada", "master"], ...gone), NOW);
  assertEquals(
    sentence.split("; ")[0]?.endsWith(", and 1 more is suspect or dead"),
    true,
    sentence,
  );
});
