import { assertEquals, assertStrictEquals } from "@std/assert";
import { ClusterError, LEADER_WAIT_MS, WATCH_POLL_MS } from "../../../../lib/base/core/mod.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { turn } from "../scripted_state.ts";
import { PlayedRoute } from "./played_route.ts";

const GET = { op: "get", key: "k" } as const;
const STALE = { ...GET, stale: true } as const;
const WATCH = { op: "watch", key: "k" } as const;
const FOUND = { ok: true, revision: 7, result: { type: "get", entry: null } };
const DENIED = new ClusterError("NOT_MASTER", "another leads");
const SILENT = new ClusterError("TIMEOUT", "no answer");
/** What passes between two tries. */
const PAUSE_MS = 20;

/** What comes of a request: its answer, or the code of its error. */
function outcomeOf(request: Promise<unknown>): unknown[] {
  const ended: unknown[] = [];
  request.then((answer) => ended.push(answer), (error) => ended.push(error.code ?? error));
  return ended;
}

Deno.test("a node that does not lead is reported, and the leader is asked again after a pause", async () => {
  const route = new PlayedRoute();
  const ended = outcomeOf(route.engine.get(GET));
  await route.answer(DENIED);
  await route.pass(PAUSE_MS - 1);
  assertEquals([route.asked, route.failures], [["a"], [["a", true]]]);
  route.leader = "b";
  await route.pass(1);
  await route.answer(SILENT);
  assertEquals([route.asked, route.failures], [["a", "b"], [["a", true], ["b", false]]]);
  await route.pass(PAUSE_MS);
  await route.answer(FOUND);
  assertEquals([ended, route.clock.due], [[FOUND], []]);
});

Deno.test("a permanent error is thrown at once, and not reported as a leader failure", async () => {
  for (const error of [new ClusterError("BAD_REQUEST", "no"), new TypeError("a bug")]) {
    const route = new PlayedRoute();
    const asking = route.engine.get(GET).catch((thrown) => thrown);
    await route.answer(error);
    assertStrictEquals(await asking, error);
    assertEquals([route.asked, route.failures], [["a"], []]);
  }
});

Deno.test("a new master is asked at once, whatever the earlier one still does", async () => {
  const route = new PlayedRoute();
  const [waiting, pausing] = [outcomeOf(route.engine.get(GET)), outcomeOf(route.engine.get(GET))];
  // The second request is between two tries.
  await route.answer(DENIED);
  await route.lead("b");
  assertEquals([route.asked, route.tries[0]?.givenUp], [["a", "a", "b"], 1]);
  await route.answer(FOUND);
  assertEquals(pausing, [FOUND]);
  await route.pass(PAUSE_MS);
  assertEquals(route.asked, ["a", "a", "b", "b"]);
  // That it leads is told again: who waits for it already goes on waiting.
  await route.lead("b");
  assertEquals(route.tries.map(({ givenUp }) => givenUp), [1, 0, 0, 0]);
  await route.answer(DENIED);
  await route.pass(PAUSE_MS - 1);
  assertEquals(route.asked.length, 4, "an earlier change cuts no later pause short");
  await route.pass(1);
  await route.answer(FOUND);
  assertEquals(waiting, [FOUND]);
});

Deno.test("a command interrupted by a leader change has an unknown outcome", async () => {
  const route = new PlayedRoute();
  const putting = failureOf(
    route.engine.apply({ type: "put", key: "k", value: 1 }, { timeoutMs: 1_000 }),
  );
  const opened = { ok: true, revision: 1, result: { type: "session", session: 1, ttlMs: 60_000 } };
  await route.answer(opened);
  await route.lead("b");
  await route.pass(PAUSE_MS);
  await route.answer(DENIED);
  await route.pass(1_000);
  await route.answer(DENIED);
  assertEquals((await putting).details?.["outcome"], "unknown");
});

Deno.test("each attempt gets the remaining time, in whole milliseconds", async () => {
  const table: [timeoutMs: number | undefined, passMs: number, tries: number[]][] = [
    [undefined, 2_000, [3_000, 980]],
    [60_000, 2_000, [3_000, 980]],
    // A fifth, or 100 ms, is for the answer's way back.
    [2_000, 1_500, [1_900, 380]],
    [400, 100, [320, 200]],
    [3, 0, [3]],
    // The time is over during the pause: one more try finds out whether it was a moment's trouble.
    [50, 30, [40, 1]],
  ];
  for (const [timeoutMs, passMs, tries] of table) {
    const route = new PlayedRoute();
    const ended = outcomeOf(route.engine.get(GET, { timeoutMs }));
    if (tries.length > 1) {
      await route.pass(passMs);
      await route.answer(SILENT);
      await route.pass(PAUSE_MS);
    }
    assertEquals(route.tries.map((each) => each.timeoutMs), tries, `${timeoutMs}`);
    await route.answer(FOUND);
    assertEquals(ended, [FOUND]);
  }
});

Deno.test("an abort fails the request at once: during, between or before attempts", async () => {
  const table: [what: string, reach: (route: PlayedRoute) => Promise<void>][] = [
    ["in a try", () => Promise.resolve()],
    ["between two", (route) => route.answer(DENIED)],
    ["in a try that was overtaken", (route) => Promise.resolve(route.engine.leaderChanged("b"))],
  ];
  for (const [what, reach] of table) {
    const route = new PlayedRoute();
    const abort = new AbortController();
    const ended = outcomeOf(route.engine.get(GET, { signal: abort.signal }));
    await reach(route);
    assertEquals(ended, [], what);
    abort.abort();
    await turn();
    assertEquals([ended, route.asked, route.clock.due], [["CANCELLED"], ["a"], []], what);
  }
  const route = new PlayedRoute();
  const before = outcomeOf(route.engine.get(GET, { signal: AbortSignal.abort() }));
  await turn();
  assertEquals([before, route.asked], [["CANCELLED"], []]);
});

