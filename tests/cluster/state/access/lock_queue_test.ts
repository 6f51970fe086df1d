import { assertEquals } from "@std/assert";
import { ClusterError, type Json } from "../../../../lib/base/core/mod.ts";
import { GIVE_BACK_MS } from "../../../../lib/cluster/state/access/limits.ts";
import { acquireLock, type HeldLock } from "../../../../lib/cluster/state/access/lock.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { ScriptedState, turn } from "../scripted_state.ts";

const LEASE = { type: "lease", lease: 5, ttlMs: 60_000 };
const CLAIM = { type: "lock", name: "door", key: "$lock/door/5" };
const WAITING = { ...CLAIM, state: "waiting", ahead: 1, holder: 4 };
const HELD = { ...CLAIM, state: "held", ahead: 0, holder: 5, token: 9 };
const REFUSED = { ...CLAIM, state: "none", ahead: 1, holder: 4 };

/** Whoever asks for the lock, and what came of it so far. */
interface Asking {
  state: ScriptedState;
  result: { lock?: HeldLock; code?: string };
}

/** Asks for the lock, and is granted the lease that it needs. */
async function ask(options: { wait?: boolean; timeoutMs?: number } = {}): Promise<Asking> {
  const state = new ScriptedState();
  const result: Asking["result"] = {};
  acquireLock(state, "door", { ttlMs: 60_000, ...options }).then(
    (lock) => result.lock = lock,
    (error: ClusterError) => result.code = error.code,
  );
  await state.answer(LEASE);
  return { state, result };
}

/** What is asked of the state now. */
function asked({ state }: Asking): string | undefined {
  return state.asked.at(-1)?.type;
}

/** The news of a watch: the claim as it stands since a revision. */
function news(claim: Json, revision: number): Json {
  const event = { type: "put", key: CLAIM.key, value: claim, revision };
  return { events: [event], nextRevision: revision + 1 } as unknown as Json;
}

Deno.test("a waiter becomes the holder through its watch, with the revision as token", async () => {
  const asking = await ask();
  await asking.state.answer(WAITING);
  assertEquals(asked(asking), "watch");
  await asking.state.answer(news({ state: "held" }, 12));
  assertEquals(asking.result.lock?.token, 12);
});

Deno.test("a waiter sends lock-acquire again after an unexpected event or a compaction", async () => {
  const compacted = { ok: false, error: { code: "COMPACTED", message: "gone", retryable: false } };
  const gone = { events: [{ type: "delete", key: CLAIM.key, revision: 12 }], nextRevision: 13 };
  for (const answer of [compacted, gone, news({ state: "waiting" }, 12), news(null, 12)]) {
    const asking = await ask();
    await asking.state.answer(WAITING);
    await asking.state.answer(answer as unknown as Json);
    assertEquals(asked(asking), "lock-acquire", JSON.stringify(answer));
    await asking.state.answer(HELD);
    assertEquals(asking.result.lock?.token, 9);
  }
});

Deno.test("a refused lock is cleaned up before the caller gets the error", async () => {
  const asking = await ask({ wait: false });
  await asking.state.answer(REFUSED);
  assertEquals([asked(asking), asking.result], ["lease-revoke", {}]);
  await asking.state.answer({ type: "done", changed: true });
  assertEquals(asking.result, { code: "LOCKED" });
});

Deno.test("a cancelled waiter fails soon, even if its cleanup hangs", async () => {
  const state = new ScriptedState();
  const giveUp = new AbortController();
  const locking = failureOf(
    acquireLock(state, "door", { ttlMs: 60_000, signal: giveUp.signal }),
  );
  await state.answer(LEASE);
  giveUp.abort();
  await state.answer(new ClusterError("CANCELLED", "The caller gave up"));
  assertEquals(state.asked.at(-1)?.type, "lease-revoke");
  state.clock.advance(GIVE_BACK_MS);
  assertEquals((await locking).code, "CANCELLED");
});

Deno.test("without a leader, a failed acquire does not wait for cleanup", async () => {
  for (const code of ["NO_QUORUM", "UNREACHABLE"] as const) {
    const asking = await ask({ timeoutMs: 50 });
    await asking.state.answer(new ClusterError(code, "nobody answers"));
    assertEquals([asked(asking), asking.result], ["lease-revoke", { code }]);
  }
});

Deno.test("a lock is acquired if the quorum returns shortly before the timeout", async () => {
  const { state, result } = await ask({ timeoutMs: 5_000 });
  state.clock.advance(4_600);
  await state.answer(new ClusterError("NO_QUORUM", "not now"));
  state.clock.advance(4_700);
  await turn();
  await state.answer(HELD);
  assertEquals([result.code, result.lock?.token], [undefined, 9]);
});

