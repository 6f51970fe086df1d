import { assertEquals } from "@std/assert";
import {
  CircuitBreaker,
  type Evidence,
  evidenceOf,
  type FailedTry,
  ServiceBreakers,
  type Tripped,
} from "../../../../lib/cluster/services/routing/mod.ts";

const UNANSWERED = { node: "a", isUnstarted: false, isAnswered: false, hasTries: false };
const ANSWERED = { ...UNANSWERED, isAnswered: true };
const REFUSED = { ...ANSWERED, isUnstarted: true };

const EVIDENCE: readonly [
  what: string,
  failure: FailedTry,
  evidence: Evidence,
  timeoutMs?: number,
  usualMs?: number,
][] = [
  ["a link that broke", { ...UNANSWERED, code: "UNREACHABLE" }, "lost"],
  ["a dial that failed", { ...UNANSWERED, code: "UNREACHABLE", isUnstarted: true }, "lost"],
  ["a program that was lost", { ...ANSWERED, code: "WORKER_LOST" }, "lost"],
  ["no program there", { ...REFUSED, code: "UNAVAILABLE" }, "lost"],
  ["a handler's own lost call", { ...ANSWERED, code: "WORKER_LOST", hasTries: true }, "failed"],
  ["a handler that threw", { ...ANSWERED, code: "HANDLER_FAILED" }, "failed"],
  ["a handler that reached nobody", { ...ANSWERED, code: "UNREACHABLE" }, "well"],
  ["a handler's word", { ...ANSWERED, code: "LOCKED" }, "well"],
  ["a second without an answer", { ...UNANSWERED, code: "TIMEOUT" }, "late", 1_000],
  ["5 ms without an answer", { ...UNANSWERED, code: "TIMEOUT" }, "nothing", 5],
  ["the policy's 5 ms without an answer", { ...UNANSWERED, code: "TIMEOUT" }, "late", 5, 5],
  ["time that passed in a queue", { ...REFUSED, code: "TIMEOUT" }, "nothing"],
  ["a service that it does not offer", { ...REFUSED, code: "UNKNOWN_SERVICE" }, "nothing"],
  ["too much to do", { ...REFUSED, code: "OVERLOADED" }, "nothing"],
  ["a leave", { ...ANSWERED, code: "SHUTTING_DOWN" }, "nothing"],
  ["a caller that gave up", { ...UNANSWERED, code: "CANCELLED" }, "nothing"],
  ["a wrong request", { ...ANSWERED, code: "BAD_REQUEST" }, "nothing"],
];

for (const [what, failure, evidence, timeoutMs = 5_000, usualMs] of EVIDENCE) {
  Deno.test(`${what} says of the member: ${evidence}`, () => {
    assertEquals(evidenceOf(failure, timeoutMs, usualMs), evidence);
  });
}

/** A breaker, and how many are open. */
function breaking(): { breaker: CircuitBreaker; tripped: Tripped } {
  const tripped: Tripped = new Set();
  return { breaker: new CircuitBreaker(tripped), tripped };
}

/** Has so many calls fail at that time. */
function lose(breaker: CircuitBreaker, times: number, now: number): void {
  for (let call = 0; call < times; call++) breaker.failed("lost", now, now);
}

Deno.test("it opens when half of twenty calls of the last ten seconds were lost", () => {
  const { breaker, tripped } = breaking();
  for (let call = 0; call < 10; call++) breaker.answered(1_000);
  lose(breaker, 9, 1_000);
  assertEquals([breaker.isClosed, tripped.size], [true, 0]);
  lose(breaker, 1, 1_000);
  assertEquals([breaker.isClosed, tripped.size], [false, 1]);
  assertEquals([breaker.stateAt(5_999), breaker.waitMs(5_999)], ["open", 1]);
  assertEquals([breaker.stateAt(6_000), breaker.waitMs(6_000)], ["half-open", 0]);
});

for (
  const [well, threw, lost, isClosed] of [
    [0, 0, 19, true],
    [0, 0, 20, false],
    [10, 0, 10, false],
    [11, 0, 10, true],
    [0, 10, 10, false],
    [0, 11, 10, true],
  ] as const
) {
  const how = `${well} calls that go well, ${threw} that throw and ${lost} that are lost`;
  Deno.test(`${how} ${isClosed ? "leave it closed" : "open it"}`, () => {
    const { breaker } = breaking();
    for (let call = 0; call < well; call++) breaker.failed("well", 1_000, 1_000);
    for (let call = 0; call < threw; call++) breaker.failed("failed", 1_000, 1_000);
    lose(breaker, lost, 1_000);
    assertEquals(breaker.isClosed, isClosed);
    const calls = well + threw + lost;
    assertEquals(breaker.recent(1_000), { calls, failed: threw + lost });
  });
}

Deno.test("what failed before the last ten seconds is forgotten, and what fails later counts", () => {
  const { breaker } = breaking();
  lose(breaker, 19, 0);
  lose(breaker, 19, 20_000);
  assertEquals(breaker.isClosed, true);
  lose(breaker, 1, 25_000);
  assertEquals(breaker.isClosed, false);
});

