import { assert, assertEquals, assertMatch } from "@std/assert";
import { sleep } from "../../../lib/base/core/mod.ts";
import { ClusterError, type DistributedTransaction } from "../../../lib/mod.ts";
import {
  BUSY_RECOVERY_MS,
  OUTCOME_MS,
  RECOVERY_MS,
} from "../../../lib/messaging/transactions/protocol/mod.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { serveDatabase, SimulatedBank, transfer } from "./simulated_bank.ts";
import { hooks } from "./support.ts";
import { AgreementWatch } from "../../sim/agreement_watch.ts";
import { MemoryDatabase } from "./memory_database.ts";
import { ResourceKeeper } from "../../../lib/messaging/transactions/resource_keeper.ts";

const NEVER = () => new Promise(() => {});
const transactional = true;

/** Starts a transfer, and holds its decision back once both databases have voted. */
async function holdPrepared(bank: SimulatedBank, row: string, from = 1) {
  const vote = Promise.withResolvers<void>();
  let id = "";
  bank.onVote = () => vote.promise;
  const result = bank.node(from).transact(async (tx) => {
    id = tx.id;
    await transfer(tx, row);
    await tx.call("gate");
  });
  result.catch(() => {});
  await bank.world.run(500);
  return { id, result, decide: vote.resolve };
}

Deno.test("a forced cluster finishes known decisions, and guesses at no others", async () => {
  const bank = await SimulatedBank.of();
  const { a, b, world } = bank;
  b.isLying = true;
  await bank.run(bank.node(1).transact((tx) => transfer(tx, "known")));
  const inherited = await holdPrepared(bank, "inherited");
  bank.kill(3);
  serveDatabase(bank.node(2), "b");
  inherited.decide();
  await bank.run(inherited.result);
  const unseen = await bank.run(bank.node(1).transact((tx) => transfer(tx, "unseen")));
  const undecided = await holdPrepared(bank, "undecided");
  bank.kill(1, 2);
  b.isLying = false;
  // The forced cluster loses committed entries, which is the point.
  AgreementWatch.endAll();
  await bank.start(3, { isForced: true });
  await bank.run(bank.node(3).transact((tx) => tx.call("b", "new epoch")));
  await world.run(60_000);

  assertEquals([bank.counts("known"), a.prepared.size, b.prepared.size], [[1, 1], 1, 3]);
  const { transactions } = await bank.ask({ op: "list", inDoubt: true, resource: "b" });
  assertEquals(
    transactions.map(({ id }) => id).sort(),
    [inherited.id, unseen.id, undecided.id].sort(),
  );
  for (const { id } of [inherited, unseen]) {
    assertEquals((await bank.ask({ op: "abort", id })).outcome, "unknown");
    assertMatch((await bank.ask({ op: "show", id })).advice, /A branch has committed/);
    await failureOf(bank.ask({ op: "resolve", id, decision: "abort" }));
    await failureOf(bank.ask({ op: "forget", id }));
    await bank.ask({ op: "resolve", id, decision: "commit" });
  }
  await bank.ask({ op: "resolve", id: undecided.id, decision: "abort" });
  await bank.settle();
  assertEquals(["inherited", "unseen", "undecided"].map((row) => bank.counts(row)), [
    [1, 1],
    [1, 1],
    [0, 0],
  ]);
});

Deno.test("a forced cluster does not finish a commit that has a rolled-back branch", async () => {
  const bank = await SimulatedBank.of();
  const { a, b, world } = bank;
  a.isLying = b.isLying = true;
  const { id } = await bank.run(bank.node(1).transact((tx) => transfer(tx, "overruled")));
  await bank.run(bank.node(1).transact((tx) => transfer(tx, "intact")));
  bank.kill(1, 2, 3);
  // What a majority that never had the commit entry would have begun to do.
  a.finish([...a.prepared.keys()][0]!, false);
  a.isLying = b.isLying = false;
  a.crash();
  AgreementWatch.endAll();
  await bank.start(3, { isForced: true });
  await world.run(10_000);
  a.isDown = false;
  await world.run(10_000);
  assertEquals([bank.counts("overruled"), bank.counts("intact")], [[0, 0], [1, 1]]);
  const { state, branches, advice } = await bank.ask({ op: "show", id });
  assertEquals(state, "in-doubt");
  assertEquals(branches.map(({ status }) => status).sort(), ["not seen prepared", "prepared"]);
  assertMatch(advice, /undo its key writes/);
  await bank.ask({ op: "resolve", id, decision: "abort" });
  await bank.settle();
  assertEquals(bank.counts("overruled"), [0, 0]);
});

