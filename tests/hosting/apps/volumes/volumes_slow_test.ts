import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { faultsOfApp } from "../../../../lib/monitoring/health/mod.ts";
import { MOVE_IDLE_MS } from "../../../../lib/hosting/apps/volumes/limits.ts";
import { type VolumeHost, volumeViews } from "../../../../lib/hosting/apps/volumes/mod.ts";
import { randomBetween } from "../../../../lib/base/core/mod.ts";
import { DESK } from "../../../cli/simulated_machines.ts";
import { assertRun, DAEMON, DeployWorld } from "../deploy_world.ts";
import { ROUND_MS } from "../standby/simulated_rounds.ts";
import { fileOn, tagged, VolumeWorld } from "./volume_world.ts";

const [V1, V2] = [{ version: "v1" }, { version: "v2" }];

Deno.test("a volume outlasts rollouts, and none that would lose its files starts", async () => {
  using world = await VolumeWorld.start();
  const on = (disk: string) => ({ ...DAEMON, on: { disk } });
  const apart = fileOn(2, { programs: { app: on("2"), other: on("3") } });
  assertRun(await world.deploy({ version: "v0" }), 0);
  assertRun(await world.deploy(V1, apart), 1, "none of node2, node3 matches");
  assertRun(await world.deploy(V1, fileOn(2), "--dry-run"), 0, "starts empty on node2");
  assertEquals(await world.copies(), "");
  assertRun(await world.deploy(V1, fileOn(2)), 0, "starts empty on node2");
  assertEquals(world.ran("migrate", "v1"), [2]);
  assertRun(await world.run("rollback", "shop"), 1, "does not declare the volume files");
  assertRun(await world.deploy(V2, fileOn(2)), 0);
  assertRun(await world.run("rollback", "shop"), 0);
  assertRun(await world.deploy(V2, apart), 1, "none of node2, node3 matches");
  const path = "var/storage";
  const declaring = (volumes: object) => world.deploy(V2, fileOn(2, { volumes }));
  assertRun(await declaring({ other: { path: `./${path}/` } }), 1, "take the place of files");
  assertRun(await declaring({ files: { path, perMember: true } }), 1, "cannot gain or lose");
  assertRun(await world.run("volume", "delete", "shop/files"), 1, "it is in use");
  assertRun(await world.run("volume", "delete", "shop/files", "--node", "node2"), 1, "current");
  assertRun(await world.run("volume", "adopt", "shop/files", "node1"), 1, "intact on node2");
  assertRun(await world.run("volume", "move", "shop/file", "node1"), 1, '"files"');
  await world.counts("2:v1");

  assertRun(await declaring({}), 0, "files is no longer declared");
  await world.succeed("undeploy", "shop");
  assertRun(await world.deploy(V2, fileOn(1)), 1, "muster volume move shop/files node1");
  assertRun(await world.run("volume", "move", "shop/files", "node1"), 0, "node2 keeps an old copy");
  // After a restore, the same disks belong to members with other ids.
  const disks = [1, 2].map((machine) => {
    const text = world.machines.fileSystem(machine).text(
      `/data${machine}/volumes/shop/files/.muster-volume`,
    );
    const copies = [{ app: "shop", name: "files", marker: JSON.parse(text!) }];
    return { id: `new${machine}`, name: `new${machine}`, copies } as unknown as VolumeHost;
  });
  const states = volumeViews(world.record!, disks)[0]!.copies.map(({ state }) => state);
  assertEquals(states, ["unclaimed", "old", "away"]);
  assertRun(await world.deploy(V2, fileOn(1)), 0);
  await world.counts("1:v2");

  assertRun(await declaring({}), 0);
  await world.succeed("volume", "delete", "shop/files");
  assertEquals(await world.copies(), "");
  assertRun(await world.run("rollback", "shop"), 1, "it has been deleted");
});

