import { assert, assertEquals } from "@std/assert";
import { Ledger, type TxRecord } from "../../../lib/messaging/transactions/coordinator/mod.ts";
import { Master, type MasterContext } from "../../../lib/messaging/transactions/master.ts";
import { executeOnMaster } from "../../../lib/messaging/transactions/master_requests.ts";
import {
  KEPT_TRANSACTIONS,
  OPEN_TRANSACTIONS,
  OUTCOME_MS,
} from "../../../lib/messaging/transactions/protocol/mod.ts";
import { failureOf } from "../../support/local_cluster.ts";
import { SimulatedBank, transfer } from "./simulated_bank.ts";

const idOf = (epoch: string, n: number) => `cluster1-${epoch}-${String(n).padStart(12, "0")}`;
const FIELDS = { secret: "s", startedAt: 0, timeoutMs: 1_000, participants: [], branches: [] };

/** A master whose clock stands still, on a ledger that the test fills directly. */
function stillMaster() {
  const ledger = new Ledger();
  let count = 0;
  const ports = {
    clock: {
      now: () => 0,
      wallTime: () => 0,
      setTimer(ms: number, run: () => void) {
        if (ms <= 1) queueMicrotask(run);
        return { cancel() {} };
      },
    },
    ids: { next: () => `${count++}`.padStart(32, "a") },
  };
  const node = { phase: "member", ports, events: { emit() {} } };
  const members = { finish: () => Promise.resolve({ status: "done" }) };
  const context = { node, members, cluster: "cluster1", decisions: {} } as unknown as MasterContext;
  const master = new Master(context, {
    ledger,
    epoch: "epoch002",
    beginEpoch: () => Promise.resolve("epoch002"),
    confirm: () => Promise.resolve(),
    drop: () => Promise.resolve(),
    apply(command) {
      const record = ledger.plan(command);
      if ("error" in record) return Promise.reject(Object.assign(new Error(), record.error));
      ledger.set(record);
      return Promise.resolve(record);
    },
  });
  return {
    ledger,
    fill(state: TxRecord["state"], size: number) {
      while (ledger.records.size < size) {
        ledger.set({ ...FIELDS, id: idOf("epoch002", count++), state });
      }
    },
    begin: (idempotencyId?: string) => executeOnMaster(master, { op: "begin", idempotencyId }, {}),
    async leave() {
      node.phase = "leaving";
      master.flush();
      await master.confirm();
    },
    list: () => executeOnMaster(master, { op: "list" }, {}),
    /** Runs phase two of a commit with one branch, and returns a function that reads its state. */
    async finish(resource: string | null) {
      const id = idOf("epoch002", count++);
      const branches = [{ gid: `muster_${id}_0`, resource }];
      ledger.set({ ...FIELDS, id, state: "in-doubt", branches });
      await master.apply({ op: "resolve", id, decision: "commit" });
      assertEquals((await master.outcome(id)).finished, true);
      const shown = await executeOnMaster(master, { op: "show", id }, {});
      assertEquals((shown as TxRecord).state, "committed");
      return () => ledger.records.get(id)?.state;
    },
    async isAdopted(n: number) {
      const branches = [{ gid: `muster_${idOf("epoch001", n)}_0_0`, resource: "a" }];
      await executeOnMaster(master, { op: "judge", branches, isPrepared: true }, {});
      return ledger.open.has(idOf("epoch001", n));
    },
  };
}

Deno.test("a full ledger still reports a duplicate, and records what recovery finds", async () => {
  const { ledger, fill, begin, isAdopted } = stillMaster();
  const id = idOf("epoch001", 0);
  ledger.set({ ...FIELDS, id, state: "committed", key: " paid" });
  while (await begin().then(() => true, (error) => assertEquals(error.code, "TOO_MANY"))) {
    fill("committed", Math.min(ledger.records.size + 4_000, KEPT_TRANSACTIONS));
  }
  assert(await isAdopted(1));
  fill("committed", KEPT_TRANSACTIONS);
  assertEquals(await begin("paid"), { id, tx: null, finished: true });
  assertEquals((await failureOf(begin("unpaid"))).code, "TOO_MANY");
});

Deno.test("at the limit of open transactions, recovery gets the next free place", async () => {
  const { ledger, fill, begin, isAdopted } = stillMaster();
  fill("active", OPEN_TRANSACTIONS);
  assert(!await isAdopted(1));
  const [first] = ledger.records.values();
  ledger.set({ ...first!, state: "aborted" });
  assertEquals((await failureOf(begin())).code, "TOO_MANY");
  assert(await isAdopted(1));
});

Deno.test("the end of a transaction shares the next log write, unless it has hooks", async () => {
  const { begin, finish, leave, list } = stillMaster();
  const state = await finish("orders");
  assertEquals(await list(), { transactions: [], total: 0 });
  assertEquals(state(), "committing");
  await begin();
  assertEquals(state(), "committed");
  assertEquals((await finish(null))(), "committed");
  const beforeLeaving = await finish("orders");
  await leave();
  assertEquals([beforeLeaving(), (await finish("orders"))()], ["committed", "committed"]);
});

Deno.test("a new master keeps an outcome for the rest of its time, not for all of it", async () => {
  const bank = await SimulatedBank.of();
  const isDuplicate = async (idempotencyId: string) => {
    const options = { idempotencyId, timeoutMs: 3_600_000 };
    return (await bank.run(bank.node(2).transact(() => {}, options))).duplicate;
  };
  await isDuplicate("early");
  await bank.world.run(0.7 * OUTCOME_MS);
  await isDuplicate("late");
  bank.kill(1);
  await bank.world.run(0.29 * OUTCOME_MS);
  assert(await isDuplicate("early"));
  await bank.world.run(0.05 * OUTCOME_MS);
  assertEquals([await isDuplicate("early"), await isDuplicate("late")], [false, true]);
});

Deno.test("commits go on while only the master's link to the databases is silent", async () => {
  const bank = await SimulatedBank.of();
  const commit = async (row: string) => {
    const startedAt = bank.world.now;
    const { finished } = await bank.run(bank.node(2).transact((tx) => transfer(tx, row)));
    return finished ? bank.world.now - startedAt : Infinity;
  };
  await commit("before");
  for (const { silentTo } of [bank.a, bank.b]) silentTo.add(bank.cluster.member(1).process.clock);
  assert(await commit("first") < 2_000);
  // Neither a change of members nor a refused vote sends the master back to its own link.
  await bank.start(4);
  await bank.run(failureOf(
    bank.node(2).transact(async (tx) => {
      await tx.call("a", "lost");
      bank.a.onStep = () => bank.a.prepared.clear();
    }),
  ));
  bank.a.onStep = () => {};
  assert(await commit("second") < 200);
  assertEquals(bank.counts("second"), [1, 1]);
});
