import { assert, assertEquals, assertMatch } from "@std/assert";
import { displayWidth, paletteFor } from "../../../../lib/cli/terminal/mod.ts";
import {
  INITIAL_TOP_STATE,
  pageEnd,
  plainTopLines,
  topLines,
  type TopState,
} from "../../../../lib/cli/commands/top/mod.ts";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import { stripAnsiCode } from "../../../../lib/base/std/fmt/colors.ts";
import { painted, tonesIn } from "../../terminal/tones.ts";
import { numbered, numbersOf } from "./numbers.ts";

const NOW = new Date(2026, 0, 1, 12, 0, 9).getTime();
const VIEW = numbersOf(
  numbered("ada", { callsPerSecond: 1_200, p99Ms: 3.21, running: 12 }, { role: "master" }),
  numbered("bob", { callsPerSecond: 4.25, failuresPerSecond: 1, lag: 3 }, {
    roundTripMs: 0.42,
    services: ["greet"],
  }),
  numbered("eve", null, { state: "dead" }),
  numbered("joe\x1b[2J", null, {}, "No answer"),
);
const STATE: TopState = {
  ...INITIAL_TOP_STATE,
  view: VIEW,
  events: [{ at: NOW - 2_000, text: "eve is dead: its link broke", tone: "bad" }],
};

function drawn(state: TopState, columns: number, rows: number): string[] {
  return topLines(state, { rows }, NOW, paletteFor(true, columns)).map(stripAnsiCode);
}

Deno.test("top on a usual terminal", () => {
  const lines = drawn(STATE, 80, 24);
  assertEquals(lines.slice(0, 9), [
    "All 4 members are alive; ada has been the master for 3h0m; any one may fail",
    "1204 calls/s, 0 failed/s, p99 3.21 ms, 12 busy, term 3, commit 1.10 ms",
    "",
    "  NAME        STATE   ROLE         RTT  CALLS/S  FAILED/S      P99  BUSY  MEMORY",
    "> ada         alive   master         -     1200         0  3.21 ms    12     64M",
    "  bob         alive   voter   0.420 ms      4.3       1.0        -     0     64M",
    "  eve         dead    voter          -        -         -        -     -       -",
    "  joe\\x1b[2J  silent  voter          -        -         -        -     -       -",
    "",
  ]);
  assertEquals(lines.slice(-2), [
    "12:00:07 eve is dead: its link broke",
    "q quits, ? shows the keys",
  ]);
  assertEquals(lines.length, 24);
});

Deno.test("top shows the first line of status, unless everything is all right", () => {
  const secondLine = (tone: "good" | "bad") => {
    const view = { ...numbersOf(numbered("ada")), verdict: { text: "There is 1 problem", tone } };
    return drawn({ ...STATE, view }, 120, 24)[1] ?? "";
  };
  assertEquals(secondLine("bad"), "There is 1 problem (muster status)");
  assertMatch(secondLine("good"), /calls\/s/);
});

Deno.test("on a small terminal, top gives the members priority", () => {
  assertEquals(drawn(STATE, 40, 10).slice(0, 8), [
    "All 4 members are alive; ada has been",
    "the master for 3h0m; any one may fail",
    "1204 calls/s, 0 failed/s, p99 3.21 ms, 12 busy, term 3, commit 1.10 ms",
    "  NAME        STATE   ROLE    CALLS/S",
    "> ada         alive   master     1200",
    "  bob         alive   voter       4.3",
    "  eve         dead    voter         -",
    "  joe\\x1b[2J  silent  voter         -",
  ]);
});

Deno.test("the members around the chosen one are shown, on any terminal", () => {
  const many = Array.from({ length: 200 }, (_, at) => numbered(`m${at}`));
  const state = { ...STATE, view: numbersOf(...many), chosen: "id-m150" };
  for (const page of ["members", "help"] as const) {
    for (
      const [columns, rows] of [[80, 24], [40, 10], [20, 6], [40, 5], [80, 3], [200, 60]] as const
    ) {
      const lines = drawn({ ...state, page }, columns, rows);
      assertEquals(lines.length, rows);
      assertMatch(lines.at(-1) ?? "", /^q quits|^Esc goes back/);
      if (page === "members") assert(lines.some((line) => line.startsWith("> m150")), `${rows}`);
    }
  }
});

Deno.test("it says how long nobody answers, and greys what it knew", () => {
  const state = { ...STATE, silentSince: NOW - 4_000 };
  assertMatch(drawn(state, 80, 24).at(-1) ?? "", /^no answer for 4s: asking other members$/);
  const painted = topLines(state, { rows: 24 }, NOW, paletteFor(true, 80));
  assertEquals(painted.some((line) => line.includes("\x1b[32m")), false);
});

