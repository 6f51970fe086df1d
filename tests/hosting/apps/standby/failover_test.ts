import {
  assert,
  assertEquals,
  assertMatch,
  assertRejects,
  assertStringIncludes,
} from "@std/assert";
import type { JsonObject } from "../../../../lib/base/core/mod.ts";
import { AppTable } from "../../../../lib/hosting/apps/app_table.ts";
import { HolderLease } from "../../../../lib/hosting/apps/standby/member/holder_lease.ts";
import { assertRun, inject } from "../deploy_world.ts";
import { Faults } from "../placement/placement_world.ts";
import { MAX_LOSS_MS, STANDBY_FILE, StandbyWorld } from "./standby_world.ts";

/** `MUSTER_SEED=N` tries other orders and timings. */
const SEED = Number(Deno.env.get("MUSTER_SEED") ?? 1);
const MACHINES = [1, 2, 3];

async function checkFrozenHolder(): Promise<void> {
  using world = await StandbyWorld.deployed();
  await world.machines.pass(5_000);
  world.process(1).pause();
  await world.until(() => world.running.includes("2:v1"), () => "no failover", 40_000);
  assertEquals(world.violations.slice(0, 1), []);
  await world.protects(2, 3);
  world.process(1).resume();
  await world.machines.pass(10_000);
  await world.protects(2, 3, 0);
  assertEquals(world.losses.length, 1);
  await world.assertLostWritesKept();
  assertStringIncludes(await world.succeed("logs", "shop"), "fetch those from /data1/volumes");
  const marks = await world.succeed("call", "muster.history", '{"range":"3h"}');
  assertStringIncludes(marks, "shop failed over from node1 to node2");
}

Deno.test("a standby replaces a frozen holder, whose files are kept", checkFrozenHolder);

Deno.test("the checks catch a lease that does not end", async () => {
  using _bug = inject(
    HolderLease.prototype,
    "extend",
    (extend) =>
      function (this: HolderLease, requestedAt) {
        extend.call(this, requestedAt + 60_000);
      },
  );
  await assertRejects(checkFrozenHolder, Error, "two writers");
});

Deno.test("a holder that returns in time just goes on, and one cut link stops nothing", async () => {
  using world = await StandbyWorld.deployed();
  const { machines } = world;
  await world.succeed("transfer", "node3");
  machines.world.cuts.cut(1, 3);
  machines.world.cuts.cut(3, 1);
  await machines.pass(45_000);
  assertEquals([world.running, world.ran("app", "v1")], ["1:v1", [1]]);
  machines.world.cuts.heal();

  world.process(1).silence();
  await world.until(() => !!world.record?.standby?.takeover, () => "no takeover");
  await world.boot(1);
  await world.protects(1, 2);

  for (const machine of MACHINES) world.process(machine).silence();
  for (const machine of [2, 3]) await world.boot(machine);
  await machines.pass(90_000);
  await world.boot(1);
  await world.protects(1, 2);
  assertEquals(world.losses, []);
});

Deno.test("a node that stops sends a last round, and is waited for", async () => {
  using world = await StandbyWorld.deployed();
  await world.machines.pass(4_000);
  world.nodes.get(1)!.signal("SIGTERM");
  await world.machines.pass(100_000);
  assertEquals(world.running, "");
  await world.protects(2, 3);
  assertEquals(world.losses, []);
});

Deno.test("a standby that is too old, or lacks a migration, needs a command", async () => {
  using world = await StandbyWorld.deployed();
  const { machines } = world;
  assertRun(await world.run("volume", "adopt", "shop/db", "node2"), 1, "loses no writes");
  machines.fileSystem(2).freeBytes = 0;
  await machines.pass(MAX_LOSS_MS);
  const { state, problem } = await world.standbyView();
  assertEquals([state, problem], ["behind", "a round to node2 failed: its disk is full"]);
  world.process(1).kill();
  machines.fileSystem(2).freeBytes = 2 ** 40;
  await machines.pass(45_000);
  assertEquals(world.running, "");
  assertStringIncludes((await world.standbyView()).problem!, "muster volume adopt shop/db node2");
  await world.succeed("volume", "adopt", "shop/db", "node2");
  await world.protects(2, 3);
  await world.boot(1);

  const seen = new Set<string>();
  world.onWrite = ({ rollouts, standby }) =>
    seen.add(`${rollouts[0]?.step} ${standby?.isEligible}`);
  assertRun(await world.deploy({ version: "v2" }, STANDBY_FILE), 0);
  assert(seen.has("migrate false") && !seen.has("switch false"), [...seen].join());
  world.write({ version: "v3", hangs: "migrate" }, STANDBY_FILE);
  const deploy = world.start(["deploy", "/shop"]);
  await machines.pass(15_000);
  world.process(2).silence();
  assertRun(await machines.until(deploy.done), 1, "migrate failed");
  await machines.pass(30_000);
  assertStringIncludes((await world.standbyView()).problem!, "may lack what migrate wrote");
  await world.succeed("volume", "adopt", "shop/files", "node3");
  await world.protects(3, 1);
  assertEquals(world.running, "3:v2");
});

