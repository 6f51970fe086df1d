import { assertEquals, assertRejects, assertStringIncludes } from "@std/assert";
import { type ClusterClient, connect, defineContract, join, serve } from "../../lib/mod.ts";
import { fakeCluster, startCluster } from "../../lib/testing/mod.ts";
import { failureOf, LocalCluster } from "../support/local_cluster.ts";

/** A value as JavaScript lets a program pass it. */
// deno-lint-ignore no-explicit-any
type Untyped = any;

const nothing = () => null;

/** Calls that both a node and a client refuse, each after a part of its error. */
const MISTAKES: [string, (cluster: Untyped) => unknown][] = [
  ["{ lease: lease.id }", (c) => c.kv.put("k", 1, { ttlMs: 500 })],
  ["compareAndSet", (c) => c.kv.put("k", 1, { revision: 1 })],
  ["expected an object", (c) => c.kv.put("k", 1, 500)],
  ["expected an object", (c) => c.kv.put("k", 1, new Date())],
  ['"constructor"', (c) => c.kv.put("k", 1, { constructor: 1 })],
  ['mean "revision"', (c) => c.kv.get("k", { rev: 1 })],
  ['"reverse"', (c) => c.kv.list("", { reverse: true })],
  ["{ prefix }", (c) => c.kv.delete("k", { prefix: true })],
  ['"limit"', (c) => c.kv.delete({ prefix: "k", limit: 1 })],
  ['"lease"', (c) => c.kv.compareAndSet("k", { absent: true }, 1, { lease: 1 })],
  ['"if"', (c) => c.kv.transaction({}, { if: [] })],
  ['mean "fromRevision"', (c) => c.kv.watch("k", { from: 1 }).next()],
  ['"fromRevision"', (c) => c.kv.watch({ prefix: "k", fromRevision: 1 }).next()],
  ['mean "ttlMs"', (c) => c.lock("l", { ttl: 60_000 })],
  ["expected an object", (c) => c.lock("l", nothing)],
  ["no options", (c) => c.lease(1_000, { keepAlive: false })],
  ['mean "timeoutMs"', (c) => c.call("echo", 1, { timeout: 1 })],
  ['"idleMs"', (c) => c.call("echo", 1, { idleMs: 1 })],
  ['mean "idleMs"', (c) => c.stream("echo", 1, { idle: 1 })],
  ['"node"', (c) => c.query("echo", 1, { node: "a" })],
  ["publishAndWait", (c) => c.publish("t", 1, { wait: true })],
  ['"delayMs"', (c) => c.publishAndWait("t", 1, { delayMs: 1 })],
  ['"queue"', (c) => c.subscribe("t", nothing, { queue: "g" })],
  ['"queue"', (c) => c.subscribe("t", { queue: "g" })],
  ["expected an object", (c) => c.transact(nothing, 5_000)],
  ['mean "idempotencyId"', (c) => c.transact(nothing, { idempotency: "a" })],
  ["no options", (c) => c.transact((tx: Untyped) => tx.put("k", 1, { lease: 1 }))],
  ['mean "timeoutMs"', (c) => c.transact((tx: Untyped) => tx.call("echo", 1, { timeout: 1 }))],
  ["create()", (c) => c.queue("q", { attempts: 1 })],
  ["set()", (c) => c.schedule("s", { cron: "* * * * *" })],
  ["expected an object", (c) => c.queue("q").put(1, 5_000)],
  ["each job", (c) => c.queue("q").putMany([{ body: 1 }], { delayMs: 1 })],
  ['"limit"', (c) => c.queue("q").purge({ state: "ready", limit: 1 })],
  ['"force"', (c) => c.queue("q").cancel("1", { force: true })],
  ['mean "timeoutMs"', (c) => c.queue("q").result("1", { timeout: 1 })],
  ['"delayMs"', (c) => c.queue("q").signal("1", "go", 1, { delayMs: 1 })],
  ['mean "concurrency"', (c) => c.queue("q").work(nothing, { concurency: 2 })],
];

async function assertRefused(part: string, mistake: () => unknown) {
  await assertRejects(async () => await mistake(), TypeError, part, part);
}

