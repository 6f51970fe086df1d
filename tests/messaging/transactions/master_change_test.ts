/**
 * Tests that transactions stay atomic when the master changes, in a simulated cluster of three. It
 * covers two shortcuts that run ahead of the Raft log:
 *
 * - With the option `deferLog`, a transaction stays in the master's memory until its decision.
 * - A call on the master may start before its enlistment is logged: the entry that adds the service
 *   to the transaction's participants. That needs an earlier participant on the same node, which
 *   votes to abort if the entry is lost.
 */
import { assert, assertEquals, assertRejects } from "@std/assert";
import type { DistributedTransaction } from "../../../lib/mod.ts";
import { SimulatedBank, transfer } from "./simulated_bank.ts";

async function inParallel(tx: DistributedTransaction, row: string): Promise<void> {
  await tx.call("first");
  await Promise.all([tx.call("a", row), tx.call("b", row)]);
  tx.put(row, true);
}

/** Offers a service that does nothing, to be a transaction's first participant on node 2. */
function serveFirst(bank: SimulatedBank): void {
  bank.node(2).handle("first", () => {}, { transactional: true });
}

async function makeMaster(bank: SimulatedBank, number: number): Promise<void> {
  await bank.world.run(5_000);
  await bank.cluster.expectWhole(30_000);
  const node = bank.node(number);
  if (node.master !== node.id) await bank.run(node.transfer(node.name));
  await bank.ask({ op: "list" });
}

// Node 2 hosts the participants `first` and `a`. While it is the master, the call to `a` starts
// before the log records that `a` takes part.
const CASES = [
  { master: 1, fault: "dies", deferLog: false, work: inParallel, mayAbort: false },
  { master: 2, fault: "hands over", deferLog: false, work: inParallel, mayAbort: false },
  { master: 2, fault: "dies", deferLog: false, work: inParallel, mayAbort: true },
  { master: 1, fault: "dies", deferLog: true, work: transfer, mayAbort: true },
  { master: 2, fault: "is cut off", deferLog: true, work: inParallel, mayAbort: true },
];

for (const { master, fault, deferLog, work, mayAbort } of CASES) {
  const subject = deferLog ? "a transaction with deferLog" : "a transaction";
  const result = mayAbort ? "is atomic" : "commits";
  Deno.test(`${subject} ${result} if master ${master} ${fault} at any step`, async () => {
    const bank = await SimulatedBank.of();
    const { world, a, b } = bank;
    serveFirst(bank);
    // Before a cluster's first transaction, every voter must confirm that its version supports
    // transactions. So run one before any fault.
    await bank.run(bank.node(1).transact(() => {}));
    const outcomes = new Set<number>();
    let steps = 0;
    a.onStep = b.onStep = () => steps++;
    world.onMessage = (_, { type, entries }) => {
      if (type === "call" || type === "reply" || (entries as unknown[])?.length > 0) steps++;
    };
    // Each round injects the fault one message or database step later, until the transaction ends
    // before the fault.
    for (let step = 1, isPastEnd = false; !isPastEnd; step++) {
      await makeMaster(bank, master);
      const row = `row ${step}`;
      let reported: string | undefined;
      steps = 0;
      bank.node(3).transact((tx) => work(tx, row), { timeoutMs: 5_000, deferLog })
        .then(
          () => reported = "committed",
          ({ code, message }) => reported = `${code}: ${message}`,
        );
      await bank.until(() => steps >= step || reported !== undefined);
      isPastEnd = reported !== undefined;

      if (fault === "dies") bank.kill(master);
      if (fault === "is cut off") world.cuts.partition([[2], [1, 3]]);
      if (fault === "hands over") await bank.run(bank.node(master).transfer("n3"));
      await world.run(1_500);
      world.cuts.heal();
      if (fault === "dies") await bank.start(master);
      if (fault === "dies" && master === 2) serveFirst(bank);
      await bank.until(() => reported !== undefined);
      await bank.settle();

      const key = Number(Boolean(await bank.run(bank.node(3).kv.get(row))));
      assertEquals(bank.counts(row), [key, key], `${row}: ${reported}`);
      assertEquals(key === 1, reported === "committed", `${row}: ${reported}`);
      assert(!reported?.startsWith("TX_UNKNOWN"), row);
      assert(key === 1 || mayAbort && !isPastEnd, `${row}: ${reported}`);
      outcomes.add(key);
    }
    assertEquals(outcomes, new Set(mayAbort ? [0, 1] : [1]));
  });
}