Deno.test("an answered attempt is never cancelled", async () => {
  const route = new PlayedRoute();
  const abort = new AbortController();
  const ended = outcomeOf(route.engine.get(GET, { signal: abort.signal }));
  await route.answer(FOUND);
  await route.lead("b");
  abort.abort();
  assertEquals([ended, route.tries[0]?.givenUp], [[FOUND], 0]);
});

Deno.test("a node that leaves answers nothing more, and ends the pauses between two tries", async () => {
  const route = new PlayedRoute();
  const ended = outcomeOf(route.engine.get(GET));
  await route.answer(DENIED);
  route.isStopped = true;
  route.engine.stop();
  await turn();
  ended.push(...outcomeOf(route.engine.get(GET)));
  const late = outcomeOf(route.engine.get(GET));
  await turn();
  assertEquals([ended, late, route.asked], [["SHUTTING_DOWN"], ["SHUTTING_DOWN"], ["a"]]);
});

Deno.test("a stale read asks one copy after another, and does not care who leads", async () => {
  const route = new PlayedRoute();
  route.copies = ["c", "d"];
  const ended = outcomeOf(route.engine.get(STALE));
  for (let failed = 0; failed < 2; failed++) {
    await route.answer(new ClusterError("NOT_READY", "it has just restarted"));
    await route.pass(PAUSE_MS);
  }
  await route.lead("b");
  await route.answer(FOUND);
  assertEquals([ended, route.asked, route.failures], [[FOUND], ["c", "d", "c"], []]);
  assertEquals(route.tries.at(-1)?.givenUp, 0);
});

Deno.test("a watch that waited for long has as much time for the next master as any request", async () => {
  const route = new PlayedRoute();
  const ended = outcomeOf(route.engine.watch(WATCH));
  assertEquals(route.tries[0]?.timeoutMs, WATCH_POLL_MS + LEADER_WAIT_MS);
  await route.pass(WATCH_POLL_MS);
  route.leader = undefined;
  await route.answer(new ClusterError("UNREACHABLE", "the link broke"));
  await route.pass(LEADER_WAIT_MS - 1);
  await route.pass(PAUSE_MS - 1);
  assertEquals(ended, []);
  await route.pass(1);
  assertEquals(ended, ["NO_QUORUM"]);
});

Deno.test("a watch that is refused again and again does not count as one that waited", async () => {
  const route = new PlayedRoute();
  const ended = outcomeOf(route.engine.watch(WATCH));
  for (let tries = 0; ended.length === 0 && tries < 100; tries++) {
    await route.pass(PAUSE_MS);
    await route.answer(DENIED);
    await route.pass(PAUSE_MS);
  }
  assertEquals([ended, route.asked.length], [["NO_QUORUM"], 76]);
});

Deno.test("an error carries the last attempt's failure, or the master's own diagnosis", async () => {
  for (const code of ["UNREACHABLE", "NOT_READY"] as const) {
    const route = new PlayedRoute();
    const asking = failureOf(route.engine.get(GET));
    const last = new ClusterError(code, "the last word");
    await route.answer(DENIED);
    await route.pass(LEADER_WAIT_MS - 1);
    await route.answer(last);
    await route.pass(PAUSE_MS);
    await route.answer(last);
    const error = await asking;
    if (code === "NOT_READY") assertStrictEquals(error, last);
    else assertEquals([error.code, error.cause], ["NO_QUORUM", last]);
  }
});

Deno.test("a slow master is not a missing majority, however long the caller waits", async () => {
  for (const timeoutMs of [undefined, 10_000]) {
    const route = new PlayedRoute();
    const asking = failureOf(route.engine.get(GET, { timeoutMs }));
    await route.pass(LEADER_WAIT_MS);
    await route.answer(SILENT);
    const { code, message } = await asking;
    assertEquals([code, message], ["TIMEOUT", "The master did not answer in time"]);
  }
});

Deno.test("the route receives each request's trace context", async () => {
  const route = new PlayedRoute();
  outcomeOf(route.engine.get(GET, { traceparent: "00-1-2-01" }));
  outcomeOf(route.engine.get(GET));
  await turn();
  assertEquals(route.tries.map(({ traceparent }) => traceparent), ["00-1-2-01", undefined]);
});

Deno.test("a timeout is reported as NO_QUORUM if the majority is missing", async () => {
  const table: [what: string, code: string, failure: ClusterError, change: Partial<PlayedRoute>][] =
    [
      ["a slow master", "TIMEOUT", SILENT, {}],
      ["a master without a majority", "NO_QUORUM", new ClusterError("NO_QUORUM", "alone"), {}],
      ["a master that is not ready", "NOT_READY", new ClusterError("NOT_READY", "not yet"), {}],
      ["no master", "NO_QUORUM", SILENT, { leader: undefined }],
      ["most voters are dead", "NO_QUORUM", SILENT, { isMajorityDead: true }],
    ];
  for (const [what, code, failure, change] of table) {
    const route = new PlayedRoute();
    const ended = outcomeOf(route.engine.get(GET, { timeoutMs: 400 }));
    await route.pass(320);
    Object.assign(route, change);
    await route.answer(failure);
    assertEquals(ended, [code], what);
  }
});
