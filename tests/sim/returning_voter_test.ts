import { assert, assertEquals } from "@std/assert";
import { LOG_PIECE_BYTES, RECENT_LOG_BYTES } from "../../lib/cluster/consensus/limits.ts";
import { SimCluster } from "./sim_cluster.ts";

Deno.test("a voter that left in order has a vote again when it comes back", async () => {
  const cluster = await SimCluster.of(3, 1, { isDurable: true });
  const { world } = cluster;
  const { node: master } = cluster.member(1);
  const areVoters = (count: number) => () =>
    (master.statusView()["voters"] as string[]).length === count;
  assert(await world.runUntil(areVoters(3), 20_000) !== undefined, "three vote");
  const { id } = cluster.member(2).node;
  await cluster.leave(2);
  cluster.member(2).process.kill();
  assertEquals(areVoters(3)(), false);
  const { node } = await cluster.start(2);
  assertEquals(node.id, id);
  assert(await world.runUntil(areVoters(3), 20_000) !== undefined, "three vote again");
});

Deno.test("a node that leaves when all others are dead goes at once, and has its vote when it is back", async () => {
  const cluster = await SimCluster.of(3, 2, { isDurable: true });
  const { world } = cluster;
  const { node: master } = cluster.member(1);
  const areThree = () => (master.statusView()["voters"] as string[]).length === 3;
  assert(await world.runUntil(areThree, 20_000) !== undefined, "three vote");
  await world.complete(master.kv.put("colour", "blue"), 5_000, "a put");
  for (const number of [2, 3]) cluster.member(number).process.kill();
  for (const number of [2, 3]) await cluster.expectDead(number, 5_000);
  const leavesAt = world.now;
  await cluster.leave(1);
  // There is nobody to hand over to, and nobody who could let it go.
  assert(world.now - leavesAt < 3_000, `after ${world.now - leavesAt} ms`);
  cluster.member(1).process.kill();
  // With one of the dead it is a majority again: its vote was not taken.
  await cluster.start(2, { through: [] });
  const { node } = await cluster.start(1);
  const colour = await world.complete(node.kv.get("colour"), 20_000, "a read");
  assertEquals(colour?.value, "blue");
});

Deno.test("a returning voter catches up from a master that has trimmed its log but has no snapshot", async () => {
  const cluster = await SimCluster.of(3, 3, { isDurable: true });
  const { world } = cluster;
  const { node: founder, process } = cluster.member(1);
  const areThree = () => (founder.statusView()["voters"] as string[]).length === 3;
  assert(await world.runUntil(areThree, 20_000) !== undefined, "three vote");
  cluster.member(3).process.kill();
  // The others keep their logs for a follower that replied recently.
  await world.run(3_000);
  const value = "x".repeat(250_000);
  for (let bytes = 0; bytes < RECENT_LOG_BYTES + 3 * LOG_PIECE_BYTES; bytes += value.length) {
    await world.complete(founder.kv.put("large", value + bytes), 5_000, "a large put");
  }
  // Only the founder starts with a snapshot, and the next master needs node 3 to commit.
  process.kill();
  const { node } = await cluster.start(3);
  await world.complete(node.kv.put("colour", "blue"), 20_000, "a put");
});
