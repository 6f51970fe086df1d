import { assertEquals } from "@std/assert";
import type { Member } from "../../../lib/cluster/membership/swim/mod.ts";
import { STARTUP_GRACE_MS } from "../../../lib/cluster/consensus/limits.ts";
import { keptHere, ReportedCounts, secondCopyOf } from "../../../lib/cluster/consensus/copies.ts";
import {
  missingAdvice,
  missingVoters,
  StartupGrace,
} from "../../../lib/cluster/consensus/missing_voters.ts";
import { ManualClock } from "../../support/manual_clock.ts";
import { type VoterName, VoterNames } from "../../../lib/cluster/consensus/voter_names.ts";
import { quorumWarnings, type VotersView } from "../../../lib/cluster/consensus/quorum_warnings.ts";
import { noQuorum } from "../../../lib/cluster/state/state_errors.ts";

const ADA = { id: "a", name: "ada", state: "alive", tags: {} } as const;
const GRACE = { id: "b", name: "grace", state: "alive", tags: {} } as const;
const ALAN = { id: "c", name: "alan", state: "alive", tags: {} } as const;

const NOBODY = { silent: [], left: [] };

function voter({ id, name }: { id: string; name: string }): VoterName {
  return { id, name, address: `${name}:8001` };
}

const CASES: readonly (readonly [what: string, view: VotersView, beginnings: string[]])[] = [
  [
    "one member",
    { members: [ADA], leader: "a", voters: ["a"], missing: NOBODY, hasCopy: true },
    [],
  ],
  [
    "two members, one voter",
    { members: [ADA, GRACE], leader: "a", voters: ["a"], missing: NOBODY, hasCopy: true },
    ["Two members have one voter, ada: without it nothing can be written"],
  ],
  [
    "the only voter is an observer",
    {
      members: [{ ...ADA, tags: { "muster.observer": "true" } }],
      leader: "a",
      voters: ["a"],
      missing: NOBODY,
      hasCopy: true,
    },
    [
      "ada is an observer, but its data directory makes it the only voter: it will give up its " +
      "vote when a member that may vote joins",
    ],
  ],
  [
    "the third is dead",
    {
      members: [ADA, GRACE, { ...ALAN, state: "dead" }],
      leader: "b",
      voters: ["b"],
      missing: NOBODY,
      hasCopy: true,
    },
    ["Two members have one voter, grace: without it nothing can be written"],
  ],
  [
    "three voters",
    {
      members: [ADA, GRACE, ALAN],
      leader: "a",
      voters: ["a", "b", "c"],
      missing: NOBODY,
      hasCopy: true,
    },
    [],
  ],
  [
    "three voters, of whom one is dead",
    {
      members: [ADA, GRACE, { ...ALAN, state: "dead" }],
      leader: "a",
      voters: ["a", "b", "c"],
      missing: { silent: [voter(ALAN)], left: [] },
      hasCopy: true,
    },
    [],
  ],
  [
    "a master whose voters are not known yet",
    { members: [ADA, GRACE], leader: "a", voters: [], missing: NOBODY, hasCopy: true },
    [],
  ],
  [
    "no majority",
    {
      members: [ADA, GRACE, ALAN],
      leader: undefined,
      voters: ["a", "b", "c"],
      missing: { silent: [voter(GRACE), voter(ALAN)], left: [] },
      hasCopy: true,
    },
    ["There is no master: no answer from grace (grace:8001), alan (alan:8001) of 3 voters"],
  ],
  [
    "one left in order, and one is silent",
    {
      members: [ADA],
      leader: undefined,
      voters: ["a", "b", "c"],
      missing: { silent: [voter(GRACE)], left: [voter(ALAN)] },
      hasCopy: true,
    },
    [
      "There is no master: no answer from grace (grace:8001) of 3 voters, and alan (alan:8001) left",
    ],
  ],
  [
    "all others left in order",
    {
      members: [ADA],
      leader: undefined,
      voters: ["a", "b"],
      missing: { silent: [], left: [voter(GRACE)] },
      hasCopy: true,
    },
    ["There is no master: grace (grace:8001) of 2 voters left"],
  ],
  [
    "an election",
    {
      members: [ADA, GRACE],
      leader: undefined,
      voters: ["a", "b"],
      missing: NOBODY,
      hasCopy: true,
    },
    ["There is no master: none is elected yet"],
  ],
];

Deno.test("status names the voters when a crash would stop writes, or has stopped them", () => {
  for (const [what, view, beginnings] of CASES) {
    assertEquals(quorumWarnings(view).map((note) => note.split(";")[0]), beginnings, what);
  }
});