Deno.test("programs follow their volume without tags, and are never rescheduled", async () => {
  using world = await VolumeWorld.start();
  await world.add(4, "--join", tagged(4));
  const report = { command: ["report"], cron: "* * * * *" };
  const file = fileOn(1, { programs: { app: DAEMON, report } });
  const plan = (...flags: string[]) => world.deploy(V1, file, "--dry-run", ...flags);
  const busy = { command: ["caller", "{}"], protocol: "none", minHealthyMs: 0, on: { disk: "1" } };
  assertRun(await world.deploy({ version: "v0" }, { name: "other", programs: { busy } }), 0);
  assertRun(await plan("--volume-on", "node3"), 0, "starts empty on node3");
  assertRun(await plan("--volume-on", "node4"), 1, "--approve node4");
  assertRun(await world.deploy(V1, fileOn(1), "--volume-on", "node3"), 1, 'the "on" of app');
  assertRun(await world.deploy(V1, {}, "--volume-on", "node3"), 1, "declares no volume");
  assertRun(await world.deploy(V1, file, "--approve", "node4"), 0, "run only on node2");
  assertEquals(world.ran("migrate", "v1"), [2]);
  await world.counts("2:v1");
  assertRun(await plan("--volume-on", "node3"), 1, "muster volume move shop/files node3");

  await world.succeed("volume", "move", "shop/files", "node4");
  await world.counts("4:v1");
  const back = () => world.run("volume", "move", "shop/files", "node3");
  assertRun(await back(), 1, "node4 may not vote, so start node3 with --isolate");
  await world.reboot(3, [...tagged(3), "--isolate"]);
  await world.machines.pass(5_000);
  assertRun(await back(), 0);
  await world.counts("3:v1");
  assertRun(await world.deploy(V2, file), 0);
  assertEquals(world.ran("migrate", "v2"), [3]);
  const view = await world.view();
  assertEquals(view.members.map(({ programs }) => programs.length), [0, 0, 2, 0]);
  assertEquals(faultsOfApp(view), []);
  await world.until(() => world.reports.at(-1)?.machine === 3, () => "no cron run on node3");
  world.process(3).kill();
  await world.machines.pass(40_000);
  await world.counts("");
  await world.boot(3);
  await world.counts("3:v2");
  assertRun(await world.deploy({ version: "v3", fails: { install: [4] } }, file), 0);
  assertRun(await world.run("volume", "move", "shop/files", "node4"), 1, "still has release 2");
  // Version 0.4.0 would refuse the data otherwise.
  assertEquals(world.record?.placements, undefined);
});

Deno.test("a new master waits for the target's report before a move or an adoption", async () => {
  using world = await VolumeWorld.start();
  const file = fileOn(1, { programs: { app: DAEMON } });
  assertRun(await world.deploy(V1, file, "--volume-on", "node3"), 0);
  await world.succeed("volume", "move", "shop/files", "node1");
  world.process(3).kill();
  assertRun(await world.deploy({ ...V2, fails: { install: [3] } }, file), 0);
  await world.boot(3);
  await world.machines.pass(10_000);
  for (const command of [["move"], ["adopt", "--previous"]]) {
    // Once resumed, node3 answers the new master's query about volumes before it reports which
    // release it has.
    world.process(3).pause();
    await world.succeed("transfer", await world.master() === 1 ? "node2" : "node1");
    const early = world.start(["volume", ...command, "shop/files", "node3"]);
    await world.machines.pass(300);
    world.process(3).resume();
    assertRun(await world.machines.until(early.done), 1, "still has release 1");
    await world.counts("1:v2");
  }
});

Deno.test("a volume moves to a member that is behind, if none of its programs would start", async () => {
  using world = await VolumeWorld.start();
  await world.add(4, "--join", tagged(4));
  await world.machines.pass(2_000);
  assertRun(await world.deploy(V1, fileOn(1), "--approve", "node4"), 0);
  const anywhere = fileOn(1, { programs: { app: DAEMON } });
  assertRun(await world.deploy({ ...V2, fails: { install: [4] } }, anywhere), 0);
  const move = await world.run("volume", "move", "shop/files", "node4");
  assertRun(move, 1, "is on node4, but shop does not run there: install failed");
  await world.counts("");
});

