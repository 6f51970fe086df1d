import { assertEquals, assertStringIncludes } from "@std/assert";
import { timelineLines } from "../../../lib/cli/commands/rehearse_command.ts";
import type { Timeline } from "../../../lib/cluster/rehearsal/mod.ts";
import { idOf } from "../../support/street.ts";
import { type Answer, answering, membersAnswer, runWith } from "../played_member.ts";

/** Answers each type of message as the test says, and all calls with one body. */
function telling(answers: Readonly<Record<string, object>>, body: object = {}): Answer {
  return answering({ ...answers, call: { body } });
}

Deno.test("health is good when the node is a member with a master and a majority", async () => {
  const member = { phase: "member", master: idOf(0), term: 3 };
  const who = "node0 (10.0.0.0:8001)";
  const table: [status: object, code: number, says: string][] = [
    [member, 0, `healthy: ${who} is a member, and a majority of the voters answers`],
    [
      { ...member, engine: { kind: "etcd" } },
      0,
      `healthy: ${who} is a member, and etcd answers`,
    ],
    [{ ...member, phase: "joining" }, 1, `not healthy: ${who}: node0 is joining, not a member`],
    [
      { ...member, master: null },
      1,
      `not healthy: ${who}: There is no master: nothing can be written`,
    ],
    [
      { ...member, master: null, notes: ["bob is dead", "so is eve"] },
      1,
      `not healthy: ${who}: bob is dead; so is eve`,
    ],
  ];
  for (const [status, code, says] of table) {
    const run = await runWith(["health"], telling({ status }));
    assertEquals([run.code, run.out], [code, says]);
  }
  const late: Answer = ({ type }) =>
    type === "status" ? member : { type: "error", code: "NO_QUORUM", message: "nobody is there" };
  const refused = await runWith(["health", "--json"], late);
  const { healthy, quorum, term, reasons } = JSON.parse(refused.out);
  assertEquals([refused.code, healthy, quorum, term, reasons], [1, false, false, 3, [
    "node0 cannot reach a master with a quorum: nobody is there",
  ]]);
});

Deno.test("health --wait polls until its timeout", async () => {
  let looks = 0;
  const answer: Answer = ({ type }) => {
    if (type === "call") return { body: null };
    return { phase: ++looks < 3 ? "joining" : "member", master: idOf(0) };
  };
  const soon = await runWith(["health", "--wait"], answer);
  assertEquals([soon.code, looks], [0, 3]);
  looks = -99;
  const never = await runWith(["health", "--wait", "--timeout", "500ms"], answer);
  assertEquals([never.code, looks + 99], [1, 3]);
});

Deno.test("status is reworded in a table, and unchanged as JSON", async () => {
  const status = {
    ...{ name: "node0", master: idOf(0), health: 0, uptimeMs: 61_000 },
    consensus: { role: "leader", term: 3, lag: { bob: 2 }, state: "whole" },
  };
  const answer = telling({ members: membersAnswer({ ada: "alive" }), status });
  const countersOf = async (told: typeof answer) =>
    (await runWith(["status", "--verbose"], told)).out.split("\n\n").at(-1)!.split("\n");
  assertEquals((await countersOf(answer)).map((line) => line.split(/ {2,}/)), [
    ["id", idOf(0)],
    ["name", "node0"],
    ["master", "ada"],
    ["health", "0: responsive"],
    ["uptime", "1m1s"],
    ["consensus", "role=leader term=3"],
    ["lag", "bob=2"],
    ["state", "whole"],
  ]);
  const engine = {
    ...{ kind: "etcd", prefix: "/muster" },
    endpoints: [
      { address: "a:1", state: "answers", lastError: "before", member: { isLeader: true } },
      { address: "b:1", state: "silent", lastError: "refused" },
      { address: "c:1", state: "silent" },
    ],
  };
  const other = telling({ members: membersAnswer({}), status: { health: 2, engine } });
  assertEquals((await countersOf(other)).slice(1), [
    "health     2: lagging, so probe timeouts are extended",
    "state      in etcd, under /muster",
    "endpoints  a:1 (answers, leads etcd), b:1 (silent: refused), c:1 (silent)",
  ]);
  const json = await runWith(["status", "--json"], answer);
  const { attention, ...own } = JSON.parse(json.out);
  assertEquals([own, attention.problems], [{ id: idOf(0), ...status }, []]);
});

