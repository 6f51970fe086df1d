import {
  assert,
  assertEquals,
  assertRejects,
  assertStringIncludes,
  assertThrows,
} from "@std/assert";
import { type } from "arktype";
import * as v from "valibot";
import * as z from "zod";
import { ClusterError, connect, defineContract, type Schema, typeOnly } from "../../../lib/mod.ts";
import { fakeCluster } from "../../../lib/testing/mod.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOf, LocalCluster } from "../../support/local_cluster.ts";

/** Each takes a count as a string, and gives a number. */
const VALIDATORS = {
  zod: z.object({ items: z.array(z.object({ count: z.string().transform(Number) })) }),
  valibot: v.object({
    items: v.array(v.object({ count: v.pipe(v.string(), v.transform(Number)) })),
  }),
  arktype: type({ items: type({ count: "string.numeric.parse" }).array() }),
  asyncZod: z.object({
    items: z.array(z.object({ count: z.string().transform((text) => Promise.resolve(+text)) })),
  }).refine(() => Promise.resolve(true)),
  asyncValibot: v.objectAsync({
    items: v.array(v.object({ count: v.pipe(v.string(), v.transform(Number)) })),
  }),
};
const GOOD = { items: [{ count: "2" }] };
const PARSED = { items: [{ count: 2 }] };
const BAD = { items: [{ count: true }] } as never;

/** A node, and a client of it. */
async function start() {
  await using stack = new AsyncDisposableStack();
  const node = await stack.use(new LocalCluster()).found({ volatileTransactions: true });
  const client = stack.use(await connect(node.address));
  return Object.assign(stack.move(), { node, client });
}

function assertInvalid(error: unknown, code: string, what: string, path = "/items/0/count"): void {
  assert(error instanceof ClusterError, String(error));
  assertEquals(error.code, code);
  assertStringIncludes(error.message, `Invalid ${what}: ${path}`);
  assertEquals((error.details?.["errors"] as { path: string }[]).map(({ path }) => path), [path]);
}

function useValidatorTypes(): unknown {
  const { zod, valibot, arktype } = VALIDATORS;
  const app = defineContract({
    services: { zod: { body: zod, reply: valibot }, arktype: { body: arktype, reply: zod } },
  });
  return app.handlers({
    zod: ({ items }) => ({ items: items.map(({ count }) => ({ count: count.toFixed() })) }),
    async arktype(body, context) {
      // @ts-expect-error: ArkType's output is not zod's input
      const reply = await context.call("zod", body);
      // @ts-expect-error: Valibot's output is not ArkType's input
      await context.call("arktype", reply);
      return GOOD;
    },
  });
}

