import { assert, assertEquals } from "@std/assert";
import type { Json } from "../../../lib/base/core/mod.ts";
import type { CallTracer } from "../../../lib/base/rpc/mod.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { engineConformance } from "./engine_conformance.ts";
import { EMBEDDED_LIMITS } from "./engines_under_test.ts";
import { LeapingClock } from "../../messaging/etcd/engine/leaping_clock.ts";
import { turn } from "./scripted_state.ts";
import { type Asking, StateOfOne, stateOfOne } from "./state_of_one.ts";
import { TALLY } from "./store/tally_table.ts";

engineConformance("embedded, of a node that decides alone", () => {
  const one = new StateOfOne(new LeapingClock());
  return Promise.resolve({
    first: one.engine,
    second: one.engine,
    limits: EMBEDDED_LIMITS,
    [Symbol.asyncDispose]: () => Promise.resolve(one.state.stop()),
  });
});

Deno.test("a node that leaves ends all that it was asked for, and leaves no timer behind", async () => {
  const { one, state, clock, ask } = stateOfOne();
  const lease = await state.leases.lease();
  const begun = await ask("muster.backup", { op: "begin" }) as { backup: number };
  const watching = state.kv.watch("a").next();
  await turn();
  // Nobody is there to be asked, so that this one waits between two tries.
  one.lead(undefined);
  const reading = failureOf(state.kv.get("a"));
  await turn();
  state.stop();
  assertEquals([lease.isHeld, (await lease.lost).code], [false, "SHUTTING_DOWN"]);
  assertEquals([(await watching).done, (await reading).code], [true, "SHUTTING_DOWN"]);
  const chunk = ask("muster.backup", { op: "chunk", backup: begun.backup, part: 0 });
  assertEquals((await failureOf(chunk)).code, "BAD_REQUEST");
  assertEquals(clock.due, []);
});

Deno.test("a node tells what its copy holds, and nothing while that may lack what was agreed on", async () => {
  const { one, state } = stateOfOne();
  await state.kv.put("a", 1);
  const lock = await state.leases.lock("door");
  const { keys, leases, locks, revision } = state.status() as Record<string, number>;
  // A lock is a key, too.
  assertEquals([keys, leases, locks, revision], [2, 1, 1, 3]);
  const numbers = Object.fromEntries(state.metrics());
  assert(Number(numbers["muster_state_bytes"]) > 500);
  assertEquals({ ...numbers, muster_state_bytes: 0 }, {
    muster_watches: 0,
    muster_keys: 2,
    muster_state_bytes: 0,
    muster_leases: 1,
    muster_locks_held: 1,
  });
  one.isReady = false;
  assertEquals(state.status(), null);
  Object.assign(one, { isReady: true, hasCopy: false });
  assertEquals([state.status(), [...state.metrics()]], [null, [["muster_watches", 0]]]);
  await lock.release();
  state.stop();
});

Deno.test("a request that waits for a silent master goes to the next one, and not before there is one", async () => {
  const { one, state, clock } = stateOfOne();
  await state.kv.put("a", 1);
  one.lead("n2");
  const reading = state.kv.get("a");
  await turn();
  assertEquals(one.calls.map(([node, { service }]) => [node, service]), [["n2", "muster.state"]]);
  one.lead(undefined);
  await turn();
  assertEquals(one.calls[0]?.[1].signal?.aborted, false, "it may answer yet");
  one.lead("n1");
  assertEquals(one.calls[0]?.[1].signal?.aborted, true);
  one.calls.length = 0;
  await turn();
  clock.advance(clock.time + 20);
  assertEquals((await reading)?.value, 1);
  assertEquals([one.calls, one.failures], [[], [["n2", false]]]);
  state.stop();
});

