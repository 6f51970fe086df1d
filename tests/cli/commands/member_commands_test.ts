import { assertEquals, assertStringIncludes } from "@std/assert";
import type { Message } from "../../../lib/base/core/mod.ts";
import { idOf } from "../../support/street.ts";
import { type Answer, answering, membersAnswer, refusal, runWith } from "../played_member.ts";

Deno.test("rtt says how far apart two members are, as far as that is known", async () => {
  const table: [answer: object, says: string][] = [
    [{ from: "a", to: "b", roundTripMs: 1.06, state: "alive" }, "a to b: 1.06 ms"],
    [{ from: "a", to: "b", roundTripMs: null }, "a to b: not measured yet"],
    [{ from: "a", to: "b", roundTripMs: 3, state: "dead" }, "a to b: 3.00 ms (it is dead)"],
  ];
  for (const [answer, says] of table) {
    const { code, out, asked } = await runWith(["rtt", "a", "b"], () => answer);
    assertEquals([code, out, asked], [0, says, [{ type: "rtt", from: "a", to: "b" }]]);
  }
  const { out, asked } = await runWith(["rtt", "b", "--json"], () => ({ to: "b" }));
  assertEquals([out, asked], ['{"to":"b"}', [{ type: "rtt", to: "b" }]]);
});

Deno.test("leave targets the contacted node, and forces only with --force", async () => {
  const stops: Answer = (_, { link }) => [{}, () => link.end({ kind: "closed", message: "over" })];
  const plain = await runWith(["leave"], stops);
  assertEquals([plain.code, plain.out], [0, "node0 (10.0.0.0:8001) leaves"]);
  assertEquals(plain.asked, [{ type: "leave" }]);
  const forced = await runWith(["leave", "--force", "--json"], stops);
  assertEquals(forced.asked, [{ type: "leave", force: true }]);
  const node = { id: idOf(0), name: "node0", address: "10.0.0.0:8001" };
  assertEquals(JSON.parse(forced.out), node);
  const late = await runWith(["leave", "--timeout", "100ms"], () => undefined);
  assertEquals([late.code, late.out], [1, ""]);
  const stays = await runWith(["leave"], () => [{}, refusal("NO_QUORUM", "It has to stay")]);
  assertEquals([stays.code, stays.out, stays.err.includes("It has to stay")], [1, "", true]);
});

Deno.test("remove reports the outcome, and the members that have not learned of it", async () => {
  const removed = { name: "bob", address: "10.0.0.1:8001" };
  const table: [answer: object, out: string, err: string][] = [
    [{ removed, was: "alive", unheard: [] }, "bob (10.0.0.1:8001) is removed", ""],
    [{ removed, was: "dead" }, "bob (10.0.0.1:8001) is forgotten", ""],
    [{ removed, was: "left" }, "bob (10.0.0.1:8001) is forgotten", ""],
    [
      { removed, was: "alive", unheard: ["eve", "joe"] },
      "bob (10.0.0.1:8001) is removed",
      "These members have not learned of the removal and still accept the node: eve, joe",
    ],
  ];
  for (const [answer, out, err] of table) {
    const run = await runWith(["remove", "bob"], () => answer);
    assertEquals([run.code, run.out, run.err], [0, out, err]);
    assertEquals(run.asked, [{ type: "remove", node: "bob" }]);
  }
  const ends = { removed, was: "alive", certificateEndsAt: 0, knewAuthority: true };
  const secured = await runWith(["remove", "bob", "--force"], () => ends);
  assertStringIncludes(secured.err, "Until 1970-01-01T00:00:00");
  assertStringIncludes(secured.err, "it knew the CA key");
  assertEquals(secured.asked, [{ type: "remove", node: "bob", force: true }]);
  // The asked node itself is removed through another, if there is one.
  const alone = answering({
    "members": membersAnswer({ node0: "alive", bob: "dead" }),
    "remove": { removed, was: "alive" },
  });
  const self = await runWith(["remove", "node0"], alone);
  assertEquals(self.asked.map(({ type }) => type), ["members", "remove"]);
});

/** The same members, of which none has a vote. */
function observers(answer: object): object[] {
  const { members } = answer as { members: object[] };
  return members.map((member) => ({ ...member, role: "observer" }));
}

