import { assert } from "@std/assert";
import { HEAVY_BYTES } from "../../lib/cluster/consensus/raft/pace.ts";
import type { SimLink } from "../support/simulation/sim_link.ts";
import { SimCluster } from "./sim_cluster.ts";

/** A link that breaks tells of a death; then come two round trips, of 0.4 ms each, and a write. */
const WITHIN_MS = 10;

Deno.test("two of three that lose their master write again a few round trips later", async () => {
  for (let seed = 1; seed <= 8; seed++) {
    const cluster = await SimCluster.of(3, seed, { conditions: { latencyMs: 0.2 } });
    const { world } = cluster;
    const { node: master, process } = cluster.member(1);
    const areThree = () => (master.statusView()["voters"] as string[]).length === 3;
    assert(await world.runUntil(areThree, 20_000) !== undefined, "three vote");
    await world.run(1_000);
    const killedAt = world.now;
    process.kill();
    // In turns, the one that is elected and the one that has to hear of it.
    await world.complete(cluster.member(2 + seed % 2).node.kv.put("a", seed), 5_000, "a put");
    const tookMs = world.now - killedAt;
    assert(tookMs <= WITHIN_MS, `seed ${seed}: a write after ${tookMs.toFixed(1)} ms`);
  }
});

Deno.test("voters that are still reading a crashed master's appends do not wait for a timeout", async () => {
  for (let seed = 1; seed <= 3; seed++) {
    const cluster = await SimCluster.of(5, seed);
    const { world } = cluster;
    const { node: master, process } = cluster.member(1);
    const areFive = () => (master.statusView()["voters"] as string[]).length === 5;
    assert(await world.runUntil(areFive, 20_000) !== undefined, "five vote");
    await world.complete(master.kv.put("heavy", "x".repeat(HEAVY_BYTES)), 5_000, "a large put");
    await world.run(500);
    // The end of a connection comes after its unread data.
    for (const behind of [2, 3]) {
      for (const link of cluster.member(behind).process.links as Set<SimLink>) {
        if (link.remote.host === process.host) link.pause();
      }
    }
    const killedAt = world.now;
    process.kill();
    await world.complete(cluster.member(4).node.kv.put("a", seed), 5_000, "a put");
    const tookMs = world.now - killedAt;
    assert(tookMs <= 400, `seed ${seed}: a write after ${tookMs.toFixed(1)} ms`);
  }
});
