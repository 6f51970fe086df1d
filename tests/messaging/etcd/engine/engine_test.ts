import { assertEquals } from "@std/assert";
import { ETCD_CODES, EtcdError } from "../../../../lib/base/etcd_protocol/mod.ts";
import { SeededRandom, sleep } from "../../../../lib/base/core/mod.ts";
import { EtcdEngine } from "../../../../lib/messaging/etcd/engine/mod.ts";
import { acquireLock, kvClientOf, resultOf } from "../../../../lib/cluster/state/mod.ts";
import { POLICY_TABLE } from "../../../../lib/cluster/services/policy_table.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { engineConformance } from "../../../cluster/state/engine_conformance.ts";
import { FalseEngines } from "./false_engines.ts";
import { LeapingClock } from "./leaping_clock.ts";
import { PersistentEngine } from "./persistent_engine.ts";

engineConformance(
  "a false etcd",
  // Answers that take no time would all be of one moment, and no order of them be wrong.
  () =>
    Promise.resolve(new FalseEngines({ clock: new LeapingClock(), faults: { delayMs: [1, 2] } })),
);

for (let seed = 1; seed <= 10; seed++) {
  engineConformance(`a false etcd that loses, delays and doubles requests, seed ${seed}`, () => {
    const faults = {
      ...{ lostRequest: 0.05, lostAnswer: 0.05, late: 0.05, doubled: 0.1, brokenStream: 0.02 },
      delayMs: [1, 5] as const,
    };
    const random = new SeededRandom(seed);
    const engines = new FalseEngines({ clock: new LeapingClock(), random, faults });
    const { first, second } = engines;
    return Promise.resolve({
      first: new PersistentEngine([first, second]),
      second: new PersistentEngine([second, first]),
      // Time costs nothing here, and a lost request two seconds.
      limits: { leaseMinMs: 10_000 },
      [Symbol.asyncDispose]: () => engines[Symbol.asyncDispose](),
    });
  });
}

Deno.test("a prefix belongs to one cluster", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() }, "/m/");
  const { first, second } = engines;
  assertEquals([first.id, await first.start()], [undefined, undefined]);
  await first.claim("one");
  await second.claim("one");
  assertEquals(await second.start(), "one");
  assertEquals(first.id, second.id);
  const refused = await failureOf(second.claim("two"));
  assertEquals([refused.code, refused.details?.["cluster"]], ["OTHER_CLUSTER", "one"]);
  await engines.another(3, "/other/").claim("two");
});

Deno.test("another etcd in the place of the first ends the engine", async () => {
  for (const [clusterId, code] of [["7", "OTHER_CLUSTER"], [undefined, "DIVERGED"]] as const) {
    using engines = new FalseEngines({ clock: new LeapingClock() });
    const kv = kvClientOf(engines.first);
    await kv.put("a", 1);
    engines.etcd.replace(clusterId);
    assertEquals((await failureOf(kv.get("a"))).code, code);
    assertEquals((await failureOf(kv.put("a", 2))).code, code);
    assertEquals(engines.failures, [code]);
  }
});

Deno.test("an unanswered request names the endpoint, and whether the outcome is unknown", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const kv = kvClientOf(engines.first);
  await kv.put("a", 1);
  engines.etcd.loseLeader();
  const error = await failureOf(kv.put("a", 2));
  assertEquals([error.code, error.details], ["NO_QUORUM", {
    missing: ["10.0.0.5:2379"],
    outcome: "unknown",
  }]);
  assertEquals((await kv.get("a", { stale: true }))?.value, 1);
  engines.etcd.kill();
  const refused = await failureOf(kv.put("a", 3));
  assertEquals([refused.code, refused.details], ["NO_QUORUM", { missing: ["10.0.0.5:2379"] }]);
  engines.etcd.restart();
  engines.etcd.electLeader();
  await kv.put("a", 4);
});

