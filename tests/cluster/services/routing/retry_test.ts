import { assert, assertEquals } from "@std/assert";
import { SeededRandom } from "../../../../lib/base/core/mod.ts";
import {
  type FailedTry,
  judgeFailure,
  Retry,
  RetryBudget,
  type RetryRules,
  type Verdict,
} from "../../../../lib/cluster/services/routing/mod.ts";

const ONCE: RetryRules = { isIdempotent: false, repeats: 2 };
const IDEMPOTENT: RetryRules = { isIdempotent: true, repeats: 2 };
const LONG_MS = 60_000;

/** A try that the member refused before any of its handler ran. */
function refused(node: string, code: string): FailedTry {
  return { node, code, isUnstarted: true, isAnswered: true, hasTries: false };
}

/** A try whose link broke after it was sent. */
function broken(node: string): FailedTry {
  return { node, code: "UNREACHABLE", isUnstarted: false, isAnswered: false, hasTries: false };
}

/** A try that was answered with an error. */
function answered(node: string, code: string): FailedTry {
  return { node, code, isUnstarted: false, isAnswered: true, hasTries: false };
}

const VERDICTS: readonly [what: string, failure: FailedTry, verdict: Verdict][] = [
  ["dialling failed", { ...broken("a"), isUnstarted: true }, "gone"],
  ["it leaves", refused("a", "SHUTTING_DOWN"), "gone"],
  ["it offers that no more", refused("a", "UNKNOWN_SERVICE"), "gone"],
  ["it is no member yet", refused("a", "NOT_A_MEMBER"), "gone"],
  ["it has too much to do", refused("a", "OVERLOADED"), "busy"],
  ["its programs are not there", refused("a", "UNAVAILABLE"), "busy"],
  ["the time passed in its queue", refused("a", "TIMEOUT"), "final"],
  ["the request is wrong", refused("a", "BAD_REQUEST"), "final"],
  ["the link broke", broken("a"), "unknown"],
  ["its program was lost", answered("a", "WORKER_LOST"), "unknown"],
  ["a member leaves while the handler runs", answered("a", "SHUTTING_DOWN"), "unknown"],
  ["the handler has too much to do", answered("a", "OVERLOADED"), "unknown"],
  ["the handler threw", answered("a", "HANDLER_FAILED"), "final"],
  ["the handler could reach nobody", answered("a", "UNREACHABLE"), "final"],
  ["the handler's own call was tried again and again", {
    ...answered("a", "WORKER_LOST"),
    hasTries: true,
  }, "final"],
  ["there was no answer in time", { ...broken("a"), code: "TIMEOUT" }, "final"],
  ["the caller gave up", { ...broken("a"), code: "CANCELLED" }, "final"],
  ["a code of a later version", answered("a", "toString"), "final"],
];

for (const [what, failure, verdict] of VERDICTS) {
  Deno.test(`${what}: ${verdict}`, () => assertEquals(judgeFailure(failure), verdict));
}

/** A call's retries, and how its service's budget stands. */
function retrying(rules: RetryRules = ONCE): { retry: Retry; budget: RetryBudget } {
  const budget = new RetryBudget();
  return { retry: new Retry(rules, budget, new SeededRandom(1)), budget };
}

Deno.test("a call that a member cannot serve moves to another at once, without a token", () => {
  const { retry, budget } = retrying();
  const members = ["a", "b", "c"];
  assertEquals(retry.failed(refused("a", "SHUTTING_DOWN"), members, LONG_MS), 0);
  assertEquals(retry.others(members), ["b", "c"]);
  assertEquals(retry.failed(refused("b", "UNKNOWN_SERVICE"), members, LONG_MS), 0);
  assertEquals(retry.others(members), ["c"]);
  assertEquals([budget.tokens, retry.isUnstarted, retry.isUnknown], [100, true, false]);
});

Deno.test("with no member left, a call waits up to two seconds, and stops before its deadline", () => {
  const { retry, budget } = retrying();
  assertEquals(retry.failed(refused("a", "SHUTTING_DOWN"), ["a"], LONG_MS), 2_000);
  assertEquals([retry.missed(LONG_MS - 500), retry.missed(LONG_MS - 2_000)], [1_500, undefined]);
  // Only who leaves is never asked again.
  assertEquals([retry.others(["a", "b"]), budget.tokens], [["b"], 100]);
  assertEquals([retrying().retry.missed(100), retrying().retry.missed(1)], [90, undefined]);
});

Deno.test("a member that has withdrawn a service is asked again after a pause: its program may be back", () => {
  const { retry } = retrying();
  assert(retry.failed(refused("a", "UNKNOWN_SERVICE"), ["a"], LONG_MS) !== undefined);
  assertEquals(retry.others(["a"]), ["a"]);
});