Deno.test("forced recovery is not suggested during a graceful shutdown", () => {
  const view = { members: [ADA], leader: undefined, voters: ["a", "b", "c"], hasCopy: true };
  const [silent, left] = [[voter(GRACE)], [voter(ALAN)]];
  for (const missing of [{ silent: [], left }, { silent, left }]) {
    assertEquals(quorumWarnings({ ...view, missing })[0]?.includes("--force-new-cluster"), false);
  }
  const [note] = quorumWarnings({ ...view, missing: { silent, left: [] } });
  assertEquals(note?.includes("--force-new-cluster"), true);
});

Deno.test("forced recovery is not suggested during the startup grace period", () => {
  const clock = new ManualClock();
  const startupGrace = new StartupGrace(clock);
  const advice = () => {
    const { isYoung } = startupGrace;
    const seen = { self: "a", voters: ["a", "b"], names: new VoterNames(), unheard: ["b"] };
    return missingAdvice(missingVoters({ ...seen, member: () => undefined, isYoung }));
  };
  assertEquals(advice().includes("--force-new-cluster"), false);
  clock.advance(STARTUP_GRACE_MS);
  assertEquals(advice().includes("--force-new-cluster"), true);
  const led = new StartupGrace(clock);
  led.end();
  assertEquals(led.isYoung, false);
});

Deno.test("a voter that runs again without its folder is missed all the same, and the advice says so", () => {
  const at = { address: "grace:8001" };
  const names = new VoterNames([{ id: "b", name: "grace", ...at }]);
  const again = { id: "c", name: "grace", state: "alive", ...at } as Member;
  const seen = { self: "a", voters: ["a", "b"], names, member: () => undefined, unheard: ["b"] };
  const advice = (members: Member[]) => missingAdvice(missingVoters({ ...seen, members }));
  assertEquals(advice([again]).includes("grace with its original data directory"), true);
  for (const other of [{ state: "dead" }, { id: "b" }, { address: "ada:8001" }] as const) {
    assertEquals(advice([{ ...again, ...other }]).includes("folder"), false);
  }
});

Deno.test("NO_QUORUM has no names or advice when no voter is known to be missing", () => {
  const { message } = noQuorum({ silent: [], left: [] }, undefined);
  assertEquals(message, "No majority of the voters agrees on a master: none is elected yet");
});

Deno.test("the missing voters never include the node itself, and have names after they are forgotten", () => {
  const names = new VoterNames([{ id: "b", name: "grace", address: "grace:8001" }]);
  const member = (id: string) =>
    id === "a" ? { id, name: "ada", address: "ada:8001", state: "left" } as Member : undefined;
  const seen = { self: "a", voters: ["a", "b", "c"], names, member, unheard: ["a", "b"] };
  const { silent, left } = missingVoters(seen);
  assertEquals([silent.map(({ name }) => name), left], [["grace", "c"], []]);
  names.merge(["b"], () => undefined);
  assertEquals(names.all, [{ id: "b", name: "grace", address: "grace:8001" }]);
  names.merge([], () => undefined);
  assertEquals(names.all.length, 1);
  names.merge(["c"], () => undefined);
  assertEquals(names.all, []);
});

Deno.test("missing voters are named in the same order, whichever member noticed first", () => {
  const named = (dead: string, unheard: string[]) => {
    const member = (id: string) =>
      ({ id, name: id, state: id === dead ? "dead" : "alive" }) as Member;
    const seen = { self: "a", voters: ["a", "b", "c"], names: new VoterNames(), member, unheard };
    return missingVoters(seen).silent.map(({ name }) => name);
  };
  assertEquals([named("b", ["c"]), named("c", ["b"]), named("", ["c"])], [
    ...[["b", "c"], ["b", "c"], ["c"]],
  ]);
});

Deno.test("stale reads are promised only while somebody has a copy", () => {
  const view = {
    members: [ADA],
    leader: undefined,
    voters: ["b"],
    missing: { silent: [voter(GRACE)], left: [] },
  };
  for (const hasCopy of [true, false]) {
    const [note = ""] = quorumWarnings({ ...view, hasCopy });
    assertEquals(note.includes("stale reads"), hasCopy);
  }
});

