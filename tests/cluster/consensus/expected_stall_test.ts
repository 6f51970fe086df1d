import { assertEquals } from "@std/assert";
import type { Leadership } from "../../../lib/cluster/consensus/mod.ts";
import { STALL_BACKOFF_MS } from "../../../lib/cluster/consensus/raft/limits.ts";
import { EVEN_MS } from "../../../lib/cluster/consensus/raft/pace.ts";
import { SimCluster } from "../../sim/sim_cluster.ts";

Deno.test("a stall costs the master its term only if it was not announced recently", async () => {
  for (let seed = 1; seed <= 3; seed++) {
    const cluster = await SimCluster.of(3, seed);
    const { node, process } = cluster.member(1);
    const { consensus } = (node as unknown as { parts: { consensus: Leadership } }).parts;
    const survivesStall = async () => {
      const { term } = consensus.view;
      process.pause();
      await cluster.world.run(1_500);
      process.resume();
      await cluster.world.run(3_000);
      return consensus.isLeading && consensus.view.term === term;
    };
    // Quiet hosts have the shortest election timeout.
    await cluster.world.run(EVEN_MS + 5_000);
    await cluster.world.complete(Promise.resolve(consensus.expectStall?.(500)), 100, "announcing");
    assertEquals(await survivesStall(), true, `announced, seed ${seed}`);
    await cluster.world.run(STALL_BACKOFF_MS + EVEN_MS);
    assertEquals(await survivesStall(), false, `unannounced, seed ${seed}`);
  }
});
