import { assertEquals } from "@std/assert";
import { historyText, leaderText } from "../../../lib/cli/output/why_text.ts";
import { MemberNames } from "../../../lib/messaging/client/events/mod.ts";
import type { JsonObject } from "../../../lib/base/core/mod.ts";
import { cutAt, heads } from "../terminal/heads.ts";
import { painted, tonesIn } from "../terminal/tones.ts";

const TIME = "2026-01-01T00:00:00.000Z";
const CAUSE =
  "no answer to a probe, nor through any of three helpers, of which two had none either";
const NAMES = new MemberNames();
for (const name of ["ada", "bob"]) NAMES.learn({ id: `id of ${name}`, name });

const DEATH = {
  member: { id: "id of bob", name: "bob", address: "b:1", state: "dead" },
  events: [{ time: TIME, state: "suspect", incarnation: 3, cause: CAUSE, by: ["id of ada"] }],
};
const LEAD = {
  ...{ member: { name: "ada", address: "a:1" }, term: 4, recordedBy: "ada", predecessor: DEATH },
  events: [
    { time: TIME, term: 4, master: "id of ada", name: "ada", reason: CAUSE },
    { time: TIME, term: 3, master: "id of bob", reason: "elected" },
    { time: TIME, term: 2, master: null, name: "bob", reason: "it went" },
  ],
};
const PLAIN = (_tone: unknown, text: string) => text;

Deno.test("why master lists earlier masters, and the previous one's history", () => {
  const gap = " ".repeat(TIME.length - 4);
  assertEquals(leaderText(LEAD, NAMES, PLAIN).split("\n"), [
    "ada (a:1) is the master, term 4 (recorded by ada)",
    `TIME${gap}  TERM  MASTER  REASON`,
    `${TIME}     4  ada     ${CAUSE}`,
    `${TIME}     3  bob     elected`,
    `${TIME}     2  -       it went`,
    "",
    "Before it: bob (b:1): dead",
    `TIME${gap}  STATE    INCARNATION  ${"CAUSE".padEnd(CAUSE.length)}  BY`,
    `${TIME}  suspect            3  ${CAUSE}  ada`,
  ]);
  const { member: _member, predecessor: _predecessor, ...leaderless } = LEAD;
  const [first] = leaderText(leaderless, NAMES, PLAIN).split("\n");
  assertEquals(first, "there is no master (recorded by ada)");
});

Deno.test("times and causes are never truncated, and the least useful columns are dropped", () => {
  const leads = (paint: Parameters<typeof leaderText>[2]) =>
    leaderText({ ...LEAD, predecessor: undefined }, NAMES, paint);
  const died = (paint: Parameters<typeof leaderText>[2]) => historyText(DEATH, NAMES, paint);
  assertEquals([cutAt(leads, 60), cutAt(died, 60)], [[], []]);
  const tableOf = (text: string) => text.split("\n").slice(1).join("\n");
  assertEquals(heads((paint) => tableOf(died(paint))).slice(0, 3), [
    "TIME STATE INCARNATION CAUSE BY",
    "TIME STATE CAUSE BY",
    "TIME STATE CAUSE",
  ]);
  assertEquals(tonesIn([died(painted())]), ["bad: dead", "doubtful: suspect"]);
  assertEquals(tonesIn([leads(painted())]), ["name: ada (a:1)"]);
});

Deno.test("a reply from a faulty or newer node is shown as far as it is valid", () => {
  const odd = [{}, { member: 5, events: 5 }, { member: {}, events: ["odd"], predecessor: 5 }];
  for (const answer of odd as JsonObject[]) {
    const texts = [leaderText, historyText].map((textOf) => textOf(answer, NAMES, PLAIN));
    assertEquals(texts.map((text) => text.split("\n").length), [2, 2], JSON.stringify(answer));
  }
});