Deno.test("handlers that throw or are late never open it alone", () => {
  const { breaker } = breaking();
  for (let call = 0; call < 100; call++) breaker.failed(call % 2 ? "failed" : "late", 0, 0);
  assertEquals([breaker.isClosed, breaker.recent(0)], [true, { calls: 100, failed: 100 }]);
});

/** One that was lost and is half-open at 5,000, with its trial under way. */
function onTrial(): ReturnType<typeof breaking> {
  const made = breaking();
  lose(made.breaker, 20, 0);
  made.breaker.sent(5_000);
  return made;
}

Deno.test("one trial at a time, and a new one when the first takes five seconds", () => {
  const { breaker } = onTrial();
  assertEquals([breaker.waitMs(5_000), breaker.waitMs(9_999), breaker.waitMs(10_000)], [
    5_000,
    1,
    0,
  ]);
  breaker.sent(10_000);
  // The first trial's answer comes when it is none any more.
  breaker.answered(5_000);
  assertEquals(breaker.isClosed, false);
  breaker.answered(10_000);
  assertEquals(breaker.isClosed, true);
});

Deno.test("a trial is recognized by its send time, allowing for rounding", () => {
  for (const [sentAt, isClosed] of [[5_000, true], [4_999.999, true], [4_999.9, false]] as const) {
    const { breaker, tripped } = onTrial();
    breaker.answered(sentAt);
    assertEquals([breaker.isClosed, tripped.size], [isClosed, isClosed ? 0 : 1]);
  }
});

Deno.test("a successful call to an open breaker's member closes it at once", () => {
  const { breaker } = breaking();
  breaker.sent(0);
  assertEquals([breaker.stateAt(0), breaker.waitMs(0)], ["closed", 0]);
  lose(breaker, 20, 0);
  breaker.sent(100);
  breaker.answered(100);
  assertEquals([breaker.stateAt(200), breaker.waitMs(200)], ["closed", 0]);
});

Deno.test("an inconclusive trial allows the next one at once", () => {
  const { breaker } = onTrial();
  breaker.failed("nothing", 5_000, 5_100);
  assertEquals([breaker.isClosed, breaker.waitMs(5_100)], [false, 0]);
});

Deno.test("each failed trial keeps it open for five seconds more, up to a minute", () => {
  const { breaker, tripped } = breaking();
  lose(breaker, 20, 0);
  const openFor: number[] = [];
  let now = 0;
  for (let trial = 0; trial < 14; trial++) {
    openFor.push(breaker.waitMs(now));
    now += breaker.waitMs(now);
    breaker.sent(now);
    breaker.failed("lost", now, now);
  }
  assertEquals(openFor.slice(0, 4), [5_000, 10_000, 15_000, 20_000]);
  assertEquals(openFor.slice(-3), [60_000, 60_000, 60_000]);
  now += 60_000;
  breaker.sent(now);
  breaker.answered(now);
  assertEquals([breaker.isClosed, tripped.size], [true, 0]);
  lose(breaker, 20, now);
  assertEquals(breaker.waitMs(now), 5_000);
});

Deno.test("a trial that throws closes a lost member's breaker, but not an outlier's", () => {
  const lost = onTrial();
  lost.breaker.failed("failed", 5_000, 5_100);
  assertEquals(lost.breaker.isClosed, true);
  const late = onTrial();
  late.breaker.failed("late", 5_000, 6_000);
  assertEquals(late.breaker.waitMs(6_000), 10_000);
  const { breaker } = breaking();
  breaker.trip(0);
  breaker.sent(5_000);
  breaker.failed("failed", 5_000, 5_100);
  assertEquals(breaker.waitMs(5_100), 10_000);
});

Deno.test("calls sent before the breaker closed are ignored", () => {
  const { breaker } = onTrial();
  for (let call = 0; call < 50; call++) breaker.failed("lost", 0, 5_050);
  assertEquals(breaker.waitMs(5_050), 4_950);
  breaker.answered(5_000);
  for (let call = 0; call < 50; call++) breaker.failed("lost", 4_999, 6_000);
  breaker.answered(4_999);
  assertEquals([breaker.isClosed, breaker.recent(6_000)], [true, { calls: 0, failed: 0 }]);
  breaker.answered(5_000);
  breaker.failed("lost", 5_000, 6_000);
  assertEquals(breaker.recent(6_000), { calls: 2, failed: 1 });
});

const MEMBERS = ["a", "b", "c", "d"];

/** Has calls end at a member: so many well, and so many in another way, 100 ms apart. */
function call(
  breakers: ServiceBreakers,
  node: string,
  well: number,
  failed: number,
  evidence: Evidence = "failed",
  members: readonly string[] = MEMBERS,
): void {
  for (let at = 0; at < well; at++) breakers.of(node).answered(0);
  for (let at = 0; at < failed; at++) {
    breakers.failed(node, evidence, at * 100, at * 100, members);
  }
}

