import { assertEquals } from "@std/assert";
import type { JsonObject } from "../../../../lib/base/core/mod.ts";
import { assertRun, DAEMON, DeployWorld } from "../deploy_world.ts";

const ISOLATES = ["--deploys", "--isolate"];
const CRON = { command: ["app"], cron: "0 0 29 2 *" };
const SWEPT_MS = 130_000;

function withCron(prefix: string, count = 1): JsonObject {
  const programs = Array.from({ length: count }, (_, at) => [`${prefix}${at}`, CRON]);
  return { programs: { app: DAEMON, ...Object.fromEntries(programs) }, queues: { mail: {} } };
}

async function cronQueues(world: DeployWorld): Promise<string> {
  return (await world.succeed("queue", "list")).match(/(?<=muster\.cron:shop:)\w+/g)?.join() ?? "";
}

async function deployToken(world: DeployWorld): Promise<string[]> {
  await world.succeed("role", "ci", "deploy:shop*");
  return ["--token", (await world.succeed("token", "create", "--role", "ci")).trim()];
}

Deno.test("a removed cron program's queue is deleted once its last run has ended", async () => {
  using world = await DeployWorld.of([ISOLATES]);
  assertRun(await world.deploy({ version: "a" }, withCron("a")), 0);
  await world.succeed("schedule", "run", "shop/a0");
  await world.runs("1:a 1:a");
  for (const version of "bcd") assertRun(await world.deploy({ version }, withCron(version)), 0);
  assertRun(await world.deploy({ version: "e", fails: { app: [1] } }, withCron("e")), 1);
  await world.machines.pass(SWEPT_MS);
  // A rollback would bring back c0, with its history.
  assertEquals([await cronQueues(world), world.running], ["a0,c0,d0", "1:a 1:d"]);
  await world.succeed("undeploy", "shop");
  // Nothing but their names tells the next master of them, as after an upgrade.
  await world.reboot(1);
  await world.machines.pass(SWEPT_MS);
  assertEquals(await cronQueues(world), "");
  await world.succeed("queue", "show", "mail");
});

Deno.test("a deploy token cannot use up the queues, or a member's programs", async () => {
  using world = await DeployWorld.of([ISOLATES]);
  const token = await deployToken(world);
  const deploy = (version: string, count: number, ...flags: string[]) =>
    world.deploy({ version }, withCron(version, count), ...flags);
  assertRun(await deploy("a", 0), 0);
  assertRun(await deploy("a", 17, ...token), 4, "more than 17 programs");
  assertRun(await deploy("a", 50), 0);
  for (const version of "bc") assertRun(await deploy(version, 50, ...token), 0);
  assertRun(await deploy("d", 50, ...token), 1, "at most 192 queues");
  await world.machines.pass(SWEPT_MS);
  assertRun(await deploy("d", 50, ...token), 0);
});

Deno.test("a deploy token cannot use up the secrets", async () => {
  using world = await DeployWorld.of([ISOLATES]);
  const token = await deployToken(world);
  assertRun(await world.deploy({ version: "v1" }), 0);
  const set = (app: string, count: number, value: string, ...flags: string[]) => {
    const input = Array.from({ length: count }, (_, at) => `KEY${at}=${value}\n`).join("");
    world.machines.files.set("/secrets.env", input);
    return world.run("secret", "import", app, "/secrets.env", ...flags);
  };
  assertRun(await set("shop", 257, "a", ...token), 1, "at most 256 secrets");
  assertRun(await set("shop", 4, "a".repeat(60_000), ...token), 1, "196608 bytes");
  assertRun(await set("shop-a", 200, "a", ...token), 0);
  assertRun(await set("shop-b", 200, "a", ...token), 1, "not deployed");
  assertRun(await set("shop", 300, "a"), 0);
  assertRun(await set("shop", 300, "b", ...token), 0);
});
