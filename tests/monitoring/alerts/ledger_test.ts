/**
 * Tests when alerts, reminders and resolutions are sent, by replaying problems in virtual time.
 *
 * The master polls the cluster's problems in surveys, and its ledger records what it has seen and
 * sent. A problem normally alerts after 60 s, and is resolved once it has been gone for 30 s. One
 * that names another as its `cause` is an effect, and is listed in that cause's alert.
 */
import { assert, assertEquals } from "@std/assert";
import { OUTBOX_MESSAGES } from "../../../lib/monitoring/alerts/ledger/limits.ts";
import {
  advance,
  afterTakeover,
  emptyLedger,
  type Item,
  type KnownMember,
  type Message,
  Outbox,
} from "../../../lib/monitoring/alerts/ledger/mod.ts";
import type { Silence } from "../../../lib/monitoring/alerts/protocol/mod.ts";
import type { Findings, Problem } from "../../../lib/monitoring/health/mod.ts";

const DAY = 86_400;

function problem(id: string, fields: Partial<Problem> = {}): Problem {
  return {
    id,
    code: "PROGRAM_DOWN",
    subject: { kind: "program", name: `shop/${id}`, app: "shop" },
    severity: "critical",
    message: id,
    next: "muster status",
    detail: "program output",
    since: null,
    sources: ["apps"],
    ...fields,
  };
}

const HOST = problem("ada", { code: "MEMBER_DOWN", subject: { kind: "member", name: "ada" } });
const WEB = problem("web");
const EFFECT = problem("web", { cause: "ada" });

/** Drives a ledger in virtual seconds. Each step reloads it from JSON, as a new master does. */
class Timeline {
  /** A line for each message: `SECOND STATE ID EFFECTS…`, and `+N` if it omits N items. */
  readonly sent: string[] = [];
  readonly items: Item[] = [];
  members: KnownMember[] | undefined;
  silences: Silence[] = [];
  stored = JSON.stringify(emptyLedger(-1));
  step = 5;
  now = 0;

  /** Lets `seconds` pass, during which a survey finds these problems every `step` seconds. */
  pass(seconds: number, problems: Problem[] = [], rest: Partial<Findings> = {}): this {
    for (const end = this.now + seconds; this.now < end; this.now += this.step) {
      const time = this.now * 1_000;
      const list = { time, problems, events: [], missing: [], isHeld: false, ...rest };
      const { ledger, batch } = advance(JSON.parse(this.stored), list, this.silences, this.members);
      this.stored = JSON.stringify(ledger);
      if (batch === undefined) continue;
      assert(!JSON.stringify(batch).includes("program output"));
      this.items.push(...batch.items);
      const items = batch.items.map(({ state, id, effects }) => [state, id, ...effects].join(" "));
      this.sent.push(`${this.now} ${items.join(", ")}${batch.omitted ? ` +${batch.omitted}` : ""}`);
    }
    return this;
  }
}

Deno.test("a cause and its effects give one message, a daily reminder and one resolution", () => {
  const timeline = new Timeline().pass(10, [WEB]).pass(90, [HOST, EFFECT]);
  timeline.step = 100;
  const { stored } = timeline;
  assertEquals(timeline.pass(DAY - 100, [HOST, EFFECT]).stored, stored);
  timeline.pass(200, [HOST, EFFECT]);
  timeline.step = 5;
  assertEquals(timeline.pass(45, [WEB]).pass(300).sent, [
    "70 firing ada web",
    "86500 reminder ada web",
    "86645 resolved ada",
  ]);
});

Deno.test("an effect that outlasts its cause is sent with the cause's resolution", () => {
  const { sent } = new Timeline().pass(100, [HOST, EFFECT])
    .pass(10, [problem("db"), { ...WEB, cause: "db" }]).pass(300, [WEB]);
  assertEquals(sent, ["60 firing ada web", "290 firing web, resolved ada"]);
});

Deno.test("a warning is sent again once it causes something critical", () => {
  const warning = { ...HOST, severity: "warning" } as const;
  const { sent } = new Timeline().pass(100, [warning]).pass(500, [warning, EFFECT]);
  assertEquals(sent, ["60 firing ada", "160 firing ada web"]);
});

// Advice is the lowest severity. `isHeld` means that the cluster is paused after a restore.
Deno.test("brief problems, advice, planned work and paused clusters send nothing", () => {
  const advice = { ...HOST, severity: "advice" } as const;
  const planned = { ...WEB, planned: { kind: "deploy", subject: WEB.subject, since: 0 } } as const;
  const timeline = new Timeline().pass(55, [WEB]).pass(345).pass(55, [WEB]).pass(345, [advice])
    .pass(100, [HOST], { isHeld: true }).pass(600, [planned]);
  assertEquals(timeline.pass(100, [advice, WEB]).sent, ["1560 firing web"]);
});

