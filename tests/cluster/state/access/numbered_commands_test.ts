import { assertEquals } from "@std/assert";
import {
  type ClusterError,
  type Json,
  type JsonObject,
  SESSION_RESULTS,
} from "../../../../lib/base/core/mod.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { turn } from "../scripted_state.ts";
import { PlayedRoute } from "./played_route.ts";
import { SESSION_COMMANDS } from "../../../../lib/cluster/state/access/limits.ts";
import { RequestIds } from "../../../../lib/cluster/state/access/numbered_commands.ts";
import { type RequestId, State } from "../../../../lib/cluster/state/store/mod.ts";

const EXPIRED: Json = {
  ok: false,
  revision: 1,
  error: { code: "SESSION_EXPIRED", message: "It ended", retryable: false },
};
const DONE: Json = { ok: true, revision: 7, result: { type: "put", version: 1 } };

/** The answer to whoever opens a session. */
function opened(session: number): Json {
  return { ok: true, revision: 1, result: { type: "session", session, ttlMs: 60_000 } };
}

/**
 * Puts a key, and tells the code of the error, or that it is done. It has a signal, so that it goes
 * in a request of its own.
 */
async function put(route: PlayedRoute, key: string, timeoutMs?: number): Promise<string> {
  const command = { type: "put", key, value: 1 } as const;
  try {
    const { signal } = new AbortController();
    const outcome = await route.engine.apply(command, { timeoutMs, signal });
    return outcome.ok ? "done" : outcome.error.code;
  } catch (error) {
    return (error as ClusterError).code;
  }
}

/** What was sent so far: `KEY: SESSION/SEQUENCE, ACKNOWLEDGED` of each put. */
function sent(route: PlayedRoute): unknown[] {
  return route.tries.map(({ request }) => {
    const { command } = request as unknown as { command: JsonObject };
    const { type, key, session, sequence, acknowledged } = command;
    return type === "session-open" ? type : `${key}: ${session}/${sequence}, ${acknowledged}`;
  });
}

Deno.test("commands are numbered in one session, and acknowledge earlier results", async () => {
  const route = new PlayedRoute();
  const all = [put(route, "a"), put(route, "b")];
  await turn();
  await route.answer(opened(5));
  route.tries[2]?.answer(DONE);
  await turn();
  all.push(put(route, "c"));
  // The answer to the first is still to come: its outcome must not be forgotten.
  for (const each of route.tries) each.answer(DONE);
  await turn();
  all.push(put(route, "d"));
  await route.answer(DONE);
  assertEquals(await Promise.all(all), ["done", "done", "done", "done"]);
  assertEquals(sent(route), ["session-open", "a: 5/1, 1", "b: 5/2, 1", "c: 5/3, 1", "d: 5/4, 4"]);
});

Deno.test("commands of one turn go together, and all of them to the next leader", async () => {
  const route = new PlayedRoute();
  const all = ["a", "b", "c"].map((key) => route.engine.apply({ type: "put", key, value: 1 }));
  await turn();
  await route.answer(opened(5));
  await route.lead("b");
  await route.pass(20);
  await route.answer({ ok: true, outcomes: [DONE, DONE, DONE] });
  assertEquals((await Promise.all(all)).map(({ ok }) => ok), [true, true, true]);
  const ops = route.tries.map(({ node, request }) => `${node} ${request.op}`);
  assertEquals(ops, ["a apply", "a apply-all", "b apply-all"]);
});

Deno.test("commands that are answered with values go alone, in their order", async () => {
  const route = new PlayedRoute();
  const { engine } = route;
  const put = { type: "put", key: "a", value: 1 } as const;
  const read = { type: "transaction", then: [{ type: "get", key: "a" }] } as const;
  const all = [put, put, { ...read, then: [...read.then] }, put, put].map((each) =>
    engine.apply(each)
  );
  await turn();
  await route.answer(opened(5));
  assertEquals(
    route.tries.slice(1).map(({ request }) => request.op),
    ["apply-all", "apply", "apply-all"],
  );
  const both = { ok: true, outcomes: [DONE, DONE] };
  for (const [at, each] of route.tries.slice(1).entries()) each.answer(at === 1 ? DONE : both);
  assertEquals((await Promise.all(all)).length, 5);
});

