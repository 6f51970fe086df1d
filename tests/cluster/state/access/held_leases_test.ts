import { assertEquals } from "@std/assert";
import { ClusterError, LEADER_WAIT_MS, MEMBERS_SILENT_MS } from "../../../../lib/base/core/mod.ts";
import { HeldLeases } from "../../../../lib/cluster/state/access/held_leases.ts";
import type { Lease } from "../../../../lib/cluster/state/access/lease.ts";
import { failureOf } from "../../../support/local_cluster.ts";
import { ScriptedState, turn } from "../scripted_state.ts";

const DONE = { type: "done", changed: true };

/** A lease of that id, as the cluster has granted it. */
async function leased(state: ScriptedState, leases: HeldLeases, id: number): Promise<Lease> {
  const granting = leases.lease(900);
  await state.answer({ type: "lease", lease: id, ttlMs: 900 });
  return await granting;
}

Deno.test("a revoked lease says whether the cluster has confirmed it, and is asked for once", async () => {
  const state = new ScriptedState();
  const leases = new HeldLeases(state);
  for (
    const [answer, isConfirmed] of [[DONE, true], [new ClusterError("TIMEOUT", "late"), false]]
  ) {
    const lease = await leased(state, leases, 5);
    const revoking = lease.revoke();
    assertEquals([lease.isHeld, await lease.revoke()], [false, false]);
    await state.answer(answer as typeof DONE);
    assertEquals(await revoking, isConfirmed);
  }
  assertEquals(state.asked.filter(({ type }) => type === "lease-revoke").length, 2);
});

Deno.test("a node that leaves ends its leases before the cluster does, and only those still held", async () => {
  const state = new ScriptedState();
  const leases = new HeldLeases(state);
  const [gone, first, second] = [
    await leased(state, leases, 1),
    await leased(state, leases, 2),
    await leased(state, leases, 3),
  ];
  void gone.revoke();
  await state.answer(DONE);
  const releasing = leases.releaseAll();
  assertEquals([first.isHeld, second.isHeld], [false, false]);
  const revoked = state.asked.filter(({ type }) => type === "lease-revoke").slice(1);
  assertEquals(revoked.map(({ body }) => body["command"]), [
    { type: "lease-revoke", lease: 2 },
    { type: "lease-revoke", lease: 3 },
  ]);
  // One that cannot be revoked ends by itself: it keeps nobody from leaving.
  revoked[0]?.answer(new ClusterError("NO_QUORUM", "alone"));
  revoked[1]?.answer(DONE);
  await releasing;
  assertEquals(state.clock.due, []);
});

Deno.test("releasing leases waits for one request timeout, however long their TTL", async () => {
  const state = new ScriptedState();
  const leases = new HeldLeases(state);
  for (const id of [1, 2]) {
    const granting = leases.lease(3_600_000);
    await state.answer({ type: "lease", lease: id, ttlMs: 3_600_000 });
    const lease = await granting;
    if (id === 1) void lease.revoke();
    else void leases.releaseAll();
  }
  const revoked = state.asked.filter(({ type }) => type === "lease-revoke");
  assertEquals(revoked.map(({ options }) => options.timeoutMs), [
    MEMBERS_SILENT_MS,
    LEADER_WAIT_MS,
  ]);
});

Deno.test("after a failed leave, new leases are granted and ended ones stay ended", async () => {
  const state = new ScriptedState();
  const leases = new HeldLeases(state);
  const before = await leased(state, leases, 1);
  leases.resume();
  assertEquals(before.isHeld, true, "it was not leaving");
  leases.stop();
  assertEquals((await failureOf(leases.lease(900))).code, "SHUTTING_DOWN");
  leases.resume();
  const after = await leased(state, leases, 3);
  await turn();
  assertEquals([before, after].map(({ isHeld }) => isHeld), [false, true]);
});

Deno.test("a request from before a failed leave still ends when the node leaves", async () => {
  const state = new ScriptedState();
  const leases = new HeldLeases(state);
  const asking = failureOf(leases.lease(900));
  leases.resume();
  leases.stop();
  await state.answer(new ClusterError("CANCELLED", "its signal was aborted"));
  assertEquals((await asking).code, "SHUTTING_DOWN");
});
