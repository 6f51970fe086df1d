import { assertEquals } from "@std/assert";
import { groupsTable, type MemberGroup } from "../../../lib/cli/commands/groups_command.ts";
import type { Message } from "../../../lib/base/core/mod.ts";
import { idOf } from "../../support/street.ts";
import { answering, membersAnswer, refusal, runWith } from "../played_member.ts";
import { heads } from "../terminal/heads.ts";
import { painted, tonesIn } from "../terminal/tones.ts";

const LATE = refusal("TIMEOUT", "it is slow");

/** Members of which each runs `x`, but the last, which does not say; they do what they are told. */
function operated(
  done: (order: Message) => object = () => ({ body: null }),
  eve: "suspect" | "left" = "suspect",
) {
  const worker = { worker: 1, state: "ready" };
  const program = (name: string, workers: unknown = [worker]) => ({
    ...{ program: name, services: [name], group: "g", state: "running", waiting: 0, workers },
  });
  return answering({
    members: membersAnswer({ cleo: "alive", ada: "alive", eve, tom: "dead" }),
    "muster.serving": (order) => {
      const number = Number(String(order["node"]).slice(-3));
      if (number === 2) return LATE;
      if ((order["body"] as { op: string }).op !== "ps") return done(order);
      // Of a later or odd node anything may come.
      const odd = [5, { program: 7, workers: [] }, program("y", "none"), program("z", ["odd"])];
      return { body: { programs: [program("x"), program("a"), ...odd] } };
    },
  });
}

Deno.test("programs sort by name and member, and silent members are reported", async () => {
  const { out } = await runWith(["ps", "--json"], operated());
  const { programs, silent } = JSON.parse(out);
  const names = programs.map((each: { program: string; member: { name: string } }) =>
    `${each.program} ${each.member.name}`
  );
  assertEquals(names, ["a ada", "a cleo", "x ada", "x cleo"]);
  assertEquals(silent.map(({ member }: { member: { name: string } }) => member.name), ["eve"]);
});

Deno.test("an operation waits for a member that pauses, unless that takes the others' time", async () => {
  const table: [typed: string, pauseMs: number, isIncluded: boolean][] = [
    ["reload x", 9_000, true],
    ["reload x", 11_000, false],
    ["stop x --timeout 20s", 4_000, true],
    ["stop x --timeout 4s", 1_900, true],
    ["stop x --timeout 4s", 9_000, false],
  ];
  for (const [typed, pauseMs, isIncluded] of table) {
    const answer = operated(undefined, "left");
    const { code, out } = await runWith(typed.split(" "), (message, moment) => {
      // The connected member stays responsive: it also answers pings.
      const said = answer(message, moment) ?? {};
      const { op } = (message["body"] ?? {}) as { op?: string };
      if (op !== "ps" || message["node"] !== idOf(1)) return said;
      const timeoutMs = Number(message["timeoutMs"]);
      return pauseMs < timeoutMs ? [pauseMs, said] : [timeoutMs, LATE];
    });
    const changed = ["ada", "cleo"].map((name) => out.includes(`${name}: x is`));
    assertEquals([code, changed], [isIncluded ? 0 : 1, [isIncluded, true]], `${typed} ${pauseMs}`);
  }
});

Deno.test("each program operation sends its request and prints one line per member", async () => {
  // The virtual time at which the members have said what they run.
  const sharedAt = 30;
  const table: [typed: string, order: object, done: string][] = [
    ["start x", { op: "start", program: "x", sharedAt }, "x is started"],
    ["stop x", { op: "stop", program: "x", sharedAt }, "x is stopped"],
    ["restart --group g", { op: "restart", group: "g", sharedAt }, "group g is restarted"],
    ["reload x", { op: "reload", program: "x" }, "x is reloaded"],
    [
      "scale x 1..3",
      { op: "scale", program: "x", workers: [1, 3] },
      "x is scaled to 1..3",
    ],
  ];
  for (const [typed, order, done] of table) {
    const orders: unknown[] = [];
    const answer = operated(({ body }) => {
      orders.push(body);
      return { body: null };
    });
    const { code, out } = await runWith(typed.split(" "), answer);
    assertEquals([code, out.split("\n").toSorted()], [1, [
      ...[`ada: ${done}`, `cleo: ${done}`, "eve did not answer: it is slow"],
    ]], typed);
    assertEquals(orders, [order, order]);
  }
  const zero = await runWith(["scale", "x", "0"], operated());
  assertEquals([zero.code, zero.err.endsWith("; to run none: muster stop x")], [2, true]);
  const odd = await runWith(["scale", "x", "many"], operated());
  assertEquals([odd.code, odd.err.includes("to run none")], [2, false]);
});

