// Holders and standbys whose disks fail, and the rounds that a standby keeps.
import { assertEquals, assertStringIncludes } from "@std/assert";
import type { Store } from "../../../../lib/base/core/mod.ts";
import { ROUND_INTERVAL_MS } from "../../../../lib/hosting/apps/standby/limits.ts";
import type { Health } from "../../../../lib/monitoring/health/mod.ts";
import { MountedDisk } from "../../../support/simulation/sim_disk.ts";
import { assertRun, inject } from "../deploy_world.ts";
import { MAX_LOSS_MS, STANDBY_FILE, StandbyWorld } from "./standby_world.ts";

const DAY_MS = 86_400_000;

/** The previous copies of `files`, as `node2 crash`. */
async function previous(world: StandbyWorld): Promise<string[]> {
  const { previousCopies = [] } = (await world.volumes())[1]!;
  return previousCopies.map(({ member, id }) => `${member.name} ${id.slice(17)}`.trim());
}

Deno.test("a holder whose disk turns read-only fails over, and is not the next standby", async () => {
  using world = await StandbyWorld.deployed();
  world.machines.fileSystem(1).readOnly = "/data1/volumes/";
  await world.protects(2, 3, 45_000);
  world.machines.fileSystem(1).readOnly = undefined;
  await world.machines.pass(5_000);
  await world.assertLostWritesKept();
});

Deno.test("a holder whose disk is repaired runs again, even if its standby is away", async () => {
  using world = await StandbyWorld.deployed();
  const disk = world.machines.fileSystem(1);
  disk.readOnly = "/data1/volumes/";
  await world.until(() => !!world.record?.standby?.takeover, () => "no takeover");
  world.process(2).kill();
  await world.machines.pass(20_000);
  assertStringIncludes((await world.standbyView()).problem!, "muster volume move shop/db NODE");
  disk.readOnly = undefined;
  await world.runs("1:v1");
});

Deno.test("programs outlast 7 s without a renewal of their lease", async () => {
  using world = await StandbyWorld.deployed();
  {
    using _silent = world.dropRenewals();
    await world.machines.pass(6_900);
  }
  await world.machines.pass(5_000);
  assertEquals([world.running, world.ran("app", "v1")], ["1:v1", [1]]);
});

Deno.test("a standby whose rounds keep failing is replaced, but not by one that fails too", async () => {
  using world = await StandbyWorld.deployed();
  const { machines } = world;
  for (const machine of [2, 3]) machines.fileSystem(machine).freeBytes = 0;
  await machines.pass(MAX_LOSS_MS + 30_000);
  assertEquals(world.standby, 2);
  await machines.pass(60_000);
  assertEquals(world.standby, 3);
  await machines.pass(300_000);
  assertEquals(world.standby, 3);
  machines.fileSystem(3).freeBytes = 2 ** 40;
  await world.protects(1, 3);
  assertEquals([world.ran("app", "v1"), await previous(world)], [[1], ["node2"]]);
});

Deno.test("a failing holder keeps its standby, and a failing standby leaves its lease", async () => {
  using world = await StandbyWorld.deployed();
  const { machines } = world;
  machines.fileSystem(1).freeBytes = 0;
  await machines.pass(200_000);
  assertEquals([world.standby, (await world.standbyView()).state], [2, "behind"]);
  machines.fileSystem(1).freeBytes = 2 ** 40;

  machines.fileSystem(2).freeBytes = 0;
  await machines.pass(30_000);
  assertStringIncludes((await world.standbyView()).problem!, "a round to node2 failed");
  assertEquals([world.running, world.ran("app", "v1")], ["1:v1", [1]]);
});

Deno.test("the round before a holder's crash is kept, within bounds, and can be adopted", async () => {
  using world = await StandbyWorld.start();
  const { machines } = world;
  const file = { ...STANDBY_FILE, standby: { afterMs: 120_000 } };
  assertRun(await world.deploy({ version: "v1" }, file, "--volume-on", "node1"), 0);
  await world.protects(1, 2);
  const restart = async (followsCrash: boolean) => {
    world.process(1).kill();
    using _crash = inject(MountedDisk.prototype as Store, "followsCrash", () => followsCrash);
    await world.boot(1);
    await machines.pass(15_000);
  };
  await restart(false);
  assertEquals(await previous(world), []);

  // The node restarts cleanly before it could send a round.
  machines.fileSystem(2).freeBytes = 0;
  await restart(true);
  machines.fileSystem(2).freeBytes = 2 ** 40;
  await restart(false);
  const [first] = (await world.volumes())[1]!.previousCopies!;
  assertEquals(await previous(world), ["node2 crash"]);
  for (const command of [["status"], ["volume", "list"], ["logs", "shop"]]) {
    assertRun(await world.run(...command), 0, "may have lost writes in a crash", first!.directory!);
  }

  for (let crash = 0; crash < 3; crash++) await restart(true);
  const kept = (await world.volumes())[1]!.previousCopies!;
  assertEquals([kept.length, kept.at(-1)!.id], [3, first!.id]);

  await world.succeed("volume", "adopt", "shop/files", "node2", "--copy", first!.id);
  const { copies } = (await world.volumes())[1]!;
  assertEquals(copies.find(({ state }) => state === "current")?.member.name, "node2");
});

Deno.test("an emptied volume alerts once, and only its kept rounds expire", async () => {
  using world = await StandbyWorld.deployed();
  const { machines } = world;
  const standbyDisk = machines.fileSystem(2);
  const idAgo = (days: number) =>
    new Date(world.process(2).clock.wallTime() - days * DAY_MS).toISOString()
      .replace(/[-:]|\.\d+/g, "");
  const first = `${idAgo(0.002)}-emptied`;
  for (const id of [idAgo(9), `${idAgo(8)}-emptied`, first, `${idAgo(0.001)}-emptied`]) {
    standbyDisk.put(`/data2/volumes/shop/files.previous-${id}/data/count`, "1");
  }
  // A round prunes only if a full interval has passed since the last that did, so one may skip it.
  await machines.pass(2 * ROUND_INTERVAL_MS + 2_000);
  assertEquals(await previous(world), ["node2 emptied", "node2 emptied", "node2"]);
  const list: Health = JSON.parse(await world.succeed("status", "--json")).attention;
  assertEquals(list.events.map(({ id }) => id), [`VOLUME_EMPTIED:shop/files:${first}`]);
  assertStringIncludes(list.events[0]!.message, "shop/files has lost most or all of its files");
});