Deno.test("with two members status says who has what, in one sentence each", () => {
  const two = {
    members: [ADA, GRACE],
    voters: ["a"],
    learners: ["b"],
    missing: NOBODY,
    hasCopy: true,
  };
  const counted = (copies: number) =>
    quorumWarnings({ ...two, leader: "a", counts: { copies, disks: copies } });
  assertEquals(counted(2).map((note) => note.split("; ")[1]), [
    "grace also stores every acknowledged write",
  ]);
  assertEquals(counted(1).map((note) => note.split("; ")[1]), [
    "there is one copy, because grace is not in sync",
  ]);
  const members = [ADA, { ...GRACE, state: "dead" }] as const;
  const alone = { ...two, members, leader: "a" };
  assertEquals(quorumWarnings({ ...alone, counts: { copies: 1, disks: 1 } }), [
    "New writes have only one copy, because grace is down: start it again",
  ]);
  assertEquals(quorumWarnings({ ...alone, learners: [], counts: { copies: 1, disks: 1 } }), []);
});

Deno.test("the second of two members reports what it stores, and claims no more than it can know", () => {
  const missing = { silent: [voter(ADA)], left: [] };
  const members = [{ ...ADA, state: "dead" }, GRACE] as const;
  const view = { members, leader: undefined, voters: ["a"], missing, hasCopy: true };
  const kept = (isWhole: boolean, others: string[] = []) => {
    const second = { voter: "ada", lastIndex: 7, isWhole, others };
    const [, note] = quorumWarnings({ ...view, second });
    assertEquals(note, keptHere(second));
    return note;
  };
  assertEquals(
    kept(true),
    "ada was the only voter; this directory has everything that ada acknowledged while " +
      "connected to this node, up to entry 7; any later writes are only in that node's " +
      "directory: if that voter is lost for good, restart this node with --force-new-cluster",
  );
  assertEquals(
    kept(false),
    "ada was the only voter; this directory has everything up to entry 7, and nothing that ada " +
      "acknowledged later: if that voter is lost for good, restart this node with " +
      "--force-new-cluster",
  );
  assertEquals(
    kept(false, ["alan"])?.split(", ").at(-1),
    "restart whichever of this node and alan has the latest entry with --force-new-cluster",
  );
});

Deno.test("a second copy trusts the voter's count only if it is the only learner with a data directory", () => {
  const told = new ReportedCounts();
  const seen = (learners: string[], memory: string[] = [], isDurable = true) =>
    secondCopyOf({
      id: "b",
      isDurable,
      status: { config: { voters: ["a"], learners, memory }, lastIndex: 7 },
      told,
      nameOf: (id) => id.toUpperCase(),
    });
  const expected = { voter: "A", lastIndex: 7, isWhole: false, others: [] as string[] };
  assertEquals(seen(["b"]), expected);
  told.receive({
    leader: "a",
    term: 3,
    voters: ["a"],
    learners: ["b"],
    counts: { copies: 2, disks: 2 },
  });
  assertEquals(seen(["b"]), { ...expected, isWhole: true });
  assertEquals(seen(["b", "c"], ["c"]), { ...expected, isWhole: true });
  assertEquals(seen(["b", "c"]), { ...expected, others: ["C"] });
  assertEquals([seen(["c"]), seen(["b"], [], false)], [undefined, undefined]);
  told.receive({
    leader: "a",
    term: 3,
    voters: ["a"],
    learners: ["b"],
    counts: { copies: 1, disks: 1 },
  });
  assertEquals(seen(["b"]), expected);
});

Deno.test("NO_QUORUM says what the folder of the second copy has", () => {
  const kept = keptHere({ voter: "ada", lastIndex: 7, isWhole: false, others: [] });
  const { code, message } = noQuorum({ silent: [voter(ADA)], left: [] }, undefined, kept);
  assertEquals([code, message.endsWith(`; ${kept}`)], ["NO_QUORUM", true]);
});

Deno.test("the first node to leave, restarted alone, lists the members that it waits for", () => {
  const member = (id: string, changes: Partial<Member> = {}) =>
    ({ id, name: id, address: `${id}:1`, state: "dead", tags: {}, ...changes }) as Member;
  const members = [
    member("self"),
    member("last"),
    member("here", { state: "alive" }),
    member("removed", { removed: true }),
    member("watcher", { tags: { "muster.observer": "true" } }),
  ];
  const seen = { self: "self", names: new VoterNames(), unheard: [], members };
  const missing = missingVoters({ ...seen, voters: [], member: () => undefined });
  const view = { members, leader: undefined, voters: [], hasCopy: false, missing };
  assertEquals(quorumWarnings(view), [
    "There is no master: no reachable member knows the voters; start the missing members: last " +
    "(last:1); until then nothing can be written, but members and calls work",
  ]);
  assertEquals(
    missingVoters({ ...seen, voters: ["self"], member: () => undefined }).away,
    undefined,
  );
});
