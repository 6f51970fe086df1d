/**
 * Tests, on a simulated cluster, that `"users": "image"` runs only on members with a pool of user
 * ids. The simulation has no sandboxes, so the image exists only in the release's record.
 */
import { assertEquals, assertStringIncludes } from "@std/assert";
import type { JsonObject } from "../../../../lib/base/core/mod.ts";
import { AppImages } from "../../../../lib/hosting/apps/agent/app_images.ts";
import { UnpackedLayers } from "../../../../lib/hosting/apps/images/mod.ts";
import { APPS_SERVICE, type ProjectView } from "../../../../lib/hosting/apps/protocol/mod.ts";
import { faultsOfApp } from "../../../../lib/monitoring/health/mod.ts";
import type { Run } from "../../../support/cli_harness.ts";
import { assertRun, DAEMON, inject } from "../deploy_world.ts";
import { FLAGS, STANDBY_FILE, StandbyWorld } from "../standby/standby_world.ts";

const WITH_POOL = [...FLAGS, "--user-pool", "/run/pool"];
/** The exit code for `NOT_SUPPORTED`. */
const UNSUPPORTED = 4;
const IMAGE = {
  source: "docker.io/library/shop:1",
  digest: `sha256:${"a".repeat(64)}`,
  architecture: "amd64",
  layers: [["b".repeat(64), 1]],
  config: {
    entrypoint: [],
    cmd: [],
    env: {},
    workingDir: "",
    user: "",
    stopSignal: "",
    ports: [],
    volumes: [],
    hasHealthcheck: false,
  },
};

function withoutSandboxes(): Disposable {
  const patches = new DisposableStack();
  patches.use(inject(UnpackedLayers.prototype, "unpack", () => () => Promise.resolve()));
  for (const method of ["prepare", "seedVolume"] as const) {
    patches.use(inject(AppImages.prototype, method, () => () => Promise.resolve()));
  }
  patches.use(inject(AppImages.prototype, "sandbox", () => (_release, base) => base));
  return patches;
}

function ask(world: StandbyWorld, request: object): Promise<Run> {
  return world.run("call", APPS_SERVICE, JSON.stringify(request));
}

/** Starts to roll out the files of the first release again, now with the image's users. */
async function deployImage(world: StandbyWorld, file: JsonObject, more = {}): Promise<Run> {
  const { releases, rollouts } = world.record!;
  const application = { name: "shop", image: "shop:1", users: "image", ...file };
  const { files } = releases.find(({ number }) => number === 1)!;
  const after = rollouts[0]!.number;
  const request = { op: "deploy", application, files, source: "node2", after, image: IMAGE };
  const run = await ask(world, { ...request, ...more });
  await world.until(() => world.record?.rollouts[0]?.endedAt !== null, () => "it has not ended");
  return run;
}

async function restart(world: StandbyWorld, machine: number, flags: string[]): Promise<void> {
  await world.reboot(machine, flags);
  await world.machines.pass(10_000);
}

Deno.test("programs and migrate with real users run only on members with a pool", async () => {
  using _patches = withoutSandboxes();
  using world = await StandbyWorld.start();
  assertRun(await world.deploy({ version: "v1" }), 0);
  const file = { migrate: ["sh", "migrate"], programs: { app: DAEMON } };
  const refused = await deployImage(world, file);
  assertRun(
    refused,
    UNSUPPORTED,
    "no pool of user ids on node1, node2, node3",
    "muster machine upgrade",
  );
  assertEquals(world.record?.lastRelease, 1);

  await restart(world, 3, WITH_POOL);
  const project = await ask(world, { op: "project", project: "mall" });
  const { hosts = [] }: ProjectView = JSON.parse(project.out);
  assertEquals(hosts.map(({ hasUserPool }) => hasUserPool), [false, false, true]);
  const migrations = world.ran("migrate", "v1");
  assertRun(await deployImage(world, file), 0);
  await world.runs("3:v1");
  assertEquals(world.ran("migrate", "v1"), [...migrations, 3]);
  assertStringIncludes(await world.succeed("why", "shop/app"), "lacks --user-pool");

  {
    // A member that installed the release and then lost its pool must still forward to the others.
    const noPool = () => Promise.reject(new Error("no pool"));
    using _lost = inject(UnpackedLayers.prototype, "unpack", () => noPool);
    await restart(world, 1, FLAGS);
    assertEquals((await world.view()).members.map(({ release }) => release), [2, 2, 2]);
  }

  await world.succeed("rollback", "shop");
  await world.runs("1:v1 2:v1 3:v1");
  await restart(world, 3, FLAGS);
  assertRun(await world.run("rollback", "shop", "2"), UNSUPPORTED, "no pool of user ids");
  assertEquals(world.record?.live?.release, 1);
});

Deno.test("volumes with real users and their standby stay on members with a pool", async () => {
  using _patches = withoutSandboxes();
  using world = await StandbyWorld.start();
  // The first release only uploads the files.
  const idle = { programs: { idle: { command: ["app"], cron: "0 0 29 2 *" } } };
  assertRun(await world.deploy({ version: "v1" }, idle), 0);
  for (const machine of [2, 3]) await restart(world, machine, WITH_POOL);
  const file = { ...STANDBY_FILE, volumes: { db: { path: "/db" }, files: { path: "/files" } } };
  assertRun(await deployImage(world, file, { volumeOn: "node1" }), 1, "it lacks --user-pool");
  assertRun(await deployImage(world, file), 0);
  await world.protects(2, 3);
  assertRun(await world.run("volume", "move", "shop/db", "node1"), 1, "pool");
  await world.succeed("drain", "node2");
  await world.protects(3);
  await restart(world, 2, FLAGS);
  assertStringIncludes((await world.standbyView()).problem ?? "", "has --user-pool");

  assertRun(await deployImage(world, { ...file, standby: false }), 0);
  await restart(world, 3, FLAGS);
  const advice = "no pool of user ids on node3. Run muster machine upgrade";
  assertStringIncludes(JSON.stringify(faultsOfApp(await world.view())), advice);
  assertRun(await deployImage(world, file), UNSUPPORTED, advice);
  await restart(world, 3, WITH_POOL);
  await world.runs("3:v1");
});