Deno.test("policies of services are changed once, whichever node asks", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, second } = engines;
  const set = { type: "policies-set", service: "greet", policy: { retries: 1 } };
  const done = await first.applyTo(POLICY_TABLE, set);
  assertEquals(done.ok && done.result, { type: "policy", changed: true } as never);
  const { entries } = await kvClientOf(second).list("$policy/");
  assertEquals(entries.map(({ key, value }) => [key, value]), [["$policy/greet", { retries: 1 }]]);
  const gone = { type: "policies-delete", service: "greet" };
  for (const changed of [true, false]) {
    const answer = await second.applyTo(POLICY_TABLE, gone);
    assertEquals(answer.ok && answer.result, { type: "policy", changed } as never);
  }
  await first.applyTo(POLICY_TABLE, set);
  const all = [first, second, first, second].map((engine) => engine.applyTo(POLICY_TABLE, gone));
  const changes = (await Promise.all(all)).map((each) => each.ok && each.result);
  const isChange = (result: unknown) => (result as { changed: boolean }).changed;
  assertEquals(changes.filter(isChange).length, 1);
});

Deno.test("other applications' values are shown even if they are not valid JSON values", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const [kv, client] = [kvClientOf(engines.first), engines.etcd.client()];
  const { revision } = await kv.put("a", 1);
  const foreign = [
    `${"[".repeat(99)}${"]".repeat(99)}`,
    "[1e999]",
    "1311768467463790321",
    "plain text",
  ];
  for (const [at, text] of foreign.entries()) {
    const [key, value] = [`k/b${at}`, text].map((each) => new TextEncoder().encode(each));
    await client.call("put", { key: key as Uint8Array, value });
  }
  const shown = foreign.map((text) => ({ $bytes: btoa(text) }));
  assertEquals((await kv.list("b")).entries.map(({ value }) => value as unknown), shown);
  const watch = kv.watch({ prefix: "b" }, { fromRevision: revision });
  const { value: news } = await watch.next();
  assertEquals(news?.events.map((event) => event.type === "put" && event.value as unknown), shown);
  await watch.return();
  const equals = { key: "b2", target: "value", operator: "=", operand: { $bytes: "x" } } as const;
  assertEquals((await kv.transaction({ if: [equals] })).succeeded, false);
});

Deno.test("large values are listed on as many pages as it takes", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const kv = kvClientOf(engines.first);
  const names = Array.from({ length: 12 }, (_, at) => `large/${String(at).padStart(2, "0")}`);
  for (const name of names) await kv.put(name, "x".repeat(500_000));
  const listed: string[] = [];
  for (let more = true; more;) {
    const page = await kv.list("large/", { after: listed.at(-1) ?? "" });
    listed.push(...page.entries.map(({ key }) => key));
    more = page.more;
  }
  assertEquals(listed, names);
  // What a transaction did is done, also when nobody can be told all that it read.
  const then = names.map((key) => ({ type: "get", key }) as const);
  const done = await failureOf(
    kv.transaction({ then: [{ type: "put", key: "a", value: 1 }, ...then] }),
  );
  assertEquals([done.code, done.details?.["outcome"]], ["TOO_LARGE", "done"]);
  assertEquals((await kv.get("a"))?.value, 1);
  assertEquals((await failureOf(kv.transaction({ then }))).details?.["outcome"], undefined);
});

Deno.test("leases, locks and watches outlive an etcd that is silent, or killed", async () => {
  for (const trouble of ["silent", "killed"]) {
    const clock = new LeapingClock();
    using engines = new FalseEngines({ clock });
    const { first, second, etcd } = engines;
    const lock = await acquireLock(first, "job", { ttlMs: 10_000 });
    const waiting = acquireLock(second, "job", { ttlMs: 10_000 });
    const watch = kvClientOf(second).watch("a", { fromRevision: 2 });
    const news = watch.next();
    await sleep(clock, 5_000);
    if (trouble === "silent") etcd.pause();
    else etcd.kill();
    await sleep(clock, 2_500);
    if (trouble === "silent") etcd.resume();
    else etcd.restart();
    await sleep(clock, 30_000);
    assertEquals([trouble, lock.isHeld], [trouble, true]);
    await kvClientOf(first).put("a", 1);
    assertEquals((await news).value?.events.length, 1);
    await lock.release();
    assertEquals((await waiting).token > lock.token, true);
    await watch.return();
  }
});

