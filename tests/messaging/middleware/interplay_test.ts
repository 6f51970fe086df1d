import { assertEquals, assertStringIncludes, assertThrows } from "@std/assert";
import { ClusterError, connect, type Json, type Middleware } from "../../../lib/mod.ts";
import type { InternalCallOptions } from "../../../lib/base/rpc/mod.ts";
import { handleAll, outcomeOf } from "../../base/streams/stream_cases.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";

Deno.test("call features in combination", async (test) => {
  await using cluster = new LocalCluster();
  const node = await cluster.found({ volatileTransactions: true });
  await using client = await connect({ clusterip: [node.address] });
  handleAll(node);
  const use = (caller: typeof node | typeof client, middleware: Middleware) => ({
    [Symbol.dispose]: caller.use(middleware),
  });

  await test.step("middleware that retries does not replay a stream", async () => {
    const twice = (next: () => Promise<Json>) => next().catch(() => next());
    for (const caller of [node, client]) {
      using _ = use(caller, { call: (_, next) => twice(next) });
      assertEquals(await outcomeOf(caller.stream("broken")), [1, "SOLD_OUT"]);
    }
    using _ = use(node, { handle: (_body, _context, next) => twice(next) });
    assertEquals(await outcomeOf(client.stream("broken")), [1, "SOLD_OUT"]);
  });

  await test.step("middleware cannot hide from a worker that its call may run", async () => {
    const end = Promise.withResolvers<void>();
    node.handle("single", () => end.promise, { concurrency: 1, queue: 0 });
    const isUnstarted = async (service: string, call: NonNullable<Middleware["call"]>) => {
      using _ = use(node, { call });
      const options: InternalCallOptions = { node: node.id, fate: { isUnstarted: true } };
      await failureOf(node.call(service, null, options));
      return options.fate?.isUnstarted;
    };
    const late = new ClusterError("TIMEOUT", "Too late");
    const outcomes = [
      await isUnstarted("single", (_, next) => Promise.race([next(), next()])),
      await isUnstarted("echo", (_, next) => Promise.race([next(), Promise.reject(late)])),
      await isUnstarted("nobody", (_, next) => next().catch(() => next())),
    ];
    end.resolve();
    assertEquals(outcomes, [false, false, true]);
  });

  await test.step("middleware that sets an option keeps the transaction and the stream", async () => {
    node.handle("inside", (_, { branch }) => branch !== undefined, { transactional: true });
    for (const caller of [node, client]) {
      using _ = use(caller, { call: (call, next) => next({ ...call, options: { trace: "t" } }) });
      await caller.transact(async (tx) => assertEquals(await tx.call("inside"), true));
      assertEquals(await outcomeOf(caller.stream("count", 1)), [0, "done"]);
    }
  });

  await test.step("a forwarded job has the outcome of its target", async () => {
    const queue = node.queue("jobs");
    await queue.create({ to: "handover", attempts: 1, runTimeoutMs: 7_200_000 });
    const resultOf = async (service: string) =>
      await queue.result((await queue.put({ service, body: 2 })).id, { timeoutMs: 20_000 });
    assertEquals(await resultOf("count"), [0, 1]);
    assertStringIncludes((await failureOf(resultOf("broken"))).message, "No more");
  });

  await test.step("a forward cannot reach info, which needs the right to see", async () => {
    const { code } = await failureOf(client.call("handover", { service: "info" }));
    assertEquals(code, "BAD_REQUEST");
  });

  await test.step("a cache cannot swallow a service's events", () => {
    const options = { cache: { ttlMs: 1 }, subscribe: ["ticks"] };
    assertThrows(() => node.handle("ticks", () => {}, options), TypeError, "cannot be combined");
  });

  await test.step("a recursive schema cannot take exponential time", async () => {
    const anyOf = [1, 2, 3].map((op) => ({
      properties: { arg: { $ref: "#" }, op: { const: op } },
    }));
    node.handle("tree", () => "valid", { schema: { anyOf } });
    const tree = (depth: number): Json => depth === 0 ? {} : { op: 3, arg: tree(depth - 1) };
    assertStringIncludes((await failureOf(node.call("tree", tree(9)))).message, "too complex");
    assertEquals(await node.call("tree", tree(3)), "valid");
    const schema = { items: { $ref: "#/$defs/id" }, $defs: { id: { type: "integer" } } };
    node.handle("list", () => "valid", { schema });
    assertEquals(await node.call("list", Array(20_000).fill(1)), "valid");
  });

  await test.step("a format that takes exponential time is refused", () => {
    const schema = { items: { format: "url" } };
    assertThrows(() => node.handle("links", () => {}, { schema }), TypeError, '"uri"');
  });
});
