import { assertEquals, assertRejects } from "@std/assert";
import { ClusterError, type Ports, type Processes } from "../../../../lib/base/core/mod.ts";
import { readProgram } from "../../../../lib/hosting/workers/configuration/mod.ts";
import { processesOf } from "../../../../lib/hosting/workers/processes.ts";
import { checkProgram, startOf } from "../../../../lib/hosting/workers/programs/check_program.ts";

const PLAN = readProgram("greet", { command: ["greet", "-v"], env: { A: "1" } });

Deno.test("a worker is started with its folder and variables, and with the token of its group", () => {
  const usual = { isDaemon: false, stopTimeoutMs: 5_000 };
  assertEquals(startOf(PLAN), { ...usual, command: ["greet", "-v"], env: { A: "1" } });
  assertEquals(startOf({ ...PLAN, cwd: "/srv" }, 7), {
    ...{ ...usual, command: ["greet", "-v"], cwd: "/srv" },
    env: { A: "1", MUSTER_GROUP_TOKEN: "7" },
  });
});

Deno.test("the credentials in an envFile are masked, and override nothing", () => {
  const masked = { DB_PASSWORD: "summer", DATABASE: "postgres://shop:winter@db/shop" };
  const fileEnv = { ...masked, GREETING: "hello", AUTH_MODE: "strict", API_KEY: "default" };
  const { secrets } = startOf({ ...PLAN, envFile: ".env", fileEnv, env: { API_KEY: "own" } });
  assertEquals(secrets, masked);
});

Deno.test("a memory limit needs a way to measure memory", async () => {
  const checked: unknown[] = [];
  const machine = (canTell: boolean) => ({
    check: (...what: unknown[]) => {
      checked.push(what);
      return "a note";
    },
    usage: (_: unknown, told: (usage: unknown) => void) =>
      told(canTell ? new Map() : new ClusterError("NOT_PERMITTED", "there is no ps")),
  } as unknown as Processes);
  const bounded = readProgram("greet", { command: ["greet"], maxMemory: "1M", cwd: "/srv" });
  assertEquals(await checkProgram(machine(false), PLAN), "a note");
  assertEquals(await checkProgram(machine(true), bounded), "a note");
  assertEquals(checked, [["greet", undefined, { A: "1" }], ["greet", "/srv", {}]]);
  const refused = await assertRejects(() => checkProgram(machine(false), bounded), ClusterError);
  assertEquals(refused.message, "The memory of greet cannot be limited here: there is no ps");
  const here = machine(true);
  assertEquals(await processesOf({ loadProcesses: (loaded) => loaded(here) } as Ports), here);
  const nowhere = await assertRejects(() => processesOf({} as never), ClusterError);
  assertEquals(nowhere.code, "NOT_PERMITTED");
});
