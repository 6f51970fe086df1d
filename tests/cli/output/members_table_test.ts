import { assertEquals } from "@std/assert";
import {
  healthLines,
  memberLine,
  membersTable,
  tagsText,
} from "../../../lib/cli/output/members_table.ts";
import type { Paint } from "../../../lib/cli/terminal/mod.ts";
import type { ClusterHealth } from "../../../lib/messaging/client/surveys/mod.ts";
import { heads } from "../terminal/heads.ts";
import { painted, tonesIn } from "../terminal/tones.ts";
import type { MemberView } from "../../../lib/base/wire/mod.ts";

Deno.test("a table shows the tags that people gave, and not the program's own", () => {
  assertEquals(tagsText({ "muster.observer": "true", zone: "a", rack: "2" }), "zone=a,rack=2");
  assertEquals(tagsText({ "muster.folder": "true" }), "-");
});

Deno.test("a member's line omits empty fields, and is sanitized", () => {
  const member = {
    ...{ id: "1", name: "ada", address: "a:1", state: "alive", role: "voter", since: "" },
    ...{ tags: {}, services: [] as string[] },
  } as MemberView;
  assertEquals(memberLine(member), "ada  a:1  alive  voter");
  const more = { tags: { zone: "a" }, services: ["greet", "bye"], name: "\x1b[1m" };
  assertEquals(
    memberLine({ ...member, ...more }),
    "\\x1b[1m  a:1  alive  voter  zone=a  offers greet,bye",
  );
});

const SINCE = "2026-01-01T00:00:00.000Z";
const VIEW = {
  ...{ cluster: "c", master: "1", term: 1 },
  members: [
    {
      ...{ id: "1", name: "ada", address: "10.0.0.1:8001", state: "alive", role: "master" },
      ...{ since: SINCE, tags: { zone: "a" }, services: ["greet"], roundTripMs: 1.06 },
    },
    {
      ...{ id: "2", name: "grace", address: "10.0.0.2:8001", state: "dead", role: "voter" },
      ...{ since: "unknown", tags: {}, services: [] },
    },
  ] as MemberView[],
};

Deno.test("a narrow terminal drops members' names and states last", () => {
  const now = Date.parse(SINCE) + 61_000;
  assertEquals(membersTable(VIEW, now, (_tone, text) => text).split("\n"), [
    "NAME   ADDRESS        STATE  ROLE    SINCE      RTT  TAGS    SERVICES",
    "ada    10.0.0.1:8001  alive  master   1m1s  1.06 ms  zone=a  greet",
    "grace  10.0.0.2:8001  dead   voter       -        -  -       -",
  ]);
  assertEquals(heads((paint) => membersTable(VIEW, now, paint)).slice(0, 6), [
    "NAME ADDRESS STATE ROLE SINCE RTT TAGS SERVICES",
    "NAME ADDRESS STATE ROLE SINCE RTT SERVICES",
    "NAME ADDRESS STATE ROLE SINCE SERVICES",
    "NAME ADDRESS STATE ROLE SINCE",
    "NAME ADDRESS STATE ROLE",
    "NAME STATE ROLE",
  ]);
});

Deno.test("the health summary wraps to the terminal, and is coloured by level", () => {
  const health = { level: "bad", sentence: "ada is dead, and nothing can be written" } as const;
  const linesAt = (columns?: number) =>
    healthLines(health as ClusterHealth, Object.assign(painted(), { columns }));
  assertEquals(tonesIn(linesAt()), [`bad: ${health.sentence}`]);
  assertEquals(tonesIn(linesAt(20)), [
    "bad: ada is dead, and",
    "bad: nothing can be",
    "bad: written",
  ]);
});

Deno.test("the master is highlighted, and states are coloured", () => {
  const names = VIEW.members.map((member) => ({
    ...member,
    name: `${member.name}-of-the-whole-shop`,
    state: member.state === "dead" ? "suspect" : member.state,
  }));
  const table = (paint: Paint) => membersTable({ ...VIEW, members: names }, 0, paint);
  assertEquals(tonesIn([table(painted())]), ["good: alive", "name: master", "doubtful: suspect"]);
  assertEquals(heads(table).at(-1), "NAME STATE");
});
