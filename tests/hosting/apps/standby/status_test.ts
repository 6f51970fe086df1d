import { assert, assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import { METRICS_SERVICE } from "../../../../lib/monitoring/metrics/mod.ts";
import { prometheusText } from "../../../../lib/monitoring/metrics/prometheus/mod.ts";
import type { Finding, Health } from "../../../../lib/monitoring/health/mod.ts";
import { assertRun } from "../deploy_world.ts";
import { MAX_LOSS_MS, STANDBY_FILE, StandbyWorld } from "./standby_world.ts";

const V1 = { version: "v1" };

/** The problems and events that concern standbys. */
async function findings(world: StandbyWorld): Promise<Finding[]> {
  const list: Health = JSON.parse(await world.succeed("status", "--json")).attention;
  return [...list.problems, ...list.events].filter(({ code }) =>
    /^(STANDBY|HOLDER|OLD)_/.test(code)
  );
}

/** Runs a command, during which no problem of a standby may appear. */
async function runQuietly(world: StandbyWorld, ...args: string[]): Promise<string> {
  let isDone = false;
  const done = world.start(args).done.finally(() => isDone = true);
  while (!isDone) {
    await world.machines.pass(300);
    assertEquals(await findings(world), []);
  }
  assertRun(await done, 0);
  return (await done).out;
}

async function metricsOf(world: StandbyWorld): Promise<string> {
  const reply = await world.succeed("call", `node${await world.master()}`, METRICS_SERVICE);
  return prometheusText(JSON.parse(reply));
}

Deno.test("a standby counts as protection only when ready, and planned work is quiet", async () => {
  using world = await StandbyWorld.start();
  world.write(V1, STANDBY_FILE);
  const first = await runQuietly(world, "deploy", "/shop");
  assertMatch(first, /^shop can fail over once/m);
  assertEquals(first.includes("fails:"), false, first);
  await world.protects(1, 2);
  const pauses = "shop/app fails over after a pause, without the latest writes";
  assertStringIncludes(await runQuietly(world, "deploy", "/shop", "--force"), pauses);
  assertRun(await world.run("status", "--verbose"), 0, pauses);
  for (const command of [["status", "--verbose"], ["volume", "list"], ["releases", "shop"]]) {
    assertRun(await world.run(...command), 0, "shop: the asynchronous standby on node2 is ready (");
  }
  assertMatch(await metricsOf(world), /standby_ready{app="shop"} 1[^]*_age_seconds{app="shop"} \d/);
  for (const change of [{ standby: false }, { volumes: { db: { path: "db" } } }]) {
    const run = await world.deploy(V1, { ...STANDBY_FILE, ...change }, "--dry-run");
    assertRun(run, 0, "If node1 fails: shop/app stops");
  }

  assertMatch(
    await runQuietly(world, "volume", "move", "shop/db", "node2"),
    /^Moving shop\/db, shop\/files to node2\nStarting.*\n.*standby on node1 .*\nshop\/db is on node2\s*$/,
  );
  await runQuietly(world, "drain", "node2");
  await world.protects(1, 2);

  world.process(2).kill();
  await world.machines.pass(30_000);
  const [away] = await findings(world);
  assertEquals([away?.code, away?.cause], ["STANDBY_FAILING", "MEMBER_DOWN:node2"]);
  // node3 has no copy, but the lease needs its vote.
  assertRun(await world.run("status", "--verbose"), 0, "If node3 fails:\n  shop/app stops");
});

Deno.test("problems lead from failing rounds to the command that promotes", async () => {
  using world = await StandbyWorld.deployed();
  const { machines } = world;
  const follow = ({ next }: Finding) => world.run(...next.split(" ").slice(1));
  machines.fileSystem(2).freeBytes = 0;
  await machines.pass(15_000);
  assertEquals(await findings(world), []);
  await machines.pass(MAX_LOSS_MS);
  assertRun(
    await world.run("status", "--verbose"),
    0,
    "too far behind",
    "disk is full",
    "shop/app stops",
  );
  assertStringIncludes(await metricsOf(world), 'muster_standby_ready{app="shop"} 0');
  assertStringIncludes(await metricsOf(world), 'muster_standby_age_seconds{app="shop"} ');

  world.process(1).kill();
  machines.fileSystem(2).freeBytes = 2 ** 40;
  await machines.pass(30_000);
  const [waiting] = await findings(world);
  assertEquals([waiting?.code, waiting?.cause], ["STANDBY_NOT_PROMOTED", undefined]);
  await world.succeed("remove", "node1");
  const list = await world.succeed("volume", "list");
  assert(list.includes(waiting!.next) && !list.includes("restore"), list);
  assertRun(await follow(waiting!), 0, "writes since 20", "shop/db is on node2");
});

Deno.test("a failover says what may be missing, and where the old holder keeps it", async () => {
  using world = await StandbyWorld.deployed();
  await world.succeed("transfer", "node3");
  await world.machines.pass(5_000);
  world.process(1).kill();
  await world.machines.pass(12_000);
  assertRun(await world.run("volume", "list"), 0, "standby on node2 takes over by itself");
  await world.protects(2, 3);
  assertRun(await world.run("status"), 0, "failed over from node1", "may be missing");

  await world.boot(1);
  await world.machines.pass(10_000);
  const found = (await findings(world)).filter(({ subject }) => subject.name !== "shop/files");
  assertEquals(found.map(({ code }) => code), [
    "OLD_FILES_KEPT",
    "STANDBY_PROMOTED",
    "HOLDER_RETURNED",
  ]);
  const [kept] = found as [Finding];
  assertStringIncludes(kept.message, "muster volume compare shop/db --node node1 --copy 2");
  await world.succeed(...kept.message.match(/Then run muster (.+) to free/)![1]!.split(" "));
  assert((await findings(world)).every(({ id }) => id !== kept.id));
});

Deno.test("a former holder's files and their fault are named, also without standby", async () => {
  using world = await StandbyWorld.deployed();
  await world.machines.fileSystem(1).remove("/data1/volumes/shop/files");
  await world.protects(2, 3);
  assertRun(await world.run("status"), 0, "The cause was that the files on node1 are missing");
  await world.succeed("transfer", "node3");
  world.process(2).kill();
  await world.until(() => world.holder === 3, () => "no failover");
  await world.machines.pass(20_000);
  assertRun(await world.deploy({ version: "v2" }, { ...STANDBY_FILE, standby: undefined }), 0);
  await world.boot(2);
  await world.machines.pass(10_000);
  const kept = (await findings(world)).find(({ id }) => id === "OLD_FILES_KEPT:shop/db");
  assertMatch(
    kept?.message ?? "",
    /node2 may have writes .* muster volume compare shop\/db --node node2 shows .*db.previous-\S+ on node1/,
  );
});

Deno.test("the files of every failover are named, and kept while no other copy answers", async () => {
  using world = await StandbyWorld.deployed();
  const advice = async () =>
    (await findings(world)).find(({ id }) => id === "OLD_FILES_KEPT:shop/db")?.message ?? "";
  const failOver = async (holder: number, next: number, standby: number) => {
    world.process(holder).kill();
    await world.protects(next, standby);
    await world.boot(holder);
    await world.machines.pass(10_000);
  };
  await failOver(1, 2, 3);
  await failOver(2, 3, 1);
  assertMatch(
    await advice(),
    /compare shop\/db --node node2 --copy .* Then run .*\/data1\S+db.previous-\S+ on node1/,
  );

  await world.succeed("transfer", "node1");
  await world.machines.pass(5_000);
  world.process(3).kill();
  await world.machines.pass(5_000);
  assertMatch(await advice(), /--node node2.*Delete nothing/);
  assert(!(await advice()).includes("volume delete"));
  await world.protects(1, 2);
  assertMatch(await advice(), /data1.*(data2|--node node2)|(data2|--node node2).*data1/);
});

Deno.test("a move that ends in a failover fails, and says what may be missing", async () => {
  using world = await StandbyWorld.start();
  assertRun(await world.deploy(V1, { ...STANDBY_FILE, standby: { afterMs: 20_000 } }), 0);
  await world.protects(1, 2);
  await world.succeed("transfer", "node3");
  await world.machines.pass(5_000);
  const move = world.start(["volume", "move", "shop/db", "node2"]);
  await world.until(() => world.record?.standby?.handover?.step === "stop", () => "no handover");
  using _silent = world.dropRenewals();
  assertRun(await world.machines.until(move.done), 1, "may be missing");
});
