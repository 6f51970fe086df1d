import { assert, assertEquals } from "@std/assert";
import { posix } from "node:path";
import type { JsonObject, Processes } from "../../../../lib/base/core/mod.ts";
import { LocalFiles } from "../../../../lib/cli/commands/apps/local_files.ts";
import { ClusterVersion } from "../../../../lib/cluster/state/mod.ts";
import { readApplication } from "../../../../lib/hosting/apps/config/mod.ts";
import { ReleaseChecks } from "../../../../lib/hosting/apps/master/requests/release_checks.ts";
import { DESK } from "../../../cli/simulated_machines.ts";
import { ScriptedProcesses } from "../../../support/simulation/scripted_processes.ts";
import { assertRun, DAEMON, DeployWorld, inject } from "../deploy_world.ts";

const VOLUMES = { volumes: { files: { path: "storage" } } };

Deno.test("a lone worker on a volume never runs beside its replacement", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  const app = { ...DAEMON, protocol: "plain", secrets: ["KEY"] };
  const deploy = (version: string, more: JsonObject = {}) =>
    world.deploy({ version }, { ...VOLUMES, programs: { app: { ...app, ...more } } });
  const setSecret = (value: string) =>
    world.machines.until(world.start(["secret", "set", "shop", "KEY"], DESK, value).done);
  let overlaps = 0;
  using _starts = inject(world.started, "push", (push) => (start) => {
    if (start.name === "app" && world.running !== "") overlaps++;
    return push.call(world.started, start);
  });
  await setSecret("one");
  {
    // A stored release that says nothing of `replace` keeps overlapping.
    using _former = inject(ReleaseChecks.prototype, "stored", () => (application) => {
      return { ...application, programs: { app } };
    });
    assertRun(await deploy("v1"), 0);
  }
  await world.succeed("reload", "app");
  assertEquals(overlaps, 1);

  overlaps = 0;
  const first = await deploy("v2");
  assertEquals(overlaps, 0);
  assertRun(first, 0, "shop/app now stops before", '"replace": "overlap"');
  assertRun(await deploy("v2"), 0, "nothing has changed");
  assert(!(await deploy("v3")).out.includes("now stops"));
  assertRun(await setSecret("two"), 0);
  await world.succeed("reload", "app");
  await world.succeed("restart", "app");
  await world.succeed("rollback", "shop");
  await world.succeed("rollback", "shop", "1");
  assertEquals(overlaps, 0);

  assertRun(await deploy("v4", { replace: "overlap" }), 0);
  assertEquals(overlaps, 1);
});

Deno.test("a scheduler runs once in the cluster, unless a field says otherwise", async () => {
  using world = await DeployWorld.of([["--deploys"], ["--deploys"], ["--deploys"]]);
  const beat = { ...DAEMON, command: ["app", "celery", "-A", "shop", "beat"] };
  const deploy = (version: string, app: JsonObject) =>
    world.deploy({ version }, { programs: { app } });
  const first = await deploy("v1", beat);
  await world.machines.pass(5_000);
  assertEquals(world.running.split(" ").map((each) => each.slice(2)), ["v1"]);
  assertRun(first, 0, "shop/app runs a scheduler", '"singleton": false');
  assertRun(await deploy("v2", { ...beat, singleton: false }), 0);
  await world.runs("1:v2 2:v2 3:v2");
  const both = { ...DAEMON, command: ["app", "celery", "worker", "-B"] };
  assertRun(await deploy("v3", both), 1, "programs.app", '"singleton": true');
});

