/** Tests `machine remove` of a member that is down, on a simulated cluster without SSH. */
import { assertEquals } from "@std/assert";
import { ClusterError } from "../../../lib/base/core/mod.ts";
import { parseFlags } from "../../../lib/cli/arguments/flags.ts";
import { versionCommand } from "../../../lib/cli/commands/version_command.ts";
import { chooseSources } from "../../../lib/cli/machine/lost_volumes.ts";
import { machineCommand } from "../../../lib/cli/machine/mod.ts";
import { Session } from "../../../lib/cli/machine/session.ts";
import type { StandbyView, VolumeView } from "../../../lib/hosting/apps/protocol/mod.ts";
import { assertRun, DeployWorld, inject } from "../../hosting/apps/deploy_world.ts";
import { MAX_LOSS_MS, StandbyWorld } from "../../hosting/apps/standby/standby_world.ts";
import type { Run } from "../harness.ts";
import { DESK } from "../simulated_machines.ts";

const REMOVE = await machineCommand.subcommands!["remove"]!();

/** Removes node1. With `answer` it has a terminal, which it gets by running as `muster version`. */
async function remove(
  { machines }: DeployWorld,
  flags: string[],
  answer?: () => Promise<string>,
): Promise<Run> {
  const token = String(machines.files.get("/data1/admin.token")).trim();
  const logins = { current: "a", contexts: { a: { addresses: ["10.0.0.2:8001"], token } } };
  machines.files.set("/config/muster.contexts.json", JSON.stringify(logins));
  const streams = {
    isInteractive: () => answer !== undefined,
    write: () => Promise.resolve(),
    async *read() {
      yield new TextEncoder().encode(await answer?.());
    },
  };
  const unreachable = () => Promise.resolve(new ClusterError("NO_CLUSTER", "no route"));
  using _ssh = inject(Session.prototype, "inspect", () => unreachable);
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
  assertRun(await remove(world, [], () => Promise.resolve("n")), 1, "nothing was changed");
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
  assertEquals(world.running, "");
  await world.succeed("undeploy", "shop");
  await world.succeed("volume", "delete", "shop/db");
  assertRun(await world.deploy({ version: "v2" }, file), 0);
});

Deno.test("a lost volume gets its newest source, unless that is unknown", () => {
  const member = { id: "g", name: "grace" };
  const behind: StandbyView = { member, state: "behind", ageMs: 50, pausedMs: 0 };
  const promotable = { ...behind, isPromotable: true } as const;
  const rows: {
    standby?: StandbyView;
    backupAgeMs?: number;
    unused?: ("old" | "unclaimed")[];
    expected: string;
  }[] = [
    { standby: promotable, backupAgeMs: 90, expected: "standby" },
    { standby: promotable, backupAgeMs: 10, expected: "backup" },
    { standby: { ...behind, state: "ready" }, backupAgeMs: 10, expected: "standby" },
    { standby: { ...behind, state: "away" }, backupAgeMs: 90, expected: "doubt" },
    { standby: { ...behind, state: "filling", ageMs: null }, backupAgeMs: 90, expected: "backup" },
    { unused: ["old"], backupAgeMs: 90, expected: "backup" },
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
