import { assertEquals, assertStringIncludes } from "@std/assert";
import { readApplication } from "../../../../../lib/hosting/apps/config/mod.ts";
import { assessRelease } from "../../../../../lib/hosting/apps/master/status/assessed.ts";
import { type AssessedApp, risksOf } from "../../../../../lib/hosting/apps/placement/mod.ts";
import { METRICS_SERVICE } from "../../../../../lib/monitoring/metrics/mod.ts";
import { prometheusText } from "../../../../../lib/monitoring/metrics/prometheus/mod.ts";
import { assertRun, DeployWorld } from "../../deploy_world.ts";
import { copiesOf, daemons, runsOn } from "../../placement/placement_world.ts";

const flagsOf = (n: number) => ["--deploys", "--tag", `n=${n}`, "--tag", `java=${n > 1}`];

/** What `status` says once the members have reported. It must exit with 0. */
async function statusOf(world: DeployWorld): Promise<{ problems: string[]; risks: string[] }> {
  await world.machines.pass(3_000);
  const { problems, risks } = JSON.parse(await world.succeed("status", "--json")) as {
    problems: { message: string }[];
    risks: { member: { name: string }; effect: string; programs: string[] }[];
  };
  return {
    problems: problems.map(({ message }) => message),
    risks: risks.flatMap(({ member, effect, programs }) =>
      programs.map((program) => `${program} ${effect} ${member.name}`)
    ).sort(),
  };
}

Deno.test("status, why and metrics predict a member's failure, and then report it", async () => {
  using world = await DeployWorld.of([1, 2, 3].map(flagsOf));
  const file = daemons({
    beat: { singleton: true },
    lone: { on: { n: "3" } },
    one: { replicas: 1 },
    tomcat: { on: { java: "true" } },
    web: { replicas: 3 },
  });
  assertRun(await world.deploy({ version: "v1" }, file), 0);
  assertEquals(await statusOf(world), {
    problems: [],
    risks: [`beat pauses node${copiesOf(world, "beat")}`, "lone stops node3", "one pauses node1"],
  });
  assertRun(await world.run("status", "--verbose"), 0, "If node3 fails:\n  shop/lone stops");
  assertRun(await world.run("status", "--cluster", "--json"), 0, "fail without losing the quorum");
  assertRun(await world.run("why", "shop/one"), 0, "enough replicas", "rescheduled after a pause");
  assertRun(await world.run("why", "shop/tomcta"), 1, 'did you mean "shop/tomcat"');
  assertRun(await world.run("why", "shp/web"), 1, 'No application "shp"');

  world.process(3).kill();
  await world.machines.pass(40_000);
  assertEquals(await statusOf(world), {
    problems: [
      "shop/lone runs nowhere",
      "shop/tomcat is missing 1 of its 2 members",
      "shop/web is missing 1 of its 3 replicas",
    ],
    // The next failure ends the quorum, and with it all locks and rescheduling.
    risks: ["beat stops node1", "beat stops node2", "one stops node1", "tomcat stops node2"],
  });
  await world.succeed("health");
  const { members } = JSON.parse(await world.succeed("why", "shop/tomcat", "--json"));
  assertEquals(members.map(({ state }: { state: unknown }) => state), [null, "ready", "down"]);

  await world.boot(3);
  await runsOn(world, "web", [1, 2, 3]);
  await world.succeed("stop", "one");
  assertEquals((await statusOf(world)).problems, []);
  await world.run("drain", "node2");
  assertEquals((await statusOf(world)).problems, []);
  assertRun(await world.run("status"), 0, "node2 is drained");
  world.process(3).kill();
  await world.machines.pass(20_000);
  const metrics = await world.succeed("call", `node${await world.master()}`, METRICS_SERVICE);
  for (
    const line of [
      'muster_app_replicas_missing{app="shop",program="web"} 1',
      'muster_app_replicas_wanted{app="shop",program="one"} 0',
      'muster_app_depends_on_member{app="shop",name="node1",effect="stops"} 1',
      'muster_member_drained{name="node2"} 1',
    ]
  ) assertStringIncludes(prometheusText(JSON.parse(metrics)), line);
});

