import { assert, assertEquals } from "@std/assert";
import { memberOfKey, type ServicePolicy } from "../../../lib/cluster/services/routing/mod.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { settle } from "../../support/settle.ts";
import { CallingNode } from "./calling_node.ts";

/** Who is asked, one call after another, each of which is answered before the next. */
async function askedBy(node: CallingNode, calls: number): Promise<string[]> {
  const asked: string[] = [];
  for (let call = 0; call < calls; call++) {
    const answer = node.services.call("s");
    const { node: member, call: sent } = node.only();
    node.reply(member, sent);
    await answer;
    asked.push(member);
  }
  return asked;
}

/** A node that calls the service of these members by that policy. */
function calling(policy: ServicePolicy, ...members: string[]): CallingNode {
  const node = new CallingNode(...members);
  node.services.follow(new Map([["s", policy]]));
  return node;
}

Deno.test("members are called one after the other where a policy says so, however loaded", async () => {
  const node = calling({ balance: "round-robin" }, "a", "b", "c");
  node.loads.set("b", 1_000);
  assertEquals(await askedBy(node, 7), ["a", "b", "c", "a", "b", "c", "a"]);
});

Deno.test("members are called at random where a policy says so, however loaded", async () => {
  const node = calling({ balance: "random" }, "a", "b", "c");
  node.loads.set("b", 1_000);
  const counts = new Map<string, number>();
  for (const member of await askedBy(node, 300)) {
    counts.set(member, (counts.get(member) ?? 0) + 1);
  }
  assertEquals(counts.size, 3);
  for (const [member, count] of counts) assert(count > 60, `${member}: ${count}`);
});

Deno.test("else the less loaded of two members is called", async () => {
  const node = calling({}, "a", "b");
  node.loads.set("a", 5);
  assertEquals(new Set(await askedBy(node, 20)), new Set(["b"]));
});

Deno.test("this node serves its own calls while it is free, and else by its load", async () => {
  const node = calling({}, "a", "self");
  let isFree = true;
  let load = { running: 0, waiting: 0 };
  node.rpc.registry.handle("s", () => "here", { isFree: () => isFree, load: () => load });
  node.loads.set("a", 0);
  assertEquals(await node.services.call("s"), "here");
  isFree = false;
  load = { running: 3, waiting: 2 };
  node.loads.set("a", 4);
  assertEquals(new Set(await askedBy(node, 20)), new Set(["a"]));
  node.loads.set("a", 6);
  for (let call = 0; call < 20; call++) assertEquals(await node.services.call("s"), "here");
});

Deno.test("a withdrawn service is served locally only if no other member offers it", async () => {
  const node = calling({}, "a");
  node.rpc.registry.handle("s", () => "here");
  assertEquals(await askedBy(node, 1), ["a"]);
  node.offering = [];
  assertEquals(await node.services.call("s"), "here");
});

Deno.test("a service that was called and that nobody offers any more is unknown", async () => {
  const node = calling({}, "a");
  await askedBy(node, 1);
  node.offering = [];
  const { code, message } = await failureOf(node.services.call("s"));
  assertEquals([code, message], ["UNKNOWN_SERVICE", 'No member offers a service "s"']);
});

Deno.test("a service whose program is starting, or runs elsewhere at times, fails as retryable", async () => {
  for (const wasCalled of [false, true]) {
    const node = calling({}, "a");
    if (wasCalled) await askedBy(node, 1);
    node.offering = [];
    node.hooks.isExpected = (service) => service === "s";
    const { code, retryable, message } = await failureOf(node.services.call("s"));
    assertEquals([code, retryable], ["UNAVAILABLE", true]);
    assertEquals(
      message,
      'No member serves "s" at present: its program is starting or has exited',
    );
    assertEquals((await failureOf(node.services.call("t"))).code, "UNKNOWN_SERVICE");
  }
});

/** Has calls of one member be lost until nobody calls it any more. */
async function lose(node: CallingNode, member: string): Promise<void> {
  const { offering } = node;
  node.offering = [member];
  for (let call = 0; call < 20; call++) {
    const failed = failureOf(node.services.call("s"));
    node.cut(member);
    await failed;
  }
  node.offering = offering;
}

Deno.test("CIRCUIT_OPEN gives the number of members, and when a retry is allowed", async () => {
  const node = calling({}, "a", "b");
  await lose(node, "a");
  node.clock.advance(1_000.5);
  await lose(node, "b");
  const failed = await failureOf(node.services.call("s"));
  assertEquals([failed.message, failed.details], [
    'Calls failed too often at all 2 members of "s": the circuit breaker allows a retry in ' +
    "4000 ms",
    { retryAfterMs: 4_000 },
  ]);
  node.offering = ["b"];
  assertEquals(
    (await failureOf(node.services.call("s"))).message,
    'Calls failed too often at the member that offers "s": the circuit breaker allows a retry ' +
      "in 5000 ms",
  );
});

