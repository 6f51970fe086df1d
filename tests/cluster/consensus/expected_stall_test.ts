import { assert, assertEquals } from "@std/assert";
import type { ConsensusService } from "../../../lib/cluster/consensus/mod.ts";
import { STALL_BACKOFF_MS } from "../../../lib/cluster/consensus/raft/limits.ts";
import { EVEN_MS } from "../../../lib/cluster/consensus/raft/pace.ts";
import { SimCluster } from "../../sim/sim_cluster.ts";

function consensusOf(cluster: SimCluster, number: number): ConsensusService {
  const { node } = cluster.member(number);
  return (node as unknown as { parts: { consensus: ConsensusService } }).parts.consensus;
}

/** Whether a master still leads in its term after a stall of 1.5 s, as soon as `ready` resolves. */
async function keepsTerm(cluster: SimCluster, number: number, ready?: Promise<void>) {
  const [{ process }, consensus] = [cluster.member(number), consensusOf(cluster, number)];
  let term;
  const stalling = Promise.resolve(ready).then(() => {
    term = consensus.view.term;
    process.pause();
  });
  await cluster.world.complete(stalling, 5_000, "the announcement");
  await cluster.world.run(1_500);
  process.resume();
  await cluster.world.run(3_000);
  return consensus.isLeading && consensus.view.term === term;
}

Deno.test("a stall costs the master its term only if it was not announced recently", async () => {
  const cluster = await SimCluster.of(3, 1);
  // Quiet hosts have the shortest election timeout.
  await cluster.world.run(EVEN_MS + 5_000);
  const announced = consensusOf(cluster, 1).expectStall(500).then(() => {
    const timeouts = [2, 3].map((each) =>
      consensusOf(cluster, each).raft.status().electionTimeoutMs
    );
    assertEquals(Math.max(...timeouts), 2_100, "a follower has the new timeout");
  });
  assert(await keepsTerm(cluster, 1, announced));
  await cluster.world.run(STALL_BACKOFF_MS + EVEN_MS);
  assertEquals(await keepsTerm(cluster, 1), false);
});

Deno.test("a master can announce a stall at the moment of its election", async () => {
  const cluster = await SimCluster.of(3, 1);
  await cluster.world.run(EVEN_MS + 5_000);
  const successor = consensusOf(cluster, 2);
  const elected = new Promise((resolve) => successor.onLeading.subscribe(resolve));
  const transfer = cluster.member(1).node.transfer(cluster.member(2).node.id);
  assert(await keepsTerm(cluster, 2, elected.then(() => successor.expectStall(500))));
  await transfer;
});
