import { assertEquals } from "@std/assert";
import { ClusterError } from "../../../lib/base/core/mod.ts";
import { membersServing, servicesOf } from "../../../lib/messaging/client/surveys/mod.ts";
import { servicesTable, servingTable, statsTable } from "../../../lib/cli/output/services_table.ts";
import { type Paint, sanitize } from "../../../lib/cli/terminal/mod.ts";
import { type MemberStats, readMemberStats } from "../../../lib/base/wire/mod.ts";
import { cutAt, heads } from "../terminal/heads.ts";

const PLAIN: Paint = (_, text) => text;

/** What a member counted, as it arrives. */
function stats(served: object[], called: object[] = []): MemberStats {
  return readMemberStats(JSON.parse(JSON.stringify({ served, called })));
}

const FOUND = {
  answers: [
    {
      member: { id: "1", name: "ada" },
      answer: stats([{
        service: "greet",
        replies: 3,
        failures: { HANDLER_FAILED: 1, "\x1b[31m": 2 },
        running: 1,
        waiting: 0,
        callsPerSecond: 0.4,
        failuresPerSecond: 0.3,
        latency: [[40, 3]],
      }], [{
        service: "greet",
        retries: 7,
        retriesLeft: 93,
        breakers: [{ node: "2", state: "open", retryAfterMs: 3_200 }],
      }]),
    },
    {
      member: { id: "2", name: "grace" },
      answer: stats([{ service: "greet", workers: 2, waiting: 5, callsPerSecond: 120 }]),
    },
  ],
  silent: [{ member: { id: "3", name: "linus" }, error: new ClusterError("TIMEOUT", "slow") }],
};

/** The cells of a line of a table. */
function cells(table: string, line: number): string[] {
  return (table.split("\n")[line] ?? "").split(/ {2,}/);
}

Deno.test("a service has the numbers of all members together", () => {
  const table = servicesTable(servicesOf(FOUND), PLAIN);
  assertEquals(cells(table, 1), ["greet", "2", "2", "120", "0.3", "2.30 ms", "2.30 ms", "1", "5"]);
  assertEquals(servicesTable([], PLAIN), "No member offers a service");
});

Deno.test("a member that gets no calls is shown with the callers that skip it, and for how long", () => {
  const table = servingTable(membersServing(FOUND, "greet"), PLAIN);
  assertEquals([cells(table, 1).at(-1), cells(table, 2).at(-1)], ["closed", "open at ada for 3s"]);
  assertEquals(membersServing(FOUND, "other"), []);
});

Deno.test("failures are counted by sanitized code, most frequent first", () => {
  const [served = "", called = ""] = statsTable(FOUND, PLAIN).split("\n\n");
  assertEquals(cells(served, 1)[3], `2 ${sanitize("\x1b[31m")}, 1 HANDLER_FAILED`);
  assertEquals(cells(called, 1), ["ada", "greet", "7", "93", "1"]);
  assertEquals(
    statsTable({ answers: [], silent: [] }, PLAIN),
    "No member offers or calls a service",
  );
});

Deno.test("statistics from a faulty or newer node are read as far as they are valid", () => {
  assertEquals(readMemberStats(null), { served: [], called: [] });
  const odd = stats([7 as never, { failures: [], latency: "no", replies: "3", more: 1 }], [{}]);
  assertEquals(odd.served[0]?.replies, 0);
  assertEquals(odd.called[0]?.breakers, []);
});

/** Two members that offer one service, of which one calls it, too. */
const TWO = {
  answers: [
    {
      member: { id: "1", name: "ada" },
      answer: stats([{
        ...{ service: "greet", workers: 2, replies: 3, failures: { HANDLER_FAILED: 1 } },
        ...{ running: 1, callsPerSecond: 0.4, failuresPerSecond: 0.3, latency: [[40, 3]] },
      }], [{
        ...{ service: "greet", retries: 7, retriesLeft: 93 },
        breakers: [{ node: "2", state: "open", retryAfterMs: 3_200 }],
      }]),
    },
    {
      member: { id: "2", name: "grace" },
      answer: stats([{ service: "greet", waiting: 5, callsPerSecond: 120 }]),
    },
  ],
  silent: [],
};

Deno.test("numbers align right, and text aligns left", () => {
  assertEquals(servicesTable(servicesOf(TWO), PLAIN).split("\n"), [
    "SERVICE  MEMBERS  WORKERS  CALLS/S  FAILED/S      P50      P99  RUNNING  WAITING",
    "greet          2        2      120       0.3  2.30 ms  2.30 ms        1        5",
  ]);
  assertEquals(servingTable(membersServing(TWO, "greet"), PLAIN).split("\n"), [
    "MEMBER  WORKERS  CALLS/S  FAILED/S      P50      P99  RUNNING  WAITING  BREAKER",
    "ada           2      0.4       0.3  2.30 ms  2.30 ms        1        0  closed",
    "grace         -      120         0        -        -        0        5  open at ada for 3s",
  ]);
  assertEquals(statsTable(TWO, PLAIN).split("\n").map((line) => line.slice(0, 76)), [
    "MEMBER  SERVES  REPLIES  FAILURES          WORKERS  CALLS/S  FAILED/S      P",
    "ada     greet         3  1 HANDLER_FAILED        2      0.4       0.3  2.30 ",
    "grace   greet         0  0                       -      120         0       ",
    "",
    "MEMBER  CALLS  RETRIES  RETRIES LEFT  OPEN BREAKERS",
    "ada     greet        7            93              1",
  ]);
});

