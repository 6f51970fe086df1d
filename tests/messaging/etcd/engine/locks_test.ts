import { assert, assertEquals } from "@std/assert";
import {
  ETCD_CODES,
  EtcdError,
  type EtcdTxnRequest,
} from "../../../../lib/base/etcd_protocol/mod.ts";
import { sleep } from "../../../../lib/base/core/mod.ts";
import {
  type LockResult,
  type Outcome,
  resultOf,
  type StateEngine,
} from "../../../../lib/cluster/state/mod.ts";
import { LOCK_CLAIMS } from "../../../../lib/messaging/etcd/engine/limits.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { FalseEngines } from "./false_engines.ts";
import { bytesOf as b } from "./key_text.ts";
import { LeapingClock } from "./leaping_clock.ts";

async function grant(engine: StateEngine): Promise<number> {
  return resultOf(await engine.apply({ type: "lease-grant", ttlMs: 60_000 })).lease;
}

/** Asks for the lock "job"; what it is told, or why not. */
async function acquire(engine: StateEngine, lease: number, wait = true): Promise<LockResult> {
  return resultOf(await engine.apply({ type: "lock-acquire", name: "job", lease, wait }));
}

Deno.test("repeating lock-acquire returns the caller's position", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, second } = engines;
  const [a, c, d] = [await grant(first), await grant(first), await grant(second)];
  const about = (lease: number) => ({ type: "lock", name: "job", key: `$lock/job/${lease}` });
  const held = await acquire(first, a);
  assertEquals(
    held,
    { ...about(a), state: "held", ahead: 0, holder: a, token: held.token } as never,
  );
  const queued = { ...about(c), state: "waiting", ahead: 1, holder: a } as never;
  for (const engine of [first, second]) assertEquals(await acquire(engine, c), queued);
  assertEquals(
    await acquire(first, d, false),
    { ...about(d), state: "none", ahead: 2, holder: a } as never,
  );
  assertEquals(await acquire(second, a), held);
  // Whoever does not say that it waits does not.
  const tried = resultOf(await first.apply({ type: "lock-acquire", name: "job", lease: d }));
  assertEquals([tried.state, (await acquire(first, d, false)).ahead], ["none", 2]);

  // Nobody follows the next claim: whoever asks for it, through two members, makes it the holder's.
  await first.apply({ type: "lock-release", name: "job", lease: a });
  const [one, other] = await Promise.all([acquire(first, c), acquire(second, c)]);
  assertEquals([one.state, one.holder, one], ["held", c, other]);
  assert((one.token ?? 0) > (held.token ?? 0));
});

Deno.test("a lock needs a live lease", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first } = engines;
  const acquire = { type: "lock-acquire", name: "job", wait: true } as const;
  const code = async (lease: number) => {
    const outcome: Outcome = await first.apply({ ...acquire, lease });
    return outcome.ok || outcome.error.code;
  };
  assertEquals(await code(7), "LEASE_NOT_FOUND");
  assertEquals(await code(await grant(first)), true);
  assertEquals(await code(7), "LEASE_NOT_FOUND");
});

Deno.test("a resent lock-acquire takes the lock once, and not again after its release", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, second } = engines;
  const lease = await grant(first);
  const { session } = resultOf(await first.apply({ type: "session-open", ttlMs: 60_000 }));
  const claim = { type: "lock-acquire", name: "job", lease, session, sequence: 1 } as const;
  const held = resultOf(await first.apply(claim));
  assertEquals(resultOf(await second.apply(claim)), held);
  await first.apply({ type: "lock-release", name: "job", lease });
  // That it was held once is no answer, and no refusal either.
  assertEquals((await failureOf(second.apply(claim))).details, { outcome: "unknown" });
});