Deno.test("a new master sends a pending alert on time, but delays an overdue one by 30 s", () => {
  for (const { at, sent } of [{ at: 50, sent: 60 }, { at: 600, sent: 630 }]) {
    const timeline = new Timeline().pass(10, [HOST]);
    timeline.now = at;
    timeline.stored = JSON.stringify(afterTakeover(JSON.parse(timeline.stored), at * 1_000));
    assertEquals(timeline.pass(100, [HOST]).sent, [`${sent} firing ada`]);
  }
});

Deno.test("a cause is sent again when it takes down another application, but not often", () => {
  const database = problem("db", { cause: "ada", subject: { kind: "app", name: "db", app: "db" } });
  const known = [HOST, EFFECT, { ...EFFECT, id: "job", message: "job" }];
  const timeline = new Timeline().pass(100, [HOST, EFFECT]).pass(800, known);
  timeline.step = 20;
  while (timeline.now < DAY / 2) timeline.pass(100, [...known, database]).pass(400, known);
  assertEquals(timeline.sent.slice(0, 3), [
    "60 firing ada web",
    "960 firing ada web job db",
    "1460 firing ada web job db",
  ]);
  assert(timeline.sent.length <= 6);
});

/** An application that is down because the host ada is. */
function victim(app: string): Problem {
  return problem(app, { cause: "ada", subject: { kind: "app", name: app, app } });
}

Deno.test("a newly affected application is reported within ten minutes", () => {
  const victims = Array.from({ length: 1_000 }, (_, index) => victim(`app${index}`));
  const timeline = new Timeline();
  for (let count = 0; count < 7; count++) {
    assertEquals(timeline.pass(600, [HOST, ...victims.slice(0, count)]).sent.length, count + 1);
  }

  const flood = new Timeline();
  for (let count = 1; count <= 60; count++) flood.pass(5, [HOST, ...victims.slice(-count)]);
  flood.step = 600;
  assert(flood.pass(DAY / 4, [HOST, ...victims]).sent.length <= 6);
});

Deno.test("a host that seems down for 5 s every 4 minutes alerts only once it stays down", () => {
  const timeline = new Timeline();
  while (timeline.now < 7_200) timeline.pass(5, [HOST]).pass(235);
  assertEquals(timeline.pass(100, [HOST]).sent, ["7260 firing ada"]);
});

Deno.test("a new outage does not inherit the start time of an earlier one", () => {
  const timeline = new Timeline().pass(20, [WEB]).pass(100).pass(15, [], { missing: ["apps"] });
  // The entry must stay marked as gone, or `muster status` would reuse its start time.
  assertEquals(JSON.parse(timeline.stored).tracked[0].goneSince, 20_000);
  assertEquals(timeline.pass(100, [WEB]).items.map(({ since }) => since), [135_000]);
});

// Further resolutions would count as flapping, and be delayed. This one waits only for the three
// minutes that `web` gets to recover after its host.
Deno.test("a host's third outage is resolved as usual, and what is still down alerts", () => {
  const timeline = new Timeline().pass(100, [problem("job")]).pass(100);
  for (let count = 0; count < 2; count++) timeline.pass(100, [HOST]).pass(50);
  timeline.pass(100, [HOST, EFFECT]).pass(200, [WEB]);
  assertEquals(timeline.sent.slice(-2), ["560 firing ada web", "780 firing web, resolved ada"]);
});

Deno.test("the death of a flapping host is sent, although its alert is still open", () => {
  const timeline = new Timeline();
  while (timeline.now < 3_600) timeline.pass(80, [HOST]).pass(20);
  assertEquals(timeline.pass(3_600, [HOST]).sent, ["60 firing ada", "3780 firing ada"]);
  assertEquals(timeline.items[1]?.message, "ada (again, for 3m0s)");
});

Deno.test("a resolution says that a member has not come back, and what is still wrong", () => {
  const removed = { name: "ada", state: "left", removed: true } as const;
  const planned = { ...WEB, planned: { kind: "deploy", subject: WEB.subject, since: 0 } } as const;
  const cases: { members: KnownMember[]; outcome?: string }[] = [
    { members: [removed], outcome: "removed" },
    { members: [], outcome: "forgotten" },
    { members: [removed, { name: "ada", state: "alive" }] },
  ];
  for (const { members, outcome } of cases) {
    const timeline = new Timeline().pass(100, [HOST, EFFECT]);
    timeline.members = members;
    const end = timeline.pass(60, [planned]).items[1];
    assertEquals([end?.state, end?.outcome, end?.effects], ["resolved", outcome, ["web"]]);
  }
});

