import { assert, assertEquals } from "@std/assert";
import { ClusterError, type Json, type JsonObject } from "../../../../lib/base/core/mod.ts";
import { EmbeddedEngine, kvClientOf } from "../../../../lib/cluster/state/mod.ts";
import { type Outcome, outcomesOfAll } from "../../../../lib/cluster/state/access/mod.ts";
import type { ApplyRequest } from "../../../../lib/cluster/state/access/engine.ts";
import { type Command, State } from "../../../../lib/cluster/state/store/mod.ts";
import { scriptedRoute } from "../../../support/scripted_route.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { ManualClock } from "../../../support/manual_clock.ts";
import { turn } from "../scripted_state.ts";
import { PlayedRoute } from "./played_route.ts";

const NOBODY = new ClusterError("NO_QUORUM", "Nobody leads");

/** What is told of a put when all of its tries end as `fail` says. */
async function toldWhen(fail: () => ClusterError): Promise<ClusterError> {
  const clock = new ManualClock();
  const answer = (body: Json): Json => {
    const { command } = body as { command: { type: string } };
    if (command.type !== "session-open") throw fail();
    return { ok: true, revision: 1, result: { type: "session", session: 1, ttlMs: 60_000 } };
  };
  const kv = kvClientOf(
    new EmbeddedEngine(clock, scriptedRoute((_, body) => Promise.try(() => answer(body)))),
  );
  const failing = failureOf(kv.put("a", 1));
  for (let at = 0; at <= 4_000; at += 20) {
    await turn();
    clock.advance(at);
  }
  return await failing;
}

Deno.test("a no-master error says whether the command may have been applied", async () => {
  const refused = await toldWhen(() => new ClusterError("NOT_MASTER", "Another leads"));
  assertEquals([refused.code, refused.details?.["outcome"]], ["NO_QUORUM", undefined]);
  const lost = await toldWhen(() => new ClusterError("UNREACHABLE", "The connection broke"));
  assertEquals([lost.code, lost.details?.["outcome"]], ["NO_QUORUM", "unknown"]);
  // Whoever shows it says that in words.
  assertEquals(lost.message, "This node cannot reach the master: The connection broke");
  // One try that was lost is enough, whatever the others were answered.
  let tries = 0;
  const once = await toldWhen(() =>
    tries++ === 0
      ? new ClusterError("UNREACHABLE", "The connection broke")
      : new ClusterError("NOT_MASTER", "Another leads")
  );
  assertEquals([tries > 1, once.code, once.details?.["outcome"]], [true, "NO_QUORUM", "unknown"]);
});

/** A client's engine that reaches a state through a member's. `apply` returns the outcome. */
function clientOf(apply: (command: Command, state: State) => Outcome): EmbeddedEngine {
  const [clock, state] = [new ManualClock(), new State()];
  const engineOver = (send: (command: Command) => Promise<unknown>) =>
    new EmbeddedEngine(
      clock,
      scriptedRoute((_, body) => send((body as unknown as ApplyRequest).command) as Promise<Json>),
    );
  const member = engineOver((command) => Promise.resolve(apply(command, state)));
  return engineOver((command) => member.apply(command));
}

function applyNext(command: Command, state: State): Outcome {
  return state.apply(state.appliedIndex + 1, command).outcome;
}

Deno.test("a client's write does not overtake its earlier read-only transaction", async () => {
  const client = clientOf(applyNext);
  const { revision } = await client.apply({ type: "put", key: "a", value: 1 });
  const [read] = await Promise.all([
    client.apply({ type: "transaction", then: [{ type: "get", key: "a" }] }),
    client.apply({ type: "delete", key: "a" }),
  ]);
  assertEquals([read.ok, read.revision], [true, revision]);
});

Deno.test("a transaction whose result was discarded is repeated only if it is read-only", async () => {
  const client = clientOf((command, state) => {
    if (command.sequence === undefined) return applyNext(command, state);
    const error = { code: "STALE_SEQUENCE", message: "Discarded", retryable: false } as const;
    return { ok: false, revision: 1, error };
  });
  const [get, list] = [{ type: "get", key: "a" }, { type: "list", prefix: "" }] as const;
  const [put, remove] = [{ ...get, type: "put", value: 1 }, { ...get, type: "delete" }] as const;
  const outcomes = [
    await client.apply({ type: "transaction", then: [get], else: [list] }),
    await client.apply({ type: "transaction", then: [get, put] }),
    await client.apply({ type: "transaction", then: [get], else: [remove] }),
  ];
  assertEquals(outcomes.map(({ ok }) => ok), [true, false, false]);
});

