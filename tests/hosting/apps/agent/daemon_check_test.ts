import { assert, assertEquals } from "@std/assert";
import { assertRun, DAEMON, DeployWorld } from "../deploy_world.ts";

Deno.test("a daemon is failing after one check, and restarts only after checkRestartMs", async () => {
  using world = new DeployWorld();
  const { machines, machines: { scriptsOf } } = world;
  let exitCode: number | "hangs" = 2;
  const checks: { at: number; mode: unknown }[] = [];
  machines.scriptsOf = (process) => ({
    ...scriptsOf(process),
    probe(script) {
      checks.push({ at: script.now, mode: script.start.env?.["MODE"] });
      script.sayError(checks.length === 1 ? "refused" : `no response at ${script.now}`);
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
  const failed = await deploy("v0");
  assertRun(failed, 1, "its check exited with code 2", "check: refused", "check: no response");
  // Output that differs each time does not fill the log.
  assertEquals(JSON.stringify(failed).match(/check: no response/g)?.length, 2);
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
