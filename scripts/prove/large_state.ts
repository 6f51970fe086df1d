/**
 * Three durable members with many keys: large concurrent reads, a failover, and a delete by prefix.
 * Exits with 1 if a request fails or the load causes an election.
 *
 *     deno run -A scripts/prove/large_state.ts [--keys 300000]
 *
 * @module
 */
import { assertEquals } from "@std/assert";
import { DurableCluster, observe, processLauncher, stepLine } from "./durable_cluster.ts";
import { flagNumber } from "./table.ts";

const keys = flagNumber("keys", 300_000);
const PATIENT = { timeoutMs: 60_000 };

await using launcher = processLauncher();
await using cluster = new DurableCluster(launcher);
await cluster.startThree();
const master = await cluster.allVote();
await using client = await cluster.connect(cluster.places.filter((place) => place !== master));

async function step(name: string, action: () => Promise<unknown>): Promise<void> {
  const report = await observe(cluster, name, action);
  console.log(stepLine(report));
  if (report.elections > 0) Deno.exitCode = 1;
}

await step(`Write ${keys} keys`, async () => {
  for (let first = 0; first < keys; first += 128) {
    const then = Array.from({ length: Math.min(128, keys - first) }, (_, at) => (
      { type: "put" as const, key: `key/${first + at}`, value: "x".repeat(100) }
    ));
    await client.kv.transaction({ then }, PATIENT);
  }
});
await client.kv.put("large", "x".repeat(500_000));
await step("60 concurrent transactions that read 500 kB", async () => {
  await using reader = await cluster.connect(cluster.places.filter((place) => place !== master));
  const then = [{ type: "get" as const, key: "large" }];
  await Promise.all(Array.from({ length: 60 }, () => reader.kv.transaction({ then }, PATIENT)));
});

// A stopped process closes no connection, so this takes a whole election timeout.
const leader = await cluster.allVote();
{
  await using survivor = await cluster.connect(cluster.places.filter((place) => place !== leader));
  const stoppedAt = performance.now();
  Deno.kill(cluster.running.get(leader)?.pid as number, "SIGSTOP");
  await survivor.kv.put("failover", 0, PATIENT);
  console.log(`Failover from a silent master: ${(performance.now() - stoppedAt).toFixed(0)} ms`);
}
await cluster.kill(leader);
await cluster.start(leader);

await step("Delete them by prefix, and compact", async () => {
  const { results } = await client.kv.transaction(
    { then: [{ type: "delete", prefix: "key/" }] },
    PATIENT,
  );
  assertEquals(results, [{ type: "delete", deleted: keys }]);
  // Enough revisions for the master to compact past the deletion.
  for (let round = 0; round < 120; round++) {
    await Promise.all(Array.from({ length: 100 }, () => client.kv.put("filler", 0, PATIENT)));
  }
});