Deno.test("a command that reached no member is certainly not applied", async () => {
  for (const code of ["NO_CLUSTER", "NOT_A_MEMBER"] as const) {
    const { details } = await toldWhen(() => new ClusterError(code, "Nobody answers"));
    assertEquals(details?.["outcome"], undefined, code);
  }
});

Deno.test("an unknown outcome from the master survives later refusals", async () => {
  const details = { outcome: "unknown" };
  const says = (...answers: ClusterError[]) => toldWhen(() => answers.shift() ?? NOBODY);
  assertEquals((await says()).details?.["outcome"], undefined);
  const doubted = await says(NOBODY, new ClusterError("NO_QUORUM", "It fell silent", { details }));
  assertEquals([doubted.code, doubted.details?.["outcome"]], ["NO_QUORUM", "unknown"]);
});

/** What comes of a put whose tries are answered so, one after another, and their numbers. */
async function putAnswered(...answers: (Json | ClusterError)[]) {
  const clock = new ManualClock();
  let sessions = 0;
  const stamps: unknown[] = [];
  const sequences: unknown[] = [];
  const answer = (body: Json): Json => {
    const { command } = body as { command: JsonObject };
    if (command["type"] === "session-open") {
      const result = { type: "session", session: ++sessions, ttlMs: 60_000 };
      return { ok: true, revision: 1, result };
    }
    stamps.push(command["session"]);
    sequences.push(command["sequence"]);
    const next = answers.shift() ?? new ClusterError("BAD_REQUEST", "no answer is left");
    if (next instanceof ClusterError) throw next;
    return next;
  };
  const kv = kvClientOf(
    new EmbeddedEngine(clock, scriptedRoute((_, body) => Promise.try(() => answer(body)))),
  );
  let outcome: unknown;
  const putting = kv.put("a", 1).then((result) => outcome = result, (error) => outcome = error);
  for (let at = 0; outcome === undefined && at <= 4_000; at += 20) {
    await turn();
    clock.advance(at);
  }
  await putting;
  return { outcome, stamps, sequences };
}

const EXPIRED: Json = {
  ok: false,
  revision: 1,
  error: { code: "SESSION_EXPIRED", message: "It ended" },
};
const STALE: Json = {
  ok: false,
  revision: 1,
  error: { code: "STALE_SEQUENCE", message: "It is forgotten" },
};
const DONE: Json = { ok: true, revision: 7, result: { type: "put", revision: 7, version: 1 } };
const LOST = new ClusterError("UNREACHABLE", "The connection broke");

Deno.test("a session that has ended is opened anew, once, when nothing can have been done yet", async () => {
  const again = await putAnswered(EXPIRED, DONE);
  assertEquals([(again.outcome as { revision: number }).revision, again.stamps], [7, [1, 2]]);
  const twice = await putAnswered(EXPIRED, EXPIRED, DONE);
  assertEquals([(twice.outcome as ClusterError).code, twice.stamps], ["SESSION_EXPIRED", [1, 2]]);
});

Deno.test("a command that may have been done is not sent again under another session", async () => {
  const { outcome, stamps } = await putAnswered(LOST, EXPIRED, DONE);
  assert(outcome instanceof ClusterError);
  assertEquals([outcome.code, outcome.details?.["outcome"]], ["UNREACHABLE", "unknown"]);
  assertEquals(stamps, [1, 1]);
  const same = await putAnswered(LOST, DONE);
  assertEquals([(same.outcome as { revision: number }).revision, same.stamps], [7, [1, 1]]);
});

Deno.test("a command whose number is forgotten gets another one, unless it may have been done", async () => {
  const again = await putAnswered(STALE, DONE);
  assertEquals((again.outcome as { revision: number }).revision, 7);
  assertEquals([again.stamps, again.sequences], [[1, 1], [1, 2]]);
  const { outcome, sequences } = await putAnswered(LOST, STALE, DONE);
  assert(outcome instanceof ClusterError);
  assertEquals([outcome.code, outcome.details?.["outcome"]], ["UNREACHABLE", "unknown"]);
  assertEquals(sequences, [1, 1]);
});

/** What its caller hears of a command, in short. */
function heard(
  outcome: Promise<{ ok: boolean; error?: { code: string; details?: Record<string, unknown> } }>,
): Promise<string> {
  return outcome.then(
    ({ ok, error }) => ok ? "done" : `${error?.details?.["outcome"] ?? "refused"}: ${error?.code}`,
    ({ code, details }: ClusterError) => `${code}: ${details?.["outcome"] ?? "not done"}`,
  );
}

