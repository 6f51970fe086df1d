import { assertEquals, assertMatch, assertStringIncludes } from "@std/assert";
import type { JsonObject } from "../../../../../lib/base/core/mod.ts";
import { DESK } from "../../../../cli/simulated_machines.ts";
import { DAEMON, DeployWorld } from "../../deploy_world.ts";
import { tagged } from "../../volumes/volume_world.ts";

const VOLUMES = { volumes: { files: { path: "storage" } } };
const ON_ONE = { on: { disk: "1" } };

Deno.test("a probable mistake is deployed with a warning", async (t) => {
  using world = await DeployWorld.of([tagged(1), tagged(2)]);
  async function warnings(app: JsonObject, more: JsonObject = {}): Promise<string> {
    const file = { programs: { app }, ...more };
    const { code, out, err } = await world.deploy({ version: "v0" }, file, "--dry-run", "--json");
    assertEquals(code, 0, err);
    return (JSON.parse(out).warnings ?? []).join("\n");
  }

  await t.step("a scheduler, until it has one worker on one member", async () => {
    const beat = { command: ["celery", "-A", "shop", "beat"], protocol: "none" };
    assertMatch(await warnings(beat), /^shop\/app .* 2 instances .*"singleton": true/);
    assertEquals(await warnings({ ...beat, singleton: true }), "");
    assertMatch(await warnings({ ...beat, ...ON_ONE, workers: 3 }), /3 instances .*"workers": 1/);
    assertEquals(await warnings({ ...beat, ...ON_ONE }), "");
    assertEquals(await warnings({ command: "php artisan schedule:run", cron: "* * * * *" }), "");
  });

  await t.step("Celery's pool of processes, unless it has a stop signal", async () => {
    const worker = { command: ".venv/bin/celery -A shop worker", protocol: "none" };
    assertStringIncludes(await warnings(worker), '"stopSignal": "SIGINT"');
    assertEquals(await warnings({ ...worker, stopSignal: "SIGINT" }), "");
    assertEquals(await warnings({ ...worker, command: "celery worker --pool=threads" }), "");
  });

  await t.step("a program with a volume, unless it stops first or shares it anyway", async () => {
    const web = { command: "node-red", http: { port: 1880 }, ...ON_ONE };
    assertStringIncludes(await warnings(web, VOLUMES), '"replace": "stop-first"');
    const safe = [{ ...web, replace: "stop-first" }, { ...web, workers: 2 }, DAEMON];
    for (const app of safe) assertEquals(await warnings({ ...app, ...ON_ONE }, VOLUMES), "");
    assertEquals(await warnings(web), "");
  });

  await t.step("a volume whose path looks like a file", async () => {
    const at = (path: string) => warnings({ ...DAEMON, ...ON_ONE }, { volumes: { db: { path } } });
    for (const path of ["db.sqlite3", "./var/App.DB", "flows.json"]) {
      assertMatch(await at(path), /^The volume db .* a directory/);
    }
    for (const path of ["db", ".db", "conf.d", "example.com", "graph.db/"]) {
      assertEquals(await at(path), "");
    }
  });

  await t.step("each command that starts a second copy says so, once", async () => {
    const app = { ...DAEMON, ...ON_ONE, protocol: "plain", secrets: ["KEY"] };
    const deploy = (version: string) =>
      world.deploy({ version }, { ...VOLUMES, programs: { app } });
    const setSecret = (value: string) =>
      world.machines.until(world.start(["secret", "set", "shop", "KEY"], DESK, value).done);
    await setSecret("one");
    const commands = [
      () => deploy("v1"),
      () => deploy("v2"),
      () => setSecret("two"),
      () => world.run("rollback", "shop"),
      () => world.run("reload", "app"),
      () => world.run("releases", "shop"),
    ];
    for (const command of commands) {
      const { code, out, err } = await command();
      const found = (out + err).match(/Warning: shop\/app .*stop-first/g);
      assertEquals([code, found?.length], [0, 1], `${command}\n${out}\n${err}`);
    }
  });
});

Deno.test("a plan warns that a standby of Redis has only what Redis has saved", async () => {
  const flags = ["--deploys", "--isolate"];
  using world = await DeployWorld.of([flags]);
  async function isWarned(command: string): Promise<boolean> {
    const programs = { app: { command, protocol: "none" } };
    const file = { ...VOLUMES, standby: true, programs };
    const { code, out, err } = await world.deploy({ version: "v0" }, file, "--dry-run");
    assertEquals(code, 0, err);
    return /Warning: shop\/app .*once an hour.*--appendonly yes.*starts empty/.test(out + err);
  }
  assertEquals(await isWarned("valkey-server --dir storage"), true);
  assertEquals(await isWarned("redis-server --dir storage --appendonly yes"), false);
  assertEquals(await isWarned("redis-server redis.conf"), false);
});

Deno.test("a plan warns that a domain gets no certificate before certs setup", async () => {
  using world = await DeployWorld.of([["--deploys"]]);
  async function isWarned(http: JsonObject): Promise<boolean> {
    const programs = { app: { command: "web", http } };
    const { code, out, err } = await world.deploy({ version: "v0" }, { programs }, "--dry-run");
    assertEquals(code, 0, err);
    return /Warning: shop\.test gets no certificate.* muster certs setup/.test(out + err);
  }
  assertEquals(await isWarned({ domain: "shop.test" }), true);
  assertEquals(await isWarned({ port: 3000, hosts: ["shop.test"] }), false);

  // This CA never answers, so its settings are stored unverified.
  using ca = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  const directory = `https://127.0.0.1:${ca.addr.port}/`;
  await world.succeed("certs", "setup", "--email", "a@shop.test", "--directory", directory);
  assertEquals(await isWarned({ domain: "shop.test" }), false);
});
