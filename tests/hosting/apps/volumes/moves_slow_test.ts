/** The part of a move in which the programs still run. `volumes_slow_test.ts` has the faults. */
import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError, sleep } from "../../../../lib/base/core/mod.ts";
import { volumeLacking } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { Transfers } from "../../../../lib/hosting/apps/standby/member/transfers.ts";
import { faultsOfApp } from "../../../../lib/monitoring/health/mod.ts";
import { DESK } from "../../../cli/simulated_machines.ts";
import { assertRun, DAEMON, type DeployWorld, inject } from "../deploy_world.ts";
import { RoundSender } from "../standby/simulated_rounds.ts";
import { STANDBY_FILE, StandbyWorld } from "../standby/standby_world.ts";
import { fileOn, VolumeWorld } from "./volume_world.ts";

const V1 = { version: "v1" };

async function deployed(more = {}): Promise<VolumeWorld> {
  const world = await VolumeWorld.start();
  const file = fileOn(1, { programs: { app: DAEMON, ...more } });
  assertRun(await world.deploy(V1, file, "--volume-on", "node1"), 0);
  return world;
}

/** Makes each round of a move take as much longer as `delayMs` says. */
function slowRounds(delayMs: (isFinal: boolean) => number): Disposable {
  return inject(
    RoundSender.prototype,
    "send",
    (send) =>
      async function (this: RoundSender, order, signal) {
        const { clock } = this.dependencies.ports;
        if (order.fence === undefined) await sleep(clock, delayMs(order.isFinal === true), signal);
        return await send.call(this, order, signal);
      },
  );
}

async function temporaries({ machines }: DeployWorld): Promise<string[]> {
  const listed = [1, 2, 3].flatMap((machine) =>
    ["volumes/.muster-tmp", "apps/.tmp"]
      .map((path) => machines.fileSystem(machine).list(`/data${machine}/${path}`))
  );
  return (await Promise.all(listed)).flat();
}

Deno.test("a move stops the programs once its rounds no longer shrink, and no command runs", async () => {
  using world = await deployed({ report: { command: ["report"], cron: "* * * * *" } });
  const delays = [70_000, 4_000, 5_000];
  let rounds: string[] = [];
  using _slow = slowRounds((isFinal) => {
    rounds.push(`${isFinal ? "last" : "live"} ${world.running}`);
    return delays.shift() ?? 0;
  });
  const move = world.start(["volume", "move", "shop/files", "node2"], DESK + 1);
  await world.until(() => rounds.length > 0, () => "no round");
  const view = await world.view();
  assertEquals([faultsOfApp(view), volumeLacking(view, view.members[0]!.id)], [[], undefined]);
  world.commandMs = 0;
  const runs = world.reports.length;
  await world.until(() => world.reports.length > runs, () => "no cron run during the move");
  assertEquals(rounds.length, 1);
  assertRun(
    await world.machines.until(move.done),
    0,
    "while the programs run",
    "Stopping the",
    "Starting the programs on node2",
  );
  assertEquals(rounds, ["live 1:v1", "live 1:v1", "live 1:v1", "last "]);
  await world.counts("2:v1");

  rounds = [];
  world.commandMs = 15_000;
  await world.until(() => world.reports.at(-1)?.machine === 2, () => "no cron run");
  const back = world.start(["volume", "move", "shop/files", "node1"], DESK + 1);
  await world.machines.pass(9_000);
  assertEquals(new Set(rounds), new Set(["live 2:v1"]));
  assertRun(await world.run("volume", "list"), 0, "the move waits for a command or cron run");
  assertRun(await world.machines.until(back.done), 0, "waiting for a command or cron run");
  await world.counts("1:v1");
  assertEquals(await temporaries(world), []);
});

Deno.test("a move that is canceled, fails or gets a new master before its stop restarts nothing", async () => {
  using world = await deployed();
  using _slow = slowRounds(() => 10_000);
  const move = (...more: string[]) => world.run("volume", "move", "shop/files", ...more);
  assertRun(await move("node2", "--timeout", "3s"), 1, "The move goes on");
  assertRun(await move("node1"), 0, "is on node1");
  world.machines.fileSystem(2).freeBytes = 0;
  assertRun(await move("node2"), 1, "its disk is full");
  world.machines.fileSystem(2).freeBytes = Infinity;
  await world.counts("1:v1");
  assertEquals([await world.copies(), await temporaries(world)], ["node1:current", []]);

  assertRun(await move("node2", "--timeout", "3s"), 1, "The move goes on");
  await world.succeed("transfer", "node3");
  await world.counts("1:v1");
  assertRun(await move("node2"), 0, "is on node2");
  await world.counts("2:v1");
  assertEquals([world.ran("app", "v1"), await temporaries(world)], [[1, 2], []]);
});

Deno.test("the target of a move takes rounds only from its source, and only with the grant", async () => {
  using world = await deployed();
  let checked = 0;
  using _check = inject(
    Transfers.prototype,
    "serve",
    (serve) =>
      async function (this: Transfers, round, call) {
        const other = { from: "another member", pipe: call.pipe } as never;
        await assertRejects(() => serve.call(this, round, other), ClusterError, "Only the source");
        const guessed = { ...round, grant: "other" };
        await assertRejects(() => serve.call(this, guessed, call), ClusterError, "Only the source");
        checked++;
        return await serve.call(this, round, call);
      },
  );
  await world.succeed("volume", "move", "shop/files", "node2");
  assertEquals(checked, 2);
});

Deno.test("a standby protects a volume while an ordinary move is prepared, and may end that", async () => {
  using world = await StandbyWorld.start();
  for (const machine of [1, 2]) {
    await world.reboot(machine, ["--deploys", "--isolate", "--tag", "disk=fast"]);
  }
  await world.machines.pass(10_000);
  const file = { ...STANDBY_FILE, programs: { app: { ...DAEMON, on: { disk: "fast" } } } };
  assertRun(await world.deploy(V1, file, "--volume-on", "node1"), 0);
  await world.protects(1, 2);
  using _slow = slowRounds(() => 60_000);
  const move = (...more: string[]) => world.run("volume", "move", "shop/db", ...more);
  assertRun(await move("node3", "--timeout", "3s"), 1, "The move goes on");
  assertRun(await move("node1"), 0, "is on node1");
  await world.protects(1, 2, 0);
  assertEquals([world.record?.volumes?.["db"]?.movingTo, world.ran("app", "v1")], [undefined, [1]]);

  assertRun(await move("node3", "--timeout", "3s"), 1, "The move goes on");
  await world.succeed("drain", "node1");
  await world.protects(2);
  assertEquals([world.record?.volumes?.["db"]?.movingTo, world.losses], [undefined, []]);
});
