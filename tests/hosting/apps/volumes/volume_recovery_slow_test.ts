import { assertEquals } from "@std/assert";
import { assertRun, DeployWorld } from "../deploy_world.ts";
import { fileOn, tagged, VolumeWorld } from "./volume_world.ts";

const [V1, V2] = [{ version: "v1" }, { version: "v2" }];

/** As after a restore: node1 has an old copy, node3 the newest, and the holder none. */
async function withoutCurrentCopy(): Promise<VolumeWorld> {
  const world = await VolumeWorld.start();
  assertRun(await world.deploy(V1, fileOn(1)), 0);
  await world.succeed("volume", "move", "shop/files", "node2");
  assertRun(await world.deploy(V2, fileOn(2)), 0);
  await world.succeed("stop", "shop/app");
  const [two, three] = [world.machines.fileSystem(2), world.machines.fileSystem(3)];
  for (const file of ["volumes/shop/files/data/count", "volumes/shop/files/.muster-volume"]) {
    three.put(`/data3/${file}`, two.text(`/data2/${file}`)!);
  }
  await two.remove("/data2/volumes");
  assertEquals(await world.copies(), "node1:old node2:missing node3:unclaimed");
  return world;
}

Deno.test("no copy is deleted as unused while the current one is lost", async () => {
  using world = await withoutCurrentCopy();
  for (const node of ["node1", "node3"]) {
    assertRun(await world.run("volume", "delete", "shop/files", "--node", node), 1, "the last");
  }
});

Deno.test("an old copy is not adopted while a member has a newer one", async () => {
  using world = await withoutCurrentCopy();
  const adopt = (node: string) => world.run("volume", "adopt", "shop/files", node);
  assertRun(await adopt("node1"), 1, "node3 has a newer copy");
  assertRun(await adopt("node3"), 0);
  assertRun(await adopt("node1"), 1, "first rename /data3/volumes/shop/files/data");
  await world.machines.fileSystem(3).rename("/data3/volumes/shop/files/data", "/data3/aside");
  assertRun(await adopt("node1"), 0);
});

Deno.test("a directory that is made in place of a lost one is not used until it is adopted", async () => {
  using world = await VolumeWorld.start();
  const [disk, data] = [world.machines.fileSystem(1), "/data1/volumes/shop/files/data"];
  assertRun(await world.deploy(V1, fileOn(1)), 0);
  await world.succeed("stop", "shop/app");
  await disk.remove(data);
  await world.counts("");
  await disk.createDirectory(data, 0o755);
  await world.counts("");
  disk.put(`${data}/count`, `${world.count}`);
  await world.succeed("volume", "adopt", "shop/files", "node1");
  await world.counts("");
  await world.succeed("start", "shop/app");
  await world.counts("1:v1");
});

Deno.test("a rollback does not return to the source that a volume was copied from", async () => {
  using world = await DeployWorld.of([tagged(1)]);
  const disk = world.machines.fileSystem(1);
  const at = (source: string) => ({ volumes: { media: { path: "media", source } } });
  disk.put("/mnt/old/photo", "outdated");
  assertRun(await world.deploy(V1, at("/mnt/old")), 0);
  disk.put("/mnt/new/.muster-volume", disk.text("/mnt/old/.muster-volume")!);
  assertRun(await world.deploy(V2, at("/mnt/new")), 0);
  assertRun(await world.run("rollback", "shop"), 1, "/mnt/old", "/mnt/new");
});

Deno.test("a delete fails if it has skipped a member that answers again", async () => {
  using world = await VolumeWorld.start();
  assertRun(await world.deploy(V1, fileOn(1)), 0);
  await world.succeed("volume", "move", "shop/files", "node2");
  await world.succeed("undeploy", "shop");
  const [one, two] = [world.machines.fileSystem(1), world.machines.fileSystem(2)];
  const list = one.list.bind(one);
  one.list = (path) =>
    path.includes("/volumes") && two.info("/data2/volumes/shop/files")
      ? Promise.reject(new Error("I/O error"))
      : list(path);
  assertRun(await world.run("volume", "delete", "shop/files"), 1, "is still on node1");
  await world.succeed("volume", "delete", "shop/files");
  assertEquals(await world.copies(), "");
});