Deno.test("evidence of a commit outlasts a long outage, and is read before a rollback", async () => {
  const bank = await SimulatedBank.of();
  const { a, b, world } = bank;
  await bank.run(bank.node(1).transact(() => {}));
  bank.kill(3);
  serveDatabase(bank.node(2), "b");
  await world.run(10_000);
  b.isLying = true;
  const { id } = await bank.run(bank.node(1).transact((tx) => transfer(tx, "row")));
  bank.kill(1, 2);
  b.crash();
  AgreementWatch.endAll();
  await bank.start(3, { isForced: true });
  await world.run(OUTCOME_MS + 10_000);
  b.isDown = b.isLying = false;
  await world.run(5_000);
  assertMatch((await bank.ask({ op: "show", id })).advice, /A branch has committed/);

  a.crash();
  const refusal = await failureOf(bank.ask({ op: "resolve", id, decision: "abort" }));
  assertMatch(refusal.message, /may have committed/);
  await bank.ask({ op: "resolve", id, decision: "commit" });
  assertEquals(bank.counts("row"), [1, 1]);
});

Deno.test("a job's next attempt aborts the transaction of a member that died", async () => {
  const bank = await SimulatedBank.of();
  const queue = bank.node(1).queue("jobs");
  let id = "";
  const serve = (number: number, then: () => unknown) =>
    bank.node(number).handle("job", async (row, context) => {
      await context.call("a", row);
      id = context.branch?.split("_")[1] ?? "";
      await then();
    }, { transactional });
  serve(3, NEVER);
  await bank.run(queue.create({ to: "job", transactional, runTimeoutMs: 600_000 }));
  await bank.run(queue.put("row"));
  await bank.until(() => id !== "");
  bank.kill(3);
  serve(1, () => {});
  await bank.until(() => bank.a.rows.length > 0);
  await bank.settle();
  // Its outcome is not kept, or jobs would fill the table.
  await bank.run(bank.node(1).transact(() => {}));
  await bank.world.run(5_000);
  assertEquals([bank.a.rows, (await bank.ask({ op: "abort", id })).outcome], [["row"], "unknown"]);
});

