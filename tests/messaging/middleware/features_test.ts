import { assert, assertEquals, assertMatch, assertNotEquals, assertThrows } from "@std/assert";
import fc from "fast-check";
import { checkSchema, loadValidator } from "../../../lib/messaging/middleware/schema/mod.ts";
import { ClusterError, connect, type HandleOptions, type Json } from "../../../lib/mod.ts";
import { readProgram } from "../../../lib/hosting/workers/configuration/mod.ts";
import { SimCluster } from "../../sim/sim_cluster.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";

Deno.test("the reply cache", async (test) => {
  const cluster = await SimCluster.of(2, 1, { isDecoding: true });
  const { world } = cluster;
  const [{ node }, { node: other }] = [cluster.member(1), cluster.member(2)];
  const run = <T>(promise: Promise<T>) => world.complete(promise, 30_000, "a step");
  let runs = 0;
  let gate: Promise<unknown> | undefined;
  node.handle("price", async () => {
    const number = ++runs;
    await gate;
    return number;
  }, { cache: { ttlMs: 60_000, key: ["/id"], on: ["prices.>"] }, transactional: true });
  await world.run(1_000);
  const price = (id?: Json, options = {}) => other.call("price", { id, noise: runs }, options);

  await test.step("equal calls share one run until the TTL is over", async () => {
    const replies = await run(Promise.all([price(1), price(1), price("1"), price(null), price()]));
    assertEquals(replies, [1, 1, 2, 3, 4]);
    assertEquals(await run(price(1)), 1);
    await world.run(60_000);
    assertEquals(await run(price(1)), 5);
  });

  await test.step("a call that began before an invalidation does not refill it", async () => {
    const { promise, resolve } = Promise.withResolvers<void>();
    gate = promise;
    const early = price(2);
    await world.run(10);
    await run(other.publishAndWait("prices.changed"));
    resolve();
    assertNotEquals(await run(early), await run(price(2)));
  });

  await test.step("a lost invalidation empties it", async () => {
    const before = await run(price(2));
    world.cuts.partition([[1], [2]], true);
    other.publish("prices.changed");
    await world.run(100);
    world.cuts.heal();
    await world.run(10_000);
    assertNotEquals(await run(price(2)), before);
  });

  await test.step("a hung call does not take those that wait for it along", async () => {
    gate = new Promise(() => {});
    const hung = failureOf(price(3, { timeoutMs: 100 }));
    await world.run(10);
    gate = undefined;
    assertEquals(await run(price(3)), runs);
    assertEquals((await hung).code, "TIMEOUT");
  });

  await test.step("streams neither read nor fill it", async () => {
    const cached = await run(price(4));
    assertNotEquals(await run(other.stream("price", { id: 4 }).result), cached);
    assertEquals(await run(price(4)), cached);
  });

  await test.step("it evicts the least recently used", async () => {
    const text = "x".repeat(1_000_000);
    node.handle("large", () => [++runs, text], { cache: { ttlMs: 60_000 } });
    const runOf = async (id: number) => (await run(node.call<Json[]>("large", id)))[0];
    const [used, unused] = [await runOf(0), await runOf(1)];
    for (let id = 2; id < 72; id++) await runOf(id === 40 ? 0 : id);
    assertEquals(await runOf(0), used);
    assertNotEquals(await runOf(1), unused);
  });
});