Deno.test("for a secured cluster it shows the age of the oldest policy", () => {
  const totals = { ...VIEW.totals, policyAgeMs: 12_000 };
  const lines = drawn({ ...STATE, view: { ...VIEW, totals } }, 120, 24);
  assertMatch(lines[1] ?? "", /commit 1\.10 ms, policy 12s old$/);
});

Deno.test("why shows what led to a member's state, or why nobody says so", () => {
  const state = { ...STATE, page: "why" } as const;
  const of = (answer: TopState["why"]) => drawn({ ...state, why: answer }, 80, 24)[3];
  assertEquals(of({ node: "x", answer: undefined }), "…");
  assertEquals(of({ node: "x", answer: new ClusterError("TIMEOUT", "No answer") }), "No answer");
  const member = { name: "eve", address: "10.0.0.1:1", state: "dead" };
  assertEquals(of({ node: "x", answer: { member, events: [] } }), "eve (10.0.0.1:1): dead");
});

Deno.test("printed once, top has all members and no key hints", () => {
  const lines = plainTopLines(VIEW, paletteFor(false));
  assertEquals([lines.length, lines[3]?.startsWith("NAME"), lines[4]?.startsWith("ada")], [
    8,
    true,
    true,
  ]);
  assertMatch(lines[3] ?? "", /SERVICES$/);
  assert(lines.every((line) => displayWidth(line) === line.length));
});

Deno.test("each member's row has all that it tells of itself", () => {
  const busy = { running: 3, waiting: 4, cpu: 0.456, lag: 2, callsPerSecond: 5 };
  const rows = plainTopLines(
    numbersOf(
      numbered("ada", busy, { role: "master", roundTripMs: 1, services: ["a", "b"] }),
      numbered("bob", { lag: null, cpu: null }),
      numbered("eve", { cpu: 1 }),
    ),
    paletteFor(false, 80),
  );
  assertEquals(rows.slice(3), [
    "NAME  STATE  ROLE        RTT  CALLS/S  FAILED/S  P99  BUSY  LAG  MEMORY   CPU  SERVICES",
    "ada   alive  master  1.00 ms      5.0         0    -     7    2     64M   46%  a,b",
    "bob   alive  voter         -        0         0    -     0    -     64M     -  -",
    "eve   alive  voter         -        0         0    -     0    0     64M  100%  -",
  ]);
});

Deno.test("events have the room that the members leave, and a few lines where there is much of it", () => {
  const events = Array.from({ length: 20 }, (_, at) => ({
    ...{ at: NOW, text: `event ${at}`, tone: undefined },
  }));
  const counts = (members: number, rows: number) => {
    const many = Array.from({ length: members }, (_, at) => numbered(`m${at}`));
    const lines = drawn({ ...STATE, events, view: numbersOf(...many) }, 200, rows);
    assertEquals(lines.length, rows);
    const shown = lines.filter((line) => line.includes("event "));
    // The latest stand right above the last line.
    if (shown.length > 0) assertEquals(lines.at(-2)?.endsWith("event 19"), true);
    return [lines.filter((line) => /^[> ] m\d+ /.test(line)).length, shown.length];
  };
  const table: [members: number, rows: number, shown: [members: number, events: number]][] = [
    [4, 24, [4, 10]],
    [12, 24, [12, 6]],
    [15, 24, [15, 3]],
    [40, 24, [15, 3]],
    [4, 16, [4, 6]],
    [4, 15, [4, 7]],
    [11, 15, [11, 0]],
    [40, 15, [11, 0]],
  ];
  for (const [members, rows, shown] of table) {
    assertEquals(counts(members, rows), shown, `${members} members, ${rows} rows`);
  }
});

Deno.test("before a member has answered there is a screen, and a way out", () => {
  const heads = "  NAME  STATE  ROLE  RTT  CALLS/S  FAILED/S  P99  BUSY  LAG  MEMORY  CPU";
  const [large, small] = [16, 5].map((rows) => drawn(INITIAL_TOP_STATE, 80, rows));
  const foot = "q quits, ? shows the keys";
  assertEquals(large, ["…", "", heads, ...Array.from({ length: 12 }, () => ""), foot]);
  assertEquals(small, ["…", heads, "", "", foot]);
});