Deno.test("members starts with why there is no master, and on a terminal with the health", async () => {
  const members = { ...membersAnswer({ ada: "alive", bob: "dead" }), master: null };
  const first = async (status: object, isTerminal = false) => {
    const answer = telling({ members, status });
    const { out } = await runWith(["members"], answer, { isTerminal, columns: 200 });
    // deno-lint-ignore no-control-regex
    return out.replaceAll(/\x1b\[[\d;]*m/g, "").split("\n");
  };
  assertEquals((await first({ notes: ["bob is missing", "\x1b[1m"] })).slice(0, 2), [
    "bob is missing",
    "\\x1b[1m",
  ]);
  assertEquals((await first({ notes: [] }))[0], "There is no master");
  assertEquals((await first({}))[0], "There is no master");
  const shown = await first({}, true);
  assertStringIncludes(shown[0] ?? "", "there is no master, and nothing can be written");
  assertEquals([shown[1], shown[2]], ["", "There is no master"]);
  const dead = await runWith(
    ["members", "--state", "dead", "--json"],
    telling({ members, status: {} }),
  );
  assertEquals(JSON.parse(dead.out).members.map(({ name }: { name: string }) => name), ["bob"]);
});

Deno.test("why advises on a dead member, unless it was removed or replaced", async () => {
  const advises = async (listed: object) => {
    const member = { id: idOf(1), name: "bob", address: "b:1", state: "dead" };
    const members = { type: "members", members: [{ ...member, ...listed }] };
    const { out } = await runWith(["why", "bob"], telling({ members, why: { member } }));
    return out.includes("muster machine remove");
  };
  assertEquals(await advises({}), true);
  for (const listed of [{ state: "alive" }, { removed: true }, { superseded: true }]) {
    assertEquals(await advises(listed), false);
  }
});

Deno.test("why tells each step to a member's state, and who said so", async () => {
  const member = { id: idOf(1), name: "bob", address: "b:1", state: "dead" };
  const event = { time: "12:00", state: "dead", incarnation: 3, cause: "no answer", by: [idOf(0)] };
  const members = membersAnswer({ ada: "alive" });
  const { out } = await runWith(
    ["why", "bob"],
    telling({ members, why: { member, events: [event, "odd"] } }),
  );
  assertEquals(out.split("\n"), [
    "bob (b:1): dead",
    "TIME   STATE  INCARNATION  CAUSE      BY",
    "12:00  dead             3  no answer  ada",
  ]);
  const odd = await runWith(["why", "bob"], telling({ members, why: { member, events: 5 } }));
  assertEquals(odd.out.split("\n").length, 2);
  const led = {
    ...{ member, term: 4, recordedBy: "ada" },
    events: [
      { time: "12:00", term: 4, master: idOf(1), name: "bob", reason: "elected" },
      { time: "11:00", term: 3, master: null, reason: "it went" },
    ],
  };
  const master = await runWith(["why", "master"], telling({ members, why: led }));
  assertEquals(master.out.split("\n"), [
    "bob (b:1) is the master, term 4 (recorded by ada)",
    "TIME   TERM  MASTER  REASON",
    "12:00     4  bob     elected",
    "11:00     3  -       it went",
  ]);
});

Deno.test("tokens are listed with their purpose and expiry", async () => {
  const tokens = [
    { id: "a", kind: "voter", usesLeft: 1, expiresAt: 0, note: "rack 1" },
    { id: "b", kind: "join", usesLeft: null, expiresAt: null, note: "" },
    { id: "c", kind: "client", roles: ["x", "y"], usesLeft: null, expiresAt: null, note: "" },
  ];
  const { out } = await runWith(["token", "list"], telling({}, { tokens }));
  assertEquals(out.split("\n").map((line) => line.split(/ {2,}/)), [
    ["ID", "FOR", "USES", "UNTIL", "NOTE"],
    ["a", "a machine that may vote", "1", "1970-01-01T00:00:00.000Z", "rack 1"],
    ["b", "a machine", "any", "-", "-"],
    ["c", "x, y", "any", "-", "-"],
  ]);
  const wishes: [args: string[], wish: object | undefined][] = [
    [["--voter"], { kind: "voter", uses: 1, lifeMs: 3_600_000 }],
    [["--join", "--uses", "0", "--expires", "30m"], {
      kind: "join",
      uses: null,
      lifeMs: 1_800_000,
    }],
    [["--role", "client"], { kind: "client", roles: ["client"], uses: null, lifeMs: null }],
    [["--role", "operator"], { kind: "admin", roles: ["operator"], uses: null, lifeMs: null }],
    [["--role", "client", "--uses", "2"], undefined],
    [["--voter", "--join"], undefined],
    [[], undefined],
  ];
  for (const [args, wish] of wishes) {
    const reply = { token: "secret", roles: { client: ["see"], operator: ["operate"] } };
    const run = await runWith(["token", "create", ...args], telling({}, reply));
    assertEquals([run.code, run.out], wish === undefined ? [2, ""] : [0, "secret"], `${args}`);
    const call = run.asked.at(-1);
    const body = wish === undefined ? undefined : { op: "token-create", ...wish, note: "" };
    assertEquals(call?.["body"] as object | undefined, body);
  }
});

Deno.test("a rehearsal's timeline shows how many members saw each change, and which were wrong", () => {
  const belief = (at: number, observer: number, isWrong = false, state = "dead") => ({
    ...{ at, observer, subject: 3, generation: 1, state, isWrong, cause: "n1 found it" },
  });
  const timeline = {
    marks: [{ at: 500, member: 3, text: "is ended" }, { at: 100, text: "the network is cut" }],
    beliefs: [belief(1_000, 1), belief(1_999, 2), belief(3_000, 1, true), belief(9_000, 4)],
    dropped: 0,
  };
  assertEquals(timelineLines(timeline as unknown as Timeline, (_tone, text) => text), [
    "    0.100 s  the network is cut",
    "    0.500 s  member 3 is ended",
    "    1.000 s  member 3 is dead to 2 members within 999 ms, first 1: member 1 found it",
    "    3.000 s  member 3 is dead to member 1 (wrongly): member 1 found it",
    "    9.000 s  member 3 is dead to member 4: member 1 found it",
  ]);
  const apart = [belief(1_000, 1), belief(2_000, 2)];
  const lines = timelineLines(
    { ...timeline, marks: [], beliefs: apart } as unknown as Timeline,
    (_tone, text) => text,
  );
  assertEquals(lines.map((line) => line.includes("within 1.00 s")), [true]);
});
