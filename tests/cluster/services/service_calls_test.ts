import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError, type Json } from "../../../lib/base/core/mod.ts";
import type { CallContext } from "../../../lib/base/rpc/mod.ts";
import { CALLS_PASSED_ON } from "../../../lib/cluster/services/limits.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { settle } from "../../support/settle.ts";
import { CallingNode } from "./calling_node.ts";

Deno.test("what clients ask of one member leaves room on its link for the node itself", () => {
  const node = new CallingNode("other");
  const client = node.client();
  const call = (id: number) => ({ type: "call", id, service: "s", node: "other" });
  node.loads.set("other", CALLS_PASSED_ON);
  client.receive(call(1));
  return settle().then(() => {
    assertEquals(client.take().map(({ id, code, started }) => [id, code, started]), [
      [1, "OVERLOADED", false],
    ]);
    void node.services.call("s", "own", { node: "other" });
    assertEquals(node.only().call["body"], "own");
    node.loads.set("other", CALLS_PASSED_ON - 1);
    client.receive(call(2));
    assertEquals([client.take().length, node.only().node], [0, "other"]);
  });
});

Deno.test("a call that was not started goes to another member, and its caller hears nothing of it", async () => {
  const node = new CallingNode("a", "b");
  const answer = node.services.call("s", 1);
  const first = node.only();
  node.fail(first.node, first.call, "SHUTTING_DOWN", false);
  await settle();
  const second = node.only();
  assertEquals([second.node !== first.node, second.call["body"]], [true, 1]);
  node.reply(second.node, second.call, 2);
  assertEquals(await answer, 2);
});

Deno.test("a link that breaks ends a call, unless it may be done twice: then another has it", async () => {
  const node = new CallingNode("a", "b");
  const once = failureOf(node.services.call("s"));
  node.cut(node.only().node);
  assertEquals(node.sent(), {});
  assertEquals([(await once).code, (await once).details], ["UNREACHABLE", {
    outcome: "unknown",
  }]);
  const twice = node.services.call("s", null, { idempotent: true });
  const first = node.only();
  node.cut(first.node);
  await settle();
  const second = node.only();
  node.reply(second.node, second.call, "done");
  assertEquals([await twice, second.node !== first.node], ["done", true]);
});

Deno.test("a handler's error is returned unchanged, and not retried", async () => {
  const node = new CallingNode("a", "b");
  const failed = failureOf(node.services.call("s", null, { idempotent: true }));
  const { node: asked, call } = node.only();
  node.fail(asked, call, "HANDLER_FAILED");
  assertEquals([(await failed).code, (await failed).details], ["HANDLER_FAILED", undefined]);
  assertEquals(node.sent(), {});
});

Deno.test("busy members are asked again after a pause, with the time that is left, until it is over", async () => {
  const node = new CallingNode("a");
  const failed = failureOf(node.services.call("s", null, { timeoutMs: 30 }));
  node.fail("a", node.only().call, "OVERLOADED", false);
  await settle();
  assertEquals(node.sent(), {});
  node.clock.advance(10);
  await settle();
  const { call } = node.only();
  assertEquals(call["timeoutMs"], 20);
  node.clock.advance(25);
  node.fail("a", call, "OVERLOADED", false);
  const { code, details } = await failed;
  assertEquals([code, details], ["OVERLOADED", {
    tries: [{ node: "a", code: "OVERLOADED" }, { node: "a", code: "OVERLOADED" }],
  }]);
});

Deno.test("a call to a named member is never retried", async () => {
  const node = new CallingNode("a", "b");
  const failed = failureOf(node.services.call("s", null, { node: "a", idempotent: true }));
  node.fail("a", node.only().call, "SHUTTING_DOWN", false);
  assertEquals((await failed).code, "SHUTTING_DOWN");
  assertEquals(node.sent(), {});
});

Deno.test("a client hears that nothing was started only if no try was", async () => {
  const node = new CallingNode("a", "b");
  const client = node.client();
  const ask = async (id: number, codes: readonly string[]) => {
    client.receive({ type: "call", id, service: "s", idempotent: true, timeoutMs: 1_000 });
    for (const code of codes) {
      const { node: asked, call } = node.only();
      if (code === "lost") node.cut(asked);
      else node.fail(asked, call, code, false);
      await node.pass(10);
    }
    // Somebody might offer it again.
    await node.pass(1_000);
    const [answer] = client.take();
    const details = answer?.["details"] as Record<string, Json>;
    return [answer?.["code"], answer?.["started"], details["outcome"]];
  };
  assertEquals(await ask(1, ["SHUTTING_DOWN", "NOT_A_MEMBER"]), [
    "NOT_A_MEMBER",
    false,
    undefined,
  ]);
  assertEquals(await ask(2, ["lost", "SHUTTING_DOWN", "SHUTTING_DOWN"]), [
    "SHUTTING_DOWN",
    undefined,
    "unknown",
  ]);
});