Deno.test("a suspect member keeps its breaker's history", async () => {
  const node = calling({}, "a");
  await lose(node, "a");
  for (const state of ["alive", "suspect"]) {
    node.onChange.emit({ member: { id: "a", state, services: ["s"] } });
    assertEquals((await failureOf(node.services.call("s"))).code, "CIRCUIT_OPEN");
  }
  node.onChange.emit({ member: { id: "a", state: "left", services: [] } });
  assertEquals(await askedBy(node, 1), ["a"]);
});

Deno.test("failed retries also open a member's breaker", async () => {
  const node = calling({ idempotent: true, retries: 1 }, "a", "b");
  for (let call = 0; call < 20; call++) {
    const failed = failureOf(node.services.call("s", null, { key: "k" }));
    node.cut(node.only().node);
    await settle();
    node.cut(node.only().node);
    await failed;
  }
  assertEquals((await failureOf(node.services.call("s"))).code, "CIRCUIT_OPEN");
});

interface Traffic {
  readonly calls: number;
  /** Whether a call throws on a member. */
  readonly throws: (member: string, call: number) => boolean;
  readonly key?: string;
  /** The time between calls. */
  readonly pauseMs?: number;
}

/** A node that offers the service itself, beside "a" and "b", and makes one call at a time. */
function offeringToo(policy: ServicePolicy = {}) {
  const node = calling(policy, "a", "b", "self");
  let throwsHere = false;
  node.rpc.registry.handle("s", () => {
    if (throwsHere) throw new Error("broken");
    return "self";
  });
  async function run({ calls, throws, key, pauseMs = 0 }: Traffic) {
    const served: string[] = [];
    for (let number = 0; number < calls; number++) {
      node.clock.advance(node.clock.time + pauseMs);
      throwsHere = throws("self", number);
      const answer = node.services.call("s", null, key === undefined ? {} : { key });
      for (const [member, [call]] of Object.entries(node.sent())) {
        if (throws(member, number)) node.fail(member, call!, "HANDLER_FAILED");
        else node.reply(member, call!, member);
      }
      served.push(await answer.then(String, () => "failed"));
    }
    return { served, failures: served.filter((each) => each === "failed").length };
  }
  return { node, run };
}

const BROKEN = [
  { what: "the caller's own member", broken: ["self"] },
  { what: "a slow caller's own member", broken: ["self"], pauseMs: 120_000 },
  { what: "two of three members", broken: ["self", "a"] },
  { what: "a member in a round robin", broken: ["a"], policy: { balance: "round-robin" } as const },
  { what: "the member of a key", broken: [memberOfKey("k", ["a", "b", "self"])], key: "k" },
];

for (const { what, broken, policy, ...traffic } of BROKEN) {
  Deno.test(`calls leave ${what} within a few failures, and return when it heals`, async () => {
    const { run } = offeringToo(policy);
    const throws = (member: string) => broken.includes(member);
    const { failures } = await run({ ...traffic, calls: 300, throws });
    assert(failures <= (traffic.pauseMs ? 15 : 8 * broken.length), `${failures} calls failed`);
    const healed = await run({ ...traffic, calls: 40, throws: () => false, pauseMs: 31_000 });
    assert(healed.served.slice(-6).includes(broken[0]!), healed.served.join());
  });
}

Deno.test("a request that fails everywhere ejects nobody", async () => {
  const { node, run } = offeringToo();
  await run({ calls: 200, throws: () => true, pauseMs: 10 });
  await run({ calls: 600, throws: (_, call) => call % 12 < 6, pauseMs: 10 });
  assertEquals(node.services.stats()[0]?.breakers, []);
  const { served } = await run({ calls: 30, throws: () => false });
  assertEquals(served.slice(-3), ["self", "self", "self"]);
  // The failures of the others do not keep calls on a member that breaks afterwards.
  await run({ calls: 30, throws: () => true });
  const later = await run({ calls: 100, throws: (member) => member === "self" });
  assert(later.failures <= 8, later.served.join());
});

Deno.test("a failing member gets no direct calls, unless the breaker is disabled", async () => {
  for (const [policy, directCalls] of [[{}, 0], [{ breaker: null }, 4]] as const) {
    const { node, run } = offeringToo(policy);
    await run({ calls: 10, throws: (member) => member === "self" });
    assertEquals(node.services.localCallsOf("s", 4), directCalls);
  }
});