Deno.test("no tag change, failover, lost directory or restore starts a program without its files", async () => {
  using world = await VolumeWorld.start();
  const { machines } = world;
  const app = { ...DAEMON, on: { disk: "1" }, group: "one", fenced: true };
  const file = fileOn(1, { programs: { app }, groups: { one: { singleton: true } } });
  assertRun(await world.deploy(V1, file), 0);
  await world.reboot(2, tagged(1));
  world.process(1).kill();
  await machines.pass(30_000);
  await world.counts("");
  const status = await world.run("status");
  assertRun(status, 0, "it is on node1, which is down");
  assertMatch(status.out, /Needs attention:\n {2}node1 is down.*\n( {4}.*\n)+(Warnings:|\n)/);
  assertRun(await world.run("volume", "adopt", "shop/files", "node2"), 1, "muster remove node1");
  await world.boot(1);
  await world.counts("1:v1");

  // A start in the second before the member notices by itself.
  const disk = machines.fileSystem(1);
  await world.succeed("stop", "shop/app");
  await disk.rename("/data1/volumes", "/data1/aside");
  assertRun(await world.run("start", "shop/app"), 1, 'the volume "files" is missing');
  await world.reboot(2, tagged(2));
  await world.counts("");
  assertRun(await world.deploy(V2, file), 1, "it is missing on node1");
  const health = (machine: number) => {
    const flags = ["--clusterip", `10.0.0.${machine}`, "--token", "@/data1/admin.token"];
    return machines.run(["health", "--wait", "--timeout", "3s", ...flags]);
  };
  assertRun(await health(1), 1, "its application shop has not started");
  assertRun(await health(2), 0);
  await disk.rename("/data1/aside", "/data1/volumes");
  await world.counts("1:v1");

  assertRun(await world.run("backup", "/backup"), 0, "leaves out", "shop/files");
  assertRun(await world.run("volume", "move", "shop/files", "node3"), 0, "no program is placed");
  assertRun(await world.deploy(V2, fileOn(3)), 0);
  await world.counts("3:v2");
  for (const machine of [1, 2, 3]) world.process(machine).kill();
  world.nodes.clear();
  assertRun(await machines.run(["restore", "/backup", "--data", "/data4"]), 0, "volume adopt");
  for (const [from, to] of [[1, 4], [3, 5]] as const) {
    for (const [path, inode] of machines.fileSystem(from).inodes) {
      if (!path.includes("/volumes")) continue;
      machines.fileSystem(to).inodes.set(path.replace(`/data${from}`, `/data${to}`), inode);
    }
  }
  await world.found(4, tagged(1));
  await world.add(5, "--voter", tagged(3));
  await machines.pass(3_000);
  assertEquals(await world.copies(), "node1:away node4:old node5:unclaimed");
  assertRun(await world.deploy(V1, file), 1, "muster volume adopt shop/files node5");
  await world.succeed("volume", "adopt", "shop/files", "node5");
  assertRun(await world.deploy(V2, fileOn(3)), 0);
  await world.counts("5:v2");
});

Deno.test("existing files are imported, and an approved machine can hold them", async () => {
  using world = await VolumeWorld.start();
  const file = (disk: number) => fileOn(disk, { migrate: undefined });
  world.machines.fileSystem(2).put("/data2/volumes/shop/files/data/count", `${world.count = 7}`);
  assertRun(await world.deploy(V1, file(1)), 1, "node2 has files of it");
  const anywhere = fileOn(1, { programs: { app: DAEMON } });
  assertRun(await world.deploy(V1, anywhere, "--dry-run"), 0, "run only on node2");
  assertRun(await world.deploy(V1, file(2)), 0, "starts with /data2/volumes/shop/files/data");
  await world.add(4, "--join", tagged(4));
  await world.machines.pass(3_000);
  const move = (...flags: string[]) => world.run("volume", "move", "shop/files", "node4", ...flags);
  assertRun(await move(), 1, "--approve node4");
  assertRun(await world.deploy(V1, file(2), "--approve", "node4"), 0);
  world.machines.fileSystem(4).freeBytes = 0;
  assertRun(await move(), 1, "node4 cannot store it: its disk is full");
  world.machines.fileSystem(4).freeBytes = Infinity;
  await world.counts("2:v1");

  assertRun(await move("--timeout", "300ms"), 1, "The move goes on");
  assertRun(await world.run("undeploy", "shop"), 1, "is being moved to node4");
  assertRun(await world.run("volume", "move", "shop/files", "node2"), 0, "is on node2");
  await world.counts("2:v1");
  assertRun(await move(), 0, "shop/files is on node4");
  assertRun(await world.deploy(V2, fileOn(4)), 1, '"migrate" needs the volumes on node4');
  assertRun(await world.deploy(V2, file(4)), 0);
  for (const machine of [1, 2]) world.process(machine).kill();
  await world.reboot(4);
  await world.counts("4:v2");
});

Deno.test("a source must be the same mount everywhere, and a cache is made where it is needed", async () => {
  using world = await DeployWorld.of([tagged(1), tagged(2)]);
  const [one, two] = [world.machines.fileSystem(1), world.machines.fileSystem(2)];
  const volumes = {
    media: { path: "media", source: "/mnt/shared" },
    constructor: { path: "tmp/cache", perMember: true },
  };
  const deploy = () => world.deploy(V1, { volumes });
  const marker = "/mnt/shared/.muster-volume";
  one.put("/mnt/shared/photo", "kept");
  for (const each of [one, two]) each.put("/etc/shop.conf", "a file");
  const onFile = { volumes: { conf: { path: "conf", source: "/etc/shop.conf" } } };
  assertRun(await world.deploy(V1, onFile), 1, "must be an existing directory, not a file");
  assertRun(await deploy(), 1, "node2 cannot read /mnt/shared");
  two.resolve("/mnt/shared");
  assertRun(await deploy(), 1, "/mnt/shared is not mounted on node2");
  two.put(marker, one.text(marker)!);
  assertRun(await deploy(), 0);
  assertEquals(two.info("/data2/volumes/shop/constructor/data")?.kind, "directory");

  await two.remove(marker);
  await world.runs("1:v1");
  assertRun(await world.run("volume", "adopt", "shop/media", "node2"), 1, "intact on node1");
  await one.remove(marker);
  await world.runs("");
  await world.succeed("volume", "adopt", "shop/media", "node1");
  two.put(marker, one.text(marker)!);
  await world.runs("1:v1 2:v1");

  // A mount that hangs stops no program, and takes only one thread.
  const [readAt, hung] = [two.readAt.bind(two), Promise.withResolvers<void>()];
  let reads = 0;
  two.readAt = (path, ...rest) =>
    path === marker && ++reads
      ? hung.promise.then(() => readAt(path, ...rest))
      : readAt(path, ...rest);
  await world.machines.pass(20_000);
  assertEquals([world.running, reads], ["1:v1 2:v1", 1]);
  hung.resolve();
  await world.succeed("undeploy", "shop");
  await world.succeed("volume", "delete", "shop/media");
  assertEquals(one.text("/mnt/shared/photo"), "kept");
});