Deno.test("a dead member is named, but does not fail an operation", async () => {
  const answer = operated(undefined, "left");
  for (const typed of ["stop x", "start x", "restart x", "reload x", "scale x 2"]) {
    const { code, out, err } = await runWith(typed.split(" "), answer);
    assertEquals([code, out.split("\n").length], [0, 2], typed);
    assertEquals(err, "muster: Not asked, because dead or cut off: tom");
  }
  const { members, outcomes } = JSON.parse((await runWith(["stop", "x", "--json"], answer)).out);
  assertEquals([members.length, outcomes.at(-1).status], [2, "dead"]);
});

Deno.test("scale goes on after a member has failed, unless it is --rolling", async () => {
  const answer = operated(() => refusal("BAD_REQUEST", "no"), "left");
  for (const [flags, second] of [[[], "failed"], [["--rolling"], "skipped"]] as const) {
    const { outcomes } = JSON.parse(
      (await runWith(["scale", "x", "2", "--json", ...flags], answer)).out,
    );
    assertEquals(outcomes[1].status, second);
  }
});

Deno.test("a failed start shows the program's output, and --json covers all members", async () => {
  const failure = {
    ...refusal("HANDLER_FAILED", "it exited with code 1"),
    details: { log: ["No module named greet"] },
  };
  const { out } = await runWith(["start", "x", "--node", "ada"], operated(() => failure));
  assertEquals(out.split("\n"), [
    "ada: x is not started: it exited with code 1",
    "  No module named greet",
  ]);
  const json = await runWith(["start", "x", "--json"], operated(() => failure));
  const { program, members } = JSON.parse(json.out);
  const codes = members.map(({ error }: { error: { code: string } }) => error.code);
  assertEquals([json.code, program, codes.toSorted()], [
    ...[1, "x", ["HANDLER_FAILED", "HANDLER_FAILED", "TIMEOUT"]],
  ]);
  const done = await runWith(["start", "x", "--node", "ada", "--json"], operated());
  assertEquals([done.code, JSON.parse(done.out).members[0].error], [0, null]);
  const missing = await runWith(["start", "q"], operated());
  assertEquals(
    missing.err,
    'muster: No member runs a program "q": there are a, x; eve did not answer',
  );
});

Deno.test("a group's row shows active and waiting members, which a narrow terminal drops last", async () => {
  const at = (name: string, group: string, token: number | null, ...programs: string[]) => ({
    ...{ member: { id: name, name }, group, token, programs },
    sinceMs: token === null ? null : 61_000,
  });
  const groups = [
    at("ada", "web", null, "x"),
    at("bob", "web", 7, "x", "y"),
    at("eve", "web", null),
    at("ada", "mail", null, "m"),
  ] as MemberGroup[];
  assertEquals(groupsTable(groups, (_, text) => text).split("\n"), [
    "GROUP  MEMBER  TOKEN  SINCE  PROGRAMS  WAITING",
    "mail   nobody      -      -  -         ada",
    "web    bob         7   1m1s  x,y       ada",
  ]);
  assertEquals(tonesIn([groupsTable(groups, painted())]), ["bad: nobody"]);
  const long = groups.map((group) => ({
    ...{ ...group, group: `${group.group}-of-the-whole-shop` },
    member: { id: group.member.id, name: `${group.member.name}-of-the-whole-shop` },
  }));
  assertEquals(heads((paint) => groupsTable(long, paint)), [
    "GROUP MEMBER TOKEN SINCE PROGRAMS WAITING",
    "GROUP MEMBER TOKEN PROGRAMS WAITING",
    "GROUP MEMBER TOKEN WAITING",
    "GROUP MEMBER TOKEN",
    "GROUP MEMBER",
  ]);
  const answer = answering({
    members: membersAnswer({ ada: "alive", bob: "alive" }),
    "muster.serving": ({ node }) =>
      String(node).endsWith("0")
        ? {
          body: { groups: [groups[1], { group: "odd", programs: ["x", 5] }, { group: 5 }, "odd"] },
        }
        : LATE,
  });
  const json = JSON.parse((await runWith(["groups", "--json"], answer)).out);
  assertEquals([json.groups.length, json.silent.length], [1, 1]);
  const person = (await runWith(["groups"], answer)).out.split("\n");
  assertEquals([person.length, person.at(-1)], [3, "bob did not answer: it is slow"]);
  const none = answering({
    members: membersAnswer({ ada: "alive" }),
    "muster.serving": { body: {} },
  });
  assertEquals((await runWith(["groups"], none)).out, "There are no groups");
});