Deno.test("input that would be misread is refused", async (test) => {
  await using cluster = new LocalCluster();
  const node = await cluster.found({ volatileTransactions: true });
  await using client = await connect({ clusterip: node.address, context: "none" });
  await node.queue("q").create();
  await node.kv.put("kept", 1);

  await test.step("options of nodes, clients and contracts", async () => {
    for (const each of [node, client]) {
      for (const [part, mistake] of MISTAKES) await assertRefused(part, () => mistake(each));
      await each.kv.get("k", { unknown: undefined } as Untyped);
    }
    const [own, other]: Untyped[] = [node, client];
    await assertRefused('"concurrency"', () => own.handle("s", nothing, { concurency: 1 }));
    await assertRefused('"isForced"', () => own.leave("", { force: true }));
    await assertRefused('"queue"', () => other.offer({ s: nothing }, { queue: 1 }));
    await assertRefused('"group"', () => other.onNotify(nothing, { group: "g" }));
    await assertRefused('"timeoutMs"', () => other.members({ timeout: 1 }));
    const typed: Untyped = defineContract({}).bind(client as ClusterClient);
    await assertRefused("create()", () => typed.queue("q", { attempts: 1 }));
    assertEquals((await node.kv.list("k")).entries.map(({ key }) => key), ["kept"]);
  });

  await test.step("options of the entry points", async () => {
    const wrong: Untyped = { clusterip: [node.address], context: "none", tokn: "t" };
    await assertRefused('mean "token"', () => connect(wrong));
    await assertRefused('"dir"', () => join({ port: 0, clusterip: [], dir: "d" } as Untyped));
    await assertRefused('"concurrency"', () => serve({}, { concurrency: 2 } as Untyped));
    await assertRefused('mean "services"', () => startCluster({ service: "s" } as Untyped));
  });

  await test.step("state commands with unknown fields, or that delete every key", async () => {
    const put = { type: "put", key: "kept", value: 2 };
    const commands: [string, Untyped][] = [
      ['"ttl"', { ...put, ttl: 5 }],
      ['"compare"', { type: "transaction", compare: [], then: [put] }],
      ['conditions go in "if"', { type: "transaction", then: [{ ...put, expect: {} }] }],
      ['"version"', { ...put, type: "cas", expect: { value: 1, version: 9 } }],
      ["every key", { type: "delete", prefix: "" }],
      ["every key", { type: "transaction", then: [{ type: "delete", prefix: "" }] }],
    ];
    for (const [part, command] of commands) {
      for (const { kv } of [node, client]) {
        assertStringIncludes((await kv.apply(command) as Untyped).error?.message ?? "", part);
      }
    }
    assertEquals((await node.kv.get("kept"))?.value, 1);
  });

  await test.step("times in another unit", async () => {
    const now = Date.now();
    const jobs: [string, Untyped][] = [
      ["in seconds", { at: Math.floor(now / 1_000) }],
      ["in seconds", { at: now / 1_000 + 0.0001 }],
      ["microseconds", { at: now * 1_000 }],
      ["a duration", { at: 60_000 }],
      ["getTime()", { at: new Date() }],
      ["a time since 1970", { delayMs: now }],
      ["a time since 1970", { ttlMs: now }],
    ];
    const queue = client.queue("q");
    for (const [part, options] of jobs) {
      assertStringIncludes((await failureOf(queue.put(1, options))).message, part);
    }
    assertStringIncludes((await failureOf(queue.peek({ since: 1.8e9 }))).message, "in seconds");
    for (const valid of [{ at: 0 }, { at: now - 1e10 }, { delayMs: 1.8e9 }]) {
      await queue.put(1, valid);
    }
  });
});

Deno.test("a handler's and a job's methods refuse unknown options", async () => {
  await using fake = await fakeCluster();
  const inJobs: [string, (job: Untyped) => unknown][] = [
    ['"retries"', (job) => job.step("s", nothing, { retries: 3 })],
    ['mean "timeoutMs"', (job) => job.waitFor("w", { timeout: 1 })],
    ['mean "delayMs"', (job) => job.release({ delay: 1 })],
    ['"keys"', (job) => job.done(1, { keys: [] })],
    ["release(", (job) => job.fail("no", { delayMs: 1 })],
  ];
  for (const [part, mistake] of inJobs) {
    const { errors } = await fake.runJob((job) => assertRefused(part, () => mistake(job)), null);
    assertEquals(errors, []);
  }
  const { error } = await fake.runHandler(async (_body, context: Untyped) => {
    await assertRefused('mean "timeoutMs"', () => context.call("s", 1, { timeout: 1 }));
    await assertRefused('"delayMs"', () => context.publish("t", 1, { delayMs: 1 }));
    await assertRefused("no options", () => context.forward("s", 1, { node: "a" }));
  });
  assertEquals(error, undefined);
  await assertRefused('mean "signals"', () => fake.runJob(nothing, 1, { signal: [] } as Untyped));
});