Deno.test("a client's call that this node cannot start goes elsewhere", async () => {
  const node = new CallingNode("self", "a");
  node.rpc.registry.handle("s", () => {
    throw new ClusterError("OVERLOADED", "full");
  }, { isQueueing: true });
  const client = node.client();
  client.receive({ type: "call", id: 1, service: "s", body: "x" });
  await settle();
  const { node: asked, call } = node.only();
  assertEquals([asked, call["body"]], ["a", "x"]);
  node.reply("a", call, "y");
  await settle();
  assertEquals(client.take(), [{ type: "reply", id: 1, body: "y" }]);
});

Deno.test("calls with one key go to one member, and without it to the next in its order", async () => {
  const node = new CallingNode("a", "b", "c");
  const ask = () => {
    const answer = node.services.call("s", null, { key: "ada" });
    const { node: asked, call } = node.only();
    node.reply(asked, call);
    return answer.then(() => asked);
  };
  const owner = await ask();
  for (let call = 0; call < 20; call++) assertEquals(await ask(), owner);
  node.offering = node.offering.filter((member) => member !== owner);
  const next = await ask();
  node.offering = ["a", "b", "c"];
  void node.services.call("s", null, { key: "ada" }).catch(() => {});
  node.fail(owner, node.only().call, "SHUTTING_DOWN", false);
  await settle();
  assertEquals(node.only().node, next);
});

Deno.test("a member that loses calls is skipped for a while, and if all are, calls fail at once", async () => {
  const node = new CallingNode("a", "b");
  node.offering = ["a"];
  for (let call = 0; call < 20; call++) {
    const failed = failureOf(node.services.call("s", null, { key: "k" }));
    node.cut(node.only().node);
    await failed;
  }
  node.offering = ["b", "a"];
  const lost = new Set<string>();
  for (let call = 0; call < 20; call++) {
    const failed = failureOf(node.services.call("s"));
    const { node: asked } = node.only();
    lost.add(asked);
    node.cut(asked);
    await failed;
  }
  assertEquals([...lost], ["b"]);
  const { code, retryable, details } = await failureOf(node.services.call("s"));
  assertEquals([code, retryable, details], ["CIRCUIT_OPEN", true, { retryAfterMs: 5_000 }]);
  node.onChange.emit({ member: { id: "a", state: "dead", services: [] } });
  void node.services.call("s").catch(() => {});
  assertEquals(node.only().node, "a");
});

Deno.test("members that leave are called only when there is no other", async () => {
  const node = new CallingNode("a", "b");
  node.leaving.add("a");
  for (let call = 0; call < 10; call++) {
    void node.services.call("s");
    const { node: asked, call: sent } = node.only();
    node.reply(asked, sent);
    assertEquals(asked, "b");
  }
  node.leaving.add("b");
  void node.services.call("s");
  node.reply(node.only().node, { type: "", id: 11 });
  await settle();
});

Deno.test("what a handler calls has the time that is left, the trace, and ends with it", async () => {
  const node = new CallingNode("a");
  const seen: CallContext[] = [];
  node.rpc.registry.handle("outer", async (_, context) => {
    seen.push(context);
    return await context.call("inner", 1, { timeoutMs: 60_000 });
  });
  const client = node.client();
  const ask = { type: "call", service: "outer", node: "self", trace: "t-1", timeoutMs: 1_000 };
  client.receive({ ...ask, id: 1 });
  await settle();
  const { call } = node.only();
  assertEquals([call["timeoutMs"], call["trace"]], [1_000, "t-1"]);
  node.reply("a", call, 2);
  await settle();
  assertEquals(client.take(), [{ type: "reply", id: 1, body: 2 }]);

  client.receive({ ...ask, id: 2 });
  await settle();
  node.sent();
  client.end({ kind: "closed", message: "gone" });
  assertEquals(node.only().call, { type: "cancel", id: 2 });
  node.clock.advance(1_000);
  const late = await failureOf((seen[0] as CallContext).call("inner"));
  assertEquals([late.code, late.details], ["TIMEOUT", undefined]);
});

Deno.test("nobody is asked for a service that nobody offers, or with options that make no sense", async () => {
  const node = new CallingNode();
  assertEquals((await failureOf(node.services.call("s"))).code, "UNKNOWN_SERVICE");
  const long = "x".repeat(257);
  for (const options of [{ timeoutMs: 0 }, { timeoutMs: 0.5 }, { key: "" }, { trace: long }]) {
    await assertRejects(() => node.services.call("s", null, options), RangeError, "Invalid");
  }
});

Deno.test("calls that are under way when their node has left fail with what became of them", async () => {
  const node = new CallingNode("a", "b");
  const calls = [1, 2, 3].map(() => failureOf(node.services.call("s", null, { idempotent: true })));
  const asked = Object.keys(node.sent());
  node.hasLeft = true;
  for (const member of asked) node.cut(member);
  const codes = (await Promise.all(calls)).map(({ code }) => code);
  assertEquals([codes, node.sent()], [["UNREACHABLE", "UNREACHABLE", "UNREACHABLE"], {}]);
  assertEquals((await failureOf(node.services.call("s"))).code, "SHUTTING_DOWN");
});