Deno.test("outages that are each too short to alert add up to an alert", () => {
  const { sent } = new Timeline().pass(50, [HOST]).pass(40).pass(50, [HOST]);
  assertEquals(sent, ["105 firing ada"]);
});

// `sources` are the reports that show a problem, and `missing` those that a survey could not fetch.
Deno.test("a problem alerts again if its member stops reporting and another one shows it", () => {
  const { sent } = new Timeline().pass(100, [{ ...WEB, sources: ["member:bob"] }])
    .pass(900, [], { missing: ["member:bob"] }).pass(100, [{ ...WEB, sources: ["member:ada"] }]);
  assertEquals(sent, ["60 firing web", "1060 firing web"]);
});

Deno.test("a problem is not resolved while the report that showed it cannot be fetched", () => {
  const { sent } = new Timeline().pass(100, [WEB]).pass(900, [], { missing: ["apps"] }).pass(60);
  assertEquals(sent, ["60 firing web", "1030 resolved web"]);
});

Deno.test("a silence postpones the alerts of a subject and its effects until it expires", () => {
  const cases = [
    { subject: "ada", sent: ["60 firing job", "200 firing ada web"] },
    { subject: "shop", sent: ["60 firing ada", "200 firing ada web, firing job"] },
    { subject: null, sent: ["200 firing ada web, firing job"] },
  ];
  for (const { subject, sent } of cases) {
    const timeline = new Timeline();
    timeline.silences = [{ subject, until: 200_000 }];
    assertEquals(timeline.pass(300, [HOST, EFFECT, problem("job")]).sent, sent);
  }
});

Deno.test("an event is sent at once and only once, with its cause", () => {
  const failover = { ...problem("failover"), at: 0, cause: "ada" };
  const old = { ...problem("old"), at: -5 };
  const many = Array.from({ length: 1_000 }, (_, at) => ({ ...problem("cron"), id: `${at}`, at }));
  const { sent } = new Timeline().pass(20, [HOST]).pass(80, [HOST], { events: [old, failover] })
    .pass(30, [HOST], { events: many });
  assertEquals(sent.map((line) => line.replace(/,.* /, " ")), [
    "20 firing ada failover",
    "100 event 0 +990",
  ]);
});

Deno.test("a standby's promotion is sent although the rate limit holds other events", () => {
  const timeline = new Timeline();
  for (let at = 0; at < 7; at++) {
    timeline.pass(10, [], { events: [{ ...problem("cron"), id: `${at}`, at }] });
  }
  assertEquals(timeline.sent.length, 6);
  const promotion = { ...problem("shop"), code: "STANDBY_PROMOTED", at: 70 };
  assertEquals(timeline.pass(10, [], { events: [promotion] }).sent.slice(6), ["70 event shop"]);
});

Deno.test("a problem that flaps for a day is reported, in few messages", () => {
  for (const seconds of [20, 80, 600, 3_600, 18_000]) {
    const timeline = new Timeline();
    timeline.step = 20;
    while (timeline.now < DAY) timeline.pass(seconds, [HOST]).pass(seconds);
    assert(timeline.sent.length >= 1 && timeline.sent.length <= 16, timeline.sent.join("\n"));
  }
});

Deno.test("1,000 failing programs send few messages, and do not delay a dead host's alert", () => {
  const programs = Array.from({ length: 1_000 }, (_, index) => problem(`p${index}`));
  const together = new Timeline().pass(100, programs).pass(100).sent;
  assert(together.length === 2 && together[0]?.endsWith("+990"));

  const timeline = new Timeline();
  for (let count = 1; count <= 60; count++) timeline.pass(5, programs.slice(0, count));
  assertEquals(timeline.pass(100, [...programs, HOST]).sent.length, 7);
  assert(timeline.sent[6]?.startsWith("360 firing ada"));
  assert(timeline.stored.length < 30_000);
});

Deno.test("the outbox is bounded, and tells a channel how many messages it missed", () => {
  const outbox = new Outbox();
  for (let id = 0; id < OUTBOX_MESSAGES + 3; id++) outbox.add({ id: `${id}` } as Message, ["a"]);
  assertEquals(outbox.messages.length, OUTBOX_MESSAGES);
  outbox.rejected("a", outbox.next("a") as Message);
  assertEquals<unknown>(outbox.next("a"), { id: "4", dropped: 4 });
  outbox.delivered("a", outbox.next("a") as Message, 0);
  assertEquals<unknown>(outbox.next("a"), { id: "5", dropped: 0 });
  outbox.retain([]);
  assertEquals(outbox.messages, []);
});