Deno.test("a second call on the master runs early, but replies only once enlisted", async (t) => {
  const bank = await SimulatedBank.of();
  serveFirst(bank);
  let runs = 0;
  bank.node(2).handle("early", async (row: string, { enlist }) => {
    await (await enlist("a")).query(row);
    runs++;
  }, { transactional: true });
  await bank.run(bank.node(2).transact((tx) => tx.call("early", "first")));

  /**
   * Calls `early` on a master that is cut off, and so cannot log the enlistment. With `isSecond`,
   * the transaction already has a participant there. `heal` ends the partition, and returns the
   * call's outcome.
   */
  async function callWhileCutOff(row: string, isSecond = true) {
    await makeMaster(bank, 2);
    const { id, tx } = await bank.ask({ op: "begin" });
    if (isSecond) await bank.run(bank.node(2).call("first", null, { tx }));
    bank.world.cuts.partition([[2], [1, 3]]);
    runs = 0;
    let reported: string | undefined;
    bank.node(2).call("early", row, { tx, timeoutMs: 20_000 })
      .then(() => reported = "replied", ({ code }) => reported = code);
    await bank.world.run(2_000);
    assertEquals([runs, reported], [isSecond ? 1 : 0, undefined]);
    const heal = async () => {
      bank.world.cuts.heal();
      await bank.until(() => reported !== undefined);
      return reported;
    };
    return { id, tx, heal };
  }

  await t.step("the next master logs the enlistment, and the transaction commits", async () => {
    const { id, heal } = await callWhileCutOff("kept");
    assertEquals(await heal(), "replied");
    assertEquals((await bank.ask({ op: "commit", id })).outcome, "committed");
    assertEquals(bank.counts("kept"), [1, 0]);
  });
  // Participants are numbered in log order. `early` has assumed the next number, which `b` gets.
  await t.step("the transaction aborts if the next master enlists another call first", async () => {
    const { id, tx, heal } = await callWhileCutOff("lost");
    await bank.run(bank.node(3).call("b", "lost", { tx }));
    assertEquals(await heal(), "TX_ABORTED");
    assertEquals((await bank.ask({ op: "commit", id })).outcome, "aborted");
    await bank.settle();
    assertEquals(bank.counts("lost"), [0, 0]);
  });
  await t.step("a first call does not start until its enlistment is logged", async () => {
    const { id, heal } = await callWhileCutOff("waited", false);
    assertEquals(await heal(), "replied");
    assertEquals((await bank.ask({ op: "commit", id })).outcome, "committed");
  });
  await t.step("the first participant votes to abort while the second is not logged", async () => {
    const { id, heal } = await callWhileCutOff("hasty");
    const node = bank.node(2);
    const vote = node.call("muster.tx-member", { op: "prepare", gid: `muster_${id}_0` }, {
      node: node.id,
    });
    await assertRejects(() => bank.run(vote), Error, "still running");
    await heal();
  });
});

// Recovery periodically rolls back database work whose transaction is unknown to the master. It
// must spare these transactions, although the log does not have them.
Deno.test("a transaction with deferLog is listed, survives recovery and times out", async () => {
  const bank = await SimulatedBank.of();
  await bank.run(bank.node(1).transact(() => {}));
  await bank.world.run(1_000);
  const batches: number[] = [];
  bank.world.onMessage = (_, { entries }) => {
    if (Array.isArray(entries) && entries.length > 0) batches.push(entries.length);
  };
  const slow = await bank.ask({ op: "begin", deferLog: true });
  const late = await bank.ask({ op: "begin", deferLog: true, timeoutMs: 8_000 });
  for (const name of ["a", "b"]) await bank.run(bank.node(3).call(name, "slow", { tx: slow.tx }));
  await bank.world.run(6_000);
  assertEquals(batches, []);
  assertEquals((await bank.ask({ op: "list" })).total, 2);
  assertEquals((await bank.ask({ op: "show", id: slow.id })).participants.length, 2);
  assertEquals((await bank.ask({ op: "commit", id: slow.id, effects: {} })).outcome, "committed");
  assertEquals(batches[0], 2, "its begin and its decision share a write");
  assertEquals(bank.counts("slow"), [1, 1]);
  await bank.settle();
  const call = bank.node(3).call("a", "late", { tx: late.tx });
  await assertRejects(() => bank.run(call), Error, "timed out");

  const once = () => bank.node(3).transact(() => {}, { deferLog: true, idempotencyId: "once" });
  await bank.run(once());
  assert((await bank.run(once())).duplicate);
});
