/** What a master and a command of the previous release see of a deploy. */
import { assertEquals } from "@std/assert";
import { APPS_SERVICE, type DeployPlan } from "../../../lib/hosting/apps/protocol/mod.ts";
import { assertRun, DAEMON, DeployWorld } from "../../hosting/apps/deploy_world.ts";

Deno.test("a release is stored with its marks, and a command may send them", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  const ask = async (request: object) =>
    JSON.parse(await world.succeed("call", APPS_SERVICE, JSON.stringify(request)));
  assertRun(await world.deploy({ version: "v1" }, { env: { MODE: "a" }, project: "store" }), 0);

  const { apps: [{ live }] } = await ask({ op: "project", project: "store" });
  const stored = { ...DAEMON, needsTopLevelEnv: true, needsProject: true };
  assertEquals(live.application.programs, { app: stored });

  const application = { ...live.application, programs: { app: { ...stored, secrets: null } } };
  const plan: DeployPlan = await ask({ op: "plan", application });
  assertEquals([plan.isCurrent, plan.programs.changed], [true, []]);
});
