/** Tests `machine remove` of a member that is down, on a simulated cluster without SSH. */
import { assertEquals } from "@std/assert";
import { ClusterError } from "../../../../lib/base/core/mod.ts";
import { parseFlags } from "../../../../lib/cli/arguments/flags.ts";
import { versionCommand } from "../../../../lib/cli/commands/version_command.ts";
import type { Host } from "../../../../lib/cli/commands/machine/host.ts";
import { chooseSources } from "../../../../lib/cli/commands/machine/lost_volumes.ts";
import { machineCommand } from "../../../../lib/cli/commands/machine/mod.ts";
import { Session } from "../../../../lib/cli/commands/machine/session.ts";
import type {
  PreviousCopyView,
  StandbyView,
  VolumeView,
} from "../../../../lib/hosting/apps/protocol/mod.ts";
import { forgetTheGone } from "../../../cluster/bootstrap/forget_the_gone.ts";
import { assertRun, DeployWorld, inject } from "../../../hosting/apps/deploy_world.ts";
import { MAX_LOSS_MS, StandbyWorld } from "../../../hosting/apps/standby/standby_world.ts";
import { VolumeWorld } from "../../../hosting/apps/volumes/volume_world.ts";
import type { Run } from "../../../support/cli_harness.ts";
import { DESK } from "../../simulated_machines.ts";

const REMOVE = await machineCommand.subcommands!["remove"]!();

/**
 * Removes node1. With `answer` it has a terminal, which it gets by running as `muster version`.
 * Only `host` answers over SSH.
 */
async function remove(
  { machines }: DeployWorld,
  flags: string[],
  answer?: () => Promise<string>,
  host?: Partial<Host>,
): Promise<Run> {
  const token = String(machines.files.get("/data1/admin.token")).trim();
  const login = { addresses: ["10.0.0.2:8001"], token, ssh: { "10.0.0.1:8001": "root@one" } };
  const logins = { current: "a", contexts: { a: login } };
  machines.files.set("/config/muster.contexts.json", JSON.stringify(logins));
  const streams = {
    isInteractive: () => answer !== undefined,
    write: () => Promise.resolve(),
    async *read() {
      yield new TextEncoder().encode(await answer?.());
    },
  };
  const unreachable = new ClusterError("NO_CLUSTER", "no route");
  using _ssh = inject(Session.prototype, "inspect", () => (destination) => {
    return Promise.resolve(destination === host?.destination ? host as Host : unreachable);
  });
  const args = parseFlags(["node1", ...flags], REMOVE.flags);
  using _run = inject(versionCommand, "run", () => (_, context) => {
    return REMOVE.run(args, { ...context, standardStreams: () => streams as never });
  });
  const environment = { XDG_CONFIG_HOME: "/config" };
  return await machines.until(machines.start(DESK, ["version"], { environment }).done);
}

Deno.test("a dead holder's stale standby is promoted only with consent", async () => {
  using world = await StandbyWorld.deployed();
  const { machines } = world;
  machines.fileSystem(2).freeBytes = 0;
  await machines.pass(MAX_LOSS_MS);
  world.process(1).kill();
  machines.fileSystem(2).freeBytes = 2 ** 40;
  await machines.pass(20_000);
  assertRun(await remove(world, []), 1, "muster volume adopt shop/db node2", "node1 --yes");
  assertRun(await remove(world, [], () => Promise.resolve("n")), 1, "no data was changed");
  assertEquals(world.running, "");
  assertRun(await remove(world, [], () => Promise.resolve("y")), 0, "node1 is removed");
  assertEquals([world.running, world.violations], ["2:v1", []]);
});

Deno.test("a holder that returns during the question stays, and none is replaced empty", async () => {
  using world = await DeployWorld.of([["--deploys"], ["--deploys"], ["--deploys"]]);
  const file = { volumes: { db: { path: "db" } } };
  assertRun(await world.deploy({ version: "v1" }, file, "--volume-on", "node1"), 0);
  world.process(1).kill();
  await world.machines.pass(20_000);
  const late = async () => {
    await world.boot(1);
    await world.machines.pass(3_000);
    return "y";
  };
  assertRun(await remove(world, [], late), 1, "All of it is lost", "has come back");
  world.process(1).kill();
  await world.machines.pass(20_000);
  assertRun(await remove(world, ["--yes"]), 1, "node1 is removed", "to start it empty");
  assertRun(await remove(world, []), 0, "No volume was recovered");
  assertRun(await remove(world, ["--yes"]), 1, "The recovery is incomplete");
  assertEquals(world.running, "");
  await world.succeed("undeploy", "shop");
  await world.succeed("volume", "delete", "shop/db");
  assertRun(await world.deploy({ version: "v2" }, file), 0);
});