Deno.test("a holder whose disk has gone back, or lost a volume, never overwrites the standby", async () => {
  using world = await StandbyWorld.deployed();
  const { machines } = world;
  const restoreDisk = world.snapshot(1);
  await machines.pass(25_000);
  world.process(1).kill();
  restoreDisk();
  await world.boot(1);
  await world.protects(2);
  assertEquals(world.ran("app", "v1"), [1, 2]);

  const next = world.standby;
  await machines.fileSystem(2).remove("/data2/volumes/shop/files");
  await world.protects(next);
  assert(world.losses.every(({ lostMs }) => lostMs <= 11_000));
});

Deno.test("after the cluster's state has gone back, only a command chooses", async () => {
  using world = await StandbyWorld.deployed();
  {
    using _lost = inject(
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
  }
  assertEquals([world.running, (await world.standbyView()).state], ["", "undecided"]);
  await world.succeed("volume", "adopt", "shop/db", "node1");
  await world.protects(1, 2);
  // The round of the earlier generation is not overwritten.
  const [{ previousCopies = [] } = {}] = await world.volumes();
  assertEquals(previousCopies.map(({ member }) => member.name), ["node2"]);
});

Deno.test("drains and moves lose nothing, and a failed last round promotes nothing", async () => {
  using world = await StandbyWorld.deployed();
  const standbyDisk = world.machines.fileSystem(2);
  standbyDisk.freeBytes = 0;
  assertRun(await world.run("drain", "node1"), 1, "its disk is full");
  await world.protects(1, 2);
  assertRun(await world.run("volume", "move", "shop/db", "node2"), 1, "its disk is full");
  standbyDisk.freeBytes = 2 ** 40;
  await world.succeed("drain", "node1");
  assertEquals(world.running, "2:v1");
  await world.protects(2, 1);
  assertRun(await world.run("volume", "move", "shop/db", "node1"), 1, "is drained");
  await world.succeed("drain", "node1", "--undo");
  await world.succeed("volume", "move", "shop/db", "node1");
  await world.protects(1, 2);
  assert((await world.volumes()).every(({ previousCopies }) => previousCopies === undefined));
  await world.succeed("volume", "move", "shop/files", "node3");
  await world.protects(3, 1);
  assertEquals(world.losses, []);
});

Deno.test("a standby can be removed and added, and its round is deleted only on request", async () => {
  using world = await StandbyWorld.deployed();
  assertRun(await world.deploy({ version: "v2" }, { ...STANDBY_FILE, standby: false }), 0);
  world.machines.world.cuts.partition([[1], [2, 3]]);
  await world.machines.pass(45_000);
  assertEquals([world.running, world.record?.standby], ["1:v2", null]);
  world.machines.world.cuts.heal();
  await world.machines.pass(15_000);
  await world.succeed("rollback", "shop");
  await world.protects(1, 2);
  await world.succeed("undeploy", "shop");
  assertEquals((await world.volumes()).map((each) => each.previousCopies?.length), [2, 2]);
  for (const name of ["db", "files"]) await world.succeed("volume", "delete", `shop/${name}`);
  const paths = MACHINES.flatMap((each) => [...world.machines.fileSystem(each).inodes.keys()]);
  assertEquals(paths.filter((path) => path.endsWith("/count")), []);
});

Deno.test("there is one writer and a bounded loss, with faults in any order", async () => {
  using world = await StandbyWorld.deployed(SEED);
  const faults = new Faults(world, MACHINES);
  const move = () => faults.start("volume", "move", "shop/db", `node${faults.pick(MACHINES)}`);
  const wait = () => world.machines.pass(25_000);
  const adopt = () => faults.start("volume", "adopt", "shop/db", `node${world.standby || 1}`);
  const fillDisk = async (machine: number) => {
    const disk = world.machines.fileSystem(machine);
    disk.freeBytes = 0;
    await faults.pick([move, wait])();
    await wait();
    disk.freeBytes = 2 ** 40;
  };
  const restart = async (machine: number) => {
    if (world.process(machine).isDead) return;
    world.nodes.get(machine)!.signal("SIGTERM");
    await world.machines.pass(faults.pick([500, 5_000, 130_000]));
    await world.reboot(machine);
  };
  const volumes = { ...STANDBY_FILE["volumes"] as object, extra: { path: "extra" } };
  const variants: JsonObject[] = [{}, {}, {}, { volumes }, { standby: false }];
  await faults.run(40, {
    victims: () => [world.holder, world.holder, world.standby || 1],
    file: () => ({ ...STANDBY_FILE, ...faults.pick(variants) }),
    more: (victim) => [
      () => faults.freeze(victim),
      () => fillDisk(victim),
      () => restart(victim),
      () => faults.start("rollback", "shop", "--cancel"),
      ...[adopt, move, move, wait, wait],
    ],
  });
  await faults.undrain(MACHINES);
  await world.machines.pass(30_000);
  assertMatch(world.running, /^\d:v\d+$/);
  if (!world.record?.standby) assertRun(await world.deploy({ version: "v1" }, STANDBY_FILE), 0);
  await world.protects(world.holder);
  await world.assertLostWritesKept();
});
