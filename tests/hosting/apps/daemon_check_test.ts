import { assert, assertEquals } from "@std/assert";
import { assertRun, DAEMON, DeployWorld } from "./deploy_world.ts";

Deno.test("a daemon is failing after one check, and restarts only after checkRestartMs", async () => {
  using world = new DeployWorld();
  const { machines, machines: { scriptsOf } } = world;
  let exitCode: number | "hangs" = 2;
  const checks: { at: number; mode: unknown }[] = [];
  machines.scriptsOf = (process) => ({
    ...scriptsOf(process),
    probe(script) {
      checks.push({ at: script.now, mode: script.start.env?.["MODE"] });
      script.sayError("no response");
      if (exitCode !== "hangs") script.exit(exitCode);
      return { line() {}, inputEnded() {} };
    },
  });
  await world.found(1, ["--deploys"]);
  const app = { ...DAEMON, env: { MODE: "own" }, check: ["probe"], checkRestartMs: 60_000 };
  const deploy = (version: string) => world.deploy({ version }, { programs: { app } });
  const after = async (next: typeof exitCode, ms: number) => {
    exitCode = next;
    await machines.pass(ms);
    const [{ state, restarts }] =
      JSON.parse(await world.succeed("ps", "--json")).programs[0].workers;
    return `${state} ${restarts}`;
  };
  assertRun(await deploy("v0"), 1, "its check exited with code 2", "check: no response");
  assert(checks.slice(1).every(({ at }, before) => at - checks[before]!.at >= 1_000));
  exitCode = 0;
  assertRun(await deploy("v1"), 0);

  assertEquals(await after(2, 2_100), "failing 0");
  assertEquals(await after(2, 5_000), "failing 0");
  assertRun(await world.run("status"), 0, "shop/app fails its check");
  assertEquals(await after(2, 45_000), "failing 0");
  assertEquals(await after(0, 2_100), "ready 0");
  assertEquals(await after("hangs", 60_000), "failing 0");
  assertEquals(await after("hangs", 11_000), "starting 1");
  assertEquals(await after(0, 7_000), "ready 1");
  assertEquals(new Set(checks.map(({ mode }) => mode)), new Set(["own"]));
});
