import { EventEmitter, on } from "node:events";
import { assert, assertEquals, assertStringIncludes } from "@std/assert";
import { ClusterError, connect, type Node } from "../../../lib/mod.ts";
import { foundSecured } from "../../clients/secured_node.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";
import {
  handleAll,
  INPUT_CASES,
  outcomeOf,
  OUTPUT_CASES,
  progressWhen,
  streamServices,
} from "./stream_cases.ts";

const CASES = Object.entries({ ...OUTPUT_CASES, ...INPUT_CASES });

function seesOffers(node: Node, service: string, count = 1) {
  const offers = () => node.members.filter(({ services }) => services.includes(service)).length;
  return eventually(`${service} is offered`, () => offers() === count, [node]);
}

Deno.test("streams work on every path", async (test) => {
  await using cluster = new LocalCluster();
  const [host, relay] = await cluster.start("host", "relay") as [Node, Node];
  await using direct = await connect({ clusterip: [host.address] });
  await using relayed = await connect({ clusterip: [relay.address] });
  const withdraw = handleAll(host);
  await seesOffers(relay, "nested");
  for (const [path, caller] of Object.entries({ host, relay, direct, relayed })) {
    for (const [name, run] of CASES) await test.step(`${path}: ${name}`, () => run(caller));
  }

  await test.step("a named member streams and forwards", async () => {
    for (const caller of [host, relay, direct, relayed]) {
      const stream = caller.stream("handover", { service: "count", body: 1 }, { node: "host" });
      assertEquals(await outcomeOf(stream), [0, "done"]);
    }
  });

  await test.step("after a forward, no error says that nothing was started", async () => {
    for (const member of [host, relay]) {
      const fate = { isUnstarted: true };
      const request = { service: "handover", body: { service: "absent" }, fate };
      const { code } = await failureOf((await cluster.client(member)).call(request));
      assertEquals([code, fate.isUnstarted], ["UNKNOWN_SERVICE", false]);
    }
  });

  await test.step("more windows than a connection can queue share it in both directions", async () => {
    const chunk = "x".repeat(65_000);
    await Promise.all(Array.from({ length: 60 }, async () => {
      const stream = relayed.stream("mirror");
      for (let i = 0; i < 6; i++) void stream.send(chunk);
      stream.end();
      assertEquals((await outcomeOf(stream)).length, 7);
      assertEquals(await relayed.call("echo", 1), 1);
    }));
  });

  await test.step("the 1,025th stream of a connection is refused alone", async () => {
    await using client = await connect({ clusterip: [host.address] });
    const open = Array.from({ length: 1_024 }, () => client.stream("mirror"));
    assertStringIncludes((await failureOf(client.stream("mirror").result)).message, "1024 streams");
    for (const stream of open) stream.end();
    await Promise.all(open.map(({ result }) => result));
  });

  withdraw();
  await direct.offer(streamServices());
  await seesOffers(relay, "nested");
  for (const [name, run] of CASES) await test.step(`offered: ${name}`, () => run(relayed));

  await test.step("metrics count the traffic, and no stream is left open", async () => {
    const { metrics } = await relay.call<{ metrics: [string, number][] }>("muster.metrics", null, {
      node: "relay",
    });
    const valuesOf = (name: string) => metrics.filter(([of]) => of === name).map(([, n]) => n);
    assertEquals(valuesOf("muster_streams"), [0, 0]);
    assertEquals(valuesOf("muster_stream_chunks_total")[0], 3 * 60 + 60 * 6);
    assert(Number(valuesOf("muster_forwards_total")) > 0);
  });
});

Deno.test("a stream is retried or forwarded only before it has begun", async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  let tries = 0;
  node.handle("flaky", async function* (_, context) {
    if (++tries > 1) yield* context.incoming;
    throw new ClusterError("UNAVAILABLE", "Not now");
  });
  const stream = node.stream("flaky", null, { idempotent: true });
  const chunk = { n: 1 };
  void stream.send(chunk);
  chunk.n = 2;
  stream.end();
  assertEquals([await outcomeOf(stream), tries], [[{ n: 1 }, "UNAVAILABLE"], 2]);

  node.handle("late", function* (_, context) {
    yield 1;
    return context.forward("echo");
  }, { concurrency: 1 });
  assertEquals(await outcomeOf(node.stream("late")), [1, "HANDLER_FAILED"]);
  assertEquals((await failureOf(node.call("late"))).code, "HANDLER_FAILED");
});

Deno.test("a member that leaves fails its streams, even if their handlers return", async () => {
  await using cluster = new LocalCluster();
  const relay = await cluster.found();
  const host = await cluster.join(relay, { drainTimeoutMs: 10 });
  host.handle("tail", async function* (_, { signal }) {
    yield 1;
    await new Promise((resolve) => signal.addEventListener("abort", resolve));
  });
  await seesOffers(relay, "tail");
  const streams = [relay.stream("tail"), host.stream("tail")];
  for (const stream of streams) await stream[Symbol.asyncIterator]().next();
  await host.leave();
  for (const stream of streams) assertEquals(await outcomeOf(stream), ["SHUTTING_DOWN"]);
});

Deno.test("roles apply to streams and forwards", async () => {
  await using cluster = new LocalCluster();
  const node = await foundSecured(cluster);
  const setRole = (name: string, rules: string[]) =>
    node.call("muster.security", { op: "role-put", name, rules });
  const clientWith = async (name: string, rules: string[]) => {
    await setRole(name, rules);
    const request = { op: "token-create", kind: "client", roles: [name] };
    const { token } = await node.call<{ token: string }>("muster.security", request);
    return await connect({ clusterip: [node.address], token });
  };
  handleAll(node);
  node.handle("who", (_, { principal }) => principal);
  await using user = await clientWith(
    "user",
    ["mirror", "handover", "front", "who"].map((name) => `call:${name}`),
  );
  await using front = await clientWith("front", ["offer:front", "call:who"]);
  await front.offer({ front: (service: string, context) => context.forward(service) });

  assertEquals(await outcomeOf(user.stream("count", 1)), ["FORBIDDEN"]);
  assertEquals((await failureOf(user.call("front", "mirror"))).code, "FORBIDDEN");
  assertEquals(await user.call("handover", { service: "who" }), await user.call("who"));
  assertEquals(await user.call("front", "who"), await front.call("who"));

  const stream = user.stream("mirror");
  await stream.send(1);
  await setRole("user", ["see"]);
  assertEquals((await failureOf(stream.result)).code, "FORBIDDEN");
});

Deno.test("the end of a stream releases its source and the streams that it opened", async () => {
  await using cluster = new LocalCluster();
  const node = await cluster.found();
  const emitter = new EventEmitter();
  handleAll(node);
  node.handle("ticks", () => on(emitter, "tick"));
  const stream = node.stream("ticks");
  await eventually("it listens", () => emitter.listenerCount("tick") === 1);
  stream.cancel();
  await eventually("it has stopped", () => emitter.listenerCount("tick") === 0);

  node.handle("peek", (_, context) => context.stream("endless")[Symbol.asyncIterator]().next());
  await node.stream("peek").result;
  await progressWhen(node, ({ running }) => !running);
});