Deno.test("colours show what is healthy and what is not", () => {
  const tones = (totals: Partial<typeof VIEW.totals>) => {
    const view = { ...VIEW, totals: { ...VIEW.totals, ...totals } };
    return tonesIn(topLines({ ...STATE, view }, { rows: 24 }, NOW, painted(200)));
  };
  assertEquals(tones({}), [
    "good: All 4 members are alive; ada has been the master for 3h0m; any one may fail",
    ...["good: alive", "name: master", "good: alive", "bad: 1.0", "bad: dead", "doubtful: silent"],
    ...["gone: 12:00:07", "bad: eve is dead: its link broke", "gone: q quits, ? shows the keys"],
  ]);
  assertEquals(tones({ failuresPerSecond: 0.1 })[1], "bad: 0.1 failed/s");
  assertEquals(tones({ policyAgeMs: 10_000 })[1], "good: alive");
  assertEquals(tones({ policyAgeMs: 10_001 })[1], "doubtful: policy 10s old");
  const error = new ClusterError("TIMEOUT", "No answer");
  const why = { ...STATE, page: "why", why: { node: "x", answer: error } } as const;
  assertEquals(tonesIn(topLines(why, { rows: 24 }, NOW, painted(200)))[1], "bad: No answer");
});

Deno.test("the footer shows the view's settings, or the filter being typed", () => {
  const table: [state: Partial<TopState>, line: string][] = [
    [{}, "q quits, ? shows the keys"],
    [{ isPaused: true }, "paused; q quits, ? shows the keys"],
    [{ filter: "a\x07" }, 'only "a\\x07"; q quits, ? shows the keys'],
    [{ order: 1 }, "by calls; q quits, ? shows the keys"],
    [
      { order: 6, filter: "a", isPaused: true, page: "help" },
      [
        ...["paused", 'only "a"', "by round trip", "Esc goes back"],
      ].join("; "),
    ],
    [{ isTyping: true, filter: "a\x07" }, "/a\\x07_"],
    [{ isTyping: true, silentSince: NOW - 61_000 }, "no answer for 1m1s: asking other members"],
  ];
  for (const [state, line] of table) assertEquals(drawn({ ...STATE, ...state }, 80, 24)[23], line);
});

Deno.test("the chosen member stands in the middle while there are some on both sides", () => {
  const many = numbersOf(...Array.from({ length: 9 }, (_, at) => numbered(`m${at}`)));
  const shown = (chosen: number) =>
    drawn({ ...STATE, events: [], view: many, chosen: `id-m${chosen}` }, 200, 9)
      .flatMap((line) => /^[> ] m\d/.exec(line) ?? []).join("").replaceAll(/ +m?/g, "");
  assertEquals([0, 2, 3, 4, 6, 7, 8].map(shown), [
    ">01234",
    "01>234",
    "12>345",
    "23>456",
    "45>678",
    "456>78",
    "4567>8",
  ]);
});

Deno.test("a page is scrolled no further than to its end", () => {
  const help = (scrolled: number) =>
    drawn({ ...STATE, page: "help", scrolled }, 200, 7).slice(2, 6);
  const first = (scrolled: number) => help(scrolled)[0]?.slice(0, 5);
  assertEquals([0, 1, 2, 8, 9, 99].map(first), [
    "up, d",
    "Enter",
    "s    ",
    "Esc  ",
    "q, Ct",
    "q, Ct",
  ]);
});

Deno.test("keys scroll a page until its last line is seen", () => {
  const paint = paletteFor(true, 200);
  for (const rows of [6, 7, 12, 13, 14, 16, 40]) {
    const help = { ...STATE, page: "help" } as const;
    const end = pageEnd(help, { rows }, paint);
    const shown = (scrolled: number) => drawn({ ...help, scrolled }, 200, rows);
    assertEquals(shown(end), shown(99), `${rows} rows`);
    assertEquals(end === 0 || shown(end - 1).join() !== shown(end).join(), true, `${rows} rows`);
    assertEquals(pageEnd(STATE, { rows }, paint), 0);
  }
});

Deno.test("why uses member names, and a filter may match no member", () => {
  const member = { name: "eve", address: "10.0.0.1:1", state: "dead" };
  const events = [{
    time: "12:00",
    state: "dead",
    incarnation: 1,
    cause: "silent",
    by: ["id-ada"],
  }];
  const why = { node: "x", answer: { member, events } };
  assertEquals(drawn({ ...STATE, page: "why", why }, 200, 24).slice(3, 6), [
    "eve (10.0.0.1:1): dead",
    "TIME   STATE  INCARNATION  CAUSE   BY",
    "12:00  dead             1  silent  ada",
  ]);
  for (const rows of [24, 10]) {
    const lines = drawn({ ...STATE, filter: "zebra" }, 200, rows);
    assertEquals([lines.length, lines.filter((line) => line === "  no such member").length], [
      rows,
      1,
    ]);
  }
});
