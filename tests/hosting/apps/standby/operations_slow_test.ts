/** Operators' commands that meet a failure, a restore or each other. */
import { assertEquals } from "@std/assert";
import { sleep } from "../../../../lib/base/core/mod.ts";
import { AppInstaller } from "../../../../lib/hosting/apps/agent/app_installer.ts";
import { assertRun, inject } from "../deploy_world.ts";
import { RoundStore } from "./simulated_rounds.ts";
import { FLAGS, STANDBY_FILE, StandbyWorld } from "./standby_world.ts";

Deno.test("a drain that ends in a failover does not report success", async () => {
  using world = await StandbyWorld.deployed();
  const impatient = { ...STANDBY_FILE, standby: { afterMs: 20_000 } };
  assertRun(await world.deploy({ version: "v2" }, impatient), 0);
  await world.succeed("transfer", "node3");
  const drain = world.start(["drain", "node1"]);
  await world.until(() => world.record?.standby?.handover?.step === "stop", () => "no handover");
  using _silent = world.dropRenewals();
  assertRun(await world.machines.until(drain.done), 1, "without the last writes");
  await world.protects(2, 3);
  await world.succeed("drain", "node1");
});

Deno.test("a rollout does not end the standby of a holder that has just failed", async () => {
  using world = await StandbyWorld.deployed();
  world.write({ version: "v2" }, { ...STANDBY_FILE, standby: false, migrate: undefined as never });
  const deploy = world.start(["deploy", "/shop"]);
  await world.until(() => world.record?.rollouts[0]?.step === "install", () => "no install");
  world.process(1).kill();
  assertRun(await world.machines.until(deploy.done), 1, "would end their standby");
  await world.protects(2, 3);
});

Deno.test("a failed move to a third member gives the standby its role back", async () => {
  using world = await StandbyWorld.deployed();
  world.machines.fileSystem(3).freeBytes = 0;
  assertRun(await world.run("volume", "move", "shop/db", "node3"), 1, "its disk is full");
  await world.protects(1, 2);
});

Deno.test("commands tell the truth while the volumes are on two members", async () => {
  using world = await StandbyWorld.deployed();
  await world.succeed("volume", "move", "shop/db", "node3");
  world.machines.fileSystem(1).freeBytes = 0;
  assertRun(await world.run("volume", "move", "shop/db", "node1"), 1, "its disk is full");
  await world.succeed("volume", "adopt", "shop/db", "node2", "--previous");
  assertRun(await world.run("drain", "node3", "--timeout", "20s"), 1, "on different members");
});

Deno.test("a drain ends if the new holder cannot put its round in place", async () => {
  using world = await StandbyWorld.deployed();
  {
    using _broken = inject(RoundStore.prototype, "take", () => () => Promise.reject("I/O error"));
    assertRun(await world.run("drain", "node1", "--timeout", "30s"), 1, "does not start on node2");
  }
  await world.protects(2, 1);
  assertEquals(world.losses, []);
});

Deno.test("failed attempts to set a round aside leave no empty previous copies", async () => {
  using world = await StandbyWorld.deployed();
  {
    using _broken = inject(RoundStore.prototype, "take", () => () => Promise.reject("I/O error"));
    await world.succeed("undeploy", "shop");
    await world.machines.pass(5_000);
  }
  await world.machines.pass(2_000);
  assertEquals((await world.volumes()).map((each) => each.previousCopies?.length), [1, 1]);
});

Deno.test("a holder renews its lease while it waits for its disk", async () => {
  using world = await StandbyWorld.deployed();
  using _slow = inject(RoundStore.prototype, "read", (read) =>
    async function (this: RoundStore) {
      const { directory, ports } = this.dependencies;
      if (directory.startsWith("/data1/")) await sleep(ports.clock, 10_000);
      return await read.call(this);
    });
  await world.succeed("remove", "node2");
  await world.protects(1, 3);
  assertEquals(world.ran("app", "v1"), [1]);
});

