/** The master's side of conversions. `images/volume_owners_slow_test.ts` tests the files. */
import { assertEquals } from "@std/assert";
import type { VolumeList, VolumeView } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { AppTable } from "../../../../lib/hosting/apps/app_table.ts";
import { VolumeDisk } from "../../../../lib/hosting/apps/volumes/volume_disk.ts";
import { assertRun, inject } from "../deploy_world.ts";
import { FLAGS, STANDBY_FILE, StandbyWorld } from "../standby/standby_world.ts";
import { COPY_MS, fileOn, tagged, VolumeWorld } from "./volume_world.ts";

const V1 = { version: "v1" };
const V2 = { version: "v2" };
const CONVERT = ["volume", "convert", "shop/files", "--yes", "--users"];
const TO_IMAGE = [...CONVERT, "image", "--owner", "33:33"];
const TO_ONE = [...CONVERT, "one"];

/** node1 and node2 have a pool of user ids. */
async function deployedOn(machine: number, file = fileOn(machine)): Promise<VolumeWorld> {
  const pool = (each: number) => each < 3 ? ["--user-pool", "/run/pool"] : [];
  const world = await VolumeWorld.start(1, (each) => ["--isolate", ...pool(each)]);
  assertRun(await world.deploy(V1, file), 0);
  await world.counts(`${machine}:v1`);
  return world;
}

async function volumesOf(world: VolumeWorld): Promise<readonly VolumeView[]> {
  return (JSON.parse(await world.succeed("volume", "list", "--json")) as VolumeList).volumes;
}

Deno.test("a converted volume is kept from programs with one user until it is converted back", async () => {
  using world = await deployedOn(1);
  assertRun(await world.deploy(V2, fileOn(1)), 0);
  assertRun(await world.run(...TO_IMAGE), 0, "33:33", "stays stopped", "previous copy stays");
  await world.counts("");
  const way = "muster volume convert shop/files --users one";
  assertRun(await world.run("volume", "list"), 0, way);
  assertRun(await world.deploy(V1, fileOn(1)), 1, way, "repeat the deploy");
  assertRun(await world.run("rollback", "shop"), 1, way, "repeat the rollback");
  assertRun(await world.run("volume", "move", "shop/files", "node3"), 1, "no pool of user ids");
  // The marker alone keeps them from starting, without a master.
  for (const machine of [2, 3]) world.process(machine).kill();
  await world.reboot(1);
  await world.counts("");
  for (const machine of [2, 3]) await world.boot(machine);
  await world.machines.pass(10_000);

  assertRun(await world.run(...TO_IMAGE), 0, "--owner changed nothing");
  assertEquals((await volumesOf(world))[0]?.previousCopies?.length, 1, "a repeat changes nothing");
  await world.succeed(...TO_ONE);
  await world.counts("1:v2");
  assertEquals((await volumesOf(world))[0]?.restoredAt, undefined);
});

Deno.test("a volume has the users of the copy that replaces it", async () => {
  using world = await deployedOn(1);
  await world.succeed(...TO_IMAGE);
  const undo = ["volume", "adopt", "shop/files", "node1", "--previous"];
  await world.succeed(...undo);
  await world.counts("1:v1");
  assertRun(await world.run(...undo), 0, "shop is stopped", "--users one");
  assertEquals((await volumesOf(world))[0]?.hasImageUsers, true);
  await world.counts("");
});