Deno.test("calls and votes", async (t) => {
  const bank = await SimulatedBank.of();
  const { world } = bank;
  const [one, two, three] = [bank.node(1), bank.node(2), bank.node(3)];
  const commit = <T>(work: (tx: DistributedTransaction) => T) => bank.run(one.transact(work));
  const reasonOf = async (work: (tx: DistributedTransaction) => unknown) =>
    (await failureOf(commit(work))).details?.["reason"];
  let runs = 0;
  two.handle("fail", () => {
    runs++;
    throw new ClusterError("CIRCUIT_OPEN", "looks as if it never started");
  }, { transactional });
  two.handle("slow", () => sleep(two.life.ports.clock, 100), { transactional });
  two.handle("plain", () => void runs++);
  for (const [name, concurrency] of [["single", 1], ["double", 2]] as const) {
    three.handle(name, ([next, ...rest]: string[], context) => next && context.call(next, rest), {
      transactional,
      concurrency,
    });
  }
  three.handle(
    "nested",
    ({ service, ...options }: { service: string }, context) =>
      context.call(service, "nested", options).catch(({ code }) => code),
    { transactional },
  );
  await world.run(2_000);

  await t.step("a caught failure aborts", async () => {
    const reason = await reasonOf(async (tx) => {
      await transfer(tx, "caught");
      await tx.call("fail").catch(() => {});
    });
    assertEquals([reason, runs, bank.counts("caught")], ["VOTED_NO", 1, [0, 0]]);
  });

  await t.step("so does one that only its caller knows of", async () => {
    one.handle("unsendable", () => NaN, { transactional });
    await world.run(2_000);
    assertEquals(await reasonOf((tx) => tx.call("unsendable").catch(() => {})), "CALL_FAILED");
    assertEquals(await reasonOf((tx) => tx.call("nested", { service: "unsendable" })), "VOTED_NO");
  });

  await t.step("a call that never started does not", async () => {
    runs = 0;
    await commit(async (tx) => {
      assertEquals((await failureOf(tx.call("plain"))).code, "NOT_SUPPORTED");
      assertEquals((await failureOf(tx.call("absent"))).code, "UNKNOWN_SERVICE");
      await tx.call("nested", { service: "plain", tx: null });
      await tx.call("nested", { service: "a" });
    });
    assertEquals([runs, bank.counts("nested")], [1, [1, 0]]);
  });

  await t.step("a participant votes no while a call runs", async () => {
    const { id, tx } = await bank.ask({ op: "begin" });
    one.call("slow", null, { tx }).catch(() => {});
    await world.run(50);
    assertMatch((await bank.ask({ op: "commit", id })).reason?.message ?? "", /still running/);
  });

  await t.step("it refuses calls after its vote, and a late participant aborts", async () => {
    const { id, tx } = await bank.ask({ op: "begin" });
    await bank.run(Promise.all([one.call("a", "late", { tx }), one.call("gate", null, { tx })]));
    bank.onVote = async () => {
      await sleep(one.life.ports.clock, 100);
      assertMatch((await failureOf(one.call("a", "late", { tx }))).message, /no more calls/);
      await one.call("b", "late", { tx });
    };
    assertEquals(
      (await bank.ask({ op: "commit", id })).reason?.message,
      "a call arrived during the vote",
    );
    assertEquals(bank.counts("late"), [0, 0]);
  });

  await t.step("a new master gets the same vote, without a second prepare", async () => {
    const { result, decide } = await holdPrepared(bank, "moved");
    bank.onVote = NEVER;
    await bank.run(one.transfer("n2"));
    await world.run(5_000);
    decide();
    await bank.run(result);
    assertEquals(bank.counts("moved"), [1, 1]);
  });

  await t.step("a cycle is refused at once at concurrency 1", async () => {
    const error = await failureOf(commit((tx) => tx.call("single", ["double", "single"])));
    assertMatch(error.message, /Deadlock/);
    await commit((tx) => tx.call("double", ["single", "double"]));
    await commit((tx) => Promise.all([tx.call("single", []), tx.call("single", [])]));
  });

  await t.step("a transaction holds its slot until it ends, at the latest by timeout", async () => {
    const { id, tx } = await bank.ask({ op: "begin", timeoutMs: 1_000 });
    await bank.run(one.call("single", [], { tx }));
    assertEquals(
      (await failureOf(bank.run(one.call("single", [], { timeoutMs: 500 })))).code,
      "TIMEOUT",
    );
    await bank.run(one.call("single", []));
    assertEquals((await bank.ask({ op: "commit", id })).reason?.code, "TIMEOUT");
  });

  await t.step("a refused key or job operation applies none of the others", async () => {
    await bank.run(one.queue("mail").create());
    const faults: Record<string, (tx: DistributedTransaction) => void> = {
      COMPARE_FAILED: (tx) =>
        tx.compare({ key: "x", target: "version", operator: ">", operand: 0 }),
      QUEUE_NOT_FOUND: (tx) => tx.queue("absent").put(1),
      NOT_HELD: (tx) => tx.done({ queue: "mail", token: "stale" }),
      BAD_REQUEST: (tx) => tx.put("$reserved", 1),
    };
    for (const [code, fault] of Object.entries(faults)) {
      const reason = await reasonOf(async (tx) => {
        await transfer(tx, code);
        tx.queue("mail").put(code);
        fault(tx);
      });
      assertEquals([reason, bank.counts(code)], [code, [0, 0]]);
      assert(!await bank.run(one.kv.get(code)));
    }
    assertEquals((await bank.run(one.queues()))[0]?.totals.put, 0);
  });

  await t.step("a job carries the trace of its transaction", async () => {
    const traceparent = `00-${"a".repeat(32)}-${"b".repeat(16)}-01`;
    await bank.run(three.transact((tx) => tx.queue("mail").put(1), { traceparent }));
    const seen = Promise.withResolvers<string | undefined>();
    const worker = one.queue("mail").work((job) => seen.resolve(job.traceparent));
    assertEquals(await bank.run(seen.promise), traceparent);
    await bank.run(worker.close());
  });

  await t.step("calls stick to their participant, also while its node leaves", async () => {
    serveDatabase(one, "b");
    await world.run(2_000);
    let left: Promise<unknown> = NEVER();
    await commit(async (tx) => {
      await tx.call("b", "sticky", { node: "n3" });
      bank.cluster.member(3).hasLeft = true;
      left = three.leave();
      await sleep(one.life.ports.clock, 500);
      assertEquals(await tx.call("b", "sticky", { node: "n1" }), "n3");
    });
    await bank.run(left);
    assertEquals(bank.counts("sticky"), [0, 2]);
  });
});

Deno.test("a participant that restarts does not continue with half its work", async () => {
  const bank = await SimulatedBank.of();
  const { id, tx } = await bank.ask({ op: "begin" });
  await bank.run(bank.node(1).call("a", "first", { tx }));
  bank.kill(2);
  await bank.start(2);
  assertEquals(
    (await failureOf(bank.run(bank.node(2).call("a", "second", { tx })))).code,
    "TX_ABORTED",
  );
  assertEquals([(await bank.ask({ op: "commit", id })).outcome, bank.a.rows], ["aborted", []]);
});