Deno.test("hooks get the variables on which all programs agree", async (t) => {
  using world = await DeployWorld.of([["--deploys"]]);
  const env = { DB: "storage/db", NODE_ENV: "production", LEVEL: "own", URL: "http://a:$PORT" };
  const file = {
    env: { LEVEL: "top" },
    programs: {
      app: { ...DAEMON, env: { ...env, ROLE: "app" } },
      other: { ...DAEMON, env: { ...env, ROLE: "other" } },
    },
  };
  function variablesOf(hook: string): (string | undefined)[] {
    const { env = {} } = world.started.findLast(({ name }) => name === hook) ?? {};
    return ["DB", "NODE_ENV", "LEVEL", "URL", "ROLE"].map((name) => env[name]);
  }

  await t.step("but not while a member of the last release could run them", async () => {
    using _known = inject(ClusterVersion.prototype, "read", () => () => {
      return Promise.resolve({ current: 8, behind: ["node2"] });
    });
    assertRun(await world.deploy({ version: "v1" }, file), 0, "programs: DB, NODE_ENV, ROLE;");
    assertEquals(variablesOf("migrate"), [undefined, undefined, "top", undefined, undefined]);
  });

  await t.step("from the next deploy, which says so", async () => {
    const run = await world.deploy({ version: "v1" }, file);
    assertEquals(variablesOf("migrate"), ["storage/db", "production", "top", undefined, undefined]);
    assertEquals(variablesOf("install"), ["storage/db", undefined, "top", undefined, undefined]);
    assertRun(run, 0, "now get", "programs: ROLE;");
  });

  await t.step("also from the envFile that they share", async () => {
    const programs = { app: { ...DAEMON, cwd: "src", envFile: "../settings", env: { ROLE: "a" } } };
    const token = "x7Kq9mZ2vB4n";
    const processes: Processes = ScriptedProcesses.prototype;
    using _files = inject(processes, "readEnvFile", () => (path, cwd) => {
      const text = world.machines.fileSystem(1).text(posix.join(cwd ?? "/", path));
      return new TextEncoder().encode(text);
    });
    world.machines.fileSystem(DESK).put("/shop/src/main", "");
    world.machines.fileSystem(DESK).put("/shop/settings", `DB=from-file\nROLE=b\nTOKEN=${token}\n`);
    assertRun(await world.deploy({ version: "v2" }, { programs }), 0);
    assertEquals(variablesOf("migrate"), ["from-file", undefined, undefined, undefined, "a"]);
    assertEquals(variablesOf("install"), variablesOf("migrate"));
    // A process's secrets are what is masked in its output.
    assertEquals(world.started.findLast(({ name }) => name === "migrate")?.secrets["TOKEN"], token);
  });
});

Deno.test("a reference to a variable is refused, unless it is meant as text", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  const env = { ADMIN_PASSWORD: "${ADMIN_PASSWORD}", HASH: "$2y$10$ABC/DEF", KEY: "$$A1 pa$$WORD" };
  const file = { programs: { app: { ...DAEMON, env } } };
  assertRun(await world.deploy({ version: "v1" }, file), 2, "in ADMIN_PASSWORD,", '"literalEnv"');
  {
    // The master refuses it too, whichever client sends it.
    using _unchecked = inject(LocalFiles, "open", () => (_path, context) => {
      return LocalFiles.of(readApplication({ name: "shop", ...file }), "/shop", context);
    });
    assertRun(await world.deploy({ version: "v1" }, file), 1, "in ADMIN_PASSWORD,");
  }
  assertEquals(world.started, []);
  assertRun(await world.deploy({ version: "v1" }, { ...file, literalEnv: ["ADMIN_PASSWORD"] }), 0);
  const given = world.started.find(({ name }) => name === "app")?.env;
  assertEquals({ ...given, ...env }, given);
});

Deno.test("a public path on a protected site is refused, unless it says so", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  const site = { port: 3000, hosts: ["shop.test"] };
  function plan(http: JsonObject) {
    const programs = {
      app: { command: ["app"], http: { ...site, allowFrom: ["10.0.0.0/8"] } },
      api: { command: ["app"], http: { ...site, path: "/api", ...http } },
    };
    return world.deploy({ version: "v1" }, { programs }, "--dry-run");
  }
  assertRun(await plan({}), 1, "shop/api would be public", '"public": true');
  assertRun(await plan({ public: true }), 0);
});