Deno.test("an expired session is reopened once for all its commands", async () => {
  const route = new PlayedRoute();
  const all = [put(route, "a"), put(route, "b")];
  await turn();
  await route.answer(opened(5));
  route.tries[1]?.answer(EXPIRED);
  await turn();
  await route.answer(opened(6));
  route.tries[2]?.answer(EXPIRED);
  await turn();
  for (const each of route.tries) each.answer(DONE);
  assertEquals(await Promise.all(all), ["done", "done"]);
  assertEquals(sent(route).slice(3), ["session-open", "a: 6/1, 1", "b: 6/2, 1"]);
});

Deno.test("aborting while the session opens leaks no sequence number", async () => {
  const route = new PlayedRoute();
  const hasty = put(route, "a", 100);
  const patient = put(route, "b");
  await route.pass(100);
  assertEquals(await hasty, "TIMEOUT");
  await route.answer(opened(5));
  await route.answer(DONE);
  assertEquals(await patient, "done");
  const next = put(route, "c");
  await route.answer(DONE);
  assertEquals([await next, sent(route)], ["done", ["session-open", "b: 5/2, 1", "c: 5/3, 3"]]);
});

Deno.test("a session that could not be opened is opened for the next command", async () => {
  const route = new PlayedRoute();
  const first = put(route, "a");
  await turn();
  const error = { code: "TOO_MANY", message: "10,000 sessions are open", retryable: true };
  await route.answer({ ok: false, revision: 1, error });
  assertEquals(await first, "TOO_MANY");
  const second = put(route, "b");
  await turn();
  await route.answer(opened(5));
  await route.answer(DONE);
  assertEquals([await second, sent(route)], ["done", [
    "session-open",
    "session-open",
    "b: 5/1, 1",
  ]]);
});

Deno.test("a command that was never sent does not have an unknown outcome", async () => {
  const route = new PlayedRoute();
  route.leader = undefined;
  const command = { type: "put", key: "a", value: 1 } as const;
  const putting = failureOf(route.engine.apply(command, { timeoutMs: 100 }));
  await route.pass(100);
  const { code, message, details } = await putting;
  assertEquals([code, details], ["NO_QUORUM", { missing: [] }]);
  assertEquals(message, "No majority of the voters agrees on a master: none is elected yet");
});

/** A session of a state, its stamps, and what puts a key with one of them. */
function session() {
  const state = new State();
  let index = 1;
  const opened = state.apply(index, { type: "session-open", ttlMs: 60_000 });
  const put = (stamp: RequestId) =>
    state.apply(++index, { type: "put", key: "a", value: 1, ...stamp }).outcome;
  return { stamps: new RequestIds(opened.index), put };
}

Deno.test("a slow command's result is retained while many quick ones pass it", async () => {
  const { stamps, put } = session();
  const slow = await stamps.take();
  let quick = 0;
  for (let stamp = stamps.takeNow(); stamp !== undefined; stamp = stamps.takeNow()) {
    assertEquals(put(stamp).ok, true);
    stamps.release(stamp);
    if (++quick > 3 * SESSION_RESULTS) break;
  }
  assertEquals(quick, SESSION_RESULTS - 1);
  assertEquals(put(slow).ok, true);
});

Deno.test("request ids in flight are limited, and each release admits one more", async () => {
  const { stamps } = session();
  const taken = await Promise.all(Array.from({ length: SESSION_COMMANDS }, () => stamps.take()));
  assertEquals(stamps.takeNow(), undefined);
  const next = [stamps.take(), stamps.take()];
  stamps.release(taken[0] as RequestId);
  assertEquals((await next[0])?.sequence, SESSION_COMMANDS + 1);
  stamps.release(taken[1] as RequestId);
  assertEquals((await next[1])?.sequence, SESSION_COMMANDS + 2);
});