Deno.test("commands have a number, unless doing them twice changes nothing", async () => {
  const { one, state } = stateOfOne([TALLY]);
  const lease = await state.leases.lease();
  await state.kv.put("a", 1, { lease: lease.id });
  await state.kv.apply({ type: "keep-alive", leases: [lease.id] });
  await state.table(TALLY).apply({ type: "tally-add", name: "a", by: 1 });
  await state.endLease(lease.id);
  assertEquals(await state.kv.get("a"), undefined);
  assertEquals(one.log.map(({ type, sequence }) => [type, sequence]), [
    ["session-open", undefined],
    ["lease-grant", 1],
    ["put", 2],
    ["keep-alive", undefined],
    ["tally-add", 3],
    ["lease-revoke", 4],
  ]);
  state.stop();
});

Deno.test("tracing records application requests, and not background ones", async () => {
  const { one, state, ask } = stateOfOne();
  const recorded: unknown[] = [];
  const operate: CallTracer["operate"] = (operation, traceparent, run) => {
    recorded.push([operation, traceparent]);
    return run();
  };
  one.tracer = { operate } as CallTracer;
  const traceparent = "00-1-2-01";
  await state.kv.put("a", 1, { traceparent });
  assertEquals((await state.kv.get("a", { traceparent }))?.value, 1);
  assertEquals((await state.kv.list("")).entries.length, 1);
  await state.kv.apply({ type: "keep-alive", leases: [] });
  await state.kv.watch("a", { fromRevision: 2 }).next();
  await ask("muster.kv", { op: "get", key: "a" }, { traceparent });
  const commands = [1, 2].map((sequence) => ({
    ...{ type: "put", key: "a", value: 1 },
    ...{ session: 1, sequence },
  }));
  await ask("muster.kv", { op: "apply-all", commands });
  assertEquals(recorded, [
    ["put", traceparent],
    ["get", traceparent],
    ["list", undefined],
    ["get", traceparent],
    ["put", undefined],
    ["put", undefined],
  ]);
  state.stop();
});

Deno.test("a mirror starts following as soon as the node becomes a replica", async () => {
  const { one, state } = stateOfOne();
  await state.kv.put("p/a", 1);
  one.hasCopy = false;
  const mirror = state.mirror("p/");
  const seen: Json[] = [];
  mirror.onChange.subscribe((keys) => void seen.push(Object.fromEntries(keys)));
  const running = mirror.start();
  await turn();
  one.hasCopy = true;
  one.lead("n1");
  await turn();
  await state.kv.put("p/b", 2);
  await turn();
  assertEquals(seen, [{ "p/a": 1 }, { "p/a": 1, "p/b": 2 }]);
  mirror.stop();
  state.stop();
  await running;
});

Deno.test("a client's request has its call's deadline, and its commands carry its principal", async () => {
  const { one, state, ask } = stateOfOne();
  const command = { type: "put", key: "a", value: 1, principal: "client:another" };
  await ask("muster.kv", { op: "apply", command }, { principal: "client:c1" });
  await ask("muster.kv", { op: "apply", command });
  const commands = [{ ...command, session: 1, sequence: 1 }];
  await ask("muster.kv", { op: "apply-all", commands }, { principal: "client:c2" });
  const principals = one.log.slice(1).map(({ principal }) => principal);
  assertEquals(principals, ["client:c1", "client:another", "client:c2"]);
  // Of keys that the cluster keeps for itself it is told only what it may read.
  await state.leases.lock("door");
  const listed = async (by: Asking) => {
    const answer = await ask("muster.kv", { op: "list", prefix: "" }, by);
    return (answer as { result: { entries: Json[] } }).result.entries.length;
  };
  assertEquals([await listed({ principal: "client:c1" }), await listed({})], [1, 2]);
  one.lead("n2");
  for (const timeoutMs of [1_000, -5]) {
    void ask("muster.kv", { op: "get", key: "a" }, { timeoutMs }).catch(() => {});
  }
  await turn();
  // Some of it is for the answer's way back; there is always time for one question.
  assertEquals(one.calls.map(([, request]) => request.timeoutMs), [900, 1]);
  state.stop();
});
