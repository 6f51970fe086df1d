/** The top-level `secrets` of an application. */
import { assert, assertEquals, assertMatch } from "@std/assert";
import { REPLACED_KEPT_MS } from "../../../../lib/hosting/secrets/limits.ts";
import type { Run } from "../../../support/cli_harness.ts";
import { DESK } from "../../../cli/simulated_machines.ts";
import { assertRun, DAEMON, DeployWorld } from "../deploy_world.ts";

const ACCEPTS = ["--deploys"];
const ALL = { secrets: "*" };

function set(world: DeployWorld, name: string, value: string): Promise<Run> {
  return world.machines.until(world.start(["secret", "set", "shop", name], DESK, value).done);
}

/** The secrets of the programs that run, as `1:A=a,B=b 2:A=a`. */
function running({ started }: DeployWorld): string {
  return started.filter(({ isRunning }) => isRunning).map(({ machine, secrets }) =>
    `${machine}:${Object.entries(secrets).map((entry) => entry.join("="))}`
  ).sort().join(" ");
}

Deno.test("top-level secrets reach hooks and programs, also on approved machines only", async () => {
  using world = await DeployWorld.of([[...ACCEPTS, "--tag", "role=web"]]);
  for (const machine of [2, 3]) await world.add(machine, "--join", ACCEPTS);
  const on = { role: "web" };
  const programs = { app: { ...DAEMON, on, env: { B: "own" }, secrets: ["OWN"] } };
  const file = { programs, secrets: ["A", "B"] };
  for (const name of ["A", "OWN", "UNUSED"]) assertRun(await set(world, name, "a"), 0);
  assertRun(await world.deploy({ version: "v1" }, file), 1, "lacks the secret B");
  assertRun(await set(world, "B", "b"), 0);
  const clash = await world.deploy({ version: "v1" }, { ...file, env: { A: "" } });
  assertRun(clash, 2, '"env" also sets A');
  assertRun(await world.deploy({ version: "v1" }, file, "--approve", "node2"), 0);
  assertEquals(
    world.started.map(({ name, machine, secrets }) => `${name} ${machine} ${Object.keys(secrets)}`)
      .sort(),
    ["app 1 A,OWN", "install 1 A,B,OWN", "install 2 A,B", "migrate 1 A,B,OWN"],
  );
  const starts = world.started.length;
  assertRun(await set(world, "B", "new"), 0);
  assertRun(await set(world, "A", "new"), 0, "now runs with the new value");
  assertEquals([running(world), world.started.length], ["1:A=new,OWN=a", starts + 1]);
  assertRun(await world.run("secret", "delete", "shop", "B"), 1, "B is in use");
});

Deno.test('with "*", adding or deleting a secret is a rollout, which may fail', async () => {
  using world = await DeployWorld.of([ACCEPTS]);
  const remove = (name: string) => world.run("secret", "delete", "shop", name);
  const list = () => world.succeed("secret", "list");
  const file = { ...ALL, env: { MODE: "live" } };
  assertRun(await world.deploy({ version: "v1" }, file), 0);
  for (const name of ["PORT", "MUSTER_TOKEN", "MODE"]) assertRun(await set(world, name, "x"), 0);
  assertEquals(world.record?.rollouts.length, 1);
  assertRun(await set(world, "A", "a"), 0, "now runs with the new value");
  assertRun(await world.deploy({ version: "v2" }, file), 0, "leaves out PORT, MUSTER_TOKEN, MODE");
  assertEquals(running(world), "1:A=a");

  // Neither change comes back with a reboot, a rollback or another secret.
  assertRun(await set(world, "BAD", "wrong"), 1, "stored but not live", "app of v2 broke");
  world.broken.add(1);
  assertRun(await remove("A"), 1, "stored but not live");
  world.broken.clear();
  await world.machines.pass(REPLACED_KEPT_MS + 2_000);
  world.process(1).kill();
  await world.boot(1);
  await world.runs("1:v2");
  assertRun(await world.run("rollback", "shop"), 0);
  assertRun(await set(world, "C", "c"), 0);
  assertEquals(running(world), "1:A=a,C=c");
  assertMatch(await list(), /A .*deleted; not rolled out.*\n.*BAD .*programs do not get it/);
  assertRun(await set(world, "BAD", "wrong"), 1, "set BAD");

  assertRun(await remove("BAD"), 0);
  assertRun(await remove("A"), 0, "shop now runs without A");
  assertEquals(running(world), "1:C=c");
  assertRun(await remove("A"), 1, "shop has no secret A");
  assert(!/ (A|BAD) /.test(await list()));
  assertRun(await world.deploy({ version: "v1" }, file), 0, "is up to date");
  assertRun(await world.deploy({ version: "v3" }, { secrets: ["A"] }), 1, "lacks the secret A");
  assertRun(await set(world, "A", "again"), 0);
  assertEquals(running(world), "1:A=again,C=c");
});

Deno.test('with "*", a member that missed changes is named, and catches up', async () => {
  using world = await DeployWorld.of([ACCEPTS, ACCEPTS, ACCEPTS]);
  for (const name of ["A", "OLD", "FIRST"]) assertRun(await set(world, name, "a"), 0);
  assertRun(await world.deploy({ version: "v1" }, ALL), 0);
  // The first deletion needs every voter to confirm its version.
  assertRun(await world.run("secret", "delete", "shop", "FIRST"), 0);
  world.process(3).kill();
  assertRun(await set(world, "NEW", "n"), 1, "node3 may still run");
  assertRun(await world.run("secret", "delete", "shop", "OLD"), 1, "node3 may still run");
  await world.machines.pass(REPLACED_KEPT_MS + 2_000);
  await world.boot(3);
  const expected = "1:A=a,NEW=n 2:A=a,NEW=n 3:A=a,NEW=n";
  await world.until(() => running(world) === expected, () => running(world));

  // A member on which the next release fails keeps its own, without the secret that is gone.
  world.process(3).kill();
  assertRun(await world.run("secret", "delete", "shop", "A"), 1, "node3 may still run");
  assertRun(await world.deploy({ version: "v2", fails: { install: [3] } }, ALL), 0);
  await world.boot(3);
  await world.runs("1:v2 2:v2 3:v1");
  assertEquals(running(world), "1:NEW=n 2:NEW=n 3:NEW=n");
});
