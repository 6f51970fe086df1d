import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import type { MemberProgram } from "../../../lib/messaging/client/surveys/mod.ts";
import { DESK } from "../../cli/simulated_machines.ts";
import { DAEMON, DeployWorld } from "./deploy_world.ts";

const STOPPED = "shop/mailer stays stopped on node1, node2, node3, until muster start shop/mailer";
const SCALED = "shop/resizer stays scaled to 3 on node1, node2, node3; its configuration says 1";

Deno.test("stop and scale outlast deploys and secret changes, which say so", async () => {
  using world = await DeployWorld.of([1, 2, 3].map(() => ["--deploys"]));
  const setSecret = (value: string) =>
    world.machines.until(world.start(["secret", "set", "shop", "KEY"], DESK, value).done);
  const program = { ...DAEMON, secrets: ["KEY"] };
  const deploy = (version: string, workers = 1, ...flags: string[]) => {
    const programs = { mailer: program, resizer: { ...program, workers } };
    return world.deploy({ version }, { programs }, ...flags);
  };
  /** The number of processes of the mailer and the resizer on each member. */
  const processes = async () => {
    await world.machines.pass(2_000);
    const programs: MemberProgram[] = JSON.parse(await world.succeed("ps", "--json")).programs;
    return programs.map(({ workers }) => workers.length).join("");
  };
  await setSecret("one");
  assertEquals((await deploy("v1")).out.includes("stays"), false);
  await world.succeed("stop", "mailer");
  await world.succeed("scale", "resizer", "3");

  const changes = [
    () => deploy("v2"),
    () => deploy("v2"),
    () => setSecret("two"),
    () => world.run("rollback", "shop"),
  ];
  for (const change of changes) {
    const { code, out, err } = await change();
    assertEquals([code, out.split("\n").slice(-3, -1)], [0, [STOPPED, SCALED]], out + err);
    assertEquals(await processes(), "000333");
  }
  const table = await world.succeed("ps");
  assertMatch(table, /^shop\/mailer +node2 +stopped/m);
  assertStringIncludes(table, SCALED.replace("stays", "is"));

  await world.succeed("start", "mailer", "--node", "node1");
  assertEquals(JSON.parse((await deploy("v3", 2, "--json")).out).overrides, [
    { program: "shop/mailer", state: "stopped", members: ["node2", "node3"] },
  ]);
  assertEquals(await processes(), "100222");
});