Deno.test("a forgotten holder is given up only if its host does not answer", async () => {
  using world = await VolumeWorld.start();
  const file = { volumes: { files: { path: "files" } } };
  assertRun(await world.deploy({ version: "v1" }, file, "--volume-on", "node2"), 0);
  await world.succeed("volume", "move", "shop/files", "node1");
  const { volumes: [volume] } = JSON.parse(await world.succeed("volume", "list", "--json"));
  world.process(1).kill();
  await world.machines.pass(20_000);
  await forgetTheGone(world.machines);
  const host = { destination: "root@one", node: volume.copies[0].member.id };
  assertRun(
    await remove(world, ["--yes"], undefined, host),
    1,
    "root@one answers and has the data",
  );
  assertRun(await remove(world, ["--yes"]), 0, "gets the old copy on node2", "node1 is removed");
  const returning = world.machines.start(1, [
    "--host",
    "10.0.0.1",
    "--data",
    "/data1",
    "--deploys",
    "--isolate=false",
  ]);
  assertRun(await world.machines.until(returning.done), 4, "removed");
  assertEquals([world.running, typeof volume.movedAt], ["2:v1", "number"]);
});

Deno.test("a forgotten member without volumes is removed by its name", async () => {
  using world = await DeployWorld.of([[], [], []]);
  world.process(1).kill();
  await world.machines.pass(20_000);
  await forgetTheGone(world.machines);
  assertRun(await remove(world, []), 0, "node1 is removed");
  const returning = world.machines.start(1, ["--host", "10.0.0.1", "--data", "/data1"]);
  assertRun(await world.machines.until(returning.done), 4, "removed");
});

Deno.test("a lost volume gets its newest source, unless that is unknown", () => {
  const member = { id: "g", name: "grace" };
  const behind: StandbyView = { member, state: "behind", ageMs: 50, pausedMs: 0 };
  const promotable = { ...behind, isPromotable: true } as const;
  const setAside = (id: string) => [{ member, id, bytes: null, directory: null }];
  const rows: {
    standby?: StandbyView;
    backupAgeMs?: number;
    unused?: ("old" | "unclaimed")[];
    movedAt?: number;
    previousCopies?: PreviousCopyView[];
    expected: string;
  }[] = [
    { standby: promotable, backupAgeMs: 90, expected: "standby" },
    { standby: promotable, backupAgeMs: 10, expected: "backup" },
    { standby: { ...behind, state: "ready" }, backupAgeMs: 10, expected: "standby" },
    { standby: { ...behind, state: "away" }, backupAgeMs: 90, expected: "doubt" },
    { standby: { ...behind, state: "filling", ageMs: null }, backupAgeMs: 90, expected: "backup" },
    { unused: ["old"], movedAt: 5, backupAgeMs: 90, expected: "backup" },
    { unused: ["old"], movedAt: 95, backupAgeMs: 90, expected: "doubt" },
    { unused: ["old"], backupAgeMs: 90, expected: "doubt" },
    { previousCopies: setAside("19700101T000000Z"), backupAgeMs: 90, expected: "backup" },
    { previousCopies: setAside("19700101T000001Z"), backupAgeMs: 90, expected: "doubt" },
    { previousCopies: setAside("undated"), backupAgeMs: 90, expected: "doubt" },
    { unused: ["unclaimed"], backupAgeMs: 90, expected: "doubt" },
    { unused: ["old"], expected: "copy" },
    { unused: ["old", "old"], expected: "doubt" },
    { expected: "nothing" },
  ];
  for (const [at, { backupAgeMs, unused = [], expected, ...more }] of rows.entries()) {
    const place = { app: "shop", name: "db" };
    const copies = unused.map((state) => ({ member, state, bytes: null, directory: null }));
    const volume: VolumeView = { ...place, kind: "single", path: "db", copies, ...more };
    const backedUpAt = backupAgeMs === undefined ? null : 100 - backupAgeMs;
    const [lost] = chooseSources([volume], { now: 100, volumes: [{ ...place, backedUpAt }] });
    assertEquals(lost?.chosen?.kind ?? (lost?.doubt ? "doubt" : "nothing"), expected, `row ${at}`);
  }
});