Deno.test("a forwarded, client-numbered command keeps its first attempt's unknown outcome", async () => {
  const command = { type: "put", key: "a", value: 1, session: 5, sequence: 9 } as const;
  const table: [answers: (Json | ClusterError)[], heard: string][] = [
    [[EXPIRED], "refused: SESSION_EXPIRED"],
    [[STALE], "unknown: STALE_SEQUENCE"],
    [[LOST, DONE], "done"],
    [[LOST, EXPIRED], "UNREACHABLE: unknown"],
    [[LOST, STALE], "UNREACHABLE: unknown"],
  ];
  for (const [answers, expected] of table) {
    const route = new PlayedRoute();
    const hearing = heard(route.engine.apply(command));
    await turn();
    for (const answer of answers) {
      await route.answer(answer as Json);
      await route.pass(20);
    }
    assertEquals(await hearing, expected);
    const numbers = route.tries.map(({ request }) =>
      (request as unknown as { command: JsonObject }).command["sequence"]
    );
    assertEquals(numbers, answers.map(() => 9), "no other number takes its place");
  }
});

Deno.test("commands in one request are all sent again, and all in doubt when one is", async () => {
  const put = (sequence: number) =>
    ({ type: "put", key: "a", value: 1, session: 5, sequence }) as const;
  const table: [answers: (Json[] | ClusterError)[], heard: string][] = [
    [[[DONE, EXPIRED]], "true,false"],
    [[LOST, [DONE, DONE]], "true,true"],
    [[LOST, [DONE, STALE]], "UNREACHABLE: unknown"],
  ];
  for (const [answers, expected] of table) {
    const route = new PlayedRoute();
    const hearing = route.engine.applyAll([put(1), put(2)]).then(
      (outcomes) => String(outcomes.map(({ ok }) => ok)),
      ({ code, details }: ClusterError) => `${code}: ${details?.["outcome"]}`,
    );
    await turn();
    for (const answer of answers) {
      await route.answer(Array.isArray(answer) ? { ok: true, outcomes: answer } : answer);
      await route.pass(20);
    }
    assertEquals([await hearing, route.tries.length], [expected, answers.length]);
  }
});

Deno.test("commands that share an answer are in doubt when one of them may have been done", async () => {
  const refused = new ClusterError("OVERLOADED", "Too much waits");
  const unfit = new ClusterError("TOO_LARGE", "It is too large");
  const table: [ends: (Json | ClusterError)[], heard: string][] = [
    [[DONE, DONE], "done"],
    [[refused, refused], "OVERLOADED: not done"],
    [[DONE, refused], "OVERLOADED: unknown"],
    [[refused, LOST], "OVERLOADED: unknown"],
    [[refused, unfit], "TOO_LARGE: not done"],
    [[refused, unfit, DONE], "TOO_LARGE: unknown"],
  ];
  for (const [ends, expected] of table) {
    const asked = ends.map((end) =>
      end instanceof ClusterError ? Promise.reject(end) : Promise.resolve(end)
    );
    const all = outcomesOfAll(asked as unknown as Promise<Outcome>[]);
    assertEquals(await heard(all.then(() => ({ ok: true }))), expected);
  }
});

Deno.test("a command that may have been done is in doubt however the waiting for it ends", async () => {
  const refusal = new ClusterError("NOT_PERMITTED", "It was refused");
  const unready = new ClusterError("NOT_READY", "Not yet");
  type End = (route: PlayedRoute, caller: AbortController) => Promise<void> | void;
  const table: [end: End, code: string][] = [
    [(route) => route.answer(refusal), "NOT_PERMITTED"],
    [(_, caller) => caller.abort(), "CANCELLED"],
    [(route) => {
      route.isStopped = true;
      route.engine.stop();
    }, "SHUTTING_DOWN"],
    [async (route) => {
      for (let ms = 0; ms <= 4_000; ms += 20) {
        await route.answer(unready);
        await route.pass(20);
      }
    }, "NOT_READY"],
  ];
  for (const [end, code] of table) {
    for (const isLost of [true, false]) {
      const route = new PlayedRoute();
      const caller = new AbortController();
      const put = { type: "put", key: "a", value: 1 } as const;
      const hearing = heard(route.engine.apply(put, { signal: caller.signal }));
      await turn();
      await route.answer({ ok: true, revision: 1, result: { type: "session", session: 5 } });
      await route.answer(isLost ? LOST : new ClusterError("NOT_MASTER", "Another leads"));
      // It ends while the next try is under way, or before there is one.
      if (code !== "SHUTTING_DOWN") await route.pass(20);
      await end(route, caller);
      await turn();
      assertEquals(await hearing, `${code}: ${isLost ? "unknown" : "not done"}`);
    }
  }
});