Deno.test("transfer calls only the master, and rejects an ineligible successor first", async () => {
  const members = membersAnswer({ ada: "alive", bob: "alive", eve: "dead", joe: "suspect" });
  const answer = answering({ "members": members, "muster.transfer": { body: idOf(1) } });
  const moved = await runWith(["transfer", "bob"], answer);
  assertEquals([moved.code, moved.out], [0, "bob is the master now"]);
  const [, call] = moved.asked;
  assertEquals([call?.["node"], call?.["body"]], [idOf(0), { to: idOf(1) }]);
  const any = await runWith(["transfer", "--json"], answer);
  assertEquals(any.asked[1]?.["body"], {});
  assertEquals(JSON.parse(any.out), {
    master: idOf(1),
    name: "bob",
    address: "10.0.0.1:8001",
    previous: idOf(0),
  });
  const same = await runWith(["transfer", "ada"], answer);
  assertEquals([same.out, same.asked.length], ["ada is already the master", 1]);
  const dead = await runWith(["transfer", "eve"], answer);
  assertEquals([dead.code, dead.asked.length], [1, 1]);
  assertStringIncludes(dead.err, "eve is dead: of the others bob can take over");
  const suspect = await runWith(["transfer", "joe"], answer);
  assertEquals(suspect.code, 0);
  // Where the members do not keep the state none of them votes, and the master knows who can.
  const elsewhere = { ...members, stateIn: "etcd", members: observers(members) };
  const kept = answering({ "members": elsewhere, "muster.transfer": { body: idOf(1) } });
  assertEquals((await runWith(["transfer", "bob"], kept)).out, "bob is the master now");
  assertEquals((await runWith(["transfer", "eve"], kept)).code, 1);
  const alone = answering({ members: { ...members, members: observers(members) } });
  assertStringIncludes(
    (await runWith(["transfer", "bob"], alone)).err,
    "bob is not a voter: the master is the only available voter",
  );
  const none = await runWith(["transfer"], answering({ members: { ...members, master: null } }));
  assertStringIncludes(none.err, "There is no master to transfer leadership from");
});

Deno.test("reload --config reports each change on the contacted node, or that there was none", async () => {
  const changes = { added: ["a"], replaced: ["b"], scaled: ["c", "\x1b[1m"], removed: ["d"] };
  const run = await runWith(["reload", "--config"], () => changes);
  assertEquals([run.code, run.asked], [0, [{ type: "reload-config" }]]);
  assertEquals(run.out.split("\n"), [
    "node0: a is started",
    "node0: b is replaced",
    "node0: c is scaled",
    "node0: \\x1b[1m is scaled",
    "node0: d is ended",
  ]);
  const none = await runWith(["reload", "--config"], () => ({ added: [], removed: 5 }));
  assertEquals(none.out, "node0 already matches its configuration");
  const json = await runWith(["reload", "--config", "--json"], () => ({ added: ["a"] }));
  assertEquals(JSON.parse(json.out), { node: idOf(0), added: ["a"] });
  const extra = await runWith(["reload", "--config", "greet"], () => ({}));
  assertEquals([extra.code, extra.asked], [2, []]);
});

/** Members that run programs: by their names, those of each. */
function running(programs: Readonly<Record<string, string[]>>, done: Answer = () => ({})): Answer {
  const names = Object.keys(programs);
  return answering({
    "members": membersAnswer(Object.fromEntries(names.map((name) => [name, "alive"]))),
    "muster.serving": (message, moment) => {
      const name = names[Number(String(message["node"]).slice(-3))] as string;
      const { op } = message["body"] as { op: string };
      if (op !== "ps") return done(message, moment) as object;
      const views = programs[name]?.map((program) => ({
        ...{ program, services: [`${program}-service`], group: program === "x" ? "g" : null },
        ...{ state: "running", description: null, waiting: 0, workers: [] },
      }));
      return { body: { programs: views } };
    },
  });
}

/** What members were asked to do, beside telling what they run. */
function ordersIn(asked: readonly Message[]): unknown[] {
  return asked.filter(({ type }) => type === "call").flatMap(({ node, body }) => {
    const { op, sharedAt: _sharedAt, ...about } = body as Record<string, unknown>;
    return op === "ps" ? [] : [[Number(String(node).slice(-3)), op, ...Object.values(about)]];
  });
}