Deno.test("a delayed delete on a full etcd spares keys put since", async () => {
  const clock = new LeapingClock();
  using engines = new FalseEngines({ clock });
  const { etcd, first } = engines;
  await kvClientOf(first).put("a", 1);
  const isFull = (request: unknown) => JSON.stringify(request).includes('"requestPut"');
  etcd.refuse = (name, request) =>
    name === "txn" && isFull(request)
      ? new EtcdError(ETCD_CODES.RESOURCE_EXHAUSTED, "etcdserver: mvcc: database space exceeded")
      : undefined;
  etcd.faults = { ...etcd.faults, doubled: 1, lateMs: [1_000, 1_000] };
  assertEquals((await failureOf(kvClientOf(first).put("a", 2))).code, "NO_SPACE");
  assertEquals(await kvClientOf(first).delete("a"), 1);
  etcd.faults = { ...etcd.faults, doubled: 0 };
  await etcd.client().call("put", { key: new TextEncoder().encode("k/a") });
  await sleep(clock, 3_000);
  assertEquals((await kvClientOf(first).get("a"))?.key, "a");
});

Deno.test("the write that fills etcd counts as applied, despite etcd's error", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const client = engines.etcd.client();
  let isFilling = false;
  const call: typeof client.call = async (name, request, options) => {
    const answer = await client.call(name, request, options);
    if (!isFilling || name !== "txn") return answer;
    isFilling = false;
    throw new EtcdError(
      ETCD_CODES.RESOURCE_EXHAUSTED,
      "etcdserver: mvcc: database space exceeded",
    );
  };
  const engine = new EtcdEngine({
    client: Object.create(client, { call: { value: call } }),
    clock: engines.clock,
    random: new SeededRandom(3),
    prefix: "",
  });
  const kv = kvClientOf(engine);
  await kv.put("a", 1);
  isFilling = true;
  const { version } = await kv.put("a", 2);
  assertEquals([version, isFilling, (await kv.get("a"))?.value], [2, false, 2]);
  engine.stop();
});

/** Before 3.4.20 a full etcd takes no transaction, whatever is in it. */
const TAKEN_WHEN_FULL: ReadonlySet<string> = new Set(["range", "deleteRange", "leaseRevoke"]);

Deno.test("an old, full etcd deletes keys and releases locks through plain deletes", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { etcd, first, second } = engines;
  const kv = kvClientOf(first);
  await kv.put("a/1", 1);
  await kv.put("a/2", 1);
  const { lease } = resultOf(await first.apply({ type: "lease-grant", ttlMs: 60_000 }));
  const about = { name: "job", lease } as const;
  await first.apply({ type: "lock-acquire", ...about });
  etcd.refuse = (name) =>
    TAKEN_WHEN_FULL.has(name)
      ? undefined
      : new EtcdError(ETCD_CODES.RESOURCE_EXHAUSTED, "etcdserver: mvcc: database space exceeded");
  assertEquals((await failureOf(kv.put("b", 1))).code, "NO_SPACE");
  // Another node has no session, and gets none.
  for (const changed of [true, false]) {
    const outcome = await second.apply({ type: "lock-release", ...about });
    assertEquals(outcome.ok && outcome.result, { type: "done", changed });
  }
  assertEquals(await kv.delete({ prefix: "a/" }), 2);

  // Nobody may say whether it was done: so it is not made twice.
  await etcd.client().call("deleteRange", { key: new TextEncoder().encode("none") });
  let tries = 0;
  const { refuse } = etcd;
  etcd.refuse = (name, request) => {
    if (name === "deleteRange" && ++tries > 0) etcd.faults = { ...etcd.faults, lostAnswer: 1 };
    return refuse(name, request);
  };
  const { details } = await failureOf(kv.delete("a/1"));
  assertEquals([details?.["outcome"], tries], ["unknown", 1]);
});