Deno.test("retryable errors are retried until the deadline, and others are not", async () => {
  const table: [
    code: "NO_QUORUM" | "SHUTTING_DOWN" | "BAD_REQUEST",
    timeoutMs: number,
    next: string,
  ][] = [
    ["NO_QUORUM", 60_000, "lock-acquire"],
    ["NO_QUORUM", 10, "lease-revoke"],
    ["SHUTTING_DOWN", 60_000, "lease-revoke"],
    ["BAD_REQUEST", 60_000, "lease-revoke"],
  ];
  for (const [code, timeoutMs, next] of table) {
    const asking = await ask({ timeoutMs });
    const before = asking.state.asked.length;
    await asking.state.answer(new ClusterError(code, "not now"));
    asking.state.clock.advance(1_000);
    await turn();
    assertEquals([asking.state.asked.length, asked(asking)], [before + 1, next], code);
  }
});

Deno.test("a lock is asked for as long as its caller has time, and given back at the end of its block", async () => {
  const table: [timeoutMs: number | undefined, passMs: number, asked: number[]][] = [
    [undefined, 400, [60_000, 60_000]],
    [1_000, 400, [1_000, 600]],
    [70_000, 400, [60_000, 60_000]],
    // There is always time for one question.
    [1_000, 1_000, [1_000, 1]],
  ];
  for (const [timeoutMs, passMs, asked] of table) {
    const state = new ScriptedState();
    state.clock.time = 10_000;
    const locking = acquireLock(state, "door", { ttlMs: 60_000, timeoutMs });
    state.clock.time += passMs;
    await state.answer(LEASE);
    assertEquals(state.asked.map(({ options }) => options.timeoutMs), asked);
    const command = { type: "lock-acquire", name: "door", lease: 5, wait: true };
    assertEquals(state.asked.at(-1)?.body["command"], command);
    await state.answer(HELD);
    const lock = await locking;
    assertEquals([lock.name, lock.token], ["door", 9]);
    const ending = lock[Symbol.asyncDispose]();
    assertEquals(state.asked.at(-1)?.type, "lease-revoke");
    await state.answer({ type: "done", changed: true });
    await ending;
  }
});

Deno.test("a caller that gives up waiting hears that, and leaves the queue", async () => {
  const cancelled = new ClusterError("CANCELLED", "its signal was aborted");
  const later = new ClusterError("NO_QUORUM", "not now");
  const table: [what: string, answers: (Json | ClusterError)[], asked: string[]][] = [
    ["in the queue", [LEASE, WAITING], ["lease-grant", "lock-acquire", "watch", "lease-revoke"]],
    ["between two tries", [LEASE, later], ["lease-grant", "lock-acquire", "lease-revoke"]],
  ];
  for (const [what, answers, asked] of table) {
    const state = new ScriptedState();
    const [giveUp, reason] = [new AbortController(), new Error("enough")];
    const locking = failureOf(acquireLock(state, "door", { signal: giveUp.signal }));
    for (const answer of answers) await state.answer(answer);
    giveUp.abort(reason);
    assertEquals(state.asked.at(-1)?.options.signal?.aborted, true, what);
    // What is under way is given up by that signal.
    await state.answer(cancelled);
    assertEquals(state.asked.map(({ type }) => type), asked, what);
    await state.answer({ type: "done", changed: true });
    const { code, message, cause } = await locking;
    assertEquals([code, cause], ["CANCELLED", reason], what);
    assertEquals(message, 'Stopped waiting for the lock "door"');
  }
});

Deno.test("a lease granted just after an abort is revoked", async () => {
  const table: [what: string, answer: Json | ClusterError, asked: string[]][] = [
    ["it is granted", LEASE, ["lease-grant", "lease-revoke"]],
    ["it is not", new ClusterError("TOO_MANY", "leases"), ["lease-grant"]],
  ];
  for (const [what, answer, asked] of table) {
    const state = new ScriptedState();
    const giveUp = new AbortController();
    const locking = failureOf(acquireLock(state, "door", { signal: giveUp.signal }));
    giveUp.abort();
    await state.answer(answer);
    assertEquals(state.asked.map(({ type }) => type), asked, what);
    await state.answer({ type: "done", changed: true });
    assertEquals((await locking).code, "CANCELLED");
  }
});

Deno.test("an aborted lease request waits only briefly for the grant", async () => {
  const state = new ScriptedState();
  const giveUp = new AbortController();
  const locking = failureOf(acquireLock(state, "door", { signal: giveUp.signal }));
  giveUp.abort();
  await turn();
  state.clock.advance(GIVE_BACK_MS);
  assertEquals((await locking).code, "CANCELLED");
  assertEquals(state.asked.map(({ options }) => options.signal?.aborted), [true]);
});

Deno.test("a caller that has not given up hears why there is no lock", async () => {
  const state = new ScriptedState();
  const { signal } = new AbortController();
  const locking = failureOf(acquireLock(state, "door", { signal }));
  await state.answer(new ClusterError("TOO_MANY", "leases"));
  assertEquals((await locking).code, "TOO_MANY");
});

Deno.test("nothing is revoked in a different cluster", async () => {
  const asking = await ask();
  await asking.state.answer(new ClusterError("OTHER_CLUSTER", "a stranger"));
  assertEquals([asking.result, asked(asking)], [{ code: "OTHER_CLUSTER" }, "lock-acquire"]);
  assertEquals(asking.state.clock.due, []);
});