Deno.test("a program operation runs on each member with the program, and reports each result", async () => {
  const members = { ada: ["x", "y"], bob: ["x"], eve: ["y"] };
  const stopped = await runWith(["stop", "x"], running(members));
  assertEquals([stopped.code, ordersIn(stopped.asked)], [0, [[0, "stop", "x"], [1, "stop", "x"]]]);
  assertEquals(stopped.out.split("\n").toSorted(), ["ada: x is stopped", "bob: x is stopped"]);
  const one = await runWith(["stop", "x", "--node", "bob", "--json"], running(members));
  assertEquals(ordersIn(one.asked), [[1, "stop", "x"]]);
  const { program, members: [outcome] } = JSON.parse(one.out);
  assertEquals([program, outcome.member.name, outcome.error], ["x", "bob", null]);
  const group = await runWith(["stop", "--group", "g"], running(members));
  assertEquals(ordersIn(group.asked), [[0, "stop", "g"], [1, "stop", "g"]]);
  // A reload goes from member to member, and the first that fails ends it.
  const failing = running(members, () => refusal("HANDLER_FAILED", "no good"));
  const reloaded = await runWith(["reload", "x"], failing);
  assertEquals([reloaded.code, reloaded.out], [
    1,
    "ada: x is not reloaded: no good\nStopped there. Not touched: bob",
  ]);
  assertEquals(ordersIn(reloaded.asked), [[0, "reload", "x"]]);
  const both = await runWith(["stop", "x"], failing);
  assertEquals([both.code, ordersIn(both.asked).length], [1, 2]);
});

Deno.test("a worker's name stops no replica on another member", async () => {
  const members = { ada: ["x"], bob: ["x"] };
  const both = await runWith(["stop", "x#1"], running(members));
  assertEquals([both.code, ordersIn(both.asked)], [1, []]);
  assertStringIncludes(both.err, "muster stop x applies to all of them, and with --node");
  const one = await runWith(["stop", "x#1", "--node", "bob"], running(members));
  assertEquals([one.code, ordersIn(one.asked)], [0, [[1, "stop", "x"]]]);
});

Deno.test("an unknown program's error lists the known ones", async () => {
  const members = { ada: ["greet", "x"], bob: [] };
  const table: [args: string[], says: string][] = [
    [["stop", "gret"], 'No member runs a program "gret": did you mean "greet"?'],
    [["stop", "x-service"], 'No member runs a program "x-service": it is a service of "x"'],
    [["stop", "other"], 'No member runs a program "other": there are greet, x'],
    [["stop", "x", "--node", "bob"], 'bob runs no program "x": no programs are running'],
    [["stop", "--group", "h"], 'No member has programs in the group "h": there are g'],
  ];
  for (const [args, says] of table) {
    const { code, err } = await runWith(args, running(members));
    assertEquals([code, err], [1, `muster: ${says}`]);
  }
  const none = await runWith(["stop", "--group", "h"], running({ ada: ["y"] }));
  assertStringIncludes(none.err, "there are no groups");
  for (const args of [["stop"], ["stop", "x", "--group", "g"]]) {
    assertEquals((await runWith(args, running(members))).code, 2);
  }
});

Deno.test("ps names silent members, and groups shows active and waiting members", async () => {
  const silent = answering({
    "members": membersAnswer({ ada: "alive" }),
    "muster.serving": refusal("FORBIDDEN", "not for you"),
  });
  const ps = await runWith(["ps"], silent);
  assertEquals(
    ps.out,
    [
      "No programs are running on the members that answered",
      "ada did not answer: not for you",
    ].join("\n"),
  );
  const group = (token: number | null, ...programs: string[]) => ({
    ...{ group: "g", programs, token, sinceMs: token === null ? null : 61_000 },
  });
  const groups = [group(null, "x"), group(7, "x", "y"), group(null), "odd"];
  const answer = answering({
    "members": membersAnswer({ ada: "alive", bob: "alive", eve: "alive", joe: "alive" }),
    "muster.serving": ({ node }) => ({
      body: { groups: [groups[Number(String(node).slice(-3))]] },
    }),
  });
  assertEquals((await runWith(["groups"], answer)).out.split("\n"), [
    "GROUP  MEMBER  TOKEN  SINCE  PROGRAMS  WAITING",
    "g      bob         7   1m1s  x,y       ada",
  ]);
  groups[1] = group(null, "x");
  assertEquals(
    (await runWith(["groups"], answer)).out.split("\n")[1],
    [
      "g      nobody      -      -  -         ada,bob",
    ].join(),
  );
});