Deno.test("busy members are asked one after the other, then all again after pauses that grow", () => {
  const { retry, budget } = retrying();
  const members = ["a", "b"];
  const waits: Array<number | undefined> = [];
  for (let round = 0; round < 4; round++) {
    for (const node of members) {
      waits.push(retry.failed(refused(node, "OVERLOADED"), members, LONG_MS));
    }
  }
  const pauses = waits.filter((_, at) => at % 2 === 1);
  assertEquals(waits.filter((_, at) => at % 2 === 0), [0, 0, 0, 0]);
  for (const [at, pauseMs] of pauses.slice(0, 3).entries()) {
    assert(pauseMs !== undefined && pauseMs >= 5 * 2 ** at && pauseMs <= 10 * 2 ** at);
  }
  // Eight tries are all that there are.
  assertEquals([pauses[3], retry.tries.length, budget.tokens], [undefined, 8, 93]);
});

Deno.test("a member that is gone is not asked again, even after a pause", () => {
  const { retry, budget } = retrying();
  const members = ["a", "b"];
  assertEquals(retry.failed(refused("a", "OVERLOADED"), members, LONG_MS), 0);
  const pauseMs = retry.failed(refused("b", "SHUTTING_DOWN"), members, LONG_MS);
  assert(pauseMs !== undefined && pauseMs > 0);
  assertEquals([retry.others(members), budget.tokens], [["a"], 98]);
});

Deno.test("no pause is longer than what is left, and one that would be costs nothing", () => {
  const { retry, budget } = retrying();
  assertEquals(retry.failed(refused("a", "OVERLOADED"), ["a"], 4), undefined);
  assertEquals(budget.tokens, 100);
  for (const [leftMs, waitMs] of [[0, undefined], [1, 0]] as const) {
    const late = retrying().retry;
    assertEquals(late.failed(refused("a", "SHUTTING_DOWN"), ["a", "b"], leftMs), waitMs);
  }
  // The first pause is half as long at the least.
  for (const [leftMs, waitMs] of [[5, undefined], [5.1, 5]] as const) {
    const shortest = new Retry(ONCE, new RetryBudget(), { next: () => 0 });
    assertEquals(shortest.failed(refused("a", "OVERLOADED"), ["a"], leftMs), waitMs);
  }
});

Deno.test("a call that may have run is retried only if idempotent, a limited number of times", () => {
  const members = ["a", "b", "c", "d"];
  assertEquals(retrying().retry.failed(broken("a"), members, LONG_MS), undefined);
  const { retry, budget } = retrying(IDEMPOTENT);
  const waits = members.slice(0, 3).map((node) => retry.failed(broken(node), members, LONG_MS));
  assertEquals([waits, budget.tokens, retry.isUnknown], [[0, 0, undefined], 98, true]);
  const never = retrying({ isIdempotent: true, repeats: 0 });
  assertEquals(never.retry.failed(broken("a"), members, LONG_MS), undefined);
});

Deno.test("a request that kills a worker is retried only once", () => {
  for (const second of [answered("b", "WORKER_LOST"), refused("b", "SHUTTING_DOWN")]) {
    const { retry } = retrying(IDEMPOTENT);
    const members = ["a", "b", "c"];
    assertEquals(retry.failed(answered("a", "WORKER_LOST"), members, LONG_MS), 0);
    assertEquals(retry.failed(second, members, LONG_MS), undefined);
  }
});

Deno.test("the outcome stays unknown after any attempt that may have run", () => {
  const { retry } = retrying(IDEMPOTENT);
  retry.failed(broken("a"), ["a", "b"], LONG_MS);
  retry.failed(refused("b", "OVERLOADED"), ["a", "b"], LONG_MS);
  assertEquals([retry.isUnstarted, retry.isUnknown], [false, true]);
  const known = retrying().retry;
  known.failed(refused("a", "SHUTTING_DOWN"), ["a", "b"], LONG_MS);
  known.failed(answered("b", "HANDLER_FAILED"), ["a", "b"], LONG_MS);
  assertEquals([known.isUnstarted, known.isUnknown], [false, false]);
});

Deno.test("a budget is spent when retries are decided, and ten good calls give one back", () => {
  const budget = new RetryBudget();
  const decide = () =>
    new Retry(ONCE, budget, new SeededRandom(1))
      .failed(refused("a", "OVERLOADED"), ["a"], LONG_MS);
  // None of them has waited for its pause yet.
  for (let call = 0; call < 100; call++) assert(decide() !== undefined);
  assertEquals([decide(), budget.tokens], [undefined, 0]);
  for (let call = 0; call < 9; call++) budget.refund();
  assertEquals(decide(), undefined);
  budget.refund();
  assert(decide() !== undefined);
  for (let call = 0; call < 2_000; call++) budget.refund();
  assertEquals(budget.tokens, 100);
});
