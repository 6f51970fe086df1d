/**
 * When a move replaces a volume's files on a member, the old files are kept as a previous copy.
 * These tests list, adopt and delete such copies on a simulated cluster. To adopt a copy is to make
 * it the volume's current files.
 *
 * The deployed program increments a counter in its volume. `world.counts("1:v1")` waits until only
 * machine 1 runs version v1, and checks that the counter continues without losing a write.
 */
import { assertEquals } from "@std/assert";
import type { VolumeList } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { assertRun, DAEMON } from "../deploy_world.ts";
import { fileOn, VolumeWorld } from "./volume_world.ts";

/** A cluster whose volume is on node1, and whose program can run anywhere. */
async function deployed(): Promise<VolumeWorld> {
  const world = await VolumeWorld.start();
  const file = fileOn(1, { programs: { app: DAEMON } });
  assertRun(await world.deploy({ version: "v1" }, file, "--volume-on", "node1"), 0);
  return world;
}

/** Returns a function that runs `muster volume VERB shop/files`. */
function volumeCommand(world: VolumeWorld) {
  return (verb: string, ...rest: string[]) => world.run("volume", verb, "shop/files", ...rest);
}

async function previousIds(world: VolumeWorld): Promise<string[]> {
  const { volumes }: VolumeList = JSON.parse(await world.succeed("volume", "list", "--json"));
  return volumes.flatMap(({ previousCopies = [] }) => previousCopies).map(({ id }) => id);
}

Deno.test("previous copies stay listed and usable until they are deleted on purpose", async () => {
  using world = await deployed();
  const volume = volumeCommand(world);
  const disk = world.machines.fileSystem(1);
  // Version 0.5.0 kept one previous copy, without a date in its name. Its ID is "undated".
  disk.put("/data1/volumes/shop/files.previous/data/count", "1000");
  assertRun(await volume("move", "node2"), 0);
  assertRun(await volume("delete", "--node", "node1"), 0);
  assertEquals(disk.text("/data1/volumes/shop/files.previous/data/count"), "1000");
  assertRun(await world.run("volume", "list"), 0, "previous undated", "files.previous/data");

  for (const node of ["node1", "node2", "node1"]) assertRun(await volume("move", node), 0);
  await world.counts("1:v1");
  await world.reboot(1);
  await world.counts("1:v1");
  const [first = "", undated, second] = await previousIds(world);
  assertEquals(undated, "undated");
  assertRun(await volume("delete", "--copy", "yesterday"), 1, "see muster volume list");
  assertRun(await volume("delete", "--copy", first), 0);
  assertRun(await volume("delete", "--copy", first), 1);
  assertEquals(await previousIds(world), [undated, second]);

  await disk.remove("/data1/volumes/shop/files");
  await world.runs("");
  assertRun(await volume("delete", "--previous"), 1, "may be the last");
  // The program checks a counter in its volume, and must now expect the adopted copy's value.
  world.count = 1000;
  world.violations.length = 0;
  assertRun(await volume("adopt", "node1", "--copy", "undated"), 0);
  await world.counts("1:v1");

  await world.succeed("undeploy", "shop");
  assertRun(await volume("delete"), 0);
  assertRun(await world.run("volume", "list"), 0, "There are no volumes");
});

Deno.test("a move fails if the programs do not start, and the volume can move back", async () => {
  using world = await deployed();
  const volume = volumeCommand(world);
  world.broken.add(2);
  assertRun(await volume("move", "node2"), 1, "does not run", "volume move shop/files node1");
  assertRun(await volume("move", "node2", "--json"), 1, "does not run");
  assertRun(await volume("move", "node1"), 0, "The previous copy stays");
  assertEquals(world.running, "1:v1");
  await world.counts("1:v1");
  assertRun(await volume("adopt", "node2", "--previous"), 1, "does not run");
});
