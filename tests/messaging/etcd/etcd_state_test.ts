import { assertEquals, assertThrows } from "@std/assert";
import type { Leadership } from "../../../lib/cluster/consensus/mod.ts";
import { ClusterError, Signal } from "../../../lib/base/core/mod.ts";
import { ServedCall } from "../../../lib/base/rpc/mod.ts";
import { POLICY_TABLE } from "../../../lib/cluster/services/policy_table.ts";
import { resultOf } from "../../../lib/cluster/state/mod.ts";
import { EtcdLockReport } from "../../../lib/messaging/etcd/etcd_lock_report.ts";
import { EtcdState } from "../../../lib/messaging/etcd/etcd_state.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { TALLY, type Tally } from "../../cluster/state/store/tally_table.ts";
import { FalseEngines } from "./engine/false_engines.ts";
import { LeapingClock } from "./engine/leaping_clock.ts";

/** The state of one node, whose part in who leads the test plays. */
class Shared implements Disposable {
  readonly clock: LeapingClock = new LeapingClock();
  readonly engines: FalseEngines = new FalseEngines({ clock: this.clock });
  readonly leadership = { isLeading: false, leader: "b", onApplied: new Signal() };
  applied = 0;
  stopped = 0;
  readonly state: EtcdState;

  constructor() {
    const { first } = this.engines;
    this.leadership.onApplied.subscribe(() => this.applied++);
    this.state = new EtcdState(
      this,
      this.leadership as unknown as Leadership,
      { call: () => Promise.reject(new Error("nobody is called")) },
      first,
      new EtcdLockReport(first),
      [TALLY, POLICY_TABLE],
      () => this.stopped++,
    );
  }

  [Symbol.dispose](): void {
    this.engines[Symbol.dispose]();
  }
}

Deno.test("a part's table on etcd is a copy that follows what is agreed on", async () => {
  using shared = new Shared();
  const { state, leadership, engines } = shared;
  assertEquals(state.start(), undefined, "there is nothing to wait for");
  const other = engines.second.copyOf(TALLY);
  await other.apply({ type: "tally-add", name: "a", by: 1 });
  const tally = state.table<Tally, object>(TALLY);
  // Two parts may use it: it is one copy.
  assertEquals(state.table<Tally, object>(TALLY).copy, tally.copy);
  await state.start();
  assertEquals([tally.copy.counts.get("a"), shared.applied], [1, 1]);
  assertEquals(await tally.apply({ type: "tally-add", name: "a", by: 2 }), {
    type: "tally",
    count: 3,
  });
  assertEquals((await tally.read()).counts.get("a"), 3);
  const refused = await failureOf(tally.apply({ type: "tally-add", name: "a", by: 98 }));
  assertEquals(refused.code, "TOO_MANY");

  // What the master alone may ask for.
  const reset = { type: "tally-reset", name: "a", by: 0 };
  const { code, details } = await failureOf(tally.propose(reset));
  assertEquals([code, details], ["NOT_MASTER", { leader: "b" }]);
  leadership.isLeading = true;
  await tally.propose(reset);
  assertEquals(tally.copy.counts.size, 0);
  other.stop();
});

Deno.test("a table that lives in keys is changed by its commands, and read as keys", async () => {
  using shared = new Shared();
  const { state } = shared;
  const policies = state.table<never, object>(POLICY_TABLE);
  await policies.apply({ type: "policies-set", service: "greet", policy: { retries: 1 } });
  assertEquals((await state.kv.get("$policy/greet"))?.value, { retries: 1 });
  const { message } = assertThrows(() => policies.copy, ClusterError);
  assertEquals(message, 'The table "policies" is stored as keys: read those instead');
  assertEquals((await failureOf(policies.read())).code, "NOT_SUPPORTED");
  assertEquals(state.start(), undefined);
  assertThrows(() => state.table({ ...TALLY, name: "other" }), TypeError, 'no table "other"');
});

Deno.test("stopping the state ends everything that the node had in etcd", async () => {
  using shared = new Shared();
  const { state, engines: { etcd } } = shared;
  const tally = state.table<Tally, object>(TALLY);
  await state.start();
  const lease = await state.leases.lease(10_000);
  await tally.read();
  state.stop();
  assertEquals([lease.isHeld, etcd.openStreams, shared.stopped], [false, 0, 1]);
  assertEquals((await failureOf(state.kv.get("a"))).code, "SHUTTING_DOWN");
});

Deno.test("the leases of a program that lost its rights are found, and ended", async () => {
  using shared = new Shared();
  const { state, engines: { second } } = shared;
  const grant = { type: "lease-grant", ttlMs: 60_000, principal: "client:c1" } as const;
  const { lease } = resultOf(await second.apply(grant));
  assertEquals([...await state.ownedLeases()], [{ lease, owner: "client:c1", locks: [] }]);
  await state.endLease(lease);
  assertEquals([...await state.ownedLeases()], []);
});

Deno.test("a backup request refers the caller to etcd's own tools", () => {
  using shared = new Shared();
  const serve = shared.state.services["muster.backup"]?.serve;
  const context = new ServedCall("muster.backup", "n", 1_000, null);
  assertThrows(() => serve?.({ op: "begin" }, context), ClusterError, "etcdctl snapshot");
});