Deno.test("validation and middleware", async (test) => {
  await using cluster = new LocalCluster();
  const node = await cluster.found({ volatileTransactions: true });
  await using client = await connect({ clusterip: [node.address] });
  const schema = {
    type: "object",
    required: ["id"],
    additionalProperties: false,
    properties: { id: { $ref: "#/$defs/id" }, tags: { uniqueItems: true, maxItems: 3 } },
    $defs: { id: { type: "integer", description: "An order" } },
  };
  let runs = 0;
  node.handle("order", () => ++runs, { schema });
  await client.offer({ offered: () => ++runs }, { schemas: { offered: schema } });

  await test.step("a bad request names the path, and the handler does not run", async () => {
    const invalid: [Json, RegExp][] = [
      [{}, /required property "id"/],
      [{ id: "1" }, /\/id: .*"integer"\.$/],
      [{ id: 1, größe: 1 }, /\/größe: Not allowed/],
      [{ id: 1, "\ud800": 1 }, /./],
      [{ id: 1, tags: [1, 1] }, /\/tags: Duplicate/],
      [{ id: 1, tags: [1, 2, 3, 3] }, /": \/tags: Array has too many items \(4 > 3\).$/],
    ];
    for (const [body, expected] of invalid) {
      for (const service of ["order", "offered"]) {
        const { code, message } = await failureOf(client.call(service, body));
        assertMatch(message, expected);
        assertEquals(code, "BAD_REQUEST");
      }
    }
    assertEquals([await node.call("order", { id: 1 }), await node.call("offered", { id: 1 })], [
      1,
      2,
    ]);
  });

  await test.step("an invalid job fails instead of being offered forever", async () => {
    const queue = node.queue("orders");
    await queue.create({ to: "order", attempts: 1 });
    const { id } = await queue.put({});
    assertMatch(
      (await failureOf(queue.result(id, { timeoutMs: 15_000 }))).message,
      /required property/,
    );
  });

  await test.step("a worker runs unchanged as a variant, and a reload empties its cache", async () => {
    const script = `read hello; echo '{"type":"ready","services":["pid"]}'
      while read call; do case $call in *'"service":"pid"'*)
        id=\${call#*'"id":'}; echo '{"type":"reply","id":'\${id%%,*}',"body":'$$'}';; esac; done`;
    const program = await node.serve("pid@v2", {
      command: ["sh", "-c", script],
      cache: { ttlMs: 600_000 },
    });
    const before = await node.call("pid@v2");
    await program.reload();
    assertNotEquals(await node.call("pid@v2"), before);
  });

  await test.step("bad options are refused at registration, by their path", () => {
    const invalid: [object, string][] = [
      [{ schema: { properties: { id: { type: "int" } } } }, "schema/properties/id/type must"],
      [{ schema: { requierd: [] } }, 'did you mean "required"'],
      [{ schema: { pattern: "(" } }, "schema/pattern"],
      [{ schema: { items: [1] } }, "schema/items/0 must be a schema"],
      [{ schema: { $ref: "other.json" } }, "schema/$ref"],
      [{ schema: { anyOf: [{ $ref: "#" }] } }, "refers to itself"],
      [{ schema: { uniqueItems: true } }, '"maxItems"'],
      [{ cache: { ttl: 1 } }, "ttl"],
      [{ cache: { ttlMs: 1, key: ["id"] } }, "cache.key"],
      [{ subscribe: ["a..b"] }, '"a..b"'],
    ];
    for (const [options, text] of invalid) {
      assertThrows(() => node.handle("x", () => {}, options as HandleOptions), TypeError, text);
      assertThrows(() => readProgram("x", { command: ["x"], ...options }), TypeError, text);
      assertThrows(
        () => readProgram("x", { command: ["x"], perService: { x: options } }),
        TypeError,
        text,
      );
    }
  });

  await test.step("a transaction neither reads nor fills the cache", async () => {
    node.handle("stock", () => ++runs, { cache: { ttlMs: 600_000 }, transactional: true });
    const cached = await node.call("stock");
    await node.transact(async (tx) => assertNotEquals(await tx.call("stock"), cached));
    assertEquals(await node.call("stock"), cached);
  });

  await test.step("middleware wraps a call once, and each attempt to serve it", async () => {
    const log: string[] = [];
    node.handle("flaky", (body) => {
      if (log.length < 5) throw new ClusterError("UNAVAILABLE", "Not yet");
      return body;
    });
    const removals = ["a", "b"].map((name) =>
      node.use({
        call: (
          request,
          next,
        ) => (log.push(`call ${name}`), next({ ...request, body: request.body + name })),
        handle: (_body, _context, next) => (log.push(name), next()),
      })
    );
    assertEquals(await node.call("flaky", "", { idempotent: true }), "ab");
    for (const remove of removals) remove();
    client.use({ call: async (_, next) => [await next()] });
    assertEquals(await client.call("flaky", 1), [1]);
    assertEquals(log, ["call a", "call b", "a", "b", "a", "b"]);
  });
});

Deno.test("a schema is refused, or the validator can apply it", async () => {
  const keywords = fc.constantFrom(
    ..."type items not anyOf properties required enum $ref pattern minimum format".split(" "),
  );
  const { schema } = fc.letrec((tie) => ({
    schema: fc.dictionary(
      keywords,
      fc.oneof(
        { maxDepth: 2 },
        fc.constantFrom<Json>("#", "#/not", "#/%", "string", "(", 1, true, null, ["a"], [{}]),
        tie("schema"),
      ),
      { maxKeys: 2 },
    ),
  }));
  const property = fc.asyncProperty(schema, fc.jsonValue(), async (given, body) => {
    try {
      (await loadValidator("s", checkSchema(given, "schema")))(body);
    } catch (error) {
      // The validator's own findings are sentences; its crashes are not.
      assert(/^TypeError: schema|^ClusterError: .*\.$/s.test(String(error)), String(error));
    }
  });
  await fc.assert(property, { seed: 1, numRuns: 1_000 });
});