Deno.test("a conversion that cannot succeed is refused while the programs run", async () => {
  const volumes = { files: { path: "var/storage" }, cache: { path: "cache", perMember: true } };
  using world = await deployedOn(1, fileOn(1, { volumes }));
  const cases = [
    { args: [...CONVERT, "image"], code: 1, says: "--owner UID:GID" },
    { args: [...CONVERT, "image", "--owner", "70000:0"], code: 1, says: "65535" },
    { args: [...CONVERT, "image", "--owner", "www"], code: 2, says: "two numbers" },
    { args: [...CONVERT, "several"], code: 2, says: "image or one" },
    { args: [...TO_IMAGE, "shop/cache"], code: 1, says: '"perMember" is never converted' },
    { args: [...TO_IMAGE, "shop/file"], code: 1, says: 'no volume "file"' },
    { args: [...TO_IMAGE, "wiki/files"], code: 2, says: "one application" },
    { args: TO_IMAGE.filter((word) => word !== "--yes"), code: 2, says: "stop shop until" },
  ];
  for (const { args, code, says } of cases) assertRun(await world.run(...args), code, says);
  assertEquals(world.record?.volumes?.["files"]?.epoch, 0);
  await world.reboot(1, [...tagged(1), "--isolate"]);
  await world.machines.pass(10_000);
  assertRun(await world.run(...TO_IMAGE), 1, "no pool of user ids on node1");
  await world.counts("1:v1");
});

Deno.test("no volume is converted unless the disk has room for the copies of all", async () => {
  const volumes = { files: { path: "var/storage" }, more: { path: "more" } };
  using world = await deployedOn(1, fileOn(1, { volumes }));
  world.machines.fileSystem(1).freeBytes = 2 ** 30;
  world.kibibytes = 600_000;
  assertRun(await world.run(...TO_IMAGE, "shop/more"), 1, "no room");
  await world.counts("1:v1");
  await world.succeed(...TO_IMAGE, "shop/files");
});

Deno.test("a disk that fills up during a conversion leaves the volume in use", async () => {
  using world = await deployedOn(1);
  const command = world.start(TO_IMAGE);
  await world.until(() => world.record?.volumes?.["files"]?.movingTo !== undefined, () => "starts");
  world.machines.fileSystem(1).freeBytes = 0;
  assertRun(await world.machines.until(command.done), 1, "is unchanged", "its disk is full");
  await world.counts("1:v1");
});

Deno.test("a conversion does not choose between a holder and its standby", async () => {
  using world = await StandbyWorld.start();
  await world.reboot(1, [...FLAGS, "--user-pool", "/run/pool"]);
  await world.machines.pass(10_000);
  assertRun(await world.deploy(V1, STANDBY_FILE, "--volume-on", "node1"), 0);
  await world.protects(1, 2);
  using _wentBack = inject(
    AppTable.prototype,
    "apply",
    (apply) =>
      function (this: AppTable, command) {
        if (command.type === "apps-drain") this.advanced();
        return apply.call(this, command);
      },
  );
  await world.run("drain", "node3");
  await world.machines.pass(45_000);
  const run = await world.run(...TO_IMAGE);
  assertEquals((await world.standbyView()).state, "undecided");
  assertRun(run, 1, "Cannot convert", "muster volume adopt");
});

Deno.test("files that are put back from before a conversion must be adopted", async () => {
  using world = await deployedOn(1);
  await world.succeed(...TO_IMAGE);
  const disk = world.machines.fileSystem(1);
  const home = "/data1/volumes/shop/files";
  const [{ previousCopies: [previous] = [] } = {}] = await volumesOf(world);
  await disk.rename(home, "/data1/aside");
  await disk.rename(`${home}.previous-${previous?.id}`, home);
  await world.machines.pass(30_000);
  await world.counts("");
  assertRun(await world.run("volume", "list"), 0, "muster volume adopt shop/files");
  await world.succeed("volume", "adopt", "shop/files", "node1");
  assertEquals((await volumesOf(world))[0]?.hasImageUsers, undefined);
  await world.counts("1:v1");
});

Deno.test("another member's copy is adopted only with a pool, and keeps the kind", async () => {
  using world = await deployedOn(1);
  await world.succeed(...TO_IMAGE);
  // As an operator unpacks files, without a marker.
  for (const machine of [2, 3]) {
    world.machines.fileSystem(machine).put(`/data${machine}/volumes/shop/files/data/count`, "0");
  }
  const adopt = (node: string) => world.run("volume", "adopt", "shop/files", node, "--previous");
  assertRun(await adopt("node3"), 1, "no pool of user ids on node3");
  await adopt("node2");
  assertEquals(world.record?.volumes?.["files"]?.holder?.name, "node2");
  assertEquals((await volumesOf(world))[0]?.hasImageUsers, true);
});

