/**
 * Tests the recovery of transaction branches in a store that workers manage with their own commit
 * hooks. A branch is one participant's share of a transaction. A stand-in is a worker that is asked
 * to finish a branch in place of the original participant. A hazard is a transaction that was
 * decided, but has lost a branch.
 *
 * With the request `recover`, a worker reports its store's branches. The master answers which of
 * them to commit or abort, and which to keep a record of.
 */
import { assertEquals } from "@std/assert";
import { ClusterError } from "../../../lib/mod.ts";
import { HostedBranch } from "../../../lib/messaging/transactions/hosted_branch.ts";
import { branchId } from "../../../lib/messaging/transactions/protocol/mod.ts";
import { SimulatedBank } from "./simulated_bank.ts";
import { hooks } from "./support.ts";

Deno.test("recovery does not abort an open branch unless its transaction has aborted", async () => {
  const bank = await SimulatedBank.of();
  const node = bank.node(1);
  for (const end of ["commit", "abort"] as const) {
    const { id, tx } = await bank.ask({ op: "begin", timeoutMs: 300_000 });
    await bank.run(node.call("a", `row to ${end}`, { tx }));
    const open = [branchId(id, 0)];
    const request = { op: "recover", program: "p", store: "s", prepared: [], open, finished: [] };
    const report = () =>
      bank.run(node.call<{ abort: string[] }>("muster.tx-master", { request }, { node: node.id }));
    assertEquals((await report()).abort, []);
    await bank.world.run(20_000);
    await bank.ask({ op: end, id });
    assertEquals((await report()).abort, end === "abort" ? open : []);
  }
  assertEquals(bank.a.rows, ["row to commit"]);
});

Deno.test("a store must remember a committed branch until its whole transaction ends", async () => {
  // Only worker processes can name a store in their vote. These participants run in the node, so
  // the test patches the name in.
  const { prepare } = HostedBranch.prototype;
  using stack = new DisposableStack();
  stack.defer(() => void (HostedBranch.prototype.prepare = prepare));
  HostedBranch.prototype.prepare = async function () {
    return (await prepare.call(this)).map((branch) => ({ ...branch, store: "s" }));
  };
  const bank = await SimulatedBank.of();
  const node = bank.node(1);
  const release = Promise.withResolvers<void>();
  node.handle("slow", () => {}, { transactional: hooks({ commit: () => release.promise }) });
  const { id } = await bank.run(node.transact((tx) => tx.call("gate").then(() => tx.call("slow"))));
  const request = { op: "recover", program: "p", store: "s", prepared: [], open: [], finished: [] };
  const report = () =>
    bank.run(node.call<{ keep: string[] }>("muster.tx-master", { request }, { node: node.id }));
  assertEquals((await report()).keep.sort(), [branchId(id, 0), branchId(id, 1)]);
  release.resolve();
  await bank.world.run(5_000);
  assertEquals((await report()).keep, []);
});

Deno.test("no stand-in confirms a branch that its participant has reported lost", async () => {
  const bank = await SimulatedBank.of();
  let failures: Error[] = [];
  const commit = () => {
    if (failures.length > 0) throw failures.shift();
  };
  bank.node(1).handle("loser", () => {}, { transactional: hooks({ commit }) });
  for (const before of [[], [new Error("busy")]]) {
    failures = [...before, new ClusterError("TX_UNKNOWN", "lost")];
    const { id, tx } = await bank.ask({ op: "begin" });
    await bank.run(bank.node(1).call("loser", null, { tx }));
    assertEquals((await bank.ask({ op: "commit", id })).hazard, true);
    // The original participant is asked again. Its commit succeeds now, which ends the hazard.
    await bank.settle();
  }
});

Deno.test("the master learns of a lost branch that a member finds during a retry", async () => {
  const bank = await SimulatedBank.of();
  const node = bank.node(1);
  let requests = 0;
  const commit = () => {
    if (requests++ > 0) throw new ClusterError("TX_UNKNOWN", "lost");
    // The master's retries now find no stand-in.
    withdraw();
    throw new Error("busy");
  };
  const withdraw = node.handle("loser", () => {}, { transactional: hooks({ commit }) });
  const { id } = await bank.run(node.transact((tx) => tx.call("loser")));
  await bank.world.run(10_000);
  assertEquals((await bank.ask({ op: "show", id })).state, "hazard");
});