Deno.test("a hung disk delays no other member's volume, and fails a move to its own", async () => {
  using world = await VolumeWorld.start();
  const [two, three] = [world.machines.fileSystem(2), world.machines.fileSystem(3)];
  const list = three.list.bind(three);
  three.list = (path) => path.includes("/volumes") ? new Promise(() => {}) : list(path);
  assertRun(await world.deploy(V1, fileOn(1)), 0, "node3 could not be asked");
  two.createDirectory = () => new Promise(() => {});
  const move = await world.run("volume", "move", "shop/files", "node2", "--timeout", "20s");
  assertRun(move, 1, "Warning: no program is placed on node2", "The move goes on");
  await world.machines.pass(MOVE_IDLE_MS);
  await world.counts("1:v1");
  assertRun(await world.run("volume", "list"), 0, "the copy is stuck", "node3 did not answer");

  await world.succeed("undeploy", "shop");
  await world.reboot(1, []);
  await world.machines.pass(20_000);
  assertRun(await world.run("volume", "delete", "shop/files"), 1, "start it with --deploys");
});

Deno.test("a volume moves off a read-only disk, and never starts there again", async () => {
  using world = await VolumeWorld.start();
  const disk = world.machines.fileSystem(1);
  const file = { ...fileOn(1), programs: { app: DAEMON } };
  assertRun(await world.deploy(V1, file, "--volume-on", "node1"), 0);
  disk.readOnly = "/data1/volumes/";
  await world.succeed("volume", "move", "shop/files", "node2");
  await world.counts("2:v1");
  disk.readOnly = undefined;
  world.machines.world.cuts.partition([[1], [2, 3]]);
  world.process(1).kill();
  await world.boot(1);
  await world.counts("2:v1");
});

const SEEDS = Deno.env.get("MUSTER_VOLUME_SEEDS")?.split(",").map(Number) ?? [1];

Deno.test("a move loses no write, whoever is killed, frozen or cut off, and when", async () => {
  for (const seed of SEEDS) {
    using world = await VolumeWorld.start(seed);
    const { machines, machines: { world: network } } = world;
    assertRun(await world.deploy(V1, fileOn(1)), 0);
    for (const machine of [2, 3]) await world.reboot(machine, tagged(1));
    await machines.pass(5_000);
    let holder = 1;
    for (const fault of ["kill", "freeze", "cut", "link"]) {
      for (const role of ["source", "target", "master"] as const) {
        const roles = { source: holder, target: holder % 3 + 1, master: await world.master() };
        const [victim, process] = [roles[role], world.process(roles[role])];
        const others = [1, 2, 3].filter((each) => each !== victim);
        const move = world.start(["volume", "move", "shop/files", `node${roles.target}`], DESK + 1);
        await machines.pass(randomBetween(network.random, 0, 4 * ROUND_MS));
        if (fault === "kill") process.kill();
        else if (fault === "freeze") process.pause();
        else network.cuts.partition([[victim], fault === "cut" ? others : others.slice(1)]);
        await machines.pass(randomBetween(network.random, 0, 25_000));
        network.cuts.heal();
        process.resume();
        if (fault === "kill") await world.boot(victim);
        const { code, err } = await machines.until(move.done);
        await machines.pass(12_000);
        const copies = await world.copies();
        const what = `seed ${seed}, ${fault} of the ${role}: ${copies}; ${err}`;
        assertStringIncludes(copies, ":current", what);
        holder = Number(copies.match(/(\d):current/)![1]);
        assert(code !== 0 || holder === roles.target, what);
        assert(!err.includes("was not moved") || holder === roles.source, what);
        await world.counts(`${holder}:v1`);
        for (const [, old = ""] of copies.matchAll(/(\w+):old/g)) {
          await world.succeed("volume", "delete", "shop/files", "--node", old);
        }
        assertEquals(await world.copies(), `node${holder}:current`, what);
      }
    }
  }
});
