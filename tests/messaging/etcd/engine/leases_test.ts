import { assert, assertEquals } from "@std/assert";
import { ETCD_CODES, EtcdError } from "../../../../lib/base/etcd_protocol/mod.ts";
import { sleep } from "../../../../lib/base/core/mod.ts";
import { kvClientOf, resultOf, type StateEngine } from "../../../../lib/cluster/state/mod.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { FalseEngines } from "./false_engines.ts";
import { LeapingClock } from "./leaping_clock.ts";

async function grant(engine: StateEngine, ttlMs = 60_000): Promise<number> {
  return resultOf(await engine.apply({ type: "lease-grant", ttlMs })).lease;
}

Deno.test("leases are granted in whole seconds, and tell what is left of them", async () => {
  const clock = new LeapingClock();
  using engines = new FalseEngines({ clock });
  const { first } = engines;
  for (const [asked, granted] of [[500, 2_000], [2_000, 2_000], [2_001, 3_000]] as const) {
    const { ttlMs } = resultOf(await first.apply({ type: "lease-grant", ttlMs: asked }));
    assertEquals(ttlMs, granted);
  }
  const lease = await grant(first, 10_000);
  assertEquals(await first.timeToLive(lease), { ttlMs: 10_000, leftMs: 10_000 });
  await sleep(clock, 4_000);
  assertEquals(await first.timeToLive(lease), { ttlMs: 10_000, leftMs: 6_000 });
  await first.apply({ type: "lease-revoke", lease });
  assertEquals(await first.timeToLive(lease), { ttlMs: 0, leftMs: 0 });
});

Deno.test("a taken lease id is redrawn, and other refusals are reported", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, etcd } = engines;
  const refusals = [ETCD_CODES.FAILED_PRECONDITION, ETCD_CODES.FAILED_PRECONDITION];
  const ids = new Set<unknown>();
  etcd.refuse = (name, request) => {
    if (name !== "leaseGrant") return undefined;
    ids.add((request as { id: number }).id);
    const code = refusals.shift();
    return code === undefined ? undefined : new EtcdError(code, "etcdserver: lease already exists");
  };
  assertEquals(ids.has(await grant(first)), true);
  assertEquals(ids.size, 3);
  const denied = new EtcdError(ETCD_CODES.PERMISSION_DENIED, "etcdserver: permission denied");
  etcd.refuse = () => denied;
  assertEquals((await failureOf(grant(first))).code, "NOT_PERMITTED");
  const revoking = first.apply({ type: "lease-revoke", lease: 7 });
  assertEquals((await failureOf(revoking)).code, "NOT_PERMITTED");
});

Deno.test("a revoke succeeds even if its reply is lost", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, etcd } = engines;
  const lease = await grant(first);
  let answers = 0;
  etcd.loses = (name) => name === "leaseRevoke" && answers++ === 0;
  const revoke = { type: "lease-revoke", lease } as const;
  assertEquals(resultOf(await first.apply(revoke)), { type: "done", changed: true });
  const again = await first.apply(revoke);
  assertEquals([again.ok || again.error.code, answers], ["LEASE_NOT_FOUND", 3]);
});

Deno.test("a session in use is renewed three times per TTL", async () => {
  const clock = new LeapingClock();
  using engines = new FalseEngines({ clock });
  const { first, etcd } = engines;
  const kv = kvClientOf(first);
  await kv.put("a", 0);
  const { session } = resultOf(await first.apply({ type: "session-open", ttlMs: 60_000 }));
  let calls = 0;
  etcd.refuse = () => void calls++;
  const before = etcd.requests;
  for (let sequence = 1; sequence < 200; sequence++) {
    await sleep(clock, 1_000);
    await kv.put("a", sequence);
    resultOf(await first.apply({ type: "put", key: "b", value: 1, session, sequence }));
  }
  assertEquals(calls, 398);
  // What was no call came over the stream: every 20 s one for each session.
  assertEquals(etcd.requests - before - calls, 18);
});

Deno.test("keep-alives share a stream for as long as etcd answers", async () => {
  const clock = new LeapingClock();
  using engines = new FalseEngines({ clock });
  const { first, etcd } = engines;
  const leases = [await grant(first), await grant(first)];
  const keep = async (...of: number[]) =>
    resultOf(await first.apply({ type: "keep-alive", leases: of })).lost.leases;
  assertEquals(await keep(...leases), []);
  await sleep(clock, 10_000);
  assertEquals([await keep(...leases, 7), etcd.opened], [[7], 1]);

  // It is silent: both are sent again over another stream, which stays.
  etcd.pause();
  const early = keep(leases[0] as number);
  await sleep(clock, 1_000);
  const late = keep(leases[1] as number);
  await sleep(clock, 1_500);
  etcd.resume();
  assertEquals([await early, await late], [[], []]);
  await sleep(clock, 10_000);
  assertEquals([await keep(...leases), etcd.opened, etcd.openStreams], [[], 2, 1]);

  // One caller's short deadline does not end it.
  etcd.pause();
  const hasty = { type: "keep-alive", leases } as const;
  await failureOf(first.apply(hasty, { timeoutMs: 200 }));
  await sleep(clock, 100);
  etcd.resume();
  assertEquals([await keep(...leases), etcd.opened], [[], 2]);

  // It breaks: whoever waits does not wait for long.
  etcd.pause();
  const broken = keep(...leases);
  etcd.kill();
  etcd.resume();
  etcd.restart();
  const since = clock.now();
  assertEquals([await broken, etcd.opened], [[], 3]);
  assert(clock.now() - since < 200, `${clock.now() - since} ms`);
});

Deno.test("a keep-alive fails at its caller's deadline, or if another etcd replies", async () => {
  const clock = new LeapingClock();
  using engines = new FalseEngines({ clock });
  const { first, etcd } = engines;
  const lease = await grant(first);
  const keep = { type: "keep-alive", leases: [lease] } as const;
  const since = clock.now();
  etcd.pause();
  const late = await failureOf(first.apply({ ...keep, leases: [lease] }, { timeoutMs: 1_000 }));
  assertEquals([late.retryable, clock.now() - since], [true, 900]);
  etcd.resume();
  etcd.replace("7");
  assertEquals((await failureOf(first.apply({ ...keep, leases: [lease] }))).code, "OTHER_CLUSTER");
  assertEquals(engines.failures, ["OTHER_CLUSTER"]);
});