Deno.test("files from before a handover do not pass for its last round", async () => {
  using world = await StandbyWorld.deployed();
  const restoreDisk = world.snapshot(1);
  await world.machines.pass(20_000);
  await world.succeed("volume", "move", "shop/db", "node2");
  await world.protects(2, 1);
  for (const machine of [1, 2]) world.process(machine).kill();
  restoreDisk();
  await world.boot(1);
  await world.machines.pass(10_000);
  assertRun(await world.run("volume", "adopt", "shop/db", "node1"), 1, "no complete copy");
});

Deno.test("a restored cluster does not wait for the lease of the lost one", async () => {
  using world = await StandbyWorld.deployed();
  const { machines } = world;
  await world.succeed("backup", "/backup");
  for (const machine of world.nodes.keys()) world.process(machine).kill();
  world.nodes.clear();
  assertRun(await machines.run(["restore", "/backup", "--data", "/data5"]), 0);
  for (const [path, inode] of machines.fileSystem(1).inodes) {
    if (!/^\/data1($|\/volumes|\/apps)/.test(path)) continue;
    machines.fileSystem(5).inodes.set(path.replace("/data1", "/data5"), inode);
  }
  await world.found(5, FLAGS);
  await machines.pass(2_000);
  await world.succeed("volume", "adopt", "shop/db", "node5");
  await world.succeed("volume", "adopt", "shop/files", "node5", "--timeout", "10s");
  assertEquals([world.running, world.losses], ["5:v1", []]);
});

Deno.test("a failover fails the deploy whose new volume it leaves behind", async () => {
  using world = await StandbyWorld.deployed();
  await world.succeed("transfer", "node3");
  const volumes = { ...STANDBY_FILE["volumes"] as object, extra: { path: "extra" } };
  world.write({ version: "v2" }, { ...STANDBY_FILE, volumes, migrate: undefined as never });
  const installed = Promise.withResolvers<void>();
  using _slow = inject(
    AppInstaller.prototype,
    "installIfAble",
    (install) =>
      async function (this: AppInstaller, ...args) {
        const directory = await install.apply(this, args);
        if (directory.startsWith("/data3/")) await installed.promise;
        return directory;
      },
  );
  const deploy = world.start(["deploy", "/shop"]);
  await world.machines.pass(5_000);
  world.process(1).kill();
  await world.runs("2:v1");
  await world.boot(1);
  await world.machines.pass(3_000);
  installed.resolve();
  assertRun(await world.machines.until(deploy.done), 1, "The standby took over");
  await world.protects(2);
});

Deno.test("the former holder takes over if the new one fails before its first round", async () => {
  using world = await StandbyWorld.deployed();
  await world.succeed("transfer", "node3");
  world.start(["volume", "move", "shop/db", "node2"]);
  await world.runs("2:v1");
  world.process(2).kill();
  await world.protects(1, 3);
});

Deno.test("an old holder takes over in time if the master dies just after a handover", async () => {
  using world = await StandbyWorld.deployed();
  await world.succeed("transfer", "node2");
  {
    using _noRounds = inject(
      RoundStore.prototype,
      "receive",
      (receive) =>
        function (this: RoundStore, ...args) {
          return world.holder === 2
            ? Promise.reject(new Error("no route"))
            : receive.apply(this, args);
        },
    );
    await world.succeed("volume", "move", "shop/db", "node2");
    world.process(2).silence();
  }
  await world.protects(1, 3, 60_000);
});

Deno.test("the view does not advise a restore while a promoted round is put in place", async () => {
  using world = await StandbyWorld.deployed();
  using _late = inject(RoundStore.prototype, "take", () => () => Promise.reject("not yet"));
  world.process(1).silence();
  await world.until(() => world.holder === 2, () => "there is no failover", 60_000);
  const [volume] = await world.volumes();
  assertEquals(volume?.problem, "node2 is putting the standby's files in place");
});