Deno.test("a service with direct calls has a row of its paths", () => {
  const direct = { socket: 20, mailbox: 700 };
  const answer = stats([{ service: "fast", replies: 785, direct }, { service: "plain" }]);
  const answers = [{ member: { id: "1", name: "ada" }, answer }];
  assertEquals(statsTable({ answers, silent: [] }, PLAIN).split("\n\n")[1]?.split("\n"), [
    "MEMBER  REPLIES OF  BY NODE  BY SOCKET  BY MAILBOX",
    "ada     fast             65         20         700",
  ]);
});

Deno.test("a narrow terminal drops the least useful service columns first", () => {
  assertEquals(heads((paint) => servicesTable(servicesOf(TWO), paint)), [
    "SERVICE MEMBERS WORKERS CALLS/S FAILED/S P50 P99 RUNNING WAITING",
    "SERVICE MEMBERS CALLS/S FAILED/S P50 P99 RUNNING WAITING",
    "SERVICE MEMBERS CALLS/S FAILED/S P50 P99 WAITING",
    "SERVICE MEMBERS CALLS/S FAILED/S P99 WAITING",
    "SERVICE CALLS/S FAILED/S P99 WAITING",
    "SERVICE CALLS/S FAILED/S P99",
    "SERVICE CALLS/S FAILED/S",
  ]);
  assertEquals(heads((paint) => servingTable(membersServing(TWO, "greet"), paint)), [
    "MEMBER WORKERS CALLS/S FAILED/S P50 P99 RUNNING WAITING BREAKER",
    "MEMBER CALLS/S FAILED/S P50 P99 RUNNING WAITING BREAKER",
    "MEMBER CALLS/S FAILED/S P50 P99 WAITING BREAKER",
    "MEMBER CALLS/S FAILED/S P99 WAITING BREAKER",
    "MEMBER CALLS/S FAILED/S P99 BREAKER",
    "MEMBER CALLS/S FAILED/S BREAKER",
    "MEMBER CALLS/S BREAKER",
  ]);
  assertEquals(heads((paint) => statsTable(TWO, paint)), [
    "MEMBER SERVES REPLIES FAILURES WORKERS CALLS/S FAILED/S P50 P99 RUNNING WAITING",
    "MEMBER SERVES REPLIES FAILURES CALLS/S FAILED/S P50 P99 RUNNING WAITING",
    "MEMBER SERVES REPLIES FAILURES CALLS/S FAILED/S P50 P99 WAITING",
    "MEMBER SERVES REPLIES FAILURES CALLS/S FAILED/S P99 WAITING",
    "MEMBER SERVES REPLIES FAILURES CALLS/S FAILED/S P99",
    "MEMBER SERVES REPLIES FAILURES CALLS/S FAILED/S",
    "MEMBER SERVES REPLIES FAILURES CALLS/S",
    "MEMBER SERVES REPLIES FAILURES",
    "MEMBER SERVES FAILURES",
  ]);
});

Deno.test("only failures are highlighted", () => {
  const bad: string[] = [];
  const paint: Paint = (tone, text) => {
    if (tone === "bad") bad.push(text);
    return text;
  };
  servicesTable(servicesOf(TWO), paint);
  servingTable(membersServing(TWO, "greet"), paint);
  statsTable(TWO, paint);
  assertEquals(bad, ["0.3", "0.3", "open at ada for 3s", "1 HANDLER_FAILED", "0.3", "1"]);
});

Deno.test("callers that skip a member are listed in full, on however many lines", () => {
  const breakers = ["ada", "bob", "cleo"].map((name, at) => ({
    ...{ by: { id: name, name: `${name}-of-the-whole-shop` }, state: "open" },
    retryAfterMs: at * 61_000,
  }));
  const members = membersServing(TWO, "greet").map((member) => ({ ...member, breakers }));
  const [, first] = servingTable(members as never, PLAIN).split("\n");
  assertEquals(
    first?.slice(first.indexOf("open")),
    "open at ada-of-the-whole-shop, open at bob-of-the-whole-shop for 1m1s, " +
      "open at cleo-of-the-whole-shop for 2m2s",
  );
  assertEquals(cutAt((paint) => servingTable(members as never, paint), 70), []);
});

Deno.test("long service and member names displace counter columns", () => {
  const long = "of-the-whole-shop-in-the-north";
  const { answers: [ada], silent } = TWO;
  const served = ada?.answer.served.map((each) => ({ ...each, service: `greet-${long}` })) ?? [];
  const called = ada?.answer.called.map((each) => ({ ...each, service: `greet-${long}` })) ?? [];
  const found = {
    answers: [{ member: { id: "1", name: `ada-${long}` }, answer: { served, called } }],
    silent,
  };
  assertEquals(heads((paint) => servicesTable(servicesOf(found), paint)).at(-1), "SERVICE CALLS/S");
  const tables = (at: number) => (paint: Paint) => statsTable(found, paint).split("\n\n")[at] ?? "";
  assertEquals(heads(tables(0)).at(-1), "MEMBER SERVES FAILURES");
  assertEquals(heads(tables(1)).at(-1), "MEMBER");
});