Deno.test("locks whose names share a prefix are independent", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, etcd } = engines;
  const [lease, other] = [await grant(first), await grant(first)];
  resultOf(await first.apply({ type: "lock-acquire", name: "job/inner", lease: other }));
  // Somebody else is faster, by a single revision.
  let claims = 0;
  etcd.refuse = (name, request) => {
    const isClaim = name === "txn" && JSON.stringify(request).includes('"LESS"');
    if (isClaim && ++claims === 2) {
      const put = { key: b(`k/$lock/job/${other}`), value: b('{"state":"held"}'), lease: other };
      etcd.answer("put", put, () => {});
    }
    return undefined;
  };
  const { state, holder } = await acquire(first, lease, false);
  assertEquals([state, holder, claims], ["none", other, 2]);
  await first.apply({ type: "lock-release", name: "job", lease: other });
  assertEquals((await acquire(first, lease, false)).state, "held");
});

Deno.test("a lock has 1,024 waiters, and no more", async () => {
  using engines = new FalseEngines({ clock: new LeapingClock() });
  const { first, etcd } = engines;
  const client = etcd.client();
  for (let lease = 1; lease < LOCK_CLAIMS; lease++) {
    await client.call("put", { key: b(`k/$lock/job/${lease}`), value: b('{"state":"waiting"}') });
  }
  const { state, ahead } = await acquire(first, await grant(first));
  assertEquals([state, ahead], ["waiting", 1_024]);
  const more = await first.apply({
    ...{ type: "lock-acquire", name: "job", wait: true } as const,
    lease: await grant(first),
  });
  assertEquals(more.ok || [more.error.code, more.error.message], [
    "TOO_MANY",
    'Lock "job" already has 1024 waiters',
  ]);
});

Deno.test("a waiter gets the lock only in its turn, even across etcd outages", async () => {
  const clock = new LeapingClock();
  using engines = new FalseEngines({ clock });
  const { first, second, etcd } = engines;
  const leases = [await grant(first), await grant(first), await grant(first)] as const;
  for (const lease of leases) await acquire(first, lease);
  const holders: number[] = [];
  const { revision } = await first.list({ op: "list", prefix: "" });
  const turns = leases.slice(1).map(async (lease) => {
    const about = { op: "watch", key: `$lock/job/${lease}`, fromRevision: revision + 1 } as const;
    const answer = await second.watch(about);
    assertEquals(answer.ok && answer.events.map((event) => event.type === "put" && event.value), [
      { state: "held" },
    ]);
    holders.push(lease);
  });
  // For longer than a request waits nobody can read the queue, though changes are told.
  const leaderless = new EtcdError(ETCD_CODES.UNAVAILABLE, "etcdserver: leader changed");
  etcd.refuse = (name) => name === "range" ? leaderless : undefined;
  await sleep(clock, 5_000);
  assertEquals(holders, []);
  etcd.refuse = () => undefined;
  const revoke = (lease: number) => first.apply({ type: "lease-revoke", lease });
  await revoke(leases[0]);
  await turns[0];
  await sleep(clock, 1_000);
  assertEquals(holders, [leases[1]]);
  await revoke(leases[1]);
  await turns[1];
  assert(clock.now() < 10_000, `${clock.now()} ms`);
});

Deno.test("a waiter sends no requests while it waits, and one to take the lock", async () => {
  const clock = new LeapingClock();
  using engines = new FalseEngines({ clock });
  const { first, etcd } = engines;
  const [holder, waiter] = [await grant(first), await grant(first)];
  await acquire(first, holder);
  await acquire(first, waiter);
  const { revision } = await first.list({ op: "list", prefix: "" });
  const asked: string[] = [];
  etcd.refuse = (name, request) => {
    asked.push(name === "txn" && isHold(request as EtcdTxnRequest) ? "hold" : name);
    return undefined;
  };
  const about = { op: "watch", key: `$lock/job/${waiter}` } as const;
  const turn = first.watch({ ...about, fromRevision: revision + 1 });
  await sleep(clock, 4_000);
  await first.apply({ type: "lease-revoke", lease: holder });
  assertEquals((await turn).ok, true);
  assertEquals(asked, ["range", "leaseRevoke", "hold"]);
});

function isHold({ compare = [], success = [] }: EtcdTxnRequest): boolean {
  return compare[0]?.target === "MOD" && success.length === 1;
}