Deno.test("real validators check calls, jobs and events on both sides", async (test) => {
  useValidatorTypes();
  await using cluster = await start();
  for (const [name, validator] of Object.entries(VALIDATORS)) {
    const schema: Schema<typeof GOOD, typeof PARSED> = validator;
    const app = defineContract({
      services: { copy: { body: schema, reply: schema }, wrong: { reply: schema } },
      queues: { [name]: { body: schema, result: schema } },
      topics: { "orders.*": schema },
    });
    const [node, client] = [app.bind(cluster.node), app.bind(cluster.client)];

    await test.step(`${name}: calls`, async () => {
      const seen: unknown[] = [];
      await using offer = await client.offer({
        copy: (body) => (seen.push(body), GOOD),
        wrong: () => BAD,
      });
      assertEquals(await node.call("copy", GOOD), PARSED);
      assertEquals(await node.untyped.call("copy", GOOD), GOOD);
      for (const caller of [node, client]) {
        const request = 'request for "copy"';
        assertInvalid(await failureOf(caller.call("copy", BAD)), "BAD_REQUEST", request);
        assertInvalid(await failureOf(caller.untyped.call("copy", BAD)), "BAD_REQUEST", request);
      }
      assertEquals(seen, [PARSED, PARSED]);
      const reply = 'reply from "wrong"';
      assertInvalid(await failureOf(node.untyped.call("wrong")), "HANDLER_FAILED", reply);
      await offer.withdraw();
      const withdraw = node.untyped.handle("wrong", () => BAD);
      assertInvalid(await failureOf(client.call("wrong")), "HANDLER_FAILED", reply);
      const [answer] = await Array.fromAsync(client.query("wrong"));
      assertInvalid(ClusterError.from(answer?.error), "HANDLER_FAILED", reply);
      withdraw();
    });

    await test.step(`${name}: an invalid job is dead at once, and kept`, async () => {
      const [queue, untyped] = [client.queue(name), client.untyped.queue(name)];
      await queue.create({ attempts: 5 });
      const job = `job for "${name}"`;
      assertInvalid(await failureOf(queue.put(BAD)), "BAD_REQUEST", job);
      const batch = queue.putMany([{ body: GOOD }, { body: BAD }]);
      assertInvalid(await failureOf(batch), "BAD_REQUEST", job);
      const aborted = node.transact((tx) => tx.queue(name).put(BAD));
      assertInvalid(await failureOf(aborted), "BAD_REQUEST", job);
      assertEquals((await queue.peek()).jobs, []);

      const bad = await untyped.put(BAD, { key: "a" });
      const badResult = await queue.put({ items: [] });
      const good = await queue.put(GOOD, { key: "a" });
      const seen: unknown[] = [];
      const failures: unknown[] = [];
      await using _ = node.queue(name).work(({ body }) => {
        seen.push(body);
        return body.items.length === 0 ? BAD : GOOD;
      }, { onFailure: (error) => failures.push(error) });
      assertEquals(await queue.result(good.id), PARSED);
      const { message } = await failureOf(queue.result(bad.id));
      assertStringIncludes(message, `Invalid ${job}: /items/0/count`);
      assertEquals((await failureOf(queue.result(badResult.id))).code, "JOB_FAILED");
      assertEquals(seen.length, 2);
      assertEquals(failures.length, 2);
      assertInvalid(failures[1], "REJECT", `result from "${name}"`);
      const dead = await queue.peek({ state: "dead" });
      assertEquals(dead.jobs.map(({ body }) => body), [BAD, { items: [] }]);
    });

    await test.step(`${name}: an invalid event is skipped, and reported`, async () => {
      const seen: unknown[] = [];
      const skipped: [ClusterError, unknown][] = [];
      await using handled = await node.subscribe("orders.>", (body) => seen.push(body), {
        onInvalid: (error, { body }) => skipped.push([error, body]),
      });
      await using read = await client.subscribe("orders.new", { onInvalid: () => {} });
      const event = 'event on "orders.new"';
      const refused = await failureOf(client.publishAndWait("orders.new", BAD));
      assertInvalid(refused, "BAD_REQUEST", event);
      client.untyped.publish("orders.new", BAD);
      client.untyped.publish("orders.not.declared", GOOD);
      client.publish("orders.new", GOOD);
      const { value } = await read[Symbol.asyncIterator]().next();
      assertEquals([value.topic, value.body, read.invalid], ["orders.new", PARSED, 1]);
      await eventually("the valid event is handled", () => seen.length > 0);
      assertEquals([seen, handled.invalid], [[PARSED], 2]);
      assertInvalid(skipped[0]?.[0], "BAD_REQUEST", event);
      assertEquals(skipped.map(([, body]) => body), [BAD, GOOD]);
    });
  }
});

