import { assertMatch, assertNotMatch } from "@std/assert";
import { DeployWorld } from "../apps/deploy_world.ts";

Deno.test("a deployed program that is never ready gets advice about fields, not flags", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  const { err } = await world.deploy({ version: "v1" }, { programs: { db: { command: ["app"] } } });
  assertMatch(err, /background worker.*"protocol": "none".*"startTimeoutMs"/);
  assertNotMatch(err, /--\w/);
});
