import { assertEquals } from "@std/assert";
import { ETCD_CODES, type EtcdClient, EtcdError } from "../../../../lib/base/etcd_protocol/mod.ts";
import { SeededRandom, SESSION_RESULTS, sleep } from "../../../../lib/base/core/mod.ts";
import { EtcdEngine } from "../../../../lib/messaging/etcd/engine/mod.ts";
import { kvClientOf, resultOf } from "../../../../lib/cluster/state/mod.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { FalseEngines } from "./false_engines.ts";
import { LeapingClock } from "./leaping_clock.ts";

const FULL = new EtcdError(
  ETCD_CODES.RESOURCE_EXHAUSTED,
  "etcdserver: mvcc: database space exceeded",
);

Deno.test("watches begin also when the token of their stream has run out", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const kv = kvClientOf(engines.first);
  const { revision } = await kv.put("a", 1);
  const old = kv.watch("a", { fromRevision: revision });
  assertEquals((await old.next()).value?.events.length, 1);
  engines.etcd.expireTokens();
  const young = kv.watch("a", { fromRevision: revision });
  assertEquals((await young.next()).value?.events.length, 1);
  await kv.put("a", 2);
  for (const watch of [old, young]) {
    assertEquals((await watch.next()).value?.events.length, 1);
    await watch.return();
  }
});

Deno.test("an idle stream stays open", async () => {
  const clock = new LeapingClock();
  using engines = new FalseEngines({ clock });
  const client = engines.etcd.client();
  let opened = 0;
  const quiet: EtcdClient = {
    call: client.call.bind(client),
    endpoints: () => client.endpoints(),
    examine: () => client.examine(),
    close: () => client.close(),
    open: (name, handler) => {
      opened++;
      return client.open(name, handler);
    },
  };
  const random = new SeededRandom(3);
  const engine = new EtcdEngine({ client: quiet, clock, random, prefix: "" });
  let fromRevision = 2;
  for (let time = 0; time < 4; time++) {
    const question = { op: "watch", key: "a", fromRevision, waitMs: 10_000 } as const;
    ({ nextRevision: fromRevision } = resultOfWatch(await engine.watch(question)));
  }
  assertEquals(opened, 1);
  engine.stop();
});

Deno.test("buffered changes that are no longer polled are dropped", async () => {
  const clock = new LeapingClock();
  using engines = new FalseEngines({ clock });
  const { first } = engines;
  const kv = kvClientOf(first);
  const { revision } = await kv.put("a", 1);
  const question = { op: "watch", prefix: "large/", fromRevision: revision + 1 } as const;
  const { nextRevision } = resultOfWatch(await first.watch({ ...question, waitMs: 1 }));
  let last = 0;
  for (let at = 0; at < 12; at++) {
    ({ revision: last } = await kv.put(`large/${at}`, "x".repeat(500_000)));
  }
  await sleep(clock, 20_000);
  await first.apply({ type: "compact", revision: last });
  // Whoever kept them would know.
  const asked = await first.watch({ ...question, fromRevision: nextRevision, waitMs: 1 });
  assertEquals(asked.ok ? undefined : asked.error.code, "COMPACTED");
});

Deno.test("a long transaction returns its result, however large the replaced values", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const kv = kvClientOf(engines.first);
  const keys = Array.from({ length: 70 }, (_, at) => `k/${at}`);
  for (const key of keys) await kv.put(key, "x".repeat(100_000));
  const then = keys.map((key) => ({ type: "put", key, value: 1 }) as const);
  const { succeeded, results } = await kv.transaction({ then });
  assertEquals([succeeded, results.length], [true, 70]);
  assertEquals(results[69]?.type === "put" && results[69].version, 2);
});

Deno.test("an etcd that is full ends the leases of programs", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, etcd } = engines;
  const { session } = resultOf(await first.apply({ type: "session-open", ttlMs: 60_000 }));
  const { lease } = resultOf(await first.apply({ type: "lease-grant", ttlMs: 60_000 }));
  etcd.refuse = (name) => name === "txn" ? FULL : undefined;
  const revoke = { type: "lease-revoke", lease, session, sequence: 1 } as const;
  assertEquals(resultOf(await first.apply(revoke)), { type: "done", changed: true });
});

Deno.test("a numbered revoke runs only if its stamp can be written", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first } = engines;
  const grant = async () => resultOf(await first.apply({ type: "lease-grant", ttlMs: 60_000 }));
  const { session } = resultOf(await first.apply({ type: "session-open", ttlMs: 60_000 }));
  const [{ lease: ended }, { lease }] = [await grant(), await grant()];
  const revoke = async (of: object) => {
    const answer = await first.apply({ type: "lease-revoke", lease, ...of });
    return answer.ok ? "done" : answer.error.code;
  };
  assertEquals(await revoke({ session, sequence: 1 + SESSION_RESULTS, lease: ended }), "done");
  // Its result may have been forgotten: whether it was done before, nobody knows any more.
  assertEquals(await revoke({ session, sequence: 1 }), "STALE_SEQUENCE");
  assertEquals(await revoke({ session: session + 1, sequence: 1 }), "SESSION_EXPIRED");
  assertEquals([await revoke({}), await revoke({})], ["done", "LEASE_NOT_FOUND"], "it was there");
});

Deno.test("a refusal does not hide that an earlier try may have been done", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, etcd } = engines;
  const kv = kvClientOf(first);
  await kv.put("a", 1);
  etcd.faults = { ...etcd.faults, lostAnswer: 1 };
  let tries = 0;
  etcd.refuse = (name) => {
    if (name !== "txn" || tries++ === 0) return undefined;
    etcd.faults = { ...etcd.faults, lostAnswer: 0 };
    return new EtcdError(ETCD_CODES.RESOURCE_EXHAUSTED, "etcdserver: too many requests");
  };
  assertEquals((await failureOf(kv.put("a", 2))).details?.["outcome"], "unknown");
  assertEquals((await kv.get("a"))?.value, 2);
});

function resultOfWatch<Answer extends { ok: boolean }>(answer: Answer) {
  if (!answer.ok) throw new Error(JSON.stringify(answer));
  return answer as Extract<Answer, { ok: true }>;
}