Deno.test("a contract covers nested calls, streams, workflows and transactions", async (test) => {
  const day = z.iso.date().transform((text) => new Date(text));
  const DAY = "2030-01-02";
  const app = defineContract({
    services: {
      year: { body: day, reply: z.number() },
      nested: { body: z.string().optional(), reply: z.number() },
      forwards: { body: typeOnly<string>(), reply: z.number() },
      dated: { body: z.date() },
      days: { body: z.number(), incoming: day, chunk: day, reply: z.literal("end") },
    },
    queues: {
      parents: { result: z.array(z.number()), signals: { due: day } },
      children: { body: z.string(), result: day },
      fed: { body: z.string() },
    },
    topics: { seen: z.number() },
  });
  await using cluster = await start();
  const [node, client] = [app.bind(cluster.node), app.bind(cluster.client)];
  node.handle("year", (date) => date.getUTCFullYear() % 2 ? NaN : 2030, { transactional: true });

  await test.step("a handler's context", async () => {
    await using events = await client.subscribe("seen");
    await using _ = await client.offer({
      async nested(text = DAY, { call, publish }) {
        await publish("seen", 1);
        return await call("year", text);
      },
      forwards: (text, context) => context.forward("year", text),
    });
    assertEquals([await node.call("nested"), await node.call("forwards", DAY)], [2030, 2030]);
    assertEquals((await events[Symbol.asyncIterator]().next()).value.body, 1);
    for (const service of ["nested", "forwards"] as const) {
      const error = await failureOf(node.call(service, "soon"));
      assertInvalid(error, "BAD_REQUEST", 'request for "year"', "");
    }
    assertThrows(() => client.publish("seen", "one" as never), ClusterError, "Invalid event");
  });

  await test.step("a sender validates what will arrive, not what it was given", async () => {
    const error = await failureOf(client.call("dated", new Date()));
    assertStringIncludes(error.message, "expected date, received string");
  });

  await test.step("streams", async () => {
    let ended = 0;
    node.handle("days", async function* (extra, context) {
      try {
        for await (const date of context.incoming) yield date.toISOString().slice(0, 10);
        yield extra > 0 ? DAY : "never";
        return "end" as const;
      } finally {
        ended++;
      }
    });
    await using stream = client.stream("days", 1);
    await assertRejects(() => stream.send("soon"), ClusterError, 'Invalid chunk for "days"');
    await stream.send("2031-01-01");
    stream.end();
    assertEquals(await Array.fromAsync(stream), [new Date("2031-01-01"), new Date(DAY)]);
    assertEquals(await stream.result, "end");
    assertEquals(await client.call("days", 1), [new Date(DAY)]);
    const error = await failureOf(client.untyped.call("days", 0));
    assertInvalid(error, "HANDLER_FAILED", 'chunk from "days"', "");
    assertEquals(ended, 3);
  });

  await test.step("signals, children, and jobs that are settled by hand", async () => {
    const [parents, children] = [client.queue("parents"), client.queue("children")];
    await Promise.all([parents.create(), children.create()]);
    const failures: unknown[] = [];
    const options = { onFailure: (error: unknown) => failures.push(error) };
    await using childWorker = children.work(async (job) => {
      await client.transact(async (tx) => {
        assertEquals(await tx.call("year", DAY), 2030);
        tx.done(job, job.body);
      });
    }, options);
    await using _ = parents.work(async (job) => {
      const due = await job.waitFor("due");
      const [child] = await job.children("one", [{ queue: "children", body: DAY }]);
      await assertRejects(() => job.done([NaN]), ClusterError, 'Invalid result from "parents"');
      await job.done([due?.value, child.result].map((date) => date?.getUTCFullYear() ?? 0));
    }, options);
    const [good, bad] = [await parents.put(null), await parents.put(null)];
    await assertRejects(
      () => parents.signal(good.id, "due", "soon"),
      ClusterError,
      "Invalid signal",
    );
    await parents.signal(good.id, "due", "2040-01-01");
    assertEquals(await parents.result(good.id), [2040, 2030]);
    await childWorker.close();
    assertEquals(failures, []);
    await client.untyped.queue("parents").signal(bad.id, "due", "soon");
    await assertRejects(() => parents.result(bad.id), ClusterError, 'Invalid signal "due"');
  });

  await test.step("a queue does not run a service again for an invalid reply", async () => {
    const fed = client.queue("fed");
    await fed.create({ to: "year", attempts: 5, backoffMs: 3_600_000 });
    const { id } = await fed.put("2031-01-01");
    await assertRejects(() => fed.result(id), ClusterError, 'Invalid reply from "year"');
  });

  await test.step("names are checked at run time too", async () => {
    await assertRejects(() => client.call("toString" as "nested"), TypeError, "it declares year,");
    assertThrows(() => client.queue("parent" as never), TypeError, 'no queue "parent"');
    assertThrows(() => app.handlers({ yaer: () => 1 } as never), TypeError, 'no service "yaer"');
    await assertRejects(() => client.subscribe("seen.*" as never), TypeError, 'no topic "seen.*"');
    assertEquals([node.name, client.member], [cluster.node.name, cluster.node.name]);
  });
});

Deno.test("a mistake in a contract is named", () => {
  const schema = z.string();
  const mistakes: [unknown, string][] = [
    [{ service: {} }, 'with the fields services, queues, topics, not "service"'],
    [{ services: { greet: schema } }, "services.greet must be an object with the fields body,"],
    [{ services: { greet: { body: schema, result: schema } } }, 'incoming, not "result"'],
    [{ queues: { mail: { body: { type: "string" } } } }, "queues.mail.body must be a Standard"],
    [{ queues: { mail: { signals: { ok: typeOnly } } } }, "queues.mail.signals.ok must be a"],
    [{ topics: { "a.>": schema, "*.b.c": schema } }, '"a.>" and "*.b.c" match the same topics'],
  ];
  for (const [definition, message] of mistakes) {
    assertThrows(() => defineContract(definition as never), TypeError, message);
  }
  defineContract({ topics: { a: schema, "a.>": schema, "b.*": schema, "b.*.c": schema } });
});

Deno.test("a validator that changes its input in place runs once on what arrives", async () => {
  const toCents = (given: { price: number }) => (given.price *= 100, given);
  const order = z.preprocess(toCents, z.object({ price: z.number() }));
  const app = defineContract({ services: { copy: { body: order, reply: order } } });
  await using fake = await fakeCluster({ copy: (body: unknown) => body });
  assertEquals(await app.bind(fake.client).call("copy", { price: 2 }), { price: 200 });
});

Deno.test("typed handlers run on a fake cluster", async () => {
  const { zod } = VALIDATORS;
  const app = defineContract({
    services: { sum: { body: zod, reply: z.number() }, rate: { reply: z.number() } },
    queues: { sums: { body: zod, result: z.number() } },
  });
  await using fake = await fakeCluster({ rate: 10 });
  const sum = app.handler(
    "sum",
    async ({ items }, { call }) => (items[0]?.count ?? 0) * await call("rate"),
  );
  assertEquals((await fake.runHandler(sum, GOOD)).result, 20);
  assertInvalid((await fake.runHandler(sum, BAD)).error, "BAD_REQUEST", 'request for "sum"');
  const work = app.jobHandler("sums", () => app.bind(fake.client).call("rate"));
  assertEquals((await fake.runJob(work, GOOD)).result, 10);
  assertEquals((await fake.runJob(work, BAD)).state, "dead");
});