Deno.test("a previous copy with several owners is adopted only with a pool", async () => {
  using world = await deployedOn(1);
  await world.succeed(...TO_IMAGE);
  await world.succeed(...TO_ONE);
  await world.reboot(1, [...tagged(1), "--isolate"]);
  await world.machines.pass(10_000);
  const run = await world.run("volume", "adopt", "shop/files", "node1", "--previous");
  assertRun(run, 1, "no pool of user ids on node1");
  await world.counts("1:v1");
});

Deno.test("an adopted copy with several owners marks the data directory", async () => {
  using world = await deployedOn(1);
  await world.succeed(...TO_IMAGE);
  world.machines.fileSystem(2).put("/data2/volumes/shop/files/data/count", "0");
  const marked: string[] = [];
  using _watched = inject(
    VolumeDisk.prototype,
    "admit",
    (admit) =>
      function (this: VolumeDisk, marker) {
        if (marker?.hasImageUsers) marked.push(this.homeOf({ app: "shop", name: "files" }));
        return admit.call(this, marker);
      },
  );
  await world.succeed("volume", "adopt", "shop/files", "node2", "--previous");
  assertEquals([...new Set(marked)], ["/data2/volumes/shop/files"]);
});

Deno.test("a conversion that fails after its copy is complete deletes that copy", async () => {
  for (const isDeployed of [true, false]) {
    using world = await deployedOn(1);
    if (!isDeployed) await world.succeed("undeploy", "shop", "--yes");
    using _failed = inject(
      VolumeDisk.prototype,
      "create",
      (create) =>
        async function (this: VolumeDisk, ...args) {
          await create.apply(this, args);
          throw new Error("the answer is lost");
        },
    );
    assertRun(await world.run(...TO_IMAGE), 1, "is unchanged");
    if (isDeployed) await world.counts("1:v1");
    else await world.succeed("volume", "delete", "shop/files");
    const left = await world.machines.fileSystem(1).list("/data1/volumes/shop");
    assertEquals(left, isDeployed ? ["files"] : []);
  }
});

Deno.test("a converted volume moves back to a member with an unconverted old copy", async () => {
  using world = await deployedOn(1);
  await world.run("volume", "move", "shop/files", "node2");
  await world.succeed(...TO_IMAGE);
  await world.succeed("volume", "move", "shop/files", "node1");
  await world.succeed(...TO_ONE);
  await world.counts("1:v1");
});

Deno.test("a canceled conversion leaves the volume as it was", async () => {
  using world = await deployedOn(1);
  const command = world.start(TO_IMAGE);
  await world.until(() => world.record?.volumes?.["files"]?.movingTo !== undefined, () => "starts");
  await world.machines.pass(COPY_MS / 2);
  assertRun(await world.run("volume", "delete", "shop/files"), 1, "is being converted");
  await world.run("volume", "move", "shop/files", "node1");
  assertRun(await world.machines.until(command.done), 1, "is unchanged: it was canceled");
  await world.counts("1:v1");
});

Deno.test("a conversion loses no write, whoever is killed and when", async () => {
  for (const victim of ["holder", "master"]) {
    for (let afterMs = 0; afterMs <= 3 * COPY_MS; afterMs += COPY_MS * 0.75) {
      using world = await deployedOn(2);
      const machine = victim === "holder" ? 2 : await world.master();
      const command = world.start(TO_IMAGE);
      await world.until(() => world.record?.volumes?.["files"]?.epoch !== 0, () => "starts");
      await world.machines.pass(afterMs);
      await world.reboot(machine);
      await world.machines.until(command.done);
      await world.machines.pass(10_000);
      await world.succeed(...TO_IMAGE);
      await world.counts("");
      await world.succeed(...TO_ONE);
      await world.counts("2:v1");
      const [{ previousCopies } = {}] = await volumesOf(world);
      assertEquals(previousCopies?.length, 2, `${victim} after ${afterMs} ms`);
    }
  }
});