Deno.test("outcomes and markers expire, but an unfinished decision never does", async () => {
  const bank = await SimulatedBank.of();
  const node = bank.node(1);
  const once = () => bank.run(node.transact((tx) => transfer(tx, "once"), { idempotencyId: "k" }));
  const outcomeOf = async ({ id }: { id: string }) => (await bank.ask({ op: "abort", id })).outcome;
  const abandoned = await bank.ask({ op: "begin", idempotencyId: "k" });
  const kept = await once();
  const acknowledged = await bank.run(node.transact(() => {}));
  bank.b.isLying = true;
  const stuck = await bank.run(node.transact((tx) => transfer(tx, "stuck")));
  await bank.world.run(5_000);
  assertEquals(await once(), { id: kept.id, finished: true, duplicate: true });
  assertEquals([stuck.finished, bank.counts("once")], [false, [1, 1]]);
  assertEquals([await outcomeOf(abandoned), await outcomeOf(acknowledged)], ["aborted", "unknown"]);

  await bank.world.run(OUTCOME_MS + 10_000);
  assertEquals([await outcomeOf(kept), await outcomeOf(stuck)], ["unknown", "committed"]);
  assertEquals([...bank.a.markers], [`muster_${stuck.id}_0_0`]);
  bank.b.isLying = false;
  await bank.settle();
  assertEquals(bank.counts("stuck"), [1, 1]);
});

for (const decision of ["commit", "abort"] as const) {
  Deno.test(`hooks are told to ${decision} until they confirm, only where they prepared`, async () => {
    const bank = await SimulatedBank.of();
    const durable = new Set<string>();
    const told: string[] = [];
    const serve = (number: number) => {
      const finish = (op: string) => (branch: string) => {
        if (told.push(`${op} on ${number}`) < 3) throw new Error("not yet");
        durable.delete(branch);
      };
      bank.node(number).handle("own", () => {}, {
        transactional: hooks({
          prepare: (branch) => durable.add(branch),
          commit: finish("commit"),
          abort: finish("abort"),
          recover: () => durable,
        }),
      });
    };
    serve(2);
    serve(3);
    bank.onVote = async () => {
      await sleep(bank.node(1).life.ports.clock, 100);
      bank.kill(2);
      if (decision === "abort") throw new Error("no");
    };
    const work = (tx: DistributedTransaction) =>
      Promise.all([tx.call("own", null, { node: "n2" }), tx.call("gate")]);
    await bank.run(bank.node(1).transact(work).catch(() => {}));
    await bank.world.run(10_000);
    assertEquals([told, durable.size], [[], 1]);
    await bank.start(2);
    serve(2);
    await bank.until(() => durable.size === 0);
    await bank.settle();
    assertEquals(new Set(told), new Set([`${decision} on 2`]));
  });
}

Deno.test("a branch that someone else commits at any moment is not taken for lost", async () => {
  const bank = await SimulatedBank.of();
  const { life } = bank.node(1);
  for (let moment = 1; moment <= 8; moment++) {
    const db = new MemoryDatabase();
    const keeper = new ResourceKeeper(life, "db", db.resource(life.ports.clock));
    let steps = 0;
    db.prepared.set("gid", []);
    db.onStep = () => ++steps === moment && db.prepared.has("gid") && db.finish("gid", true);
    const finish = () => keeper.finish("gid", "commit");
    assertEquals((await bank.run(finish().catch(finish))).status, "done");
  }
});

Deno.test("sweeps hurry after ending a session, but not after one that has just committed", async () => {
  const bank = await SimulatedBank.of();
  const { life } = bank.node(1);
  const { clock } = life.ports;
  for (const verdict of ["commit", "abort"]) {
    const db = new MemoryDatabase();
    const stop = new AbortController();
    const sweptAt: number[] = [];
    const sessions = () => {
      const gid = `muster_00000000-00000000-00000000000${sweptAt.push(clock.now())}_0_0`;
      if (verdict === "commit") db.markers.add(gid);
      if (sweptAt.length === 2) stop.abort();
      return Promise.resolve([gid]);
    };
    const keeper = new ResourceKeeper(life, "db", Object.assign(db.resource(clock), { sessions }));
    await bank.run(keeper.recover(() => Promise.resolve([verdict] as never), stop.signal));
    const [first = 0, second = 0] = sweptAt;
    const pauses = Math.floor((second - first) / BUSY_RECOVERY_MS);
    assertEquals(pauses * BUSY_RECOVERY_MS, verdict === "commit" ? RECOVERY_MS : BUSY_RECOVERY_MS);
  }
});

Deno.test("a master that is cut off from its quorum presumes no abort", async () => {
  const bank = await SimulatedBank.of();
  const node = bank.node(1);
  const { id } = await bank.run(node.transact(() => {}));
  const branches = [{ gid: `muster_${id.slice(0, 18)}zzzzzzzzzzzz_0_0`, resource: "a" }];
  const request = { op: "judge", branches, isPrepared: true };
  const judge = () => bank.run(node.call("muster.tx-master", { request }, { node: node.id }));
  assertEquals(await judge(), ["abort"]);
  bank.world.cuts.partition([[1], [2, 3]]);
  await failureOf(judge());
});