Deno.test("a singleton that runs nowhere is reported, though its member is up", async () => {
  using world = await DeployWorld.of([flagsOf(1)]);
  assertRun(await world.deploy({ version: "v1" }, daemons({ beat: { singleton: true } })), 0);
  assertEquals((await statusOf(world)).problems, []);
  world.broken.add(1);
  await world.reboot(1);
  await world.machines.pass(30_000);
  assertRun(await world.run("status"), 0, "shop/beat runs nowhere");
});

Deno.test("a copy that is crash-looping is no reserve, also where tags alone place it", async () => {
  using world = await DeployWorld.of([1, 2, 3].map(flagsOf));
  const file = daemons({ tomcat: { on: { java: "true" } } });
  assertRun(await world.deploy({ version: "v1" }, file), 0);
  world.broken.add(3);
  await world.reboot(3);
  await world.machines.pass(30_000);
  assertRun(await world.run("why", "shop/tomcat"), 0, "1 of 2 up", "failing");
  assertEquals((await statusOf(world)).risks, ["tomcat stops node2"]);
});

Deno.test("a risk passes along uses, also in a cycle, but only from the programs used", () => {
  const on = (program: string, id: string, ifFails: string) => ({
    program,
    members: [{ id, name: id, ifFails }],
  });
  const apps: Record<string, unknown> = {
    shop: { programs: [on("web", "ada", "pauses")], uses: ["pool/bouncer"] },
    pool: { programs: [on("bouncer", "ada", "pauses"), on("ui", "eve", "stops")], uses: ["db/pg"] },
    db: { programs: [on("pg", "bob", "stops")], uses: ["shop/web", "pool/bouncer"] },
  };
  assertEquals(
    risksOf("shop", (app) => apps[app] as AssessedApp)
      .map(({ member, effect, programs, uses }) => [member.name, effect, programs, uses]),
    [["ada", "pauses", ["web"], ["pool/bouncer"]], ["bob", "stops", [], ["db/pg"]]],
  );
});

Deno.test("an application may need the servers in its names, unless it only runs once", () => {
  const app = (name: string, named: string[], main: object = {}) =>
    readApplication({
      name,
      project: "shop",
      image: "shop:1",
      names: Object.fromEntries(named.map((to) => [to, { program: `${to}/main`, ports: [80] }])),
      programs: { main: { ...main, ..."once" in main ? {} : { ports: [80] } } },
    });
  const apps = [
    app("db", ["db"]),
    app("proxy", ["db", "proxy", "web"]),
    app("web", ["db", "proxy", "web"]),
    app("seed", ["db", "proxy", "web"], { once: true }),
  ];
  const input = { programs: [], members: [], drained: [], previous: undefined, isRolling: false };
  const records = new Map(apps.map((application) => {
    const live = { live: { release: 1 }, releases: [{ number: 1, application }], rollouts: [] };
    return [application.name, { ...live, project: "shop" } as never];
  }));
  const guesses = () =>
    apps.map((application) =>
      assessRelease({ application, input, standby: undefined }, [], records).uses
    );
  assertEquals(guesses(), [[], ["db/main"], ["db/main"], []]);
  const redirect = { program: "db/main", target: "pg/postgres" };
  records.set("db", { project: "shop", live: null, releases: [], rollouts: [], redirect } as never);
  records.set("pg", { project: "shop" } as never);
  assertEquals(guesses().slice(1), [["pg/postgres"], ["pg/postgres"], []]);
});

Deno.test("a stopped program is not missing when its member fails", async () => {
  using world = await DeployWorld.of([1, 2, 3].map(flagsOf));
  assertRun(await world.deploy({ version: "v1" }, daemons({ web: {} })), 0);
  await world.succeed("stop", "web");
  await world.machines.pass(5_000);
  world.process(3).kill();
  await world.machines.pass(40_000);
  assertEquals((await statusOf(world)).problems, []);
  await world.succeed("start", "web");
  await world.machines.pass(15_000);
  assertEquals((await statusOf(world)).problems, ["shop/web is missing 1 of its 3 members"]);
});
