import { assertEquals, assertStringIncludes } from "@std/assert";
import type { JsonObject } from "../../../../../lib/base/core/mod.ts";
import { AppPlans } from "../../../../../lib/hosting/apps/agent/app_plans.ts";
import { AppRelays } from "../../../../../lib/hosting/apps/agent/app_relays.ts";
import { assertRun, DeployWorld, inject } from "../../deploy_world.ts";
import { daemons } from "../../placement/placement_world.ts";

const flagsOf = (n: number) => ["--deploys", "--tag", `n=${n}`];
const V1 = { version: "v1" };
const volumes = { data: { path: "data" } };

/** The lines of a dry run about the loss of a host. */
async function forecast(
  world: DeployWorld,
  file: JsonObject,
  ...flags: string[]
): Promise<string[]> {
  const run = await world.deploy(V1, file, "--dry-run", "--json", ...flags);
  assertRun(run, 0);
  const { effects, advice } = JSON.parse(run.out).hostLoss;
  return [...effects, ...advice];
}

Deno.test("a deploy says what the loss of a host would do, and what would help", async () => {
  using world = await DeployWorld.of([1, 2, 3].map(flagsOf));
  assertRun(await world.deploy(V1), 0, "If any one member fails: shop keeps running");
  assertEquals(await forecast(world, daemons({ web: { replicas: 1, http: { port: 3000 } } })), [
    "If node1 fails: shop/web is rescheduled after a pause",
    'Give shop/web "replicas": 2, if two can run at once',
    'Give shop/web "domain" or "forward": true in "http", or a move changes its address',
  ]);
  const file = daemons({ beat: { singleton: true }, lone: { on: { n: "3" } } });
  assertEquals(await forecast(world, file), [
    "If node3 fails: shop/lone stops",
    "If one of node1, node2, node3 fails: shop/beat is rescheduled after a pause",
    'shop/lone needs a second member that may vote, matches "on", is up and is not drained',
  ]);

  world.process(3).kill();
  await world.machines.pass(30_000);
  assertEquals(await forecast(world, daemons({ beat: { singleton: true } })), [
    "If one of node1, node2 fails: shop/beat stops",
    "The quorum, which failovers and queues need, survives only with three voters up: see muster machine add",
  ]);
});

Deno.test("a deploy's advice names what else it needs to work", async () => {
  const flags = ["--deploys", "--isolate"];
  using world = await DeployWorld.of([flags, flags]);
  const adviceFor = async (file: JsonObject, ...more: string[]) =>
    (await forecast(world, file, ...more)).at(-1) ?? "";
  const withStandby = { volumes, standby: true };
  assertStringIncludes(await adviceFor(withStandby), "standby of shop needs three voters");

  await world.add(3, "--voter", []);
  await world.add(4, "--join", flags);
  await world.machines.pass(3_000);
  const onJoined = ["--approve", "node4", "--volume-on", "node4"];
  const unmigrated = { volumes, migrate: undefined as never };
  assertStringIncludes(await adviceFor(unmigrated, ...onJoined), "on a member that may vote");

  const site = (http: JsonObject) => daemons({ web: { replicas: 1, http } });
  const tls = { cert: "plan", key: "plan" };
  assertStringIncludes(await adviceFor(site({ port: 443, tls })), "Only the member that runs");
  assertStringIncludes(await adviceFor(site({ port: 0 })), "Only the member that runs");

  await world.succeed("drain", "node2");
  assertStringIncludes(await adviceFor(withStandby), "is not drained");
  assertStringIncludes(await adviceFor(daemons({ web: { replicas: 2 } })), "may vote");
});

Deno.test("a new volume goes beside one that its application depends on", async () => {
  // Simulated members have no proxy, so only the master sees the private ports.
  using _relays = inject(AppRelays.prototype, "of", () => () => []);
  using _ports = inject(
    AppPlans.prototype,
    "supervised",
    (supervised) =>
      function (this: AppPlans, ...given) {
        return supervised.apply(this, given).map(({ tcp: _tcp, ...plan }) => {
          const { checkRestartMs: _check, ...supervision } = plan.supervision;
          return { ...plan, supervision };
        });
      },
  );
  using world = await DeployWorld.of([1, 2, 3].map(flagsOf));
  const db = { name: "db", volumes, ...daemons({ main: { tcp: { port: 15432 } } }) };
  const pool = { name: "pool", uses: ["db/main"], ...daemons({ main: { tcp: { port: 16432 } } }) };
  assertRun(await world.deploy(V1, db, "--volume-on", "node2"), 0);
  assertRun(await world.deploy(V1, pool), 0, "If node2 fails: pool needs db/main, which stops");

  const shop = { uses: ["pool/main"], volumes };
  assertEquals(await forecast(world, shop), [
    "If node2 fails: shop/app stops; shop needs db/main, which stops",
    ...["shop", "db"].map((app) =>
      `Add "standby": true to ${app}, for a second copy that takes over; that needs --isolate`
    ),
  ]);
  const tagged = { ...shop, ...daemons({ app: { on: { n: "3" } } }) };
  assertRun(await world.deploy(V1, tagged, "--dry-run"), 0, "empty on node3", 'matches "on"');
  assertRun(await world.deploy(V1, shop, "--dry-run", "--volume-on", "node3"), 0, "empty on node3");
  await world.run("drain", "node2");
  assertRun(await world.deploy(V1, shop, "--dry-run"), 0, "empty on node1");
  await world.succeed("drain", "node2", "--undo");
  assertRun(await world.deploy(V1, shop), 0, "empty on node2", "depends on db/data on node2");

  await world.succeed("stop", "db/main");
  await world.machines.pass(3_000);
  assertEquals(await forecast(world, pool), ["No member that is up runs db/main"]);
  const { out } = await world.deploy(V1, pool, "--dry-run", "--json");
  assertEquals(JSON.parse(out).hostLoss.idle, ["db/main"]);
});

Deno.test("a first deploy warns of a host's loss only if its copies will not cover that", async () => {
  using world = await DeployWorld.of([1, 2, 3].map(flagsOf));
  const tcp = { port: 15432, primary: "http://127.0.0.1:$PORT/" };
  const database = (copies: number, on: JsonObject = {}) => ({
    volumes: { data: { path: "data", copies } },
    programs: { app: { command: ["app"], tcp, on } },
  });
  const { out } = await world.deploy(V1, database(3), "--dry-run");
  assertEquals(out.split("\n").filter((line) => line.includes("fail")), [
    "shop can fail over only once three copies are ready: see muster volume list shop",
  ]);
  for (const file of [database(1), database(3, { n: "1" })]) {
    assertEquals((await forecast(world, file))[0], "If node1 fails: shop/app stops");
  }
});