const NOW = 5_000;

Deno.test("a member that throws is left out when the others do better by half", () => {
  const breakers = new ServiceBreakers();
  call(breakers, "b", 20, 0);
  call(breakers, "a", 10, 30);
  assertEquals(breakers.passable(MEMBERS, NOW), ["b", "c", "d"]);
  assertEquals(breakers.views(NOW).map(({ node, state }) => [node, state]), [["a", "open"]]);
});

for (
  const [why, others] of [
    ["all fail alike, by a bad caller or what they share", [5, 15]],
    ["they fail half as often, and a little more", [24, 16]],
    ["nobody else was called", [0, 0]],
    ["too few others were called to say", [19, 0]],
  ] as const
) {
  Deno.test(`a member that throws is called on: ${why}`, () => {
    const breakers = new ServiceBreakers();
    call(breakers, "b", others[0], others[1]);
    call(breakers, "a", 10, 30);
    assertEquals([breakers.areClosed, breakers.passable(MEMBERS, NOW)], [true, MEMBERS]);
  });
}

/** How many calls went well, and how many failed. */
type Calls = readonly [well: number, failed: number];

const SHARES: readonly [own: Calls, other: Calls, isLeftOut: boolean][] = [
  [[10, 10], [15, 5], true],
  [[10, 10], [14, 6], false],
  [[10, 10], [20, 0], true],
  [[10, 10], [19, 0], false],
  [[9, 10], [20, 0], false],
  [[11, 10], [20, 0], false],
  [[11, 11], [20, 0], true],
];

for (const [own, other, isLeftOut] of SHARES) {
  const [share, otherShare] = [own, other].map(([well, failed]) => `${failed} of ${well + failed}`);
  const what = isLeftOut ? "left out" : "called on";
  Deno.test(`a member that fails ${share} calls, the others ${otherShare}, is ${what}`, () => {
    const breakers = new ServiceBreakers();
    call(breakers, "b", ...other);
    call(breakers, "a", ...own);
    assertEquals(breakers.areClosed, !isLeftOut);
  });
}

Deno.test("outliers are checked at most ten times a second", () => {
  const breakers = new ServiceBreakers();
  call(breakers, "b", 1_000, 0);
  const failAt = (now: number) => {
    breakers.failed("a", "failed", now, now, MEMBERS);
    return breakers.areClosed;
  };
  for (let at = 0; at < 40; at++) assertEquals(failAt(1_000), true);
  assertEquals([failAt(1_099), failAt(1_100)], [true, false]);
  // Calls that were under way when it opened change nothing.
  assertEquals([failAt(1_300), breakers.waitMs("a", 1_300)], [false, 4_800]);
});

Deno.test("how long a member is left out is said in whole milliseconds, and never too short", () => {
  const breakers = new ServiceBreakers();
  call(breakers, "a", 0, 20, "lost");
  assertEquals(breakers.views(1_900.5), [{ node: "a", state: "open", retryAfterMs: 5_000 }]);
});

Deno.test("never more than half of the members are left out because others do better", () => {
  const breakers = new ServiceBreakers();
  call(breakers, "d", 1_000, 0);
  for (const node of ["a", "b", "c"]) call(breakers, node, 0, 40, "late");
  assertEquals(breakers.passable(MEMBERS, NOW), ["c", "d"]);
  const two = new ServiceBreakers();
  call(two, "b", 1_000, 0);
  call(two, "a", 0, 40, "failed", ["a", "b"]);
  assertEquals(two.passable(["a", "b"], NOW), ["b"]);
});

Deno.test("all lost voters are left out, even if that is everybody", () => {
  const breakers = new ServiceBreakers();
  for (const node of MEMBERS) call(breakers, node, 0, 20, "lost");
  assertEquals(breakers.passable(MEMBERS, NOW), []);
});

Deno.test("a member that was gone starts anew, and what becomes of its old calls changes nothing", () => {
  const breakers = new ServiceBreakers();
  call(breakers, "a", 0, 20, "lost");
  const old = breakers.of("a");
  breakers.forget("a");
  assertEquals([breakers.areClosed, breakers.passable(["a"], NOW)], [true, ["a"]]);
  old.trip(60_000);
  assertEquals(breakers.areClosed, true);
  old.sent(70_000);
  old.answered(70_000);
  assertEquals([breakers.areClosed, breakers.waitMs("a", 70_000)], [true, 0]);
  for (const node of ["a", "never called"]) breakers.forget(node);
  assertEquals(breakers.areClosed, true);
});

Deno.test("calls that fail once their member is gone open no breaker, which nobody would close", () => {
  const breakers = new ServiceBreakers();
  call(breakers, "a", 20, 0);
  breakers.forget("a");
  for (let at = 0; at < 40; at++) breakers.failed("a", "lost", NOW, NOW, ["b"]);
  assertEquals([breakers.areClosed, breakers.views(NOW)], [true, []]);
});
