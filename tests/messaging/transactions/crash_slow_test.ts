import { assert, assertEquals } from "@std/assert";
import type { QueueInfo } from "../../../lib/messaging/queues/protocol/mod.ts";
import { SimulatedBank, transfer } from "./simulated_bank.ts";

const PARTIES = [
  "client",
  "master",
  "participant a",
  "participant b",
  "database a",
  "database b",
  "every node",
];
const NODES: Record<string, number[]> = {
  master: [1],
  "participant a": [2],
  "participant b": [3],
  "every node": [1, 2, 3],
};

for (const [index, party] of PARTIES.entries()) {
  Deno.test(`a two-branch commit is atomic when ${party} crashes at any step`, async () => {
    const bank = await SimulatedBank.of(index + 1);
    const { world, a, b } = bank;
    const outcomes = new Set<number>();
    let steps = 0;
    // A step is a call, a reply, a log entry on its way, or either end of an SQL statement.
    a.onStep = b.onStep = () => steps++;
    world.onMessage = (_, { type, entries }) => {
      if (type === "call" || type === "reply" || (entries as unknown[])?.length > 0) steps++;
    };
    for (let step = 1, isPastEnd = false; !isPastEnd; step++) {
      const row = `row ${step}`;
      const { client, process } = await bank.client();
      let told: string | undefined;
      steps = 0;
      client.transact((tx) => transfer(tx, row), { timeoutMs: 2_000 })
        .then(() => told = "committed", ({ code }) => told = code);
      await bank.until(() => steps >= step || told !== undefined);
      isPastEnd = told === "committed";

      const nodes = NODES[party] ?? [];
      bank.kill(...nodes);
      if (party === "client") process.kill();
      if (party.startsWith("database")) (party.endsWith("a") ? a : b).crash();
      await world.run(500);
      a.isDown = b.isDown = false;
      for (const number of nodes) await bank.start(number);
      if (party !== "client") await bank.until(() => told !== undefined);
      process.kill();
      await bank.settle();

      const key = Number(Boolean(await bank.run(bank.node(1).kv.get(row))));
      assertEquals(bank.counts(row), [key, key], `${row}: ${told}`);
      if (told !== undefined) assertEquals(key === 1, told === "committed", `${row}: ${told}`);
      outcomes.add(key);
      await bank.cluster.expectWhole(30_000);
      if (bank.node(1).master !== bank.node(1).id) await bank.run(bank.node(1).transfer("n1"));
      assert(isPastEnd ? step > 40 : step < 200, `The commit took ${step} steps`);
    }
    assertEquals(outcomes, new Set([0, 1]));
  });
}

Deno.test("a transactional queue inserts each row once while nodes and databases crash", async () => {
  const bank = await SimulatedBank.of();
  const rows = Array.from({ length: 300 }, (_, index) => `job ${index}`);
  const queue = bank.node(1).queue("work");
  const retries = { attempts: 100, backoffMs: 10, maxBackoffMs: 100, runTimeoutMs: 5_000 };
  await bank.run(queue.create({ to: "a", transactional: true, concurrency: 8, ...retries }));
  const puts = Promise.all(rows.map((row) => queue.put(row)));
  await bank.run(puts);
  for (let round = 1; round <= 12; round++) {
    await bank.until(() => bank.a.rows.length >= round * 20);
    await bank.world.run(round);
    const victim = round % 4;
    if (victim === 0) bank.a.crash();
    else bank.kill(victim);
    await bank.world.run(20);
    bank.a.isDown = false;
    if (victim > 0) await bank.start(victim);
  }
  await bank.until(() => bank.a.rows.length >= rows.length);
  await bank.world.run(20_000);
  await bank.settle();
  assertEquals(bank.a.rows.toSorted(), rows.toSorted());
  const [{ counts, totals }] = await bank.run(bank.node(1).queues()) as [QueueInfo];
  assertEquals(counts.done, rows.length);
  assert(totals.failures + totals.losses > 0);
});
